package textblock

import (
	"bytes"
	"math"
	"math/bits"
	"slices"
	"strings"
)

const (
	// wordBlockBytes is the size at which a block of words ends. A search decodes half of one for
	// each term and segment.
	wordBlockBytes = 512
	// A list with more postings than shortList states its size, so that it can be skipped.
	shortList = 4
	// The parameters of the Rice codes of a word's shared prefix and of the rest's size.
	sharedCode, suffixCode = 1, 1
	letterBits             = 5
)

// gapCode returns the best Rice parameter for the gaps between n of a segment's rows.
func gapCode(rows, n int) int { return max(bits.Len32(uint32(rows-n)/uint32(n))-1, 0) }

// wordWriter writes blocks of sorted words with their postings.
type wordWriter struct {
	bitWriter
	words    int
	previous string
}

func (w *wordWriter) add(word string, list []posting, rows int) {
	word, isForm := strings.CutSuffix(word, formMark)
	shared := commonPrefix(w.previous, word)
	suffix := word[shared:]
	letters := !strings.ContainsFunc(suffix, func(c rune) bool { return c < 'a' || c > 'z' })
	w.rice(shared, sharedCode)
	w.rice(len(suffix), suffixCode)
	w.flag(isForm)
	w.flag(letters)
	for _, c := range []byte(suffix) {
		if letters {
			w.bits(int(c-'a'), letterBits)
		} else {
			w.bits(int(c), 8)
		}
	}
	w.words, w.previous = w.words+1, word
	w.addList(list, gapCode(rows, len(list)))
}

func (w *wordWriter) addList(list []posting, code int) {
	if w.gamma(len(list)); len(list) > shortList {
		size, next := 0, int32(0)
		for _, p := range list {
			size += riceBits(int(p.row-next), code) + gammaBits(int(p.count))
			next = p.row + 1
		}
		w.gamma(size)
	}
	next := int32(0)
	for _, p := range list {
		w.rice(int(p.row-next), code)
		w.gamma(int(p.count))
		next = p.row + 1
	}
}

// endBlock returns the block, and starts another.
func (w *wordWriter) endBlock() []byte {
	block := w.finish(appendNumbers(nil, w.words))
	w.words, w.previous = 0, ""
	return block
}

func commonPrefix[S string | []byte](a, b S) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// eachWord calls visit for the words of a block from one on, until it returns false. It reports
// whether it got to the end. The arguments are valid during the call.
func (s *Segment) eachWord(block, from []byte, visit func(word []byte, l List) bool) bool {
	x, head := s.index, byteReader{rest: block}
	words := head.number()
	in := bitReader{buf: head.rest}
	x.word = x.word[:0]
	// A word that shares more than so many bytes with the previous one is below from as well.
	matched := math.MaxInt
	for range words {
		word, skipped := in.word(x.word, matched)
		n := in.gamma()
		if x.word = word; !x.require(n <= s.Rows) {
			return false
		}
		code := gapCode(s.Rows, n)
		switch start := in.skipList(n, code); {
		case !x.require(!in.failed()):
			return false
		case skipped:
		case bytes.Compare(word, from) < 0:
			matched = commonPrefix(word, from)
		case visit(word, List{Segment: s, Row: -1, Left: n, code: code, in: bitReader{in.buf, start}}):
			matched = math.MaxInt
		default:
			return false
		}
	}
	return x.require(words > 0)
}

// word reads the word that follows previous, which it overwrites. If they share more than most
// bytes, it skips the word and returns previous.
func (r *bitReader) word(previous []byte, most int) (word []byte, skipped bool) {
	shared, size, flags := r.rice(sharedCode), r.rice(suffixCode), r.bits(2)
	width, first := 8, 0
	if flags&2 != 0 {
		width, first = letterBits, 'a'
	}
	if shared > most {
		r.at += size * width
		return previous, true
	}
	if shared > len(previous) {
		r.fail()
		return previous, true
	}
	word = previous[:shared]
	for range size {
		word = append(word, byte(first+r.bits(width)))
	}
	if flags&1 != 0 {
		word = append(word, formMark...)
	}
	return word, false
}

// skipList moves past n postings, and returns where they start.
func (r *bitReader) skipList(n, code int) (start int) {
	if n > shortList {
		size := r.gamma()
		r.at += size
		return r.at - size
	}
	start = r.at
	for range n {
		r.rice(code)
		r.gamma()
	}
	return start
}

// List iterates over the rows of a segment that have a word, in the order of their hashes. A copy
// iterates independently.
type List struct {
	Segment    *Segment
	Row, Count int
	Left       int // the postings after this one, including outdated ones

	in   bitReader
	code int
}

// Next moves to the next row that is not outdated, and reports whether there is one.
func (l *List) Next() bool {
	for s := l.Segment; l.Left > 0; {
		l.Left--
		l.Row += 1 + l.in.rice(l.code)
		if l.Count = l.in.gamma(); !s.index.require(l.Row < s.Rows && !l.in.failed()) {
			return false
		}
		if !s.IsOutdated(l.Row) {
			return true
		}
	}
	return false
}

// AppendLists appends the list of a word if the segment has it. If accept is not nil, it appends
// those of all words that start with the word and are accepted.
func (s *Segment) AppendLists(dst []List, word string, accept func(word []byte) bool) []List {
	wanted := []byte(word)
	lo, hi := append(s.key(wordBlock), word...), s.key(wordBlock+1)
	s.index.scan(lo, hi, func(_, block []byte) bool {
		var kept []byte
		return s.eachWord(block, wanted, func(found []byte, l List) bool {
			if !bytes.HasPrefix(found, wanted) {
				return false
			}
			if accept == nil && len(found) == len(wanted) || accept != nil && accept(found) {
				if kept == nil {
					kept = slices.Clone(l.in.buf)
					s.index.charge(len(kept))
				}
				l.in.buf = kept
				dst = append(dst, l)
			}
			return accept != nil
		})
	})
	return dst
}
