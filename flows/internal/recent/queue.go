// Package recent passes a shard's latest commits to its flows and topics in memory, so that they
// read the store only for changes that concern them, and share that read.
package recent

import (
	"bytes"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Limits of a Queue.
const (
	maxChanges  = 8192
	maxBytes    = 1 << 20  // of all rows
	maxRowBytes = 32 << 10 // of one change, unless KeepLargeRows was called for its table
)

// Change is a committed change of a row.
type Change struct {
	Table ident.TableID
	Owner ident.UserID
	Seq   clock.Seq
	Op    row.Op
	// Old and New are as in feed.Change. Both are nil if the rows were too large to copy.
	Old, New *row.Record
}

// Queue holds the changes of one shard from their commit until its one reader takes them. When it
// is full it drops them, and the reader has to use the journal.
type Queue struct {
	ready chan struct{}

	mu      sync.Mutex
	after   clock.Seq // changes has all that were added with a higher seq
	changes []Change
	bytes   int
	large   map[ident.TableID]bool // see KeepLargeRows
}

// NewQueue returns an empty queue.
func NewQueue() *Queue {
	return &Queue{ready: make(chan struct{}, 1), large: make(map[ident.TableID]bool)}
}

// KeepLargeRows makes the queue copy a table's rows of any size that it has room for. That delays
// each commit a little, so it is only for tables whose rows the reader needs.
func (q *Queue) KeepLargeRows(table ident.TableID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.large[table] = true
}

// Ready has a token when there may be something to take.
func (q *Queue) Ready() <-chan struct{} { return q.ready }

// Add copies the changes of commits up to a seq. It does not block.
func (q *Queue) Add(applied clock.Seq, changes []live.Change) {
	defer q.notify()
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.changes)+len(changes) > maxChanges {
		q.after, q.changes, q.bytes = max(q.after, applied), nil, 0
		return
	}
	for _, c := range changes {
		if c.Expired { // the history does not record that a stream's row has expired
			if c.Old = nil; c.Op == row.Delete {
				continue
			}
		}
		queued := Change{Table: c.Table, Owner: c.User, Seq: c.Seq, Op: c.Op}
		size := sizeOf(c.Old) + sizeOf(c.New)
		if size <= maxBytes-q.bytes && (size <= maxRowBytes || q.large[c.Table]) {
			queued.Old, queued.New = clone(c.Old), clone(c.New)
			q.bytes += size
		}
		q.changes = append(q.changes, queued)
	}
}

// RequireJournal makes the reader use the journal until it has reached a seq.
func (q *Queue) RequireJournal(upTo clock.Seq) {
	defer q.notify()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.after = max(q.after, upTo)
}

// Take empties the queue and returns the changes after a cursor, in order. If some of those may be
// missing, complete is false and the queue stays as it is.
func (q *Queue) Take(cursor clock.Seq) (changes []Change, complete bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if cursor < q.after {
		return nil, false
	}
	changes, q.changes, q.bytes = q.changes, nil, 0
	return slices.DeleteFunc(changes, func(c Change) bool { return c.Seq <= cursor }), true
}

func (q *Queue) notify() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}

func sizeOf(rec *row.Record) int {
	if rec == nil {
		return 0
	}
	return len(rec.Payload)
}

func clone(rec *row.Record) *row.Record {
	if rec == nil {
		return nil
	}
	copied := *rec
	copied.Payload = bytes.Clone(rec.Payload)
	return &copied
}
