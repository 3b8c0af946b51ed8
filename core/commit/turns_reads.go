package commit

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A statement whose reads are validated could lose forever against a stream of writes. So after its
// second conflict it takes a turn for the table and owner that it reads, and writers let it go
// first. They only wait, and don't take the turn themselves, so they run side by side again as soon
// as the reader is done.
//
// The turn is only a hint. Every wait for it is bounded, so that a user's slow statement can't
// stall others, and it is given up before its holder waits for a row.

const (
	maxWriterYield = 250 * time.Millisecond
	maxReaderWait  = 2 * time.Second
)

// readTurn is the state of a Turn for the rows that its statement reads.
type readTurn struct {
	setbacks     int   // conflicts, and waits for other readers
	wanted, held rowID // without a primary key; zero for none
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

// lostRead records that a condition on reads has failed.
func (t *Turn) lostRead(table ident.TableID, owner ident.UserID) {
	if t.noteSetback(); t.read.setbacks > 1 {
		t.read.wanted = rowID{table: table, user: owner}
	}
}

// waitToRead waits for the turn that lostRead has asked for, and reports whether there is one.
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
	if end, err := t.turns.take(bounded, wanted); err == nil { // otherwise it goes on without the turn
		t.read.held, t.read.end = wanted, end
	}
	return true, ctx.Err()
}

// yieldToReaders waits briefly for the statements that have a turn to read what writes change.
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
		end, err := t.turns.take(bounded, id)
		if err != nil {
			return // it has waited long enough
		}
		end()
	}
}

func (t *turns) queuedReads(writes []writeset.Write) (ids []rowID) {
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
