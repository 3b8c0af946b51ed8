package scan

import (
	"bytes"
	"container/heap"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// merger implements rel.Scan.Merged. A run is the keys of one owner that have the same leading
// columns, such as one room's, and the merger is a heap of runs by the rest of their next key.
//
// There may be thousands of runs, so they share one iterator, and each buffers a few keys. Only the
// rows of merged keys are fetched, in growing batches, so that cold rows are read together.
type merger struct {
	runs    []*keyRun
	reverse bool
	walker  keyWalker
	batch   int // the number of rows to fetch next

	bytes, charged int
}

type keyRun struct {
	owner  *Source
	prefix []byte
	keys   []runEntry // buffered
	rest   Span       // the run's other keys are at its start
	ahead  int        // the number of keys to buffer next
	// write is set for a pending row, which is a run of its own.
	write *writeset.Write
}

type runEntry struct{ suffix, pk []byte }

func (e runEntry) size() int { return len(e.suffix) + len(e.pk) + 2*sliceBytes }

const (
	maxRunBuffer   = 32
	minMergedBatch = 16
	maxMergedBatch = 1024
	runBytes       = 192
	batchSteps     = 2 // the work of starting a batch; see expr.Frame.Steps
)

func (m *merger) Len() int      { return len(m.runs) }
func (m *merger) Swap(i, j int) { m.runs[i], m.runs[j] = m.runs[j], m.runs[i] }
func (m *merger) Push(any)      {} // all runs are there from the start

func (m *merger) Pop() any {
	m.runs = m.runs[:len(m.runs)-1]
	return nil
}

func (m *merger) Less(i, j int) bool {
	return (bytes.Compare(m.runs[i].keys[0].suffix, m.runs[j].keys[0].suffix) < 0) != m.reverse
}

// startMerge finds the runs in the cursor's spans.
func (c *Cursor) startMerge() {
	if c.merger == nil {
		c.merger = &merger{reverse: c.spec.Reverse}
	}
	m := c.merger
	m.runs, m.bytes, m.batch = m.runs[:0], 0, minMergedBatch
	for _, c.owner = range c.source.localOwners() {
		for i := 0; i < len(c.spans) && c.frame.Tick(); i++ {
			before := len(m.runs)
			c.addRuns(c.spans[i])
			c.recordWholeSpan(c.spans[i], len(m.runs) > before)
		}
	}
	heap.Init(m)
}

func (c *Cursor) addRuns(s Span) {
	f, m, spec := c.frame, c.merger, c.spec
	add := func(r *keyRun) {
		m.runs, m.bytes = append(m.runs, r), m.bytes+runBytes+2*len(r.prefix)
		f.Reserve(&m.charged, m.bytes)
	}
	for _, h := range c.owner.pendingIn(spec, s) {
		e := runEntry{h.Key[spec.prefixLen(f, h.Key, spec.MergePrefix):], h.Write.PK}
		m.bytes += e.size()
		add(&keyRun{owner: c.owner, keys: []runEntry{e}, write: h.Write})
	}
	for !s.isEmpty() && f.Tick() {
		r := &keyRun{owner: c.owner, rest: s, ahead: 1}
		if !c.refill(r) {
			return
		}
		add(r)
		s = s.after(r.prefix, spec.Reverse)
	}
}

// refill buffers the next keys of a run, and reports whether it has any. The first key of a new run
// determines its prefix.
func (c *Cursor) refill(r *keyRun) bool {
	f, m, w := c.frame, c.merger, &c.merger.walker
	if r.write != nil || r.rest.isEmpty() {
		return false
	}
	f.Steps++
	for w.seek(f, c.spec, r.owner, r.rest); w.next(f) && bytes.HasPrefix(w.key, r.prefix); {
		if w.deleted || c.overlaid && r.owner.Pending(w.pk) != nil {
			continue
		}
		both := slices.Concat(w.key, w.pk)
		if r.prefix == nil {
			r.prefix = both[:c.spec.prefixLen(f, w.key, c.spec.MergePrefix)]
		}
		e := runEntry{both[len(r.prefix):len(w.key)], both[len(w.key):]}
		r.keys, m.bytes = append(r.keys, e), m.bytes+e.size()
		if !f.Reserve(&m.charged, m.bytes) || len(r.keys) == r.ahead {
			r.rest, r.ahead = r.rest.after(w.key, m.reverse), min(4*r.ahead, maxRunBuffer)
			return true
		}
	}
	r.rest.Hi = []byte{}
	return len(r.keys) > 0
}

// nextMerged starts to read the next rows of one owner, and reports whether there are any.
func (c *Cursor) nextMerged() bool {
	f, m := c.frame, c.merger
	if m == nil || len(m.runs) == 0 {
		return false
	}
	f.Fail(c.reader.close())
	c.owner, c.pending, c.ahead, c.ended = m.runs[0].owner, nil, false, false
	var keys [][]byte
	if write := m.runs[0].write; write != nil {
		c.pending = []writeset.Held{{Key: c.popMerged(), Write: write}}
	}
	for size := 0; c.pending == nil && len(keys) < m.batch && size < keyBatchBytes &&
		len(m.runs) > 0 && m.runs[0].owner == c.owner && m.runs[0].write == nil; {
		keys = append(keys, c.popMerged())
		size += len(keys[len(keys)-1])
	}
	m.batch, f.Steps = min(m.batch+len(keys), maxMergedBatch), f.Steps+batchSteps
	c.keyed = c.owner.Store.RowsByKey(f.Ctx, f.Env.View, c.owner.Owner, keys, c.need())
	c.mode, c.open = bySortedKeys, true
	return true
}

// popMerged removes the next key, and returns the primary key of its row.
func (c *Cursor) popMerged() []byte {
	m := c.merger
	r := m.runs[0]
	e := r.keys[0]
	if r.keys, m.bytes = r.keys[1:], m.bytes-e.size(); len(r.keys) > 0 || c.refill(r) {
		heap.Fix(m, 0)
	} else {
		heap.Pop(m)
	}
	return e.pk
}
