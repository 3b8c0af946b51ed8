package flush

import (
	"bytes"
	"container/heap"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The kept rows of an owner may take keepRowBytes each on average, or minKeepBytes in all.
const (
	keepRowBytes = 4 << 10
	minKeepBytes = 1 << 20
)

// In a table that keeps rows, age makes an owner due only with this many rows or bytes to move.
// Otherwise each new row of a quiet owner would push one old row into a file of its own.
const (
	minFileRows  = 100
	minFileBytes = 256 << 10
)

// rule selects the rows and owners of a flush.
type rule struct {
	MinRows  int `json:"min_rows"`
	KeepRows int `json:"keep_rows"`

	IdleTime time.Duration `json:"idle_time,omitempty"`
}

// keeps reports whether so many rows of this total size may stay hot.
func (r rule) keeps(rows, size int) bool {
	return rows <= r.KeepRows && size <= max(minKeepBytes, r.KeepRows*keepRowBytes)
}

// fillsFile reports whether an owner has enough surplus rows to be flushed once they are old.
func (r rule) fillsFile(o *hotOwner) bool {
	return o.rows > 0 && r.KeepRows == 0 || o.rows >= minFileRows || o.bytes >= minFileBytes
}

// hotOwner describes an owner's surplus: the hot rows that are not kept.
type hotOwner struct {
	id          ident.UserID
	read        int // records examined, including cold and deleted ones
	rows, bytes int
	oldest      clock.Seq

	keepFrom  []byte    // rows from this primary key on are kept; nil for none
	keepAfter clock.Seq // and so are the rows written after this
	inUse     usage     // and those for which this is true; may be nil

	written, swapped int64 // by the flush; see cold.Report
}

func (o *hotOwner) keeps(pk []byte, seq clock.Seq) bool {
	return seq > o.keepAfter || o.keepFrom != nil && bytes.Compare(pk, o.keepFrom) >= 0 ||
		o.uses(seq)
}

func (o *hotOwner) uses(seq clock.Seq) bool { return o.inUse != nil && o.inUse(o.id, seq) }

// surplusCounter finds an owner's surplus in one pass over the records, highest key first.
//
// A row is kept if it is among the last by key or among the last written. Those are the same rows
// while keys count up. Keys alone would miss the new rows of a table with random keys, and write
// order alone would let an import or an update of old rows displace the latest messages.
type surplusCounter struct {
	hotOwner
	rule rule

	liveRows, liveBytes int
	recent              rowHeap
	recentBytes         int
}

func (c *surplusCounter) add(pk []byte, rec *row.Record) {
	c.read++
	if rec.Deleted {
		return
	}
	c.liveRows++
	if rec.Cold {
		return
	}
	c.liveBytes += len(rec.Payload)
	r := hotRow{seq: rec.Seq, size: len(rec.Payload), keptByKey: c.rule.keeps(c.liveRows, c.liveBytes)}
	if r.keptByKey {
		c.keepFrom = append(c.keepFrom[:0], pk...)
	}
	if r.seq <= c.keepAfter {
		c.evict(r)
		return
	}
	heap.Push(&c.recent, r)
	c.recentBytes += r.size
	for len(c.recent) > 0 &&
		(!c.rule.keeps(len(c.recent), c.recentBytes) || c.recent[0].seq == c.keepAfter) {
		oldest := c.recent[0]
		heap.Pop(&c.recent)
		c.recentBytes -= oldest.size
		c.keepAfter = oldest.seq
		c.evict(oldest)
	}
}

// evict counts a row that is not among the last written.
func (c *surplusCounter) evict(r hotRow) {
	if r.keptByKey || c.uses(r.seq) {
		return
	}
	if c.rows++; c.rows == 1 || r.seq < c.oldest {
		c.oldest = r.seq
	}
	c.bytes += r.size
}

type hotRow struct {
	seq       clock.Seq
	size      int
	keptByKey bool
}

// rowHeap has the oldest row on top.
type rowHeap []hotRow

// Len implements heap.Interface.
func (h *rowHeap) Len() int { return len(*h) }

// Less implements heap.Interface.
func (h *rowHeap) Less(i, j int) bool { return (*h)[i].seq < (*h)[j].seq }

// Swap implements heap.Interface.
func (h *rowHeap) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }

// Push implements heap.Interface.
func (h *rowHeap) Push(r any) { *h = append(*h, r.(hotRow)) }

// Pop implements heap.Interface. It discards the row.
func (h *rowHeap) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
