package textsearch

import (
	"html"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The markup of a snippet.
const (
	markOpen  = "<mark>"
	markClose = "</mark>"
	ellipsis  = "…"
)

// Highlight returns the query whose terms a snippet marks. It accepts the text of a natural or a
// boolean query: it looks for every word, and for a prefix where an asterisk follows the word.
func (a *Analyzer) Highlight(text string) *Query { return a.anyWord(text, true) }

// hit is a token that a query looks for.
type hit struct {
	term       int
	start, end int // in bytes
	from, to   int // in characters
}

// eachHit calls visit for the hits in text, in order, until it returns false.
func (q *Query) eachHit(text string, visit func(hit) bool) {
	bytes, chars := 0, 0
	for t := range q.analyzer.Tokens(text) {
		h := hit{term: -1, start: t.Start, end: t.Start}
		q.termsOf(t, func(term int) {
			end := t.End
			if t.charEnd > 0 && len(q.Terms[term].Text) < len(t.Term) { // one character of a pair
				end = t.charEnd
			}
			if end > h.end {
				h.term, h.end = term, end
			}
		})
		if h.term < 0 {
			continue
		}
		chars += utf8.RuneCountInString(text[bytes:h.start])
		bytes = h.start
		h.from, h.to = chars, chars+utf8.RuneCountInString(text[h.start:h.end])
		if !visit(h) {
			return
		}
	}
}

// Snippet returns HTML with at most length characters of text, taken from where most of the
// query's terms are, or else from the start. The text is escaped, matches are in <mark> elements,
// and an ellipsis stands for each part that is left out.
func (q *Query) Snippet(text string, length int) string {
	text = strings.TrimSpace(strings.ToValidUTF8(text, string(utf8.RuneError)))
	start, end := 0, len(text)
	if forward(text, 0, length) < len(text) {
		start, end = q.bestPassage(text, length)
		start, end = addContext(text, start, end, length)
	}
	var out strings.Builder
	if start > 0 {
		out.WriteString(ellipsis)
	}
	written, marking := start, false
	copyTo := func(offset int) {
		out.WriteString(html.EscapeString(text[written:offset]))
		written = offset
	}
	q.eachHit(text, func(h hit) bool {
		if h.start < start || h.start >= end {
			return h.start < start
		}
		if !marking || h.start > written { // else it extends the previous mark
			if marking {
				out.WriteString(markClose)
			}
			copyTo(h.start)
			out.WriteString(markOpen)
			marking = true
		}
		copyTo(max(written, min(h.end, end)))
		return true
	})
	if marking {
		out.WriteString(markClose)
	}
	if copyTo(end); end < len(text) {
		out.WriteString(ellipsis)
	}
	return out.String()
}

// bestPassage returns the byte offsets of the best run of hits that fits in length characters.
// Each distinct term counts by its length, since short words tend to be the common ones.
// Repetitions only break ties.
func (q *Query) bestPassage(text string, length int) (start, end int) {
	worth := func(term int) int {
		return int(q.weights[term]*(1<<20)) * min(len(q.Terms[term].Text), 6)
	}
	counts := make([]int, len(q.Terms))
	var window []hit
	score, best := 0, 0
	q.eachHit(text, func(h hit) bool {
		if counts[h.term]++; counts[h.term] == 1 {
			score += worth(h.term)
		}
		for window = append(window, h); len(window) > 1 && h.to-window[0].from > length; {
			term := window[0].term
			if counts[term]--; counts[term] == 0 {
				score -= worth(term)
			}
			window = window[1:]
		}
		if total := score + len(window); total > best {
			best, start, end = total, window[0].start, h.end
		}
		return true
	})
	return start, min(end, forward(text, start, length))
}

// addContext widens a passage evenly to at most length characters, without cutting words.
func addContext(text string, start, end, length int) (from, to int) {
	spare := length - utf8.RuneCountInString(text[start:end])
	to = forward(text, backward(text, start, spare/2), length)
	from = backward(text, to, length) // earlier if the text ended
	for from < start && insideWord(text, from) {
		from = forward(text, from, 1)
	}
	from = start - len(strings.TrimLeftFunc(text[from:start], unicode.IsSpace))
	cut := to
	for cut > end && insideWord(text, cut) {
		cut = backward(text, cut, 1)
	}
	if cut > from { // else the passage is the start of one long word
		to = cut
	}
	return from, end + len(strings.TrimRightFunc(text[end:to], unicode.IsSpace))
}

func insideWord(text string, at int) bool {
	after, _ := classAt(text, at)
	before, _ := classAt(text, backward(text, at, 1))
	return at > 0 && (after == mark || after == letter && (before == letter || before == mark))
}

// forward returns the offset n characters after an offset, or the end of text.
func forward(text string, at, n int) int {
	for ; n > 0 && at < len(text); n-- {
		_, size := utf8.DecodeRuneInString(text[at:])
		at += size
	}
	return at
}

// backward returns the offset n characters before an offset, or 0.
func backward(text string, at, n int) int {
	for ; n > 0 && at > 0; n-- {
		_, size := utf8.DecodeLastRuneInString(text[:at])
		at -= size
	}
	return at
}
