package pattern

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/text/substr"
)

// machine runs a program by Pike's algorithm: it reads the text once, and advances all possible
// matches (threads) together.
//
// A thread is an instruction and the group positions that were recorded on the way to it. The
// threads of a list are in order of preference. What a thread can still match depends only on its
// instruction, so a list keeps just the first thread that reaches each one. This bounds the work
// per character by the size of the program. When a thread matches, those after it are dropped,
// and those before it continue, because a match of theirs would be preferred.
type machine struct {
	re            *Regexp
	meter         meter
	slots         int // positions per thread; 0 if the search only asks whether there is a match
	current, next threadList
	initial       []int // the positions of a new thread
	found         []int // the positions of the best match so far
	pending       []step
}

// threadList holds the threads at one offset of the text.
type threadList struct {
	threads   []uint32 // instructions that consume a character or match
	positions []int    // machine.slots for each thread
	// visited and index form a sparse set of all instructions that were reached.
	visited, index []uint32
}

// step is work that machine.add has put off: an alternative to explore or, if slot is not
// negative, a position to restore before the next alternative.
type step struct {
	pc             uint32
	slot, position int
}

const endOfText rune = -1

func (l *threadList) clear() {
	l.threads, l.positions, l.visited = l.threads[:0], l.positions[:0], l.visited[:0]
}

// visit marks pc as reached, and reports whether it was not before.
func (l *threadList) visit(pc uint32) bool {
	if i := l.index[pc]; int(i) < len(l.visited) && l.visited[i] == pc {
		return false
	}
	l.index[pc] = uint32(len(l.visited))
	l.visited = append(l.visited, pc)
	return true
}

func (re *Regexp) acquire(slots int, tick func() bool) *machine {
	m, ok := re.machines.Get().(*machine)
	if !ok {
		m = &machine{re: re}
		m.current.index = make([]uint32, len(re.prog.Inst))
		m.next.index = make([]uint32, len(re.prog.Inst))
	}
	m.meter, m.slots = meter{tick: tick}, slots
	m.initial = slices.Grow(m.initial[:0], slots)[:slots]
	for i := range m.initial {
		m.initial[i] = -1
	}
	return m
}

func (re *Regexp) release(m *machine) {
	m.meter = meter{} // tick refers to the statement
	re.machines.Put(m)
}

// search finds the leftmost match that starts at or after the offset at, and stores it in found.
func (m *machine) search(s string, at int) (matched bool) {
	current, next := &m.current, &m.next
	current.clear()
	char, width := charAt(s, at)
	for {
		if len(current.threads) == 0 {
			if matched || m.re.anchored && at > 0 {
				return matched
			}
			skip := substr.Index(s[at:], m.re.prefix)
			if skip < 0 {
				return false
			}
			if skip > 0 {
				at += skip
				char, width = charAt(s, at)
				current.clear()
			}
		}
		if !matched {
			if m.slots > 0 {
				m.initial[0] = at
			}
			m.add(current, uint32(m.re.prog.Start), m.initial, s, at)
		}
		if !m.meter.spend(len(current.visited) + len(current.positions)/8) {
			return false
		}
		next.clear()
		matched = m.advance(current, next, s, at, char, width) || matched
		if char == endOfText || matched && m.slots == 0 {
			return matched
		}
		at += width
		char, width = charAt(s, at)
		current, next = next, current
	}
}

func charAt(s string, at int) (char rune, width int) {
	if at == len(s) {
		return endOfText, 0
	}
	return utf8.DecodeRuneInString(s[at:])
}

// advance moves the threads that accept char to next, and reports whether a thread matched.
func (m *machine) advance(current, next *threadList, s string, at int, char rune, width int) bool {
	for i, pc := range current.threads {
		inst, positions := &m.re.prog.Inst[pc], current.positions[i*m.slots:(i+1)*m.slots]
		if inst.Op == syntax.InstMatch {
			if m.found = append(m.found[:0], positions...); m.slots > 0 {
				m.found[1] = at
			}
			return true
		}
		if char != endOfText && accepts(inst, char) {
			m.add(next, inst.Out, positions, s, at+width)
		}
	}
	return false
}

func accepts(inst *syntax.Inst, char rune) bool {
	switch inst.Op {
	case syntax.InstRune1:
		return char == inst.Rune[0]
	case syntax.InstRuneAny:
		return true
	case syntax.InstRuneAnyNotNL:
		return char != '\n'
	}
	return inst.MatchRune(char)
}

// add appends to list the threads that can be reached from pc without consuming a character.
// It modifies positions while it runs, and restores them.
func (m *machine) add(list *threadList, pc uint32, positions []int, s string, at int) {
	m.follow(list, pc, positions, s, at)
	for len(m.pending) > 0 {
		last := m.pending[len(m.pending)-1]
		m.pending = m.pending[:len(m.pending)-1]
		if last.slot >= 0 {
			positions[last.slot] = last.position
		} else {
			m.follow(list, last.pc, positions, s, at)
		}
	}
}

// follow takes the preferred path from pc, and leaves the alternatives in pending.
func (m *machine) follow(list *threadList, pc uint32, positions []int, s string, at int) {
	for list.visit(pc) {
		inst := &m.re.prog.Inst[pc]
		switch inst.Op {
		case syntax.InstFail:
			return
		case syntax.InstNop:
		case syntax.InstAlt, syntax.InstAltMatch:
			m.pending = append(m.pending, step{pc: inst.Arg, slot: -1})
		case syntax.InstCapture:
			if slot := int(inst.Arg); slot < len(positions) {
				m.pending = append(m.pending, step{slot: slot, position: positions[slot]})
				positions[slot] = at
			}
		case syntax.InstEmptyWidth:
			if !holds(inst, s, at) {
				return
			}
		default:
			list.threads = append(list.threads, pc)
			list.positions = append(list.positions, positions...)
			return
		}
		pc = inst.Out
	}
}

// holds reports whether an assertion such as ^ or \b is true at an offset of s.
func holds(inst *syntax.Inst, s string, at int) bool {
	before := endOfText
	if at > 0 {
		before, _ = utf8.DecodeLastRuneInString(s[:at])
	}
	after, _ := charAt(s, at)
	if isWordBoundary(*inst) {
		boundary := isWord(before) != isWord(after)
		return boundary == (syntax.EmptyOp(inst.Arg) == syntax.EmptyWordBoundary)
	}
	return inst.MatchEmptyWidth(before, after)
}
