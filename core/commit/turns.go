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

// Statements are planned without a lock, and planned again where another was faster.
// For a row that many write at once that is a race which some lose again and again. So
// who has lost it once queues for the row, and who comes to a row with a queue stands
// at its end: the first of the queue meets only those that were on their way when it
// formed. Transactions don't queue, and nobody waits for a row while it holds one that
// comes behind it, so there is no deadlock.

// rowID names a row.
type rowID struct {
	table ident.TableID
	user  ident.UserID
	pk    string
}

func (r rowID) compare(o rowID) int {
	return cmp.Or(cmp.Compare(r.table, o.table), cmp.Compare(r.user, o.user), cmp.Compare(r.pk, o.pk))
}

// mostInQueue bounds the statements that queue for one row. Who finds the queue full
// is refused.
const mostInQueue = 10_000

// turns are the queues for rows. The zero turns are ready to use.
type turns struct {
	readLocks readLocks

	busy atomic.Int32 // number of queues: without any nobody takes the lock

	mu     sync.Mutex
	queues map[rowID][]chan struct{} // never empty; the first has its turn, and its channel is closed
}

// queued returns those of the rows that writes change that have a queue, in order.
func (t *turns) queued(writes []writeset.Write) (rows []rowID) {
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

// take waits for the turn at a row. The caller ends it with what take returns.
func (t *turns) take(ctx context.Context, row rowID) (end func(), err error) {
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
	case mostInQueue:
		t.mu.Unlock()
		return nil, fault.New(fault.TransactionConflict,
			"%d statements are already waiting to write the same row; try again later", mostInQueue)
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

// leave takes a place out of a queue, and gives the turn to the next if it had it.
func (t *turns) leave(row rowID, mine chan struct{}) {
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

// Turn are the rows at which a statement has its turn, and those where it waits for it next.
type Turn struct {
	turns  *turns
	held   []heldRow // in order
	wanted []rowID
	read   *readTurn // nil until it meets a reader or loses a read

	reads    *heldReads // nil until it has reads to lock
	attempts attempts
}

type heldRow struct {
	rowID
	end func()
}

// Turn returns a statement's, which ends it.
func (w *Writer) Turn() *Turn { return &Turn{turns: &w.turns} }

// End gives all rows up.
func (t *Turn) End() {
	t.reads.release()
	t.read.release()
	t.giveUp(0)
}

// Wait waits for the turn at the rows that the last Write met others at. It reports whether
// there were any.
func (t *Turn) Wait(ctx context.Context) (waited bool, err error) {
	rows := t.wanted
	if t.wanted = nil; len(rows) == 0 {
		return t.waitToRead(ctx)
	}
	t.reads.release()
	t.read.release()
	return true, t.add(ctx, rows...)
}

func (t *Turn) wants(rows ...rowID) { t.wanted = rows }

// add has the statement wait for its turn at further rows. Those that it holds behind
// one of them it gives up, and queues again.
func (t *Turn) add(ctx context.Context, rows ...rowID) error {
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
	t.giveUp(same)
	for _, row := range all[same:] {
		end, err := t.turns.take(ctx, row)
		if err != nil {
			return err
		}
		t.held = append(t.held, heldRow{row, end})
	}
	return nil
}

// lacks reports whether there are rows that the statement does not hold, and wants these.
func (t *Turn) lacks(rows []rowID) bool {
	rows = slices.DeleteFunc(rows, func(r rowID) bool {
		_, ok := slices.BinarySearchFunc(t.held, r, heldRow.compare)
		return ok
	})
	if len(rows) > 0 {
		t.wants(rows...)
	}
	return len(rows) > 0
}

// giveUp ends the turns but for the first n.
func (t *Turn) giveUp(n int) {
	for _, h := range t.held[n:] {
		h.end()
	}
	t.held = t.held[:n]
}
