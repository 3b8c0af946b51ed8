// Package pattern matches text against LIKE patterns and regular expressions.
//
// Matching never backtracks exponentially, but it can still take time proportional to the length
// of the text times the length of the pattern. Every matching method therefore takes a function
// tick, which it calls after every few microseconds of work. If tick returns false, the method
// stops and reports no match; the caller knows from its own state that this is not the answer.
// A nil tick never stops.
//
// Compiled patterns are immutable and safe for concurrent use.
package pattern

// workPerTick is the amount of work between two calls of tick. One unit is roughly one step of
// an automaton, or the comparison of a few bytes.
const workPerTick = 256

// meter turns work into calls of tick.
type meter struct {
	tick    func() bool
	work    int
	stopped bool
}

// spend records n units of work and reports whether matching may continue.
func (m *meter) spend(n int) bool {
	m.work += n
	return m.work < workPerTick || m.settle()
}

func (m *meter) settle() bool {
	if m.tick == nil {
		m.work = 0
		return true
	}
	for ; m.work >= workPerTick; m.work -= workPerTick {
		if m.stopped || !m.tick() {
			m.stopped = true
			return false
		}
	}
	return true
}
