package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A search for the best rows with any of several words avoids reading the postings of its common
// words, which are most of the postings and add least to a score. The method is known as MaxScore.
//
// While lists are unread, a row has a partial score, from the postings that were read. Its score is
// at least that, and at most that plus the highest scores of the unread terms. The search takes the
// partial score of the n-th best row as its ceiling, and reads lists, rarest first, until the
// unread terms together can't reach it. It then looks those terms up for just the rows that may
// still exceed the ceiling. Afterwards:
//
//   - Every row whose score exceeds the ceiling is among the matches, and its score is final.
//   - A row's score is final if its postings are ignored. Any other is partial.
//
// The search can't know how many rows a LIMIT needs, because filters may reject some. So a cursor
// that reaches the ceiling asks for another round, with a larger n.

// These affect only the speed.
const (
	firstWanted  = 16
	wantedGrowth = 4
	lookUpCost   = 8 // in postings that are read in sequence
)

// rounding allows for the order in which a partial score adds its terms.
const rounding = 1 + 1e-9

// candidate is a row that may exceed the ceiling.
type candidate struct {
	score     float64 // partial
	row       int32
	shortHash uint16
}

const candidateBytes = 32

// startBest runs the first round.
func (c *collector) startBest(entries *table.Entries, stats textsearch.Stats) error {
	for i := range c.unread {
		c.unread[i].rows = int(stats.DocFreqs[c.unread[i].term]) - sampleRows
	}
	slices.SortFunc(c.unread, func(a, b unreadList) int {
		return cmp.Compare(c.scorer.MaxTermScore(b.term), c.scorer.MaxTermScore(a.term))
	})
	c.scoreIndexed()
	c.ceiling, c.unfinished = math.Inf(1), c
	return c.scoreBest(entries)
}

// scoreMore lowers the ceiling by another round, or to 0 if all is set. It reports errors to the
// frame.
func (m *matches) scoreMore(all bool) {
	c := m.unfinished
	if c == nil {
		return
	}
	entries := c.source.Store.ScanIndex(c.frame.Env.View, c.source.Owner, c.index.ID, table.Span{})
	c.packed.Scan = entries.Walk
	if c.wanted *= wantedGrowth; all {
		c.frame.Fail(c.scoreAll(entries))
	} else {
		c.frame.Fail(c.scoreBest(entries))
	}
	c.frame.Fail(entries.Close())
}

// scoreBest runs a round, after which at least c.wanted rows are above the ceiling, or all are.
func (c *collector) scoreBest(entries *table.Entries) error {
	for len(c.unread) > 0 && c.frame.Poll() {
		ceiling := c.nthScore(c.wanted) / rounding
		if least := ceiling/rounding - c.maxScore(c.unread); least > 0 {
			if rows, few := c.candidates(least, c.unread[0].rows/lookUpCost); few {
				c.ceiling = min(c.ceiling, ceiling)
				return c.complete(entries, rows, ceiling)
			}
		}
		if err := c.readNextList(entries); err != nil {
			return err
		}
	}
	return c.scoreAll(entries)
}

// maxScore returns the most that the terms of lists can add to a score.
func (c *collector) maxScore(lists []unreadList) (sum float64) {
	for _, list := range lists {
		sum += c.scorer.MaxTermScore(list.term)
	}
	return sum
}

// nthScore returns the n-th highest score, or 0 if fewer rows have one.
func (m *matches) nthScore(n int) (nth float64) {
	var best []float64
	trim := func() {
		slices.Sort(best)
		best = slices.Delete(best, 0, len(best)-n)
		nth = best[0]
	}
	for i := range m.rows {
		if score := m.rows[i].score; score > nth {
			if best = append(best, score); len(best) == 2*n {
				trim()
			}
		}
	}
	if len(best) >= n {
		trim()
	}
	return nth
}

// candidates returns the rows with a partial score above least, unless there are more than limit.
func (c *collector) candidates(least float64, limit int) (rows []candidate, few bool) {
	for i := range c.rows {
		if r := &c.rows[i]; r.score > least && r.last != ignored {
			if len(rows) == limit {
				return nil, false
			}
			rows = append(rows, candidate{score: r.score, row: int32(i)})
		}
	}
	return rows, true
}

// complete looks up the unread terms for the rows, and gives a final score to all that exceed the
// ceiling.
func (c *collector) complete(entries *table.Entries, rows []candidate, ceiling float64) error {
	if !c.frame.Grow(candidateBytes * len(rows)) {
		return nil
	}
	defer c.frame.Shrink(candidateBytes * len(rows))
	for i := range rows {
		rows[i].shortHash = textindex.ShortHash(textblock.Hash(c.key(rows[i].row)))
	}
	slices.SortFunc(rows, func(a, b candidate) int { return cmp.Compare(a.shortHash, b.shortHash) })
	for i, list := range c.unread {
		if err := c.lookUp(entries, list, rows); err != nil {
			return err
		}
		least := ceiling/rounding - c.maxScore(c.unread[i+1:])
		rows = slices.DeleteFunc(rows, func(r candidate) bool { return r.score <= least })
	}
	counts := make([]uint32, len(c.query.Terms))
	for _, found := range rows {
		r := &c.rows[found.row]
		c.countTerms(r, counts)
		r.score, r.last = c.scorer.Score(counts, int(r.length)), ignored
	}
	return nil
}

// lookUp collects the postings that the rows have in a list, and adds them to the rows' scores.
func (c *collector) lookUp(entries *table.Entries, list unreadList, rows []candidate) error {
	if !c.packed.Loose {
		c.lookUpPacked(list, rows)
		return cmp.Or(c.packed.Err(), c.lookUpRecent(list.term, rows))
	}
	var span table.Span
	for i := 0; i < len(rows) && c.frame.Poll(); i++ {
		r := &rows[i]
		if r.shortHash < list.from || c.rows[r.row].place == recent {
			continue
		}
		span.Lo = textindex.AppendPostingPrefix(span.Lo[:0], c.query.Terms[list.term].Text, r.shortHash)
		span.Hi = row.PrefixEnd(span.Lo)
		for entries.Seek(span); entries.Next(); {
			if !isOfRow(entries, c.key(r.row)) {
				continue
			}
			p, err := parsePosting(entries)
			if err != nil {
				return err
			}
			c.addFound(r, list.term, p.Count)
			break
		}
		if err := entries.Err(); err != nil {
			return err
		}
	}
	return nil
}

// addFound adds a posting that was looked up.
func (c *collector) addFound(to *candidate, term, count int) {
	r := &c.rows[to.row]
	c.link(r, term, textindex.Posting{Count: count, Length: int(r.length)})
	to.score += c.scorer.TermScore(term, uint32(count), int(r.length))
}
