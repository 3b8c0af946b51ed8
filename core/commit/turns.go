package commit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Statements are planned without locks, and planned again after a conflict. On a heavily contended
// row, some would lose that race forever. So a statement that has lost once joins a FIFO queue for
// the row, as does every later statement that writes a row with a queue. The head of a queue "has
// the turn", and competes only with writes that were in flight when the queue formed.
//
// There is no deadlock, because transactions don't queue, and a statement
// acquires its turns in rowID order.

// rowID identifies a queue: that of a row or, with an empty pk, of a whole table or owner.
type rowID struct {
	table ident.TableID
	user  ident.UserID
	pk    string
}

func (r rowID) compare(o rowID) int {
	return cmp.Or(cmp.Compare(r.table, o.table), cmp.Compare(r.user, o.user), cmp.Compare(r.pk, o.pk))
}

// maxQueueLength limits the statements in one row's queue. Further ones fail with a conflict.
const maxQueueLength = 10_000

// rowQueues holds a node's queues for contended rows. The zero value is ready to use.
type rowQueues struct {
	readLocks readLocks

	busy atomic.Int32 // len(queues), so that uncontended writes need not lock mu

	mu     sync.Mutex
	queues map[rowID][]chan struct{} // no queue is empty; the head's channel is closed
}

// queuedRows returns, sorted, the rows that writes change or refer to and that have a queue.
func (t *rowQueues) queuedRows(writes []writeset.Write) (rows []rowID) {
	if t.busy.Load() == 0 {
		return nil
	}
	t.mu.Lock()
	for i := range writes {
		w := &writes[i]
		if _, ok := t.queues[rowID{w.Table.ID, w.User, string(w.PK)}]; ok {
			rows = append(rows, rowID{w.Table.ID, w.User, string(w.PK)})
		}
		rows = t.queuedParentsLocked(rows, w)
	}
	t.mu.Unlock()
	slices.SortFunc(rows, rowID.compare)
	return rows
}

// acquire joins a row's queue and waits to reach its head. The caller must call end to leave it.
func (t *rowQueues) acquire(ctx context.Context, row rowID) (end func(), err error) {
	mine := make(chan struct{})
	t.mu.Lock()
	queue := t.queues[row]
	switch len(queue) {
	case 0:
		if t.queues == nil {
			t.queues = make(map[rowID][]chan struct{})
		}
		t.busy.Add(1)
		close(mine)
	case maxQueueLength:
		t.mu.Unlock()
		return nil, fault.New(fault.TransactionConflict,
			"%d statements are already waiting to write the same row; try again later", maxQueueLength)
	}
	t.queues[row] = append(queue, mine)
	t.mu.Unlock()
	end = func() { t.leave(row, mine) }
	select {
	case <-mine:
		return end, nil
	case <-ctx.Done():
		end()
		return nil, ctx.Err()
	}
}

// leave removes a waiter from a row's queue. If it was the head, the next waiter is woken.
func (t *rowQueues) leave(row rowID, mine chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	queue := t.queues[row]
	at := slices.Index(queue, mine)
	queue = slices.Delete(queue, at, at+1)
	if len(queue) == 0 {
		delete(t.queues, row)
		t.busy.Add(-1)
		return
	}
	t.queues[row] = queue
	if at == 0 {
		close(queue[0])
	}
}

// Turn holds one statement's positions in the queues for contended rows, and its
// read locks, across all of its attempts. It is not safe for concurrent use.
type Turn struct {
	turns  *rowQueues
	held   []heldRow // the rows whose queues it heads, sorted
	wanted []rowID
	read   *readTurn // its place in a table's queue; nil until a read conflict or a wait for one

	reads    *heldReads // the locks on the tables it has read; nil until it needs any
	attempts attempts
}

type heldRow struct {
	rowID
	end func()
}

// Turn returns a Turn for a new statement. The caller must call End.
func (w *Writer) Turn() *Turn { return &Turn{turns: &w.turns} }

// End leaves all queues and releases all read locks.
func (t *Turn) End() {
	t.reads.release()
	t.read.release()
	t.releaseFrom(0)
}

// Wait joins the queues of the rows or table on which the last Write had a conflict, and returns
// once the statement heads them. waited is false if there was nothing to queue for.
func (t *Turn) Wait(ctx context.Context) (waited bool, err error) {
	rows := t.wanted
	if t.wanted = nil; len(rows) == 0 {
		return t.waitToRead(ctx)
	}
	t.reads.release()
	t.read.release()
	return true, t.acquire(ctx, rows...)
}

func (t *Turn) setWanted(rows ...rowID) { t.wanted = rows }

// acquire waits until the statement also heads the queues of rows. To keep the lock order, it first
// leaves the queues that sort after a new one, and then joins them again.
func (t *Turn) acquire(ctx context.Context, rows ...rowID) error {
	all := slices.Clone(rows)
	for _, h := range t.held {
		all = append(all, h.rowID)
	}
	slices.SortFunc(all, rowID.compare)
	all = slices.Compact(all)
	same := 0
	for same < len(t.held) && t.held[same].rowID == all[same] {
		same++
	}
	t.releaseFrom(same)
	for _, row := range all[same:] {
		end, err := t.turns.acquire(ctx, row)
		if err != nil {
			return err
		}
		t.held = append(t.held, heldRow{row, end})
	}
	return nil
}

// wantMissing reports whether any of rows has a queue that the statement does not head. If so, the
// next Wait joins those queues.
func (t *Turn) wantMissing(rows []rowID) bool {
	rows = slices.DeleteFunc(rows, func(r rowID) bool {
		_, ok := slices.BinarySearchFunc(t.held, r, heldRow.compare)
		return ok
	})
	if len(rows) > 0 {
		t.setWanted(rows...)
	}
	return len(rows) > 0
}

func (t *Turn) releaseFrom(n int) {
	for _, h := range t.held[n:] {
		h.end()
	}
	t.held = t.held[:n]
}
