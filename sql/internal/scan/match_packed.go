package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
)

// This file reads the segments of a packed index. A search reads them, and the recent entries,
// whatever the index's definition says, since its view may be from after a conversion.

const listBytes = 160

// sampleLimit returns the short hash up to which there are probably enough of n rows for a sample.
// Each further attempt gets a higher one.
func sampleLimit(n, attempt int) uint16 {
	const margin = sampleRows / 16
	wanted := sampleRows + math.Ldexp(margin, attempt)
	return uint16(min(math.MaxUint16*wanted/float64(n+1), math.MaxUint16))
}

// readPackedTerm is readTerm for segments.
func (c *collector) readPackedTerm(term int) {
	t := c.query.Terms[term]
	var accept func(word []byte) bool
	if t.Prefix {
		accept = func(word []byte) bool {
			return c.query.Counts(term, textblock.KeyOf(word)) && c.growTemporarily(listBytes)
		}
	}
	var lists []textblock.List
	for i := 0; i < len(c.packed.Segments) && c.frame.Poll(); i++ {
		lists = c.packed.Segments[i].AppendLists(lists, t.Text, accept)
	}
	postings := 0
	for i := 0; i < len(lists) && !t.Prefix; i++ { // the rows with a prefix are all counted
		postings += lists[i].Left
	}
	sample := &c.sample.terms[term]
	for before, attempt := sample.rows, 0; len(lists) > 0; attempt++ {
		if sample.rows-before > sampleRows {
			break
		}
		unfinished := lists[:0]
		for _, l := range lists {
			if c.readList(&l, term, sample, sampleLimit(postings, attempt)) {
				unfinished = append(unfinished, l)
			}
		}
		lists = unfinished
	}
	if len(lists) > 0 || c.unreadRecent[term] != nil {
		c.unread = append(c.unread, unreadList{term: term, packed: lists})
	}
}

// readList collects the postings of a list. With a sample, it adds them to that too, stops before
// the first short hash above limit, and reports whether there is one.
func (c *collector) readList(l *textblock.List, term int, sample *termSample, limit uint16) bool {
	for before := *l; l.Next() && c.frame.Tick(); before = *l {
		pk, length := l.Segment.Row(l.Row)
		p := textindex.Posting{Count: l.Count, Length: length}
		if sample != nil {
			if p.ShortHash = textindex.ShortHash(textblock.Hash(pk)); p.ShortHash > limit {
				*l = before
				return true
			}
		}
		i := c.add(pk)
		if r := &c.rows[i]; !r.isOverridden() {
			r.place = int32(l.Segment.Base + l.Row)
			c.collect(r, term, p, sample)
		}
	}
	return false
}

// readPackedSample is readSample for segments.
func (c *collector) readPackedSample() {
	segments, total := c.packed.Segments, 0
	for _, s := range segments {
		total += s.Rows
	}
	c.sample.rows = slices.Grow(c.sample.rows, min(total, sampleRows*5/4))
	next := make([]int, len(segments))
	for n, left, attempt := 0, total, 0; n <= sampleRows && left > 0; attempt++ {
		limit := sampleLimit(total, attempt)
		for i, s := range segments {
			for ; next[i] < s.Rows; next[i], left = next[i]+1, left-1 {
				pk, length := s.Row(next[i])
				hash := textblock.Hash(pk)
				if pk == nil || !c.frame.Tick() {
					return
				}
				if textindex.ShortHash(hash) > limit {
					break
				}
				if !s.IsOutdated(next[i]) && !c.isOverridden(pk) {
					c.sample.addRow(hash, length)
					n++
				}
			}
		}
	}
}

// lookUpPacked is lookUp for segments.
func (c *collector) lookUpPacked(list unreadList, rows []candidate) {
	place := func(r candidate) int { return int(c.rows[r.row].place) }
	slices.SortFunc(rows, func(a, b candidate) int { return cmp.Compare(place(a), place(b)) })
	for _, l := range list.packed {
		s := l.Segment
		read := l.Row // the postings up to this row were collected for the sample
		for ; len(rows) > 0 && place(rows[0]) < s.Base+s.Rows && c.frame.Poll(); rows = rows[1:] {
			wanted := place(rows[0]) - s.Base
			for l.Row < wanted && l.Next() {
			}
			if l.Row == wanted && wanted > read {
				c.addFound(&rows[0], list.term, l.Count)
			}
		}
	}
}
