package scan

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/textindex"
	"github.com/kalamdb/kalamdb-go/internal/textsearch"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A search for the best rows with any of several words postpones the rows that have only its most
// common words. Those are most of the matches, and they are rarely among the best.

// postingList is a copy of the postings of one term.
type postingList struct {
	term int32
	runs []postingRun
	best float64 // the highest score that the term gives a row
}

// postingRun holds rows with the same length and the same count of a term.
type postingRun struct {
	count, length int32
	keys          []byte // each follows its size, a uvarint
}

const (
	runBytes      = 64
	minChunkBytes = 128
	maxChunkBytes = 32 << 10
)

// copyPostings counts the rows with a whole term, and copies their postings to c.lists.
func (c *collector) copyPostings(entries *table.Entries, term int) error {
	list := postingList{term: int32(term)}
	var run *postingRun
	var chunk []byte
	start := 0 // of run in chunk
	entries.Seek(prefixSpan(c.query.Terms[term].Text + "\x00"))
	for entries.Next() && c.frame.Tick() {
		p, err := textindex.ParsePosting(entries.Columns())
		if err != nil {
			return err
		}
		pk := entries.PK()
		if c.isIgnored(pk) {
			continue
		}
		if size := binary.MaxVarintLen32 + len(pk); cap(chunk)-len(chunk) < size {
			size = max(size, minChunkBytes, min(2*cap(chunk), maxChunkBytes))
			if !c.frame.Grow(size) {
				break
			}
			chunk, run = make([]byte, 0, size), nil
		}
		if run == nil || run.count != int32(p.Count) || run.length != int32(p.Length) {
			c.frame.Grow(runBytes)
			list.runs = append(list.runs, postingRun{count: int32(p.Count), length: int32(p.Length)})
			run, start = &list.runs[len(list.runs)-1], len(chunk)
		}
		chunk = append(binary.AppendUvarint(chunk, uint64(len(pk))), pk...)
		run.keys = chunk[start:]
		c.rowsWith[term]++
	}
	if len(list.runs) > 0 {
		c.lists = append(c.lists, list)
	}
	return entries.Err()
}

// addPostings adds the postings in lists to the rows at or after a position. It adds the rows that
// are missing only if addRows is set.
func (c *collector) addPostings(lists []postingList, from int, addRows bool) {
	for _, list := range lists {
		for _, run := range list.runs {
			for keys := run.keys; len(keys) > 0 && c.frame.Tick(); {
				size, n := binary.Uvarint(keys)
				pk := keys[n : n+int(size)]
				keys = keys[n+int(size):]
				var r *match
				if !addRows {
					r = c.find(pk)
				} else if i := c.add(pk); int(i) >= from {
					r = &c.rows[i]
				}
				if r != nil {
					c.link(r, list.term, run.count, run.length)
				}
			}
		}
	}
}

// postponeCommon collects the rows with the rarer terms in c.lists, with all of their postings. It
// leaves the other rows to [matches.finish].
func (c *collector) postponeCommon(scorer *textsearch.Scorer) {
	for i := range c.lists {
		list := &c.lists[i]
		for _, run := range list.runs {
			score := scorer.TermScore(int(list.term), uint32(run.count), int(run.length))
			list.best = max(list.best, score)
		}
	}
	slices.SortFunc(c.lists, func(a, b postingList) int { return cmp.Compare(a.best, b.best) })
	// The common terms together must score less than most rows with the rarest one. This share
	// affects only the speed.
	const share = 0.75
	n, sum := 0, 0.0
	for last := len(c.lists) - 1; n < last && sum+c.lists[n].best < share*c.lists[last].best; n++ {
		sum += c.lists[n].best
	}
	common := c.lists[:n]
	c.addPostings(c.lists[n:], 0, true)
	c.addPostings(common, 0, false)
	if n == 0 {
		return
	}
	const rounding = 1 + 1e-9 // a row's score adds its terms in another order
	rest := &collector{matches: c.matches, frame: c.frame, query: c.query}
	c.ceiling, c.postponed = sum*rounding, func() {
		from := len(rest.rows)
		rest.postings = make([]posting, 1)
		rest.addPostings(common, from, true)
		rest.scoreIndexed(scorer, from)
		rest.frame.Shrink(rest.temporary)
	}
}

// finish appends the rows that were postponed, if any. It does not change the others.
func (m *matches) finish() {
	if add := m.postponed; add != nil {
		m.ceiling, m.postponed = 0, nil
		add()
	}
}
