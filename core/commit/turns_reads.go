package commit

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A statement whose reads are validated could lose forever against a stream of writes.
// So after its second conflict it takes a read turn: the head of a queue for the table
// and owner that it reads. Writers wait for that queue, but leave it as soon as they
// reach its head, so they run concurrently again once the reader is done.
//
// A read turn is not needed for correctness. Every wait for it is bounded, so that one user's
// slow statement can't stall others, and its holder releases it before it queues for a row.

const (
	maxWriterYield = 250 * time.Millisecond
	maxReaderWait  = 2 * time.Second
)

// readTurn is a statement's position in the queue of a table that it reads. While it heads the
// queue, writers of the table wait briefly, so that its reads can pass validation.
type readTurn struct {
	setbacks     int   // number of failed validations and of waits for other readers
	wanted, held rowID // the table queue to join next, and the one it heads; zero for none
	end          func()
}

func (r *readTurn) release() {
	if r != nil && r.end != nil {
		r.end()
		r.held, r.end = rowID{}, nil
	}
}

func (t *Turn) noteSetback() {
	if t.read == nil {
		t.read = new(readTurn)
	}
	t.read.setbacks++
}

// lostRead records that a read of an owner's rows has failed its validation. If the statement
// has failed or yielded before, the next Wait makes writers of those rows yield to it.
func (t *Turn) lostRead(table ident.TableID, owner ident.UserID) {
	if t.noteSetback(); t.read.setbacks > 1 {
		t.read.wanted = rowID{table: table, user: owner}
	}
}

// waitToRead joins the table queue that lostRead has chosen, so that the table's writers pause. It
// waits at most maxReaderWait, and reports whether a queue had been chosen.
func (t *Turn) waitToRead(ctx context.Context) (bool, error) {
	if t.read == nil {
		return false, nil
	}
	wanted := t.read.wanted
	if t.read.wanted = (rowID{}); wanted == (rowID{}) || wanted == t.read.held || t.reads.isSlow() {
		return wanted != rowID{}, nil
	}
	t.read.release()
	bounded, cancel := context.WithTimeout(ctx, maxReaderWait)
	defer cancel()
	// The queue only makes conflicts less likely, so after a timeout the statement runs anyway.
	if end, err := t.turns.acquire(bounded, wanted); err == nil {
		t.read.held, t.read.end = wanted, end
	}
	return true, ctx.Err()
}

// yieldToReaders delays a write by up to maxWriterYield while statements whose reads keep failing
// validation are queued for the written tables, so that they can commit.
func (t *Turn) yieldToReaders(ctx context.Context, writes []writeset.Write) {
	if t == nil || t.reads.isSlow() || t.read != nil && t.read.end != nil {
		return
	}
	queued := t.turns.queuedReads(writes)
	if len(queued) == 0 {
		return
	}
	t.noteSetback()
	bounded, cancel := context.WithTimeout(ctx, maxWriterYield)
	defer cancel()
	for _, id := range queued {
		end, err := t.turns.acquire(bounded, id)
		if err != nil {
			return // maxWriterYield has passed, or ctx has ended
		}
		end()
	}
}

func (t *rowQueues) queuedReads(writes []writeset.Write) (ids []rowID) {
	if t.busy.Load() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range writes {
		w := &writes[i]
		for _, id := range [...]rowID{{table: w.Table.ID, user: w.User}, {table: w.Table.ID}} {
			if _, ok := t.queues[id]; ok && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
