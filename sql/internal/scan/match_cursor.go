package scan

import (
	"bytes"
	"container/heap"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// matchQueue holds the matching rows that a cursor has yet to read. If they are read one at a time,
// it is a heap, so that a LIMIT does not pay for sorting all of them.
type matchQueue struct {
	rows             []queuedMatch
	owners           []*Source
	found            []*matches // by owner
	queued           []float64  // by owner, the score above which its matches were added to rows
	ceiling          float64    // the highest of queued
	byScore, reverse bool
	bytes            int // charged for rows
}

type queuedMatch struct {
	score float64
	owner int32 // position in owners
	row   int32 // position among the owner's matches
}

// queuedBytes estimates the memory for a row in the queue and in a list of keys.
const queuedBytes = 48

func (q *matchQueue) Len() int      { return len(q.rows) }
func (q *matchQueue) Swap(i, j int) { q.rows[i], q.rows[j] = q.rows[j], q.rows[i] }
func (q *matchQueue) Push(any)      {} // all rows are there from the start

func (q *matchQueue) Pop() any {
	q.rows = q.rows[:len(q.rows)-1]
	return nil
}

func (q *matchQueue) Less(i, j int) bool {
	a, b := q.rows[i], q.rows[j]
	if q.byScore && a.score != b.score {
		return a.score > b.score
	}
	if a.owner != b.owner {
		return (a.owner < b.owner) != q.reverse
	}
	return (bytes.Compare(q.key(a), q.key(b)) < 0) != q.reverse
}

func (q *matchQueue) key(m queuedMatch) []byte { return q.found[m.owner].key(m.row) }

// readsOneByOne reports whether the matches are fetched by key, rather than an owner at a time.
func (s *Spec) readsOneByOne() bool { return s.ByScore || s.Few || s.Reverse }

// startMatches is Start for a scan of the rows that a word search finds.
func (c *Cursor) startMatches() {
	f, spec := c.frame, c.spec
	if spec.locks && c.source.CurrentOnly {
		f.Fail(errLocksOthers)
	}
	if c.matches == nil {
		c.matches = &matchQueue{byScore: spec.ByScore, reverse: spec.Reverse}
	}
	q, search := c.matches, c.source.Search(f, spec.Match.Match(), spec.query(f).Str())
	q.rows, q.owners = q.rows[:0], c.source.localOwners()
	q.found = make([]*matches, len(q.owners))
	q.queued = slices.Repeat([]float64{math.Inf(1)}, len(q.owners))
	search.bestFirst = spec.ByScore
	for n, source := range q.owners {
		owner := ""
		if spec.Table.Def.Bare != nil {
			owner = source.Owner.Shown()
		}
		if spec.Owners != nil && !slices.ContainsFunc(spec.Owners, func(eval expr.Eval) bool {
			return eval(f).Str() == owner
		}) {
			continue
		}
		if q.found[n] = search.of(owner, source); !f.Poll() {
			break
		}
	}
	c.queueMatches()
}

// queueMatches adds more matches to the queue: all of them, unless the best are wanted first.
func (c *Cursor) queueMatches() {
	f, q := c.frame, c.matches
	q.ceiling = 0
	for n, found := range q.found {
		if found == nil || q.queued[n] == 0 {
			continue
		}
		if !q.byScore || q.queued[n] == found.ceiling {
			found.scoreMore(!q.byScore)
		}
		if !f.Poll() || !f.Reserve(&q.bytes, queuedBytes*(len(q.rows)+len(found.rows))) {
			q.ceiling = 0
			break
		}
		if found.unfinished == nil {
			q.rows = slices.Grow(q.rows, len(found.rows))
		}
		for i := range found.rows {
			if score := found.rows[i].score; score > found.ceiling && score <= q.queued[n] {
				q.rows = append(q.rows, queuedMatch{score, int32(n), int32(i)})
			}
		}
		q.queued[n], q.ceiling = found.ceiling, max(q.ceiling, found.ceiling)
	}
	if c.spec.readsOneByOne() {
		heap.Init(q)
	}
}

// nextMatches starts to read the next match or the next owner's matches, and reports whether there
// are any.
func (c *Cursor) nextMatches() bool {
	q := c.matches
	for q != nil && q.ceiling > 0 && (len(q.rows) == 0 || q.rows[0].score <= q.ceiling) {
		c.queueMatches()
	}
	if q == nil || len(q.rows) == 0 {
		return false
	}
	first := q.rows[0]
	if owner := q.owners[first.owner]; owner != c.owner || !c.spec.readsOneByOne() {
		c.frame.Fail(c.reader.close())
		c.owner = owner
	}
	if c.spec.readsOneByOne() {
		heap.Pop(q)
		key := q.key(first)
		c.open = c.begin(Span{Lo: key, Hi: slices.Concat(key, []byte{0}), Whole: true})
		return true
	}
	var keys [][]byte
	c.pending, c.ahead, c.ended = nil, false, false
	for ; len(q.rows) > 0 && q.rows[0].owner == first.owner; q.rows = q.rows[1:] {
		key := q.key(q.rows[0])
		if w := c.owner.Pending(key); w != nil {
			c.pending = append(c.pending, writeset.Held{Key: key, Write: w})
		} else {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	slices.SortFunc(c.pending, func(a, b writeset.Held) int { return bytes.Compare(a.Key, b.Key) })
	f := c.frame
	c.keyed = c.owner.Store.RowsByKey(f.Ctx, f.Env.View, c.owner.Owner, keys, c.need())
	c.mode, c.open = bySortedKeys, true
	return true
}
