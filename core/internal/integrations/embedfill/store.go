package embedfill

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

const (
	// maxHeldVectors bounds the vectors that are kept because their rows can't be written yet.
	maxHeldVectors = 4096
	// maxCommandBytes is the size of rows from which further ones go into another command.
	maxCommandBytes = 4 << 20
)

// storeAll writes the vectors of a batch, with one command for each owner.
func (c *column) storeAll(ctx context.Context, batch []*batchItem) {
	byOwner := make(map[*ownerQueue][]*batchItem)
	for _, item := range batch {
		if !item.vector.IsNull() {
			byOwner[item.queue] = append(byOwner[item.queue], item)
		}
	}
	for q, items := range byOwner {
		done, err := c.store(ctx, q, items)
		for i := 0; !done && err == nil && i < len(items); i++ { // a busy row must not block the others
			_, err = c.store(ctx, q, items[i:i+1])
		}
		if err != nil {
			c.pauseOwner(ctx, q, err)
		} else {
			q.failures = 0
		}
		for _, item := range items {
			if q.pending[string(item.row.pk)] == item.row {
				c.postpone(item)
			}
		}
	}
}

// postpone schedules another attempt to write a vector. It keeps the vector if there is room, and
// otherwise the payer is charged again.
func (c *column) postpone(item *batchItem) {
	p := item.row
	p.conflicts++
	delay := backoff.Delay(p.conflicts)
	switch {
	case !p.vector.IsNull():
	case c.heldVectors < maxHeldVectors:
		p.vector = item.vector
		c.heldVectors++
		item.queue.heldVectors++
	default:
		p.charged, delay = false, textBackoff.Delay(p.conflicts)
	}
	p.due = c.now().Add(delay)
}

// store writes vectors to the rows that still have their texts, on the condition that the rows
// don't change first. It returns false if some may be left.
func (c *column) store(ctx context.Context, q *ownerQueue, items []*batchItem) (
	done bool, err error,
) {
	t := c.table
	schema, err := c.snapshot.Schema(t.ID, t.Version)
	if err != nil {
		return false, err
	}
	var keys [][]byte
	for _, item := range items {
		if q.pending[string(item.row.pk)] == item.row {
			keys = append(keys, item.row.pk)
		}
	}
	v := c.Tables.DB.View()
	defer v.Release()
	var writes writeset.Set
	var invalid error
	done = true
	err = c.reload(ctx, v, q, keys, func(p *pendingRow, r *unfilledRow) {
		at := slices.IndexFunc(items, func(item *batchItem) bool { return item.row == p })
		if at < 0 || items[at].text != r.text || invalid != nil {
			return
		}
		if writes.Bytes() >= maxCommandBytes {
			done = false
			return
		}
		var w writeset.Write
		w, invalid = c.update(schema, r, items[at].vector)
		w.User = q.owner
		writes.Add(w)
	})
	if err == nil {
		err = invalid
	}
	if err != nil || writes.Len() == 0 {
		return err == nil, err
	}
	if written, err := c.TryCommit(ctx, v, &writes); !written {
		return false, err
	}
	for w := range writes.All() {
		delete(q.pending, string(w.PK))
		c.filled++
	}
	return done, nil
}

// update returns the write that changes only a row's vector.
func (c *column) update(schema *row.Schema, r *unfilledRow, vector value.Value) (
	w writeset.Write, err error,
) {
	w = writeset.Write{Table: c.table, Op: row.Update, PK: r.pk, Expect: r.record.Seq,
		KeepsEntries: true}
	if r.record.Thawed {
		w.Old = &r.record
	}
	next := slices.Clone(r.values)
	next[c.vector] = vector
	if w.Payload, err = schema.Encode(next); err == nil {
		w.Entries, err = c.table.UpdatedEntries(r.values, next)
	}
	return w, err
}
