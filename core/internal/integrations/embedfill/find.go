package embedfill

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	// maxOwners bounds a column's queues, give or take a page of the journal. Further owners wait.
	maxOwners = 1 << 14
	// maxPending bounds an owner's pending rows, and maxPendingOfMany does so while there are more
	// than manyOwners queues. A scan may use half, so that new rows need not wait for it.
	maxPending       = 2 * batchSize
	maxPendingOfMany = 8
	manyOwners       = 256
	// readLimit bounds the owners, changes or rows that are looked at in one step.
	readLimit = 1024
	// maxCommandAge is more than the time from a command's seq until it is applied.
	maxCommandAge = 30 * time.Minute
)

// start takes over the stored cursor, or else begins a scan.
func (c *column) start(ctx context.Context) error {
	if err := c.Tables.Log.Barrier(ctx, c.key.shard); err != nil {
		return err
	}
	stored, err := c.loadCursors(c.key.shard)
	if err != nil {
		return err
	}
	if c.cursor, c.started = stored[c.key.name()]; c.started {
		return nil
	}
	v := c.Tables.DB.View()
	defer v.Release()
	err = c.beginScan(v)
	c.started = err == nil
	return err
}

// beginScan starts to read all rows. The journal has whatever changes after v.
func (c *column) beginScan(v *store.View) error {
	part, err := c.Machine.Partition(c.key.shard)
	if err != nil {
		return err
	}
	applied, err := apply.AppliedSeq(v, part)
	if err != nil {
		return err
	}
	c.cursor = applied
	c.nextOwner, _ = row.RowSpace()
	return nil
}

func (c *column) queueOf(owner ident.UserID) *ownerQueue {
	if c.owners[owner] == nil {
		c.owners[owner] = &ownerQueue{owner: owner, pending: make(map[string]*pendingRow)}
	}
	return c.owners[owner]
}

// findOwners adds queues for the owners that the journal or the scan has next. It reports whether
// there may be more at once.
func (c *column) findOwners(ctx context.Context) (more bool, err error) {
	if len(c.owners) >= maxOwners {
		return false, nil
	}
	v := c.Tables.DB.View()
	defer v.Release()
	if more, err = c.readJournal(ctx, v); err != nil {
		return false, err
	}
	rows, err := c.rows(v)
	if err != nil {
		return false, err
	}
	_, end := row.RowSpace()
	for n := 0; c.nextOwner != nil && n < batchSize && len(c.owners) < maxOwners/2; n++ {
		more = true
		it := v.Scan(rows.Part, store.Range{Lo: c.nextOwner, Hi: end})
		if !it.Next() {
			if err := it.Close(); err != nil {
				return false, err
			}
			c.nextOwner = nil
			break
		}
		owner, _, err := row.SplitKey(it.Key())
		if err = errors.Join(err, it.Close()); err != nil {
			return false, err
		}
		q := c.queueOf(owner)
		q.scanning, q.scanFrom = true, nil
		c.nextOwner = row.PrefixEnd(row.UserPrefix(owner, 0))
	}
	return more, nil
}

func (c *column) readJournal(ctx context.Context, v *store.View) (more bool, err error) {
	part, err := c.Machine.Partition(c.key.shard)
	if err != nil {
		return false, err
	}
	applied, err := apply.AppliedSeq(v, part)
	if err != nil {
		return false, err
	}
	if applied == c.cursor {
		c.idleAt = c.now()
		return false, nil
	}
	journal, err := c.Machine.Journal(c.key.shard)
	if err != nil {
		return false, err
	}
	// The journal of an idle shard is trimmed beyond its last change, which loses nothing.
	if earliest, err := journal.Earliest(v); err != nil {
		return false, err
	} else if earliest.Time().Before(c.idleAt.Add(-maxCommandAge)) {
		c.cursor = max(c.cursor, earliest)
	}
	page, err := journal.ReadOf(ctx, v, c.cursor, readLimit,
		func(p apply.Part) bool { return p.Table == c.key.table })
	if fault.Is(err, fault.CursorTooOld) {
		return true, c.beginScan(v)
	}
	if err != nil {
		return false, err
	}
	// The journal omits an owner whose changes have been trimmed from the history.
	if trimmed, err := c.isTrimmed(v); err != nil {
		return false, err
	} else if trimmed {
		return true, c.beginScan(v)
	}
	for _, changed := range page.Changed {
		if q := c.queueOf(changed.Owner); !q.hasChanges {
			q.hasChanges, q.cursor = true, c.cursor
		}
	}
	c.cursor = page.Next
	return page.Next < applied, nil
}

// isTrimmed reports whether the table's history lacks changes after the journal's cursor.
func (c *column) isTrimmed(v *store.View) (bool, error) {
	rows, err := c.rows(v)
	if err != nil {
		return false, err
	}
	trimmed, err := rows.Trimmed(v)
	return trimmed > c.cursor, err
}

// findRows adds pending rows to a queue, as far as it has room. It reports whether it read any.
func (c *column) findRows(ctx context.Context, q *ownerQueue) (progressed bool, err error) {
	limit := maxPending
	if len(c.owners) > manyOwners {
		limit = maxPendingOfMany
	}
	if q.hasChanges && len(q.pending) >= limit || q.scanning && len(q.pending) >= limit/2 {
		q.skipWaiting(c.now())
	}
	readsChanges := q.hasChanges && len(q.pending) < limit
	scans := q.scanning && len(q.pending) < limit/2 && !c.now().Before(q.scanPause.until)
	if !readsChanges && !scans {
		return false, nil
	}
	v := c.Tables.DB.View()
	defer v.Release()
	rows, err := c.rows(v)
	if err != nil {
		return false, err
	}
	if readsChanges {
		if progressed, err = c.readChanges(ctx, v, rows, q, limit); err != nil {
			return false, err
		}
	}
	if !scans {
		return progressed, nil
	}
	if err := c.scanRows(ctx, v, rows, q, limit/2); err != nil {
		q.scanPause.extend(c.now(), 0)
		c.reportError(ctx, err)
		return progressed, nil
	}
	q.scanPause.failures = 0
	return true, nil
}

// readChanges tracks the owner's changed rows, and reports whether more changes are waiting.
func (c *column) readChanges(
	ctx context.Context, v *store.View, rows table.Table, q *ownerQueue, limit int,
) (more bool, err error) {
	if trimmed, err := rows.Trimmed(v); err != nil {
		return false, err
	} else if trimmed > q.cursor {
		q.scanning, q.scanFrom, q.cursor = true, nil, trimmed
	}
	changes := rows.Changes(ctx, v, q.owner, q.cursor)
	var keys [][]byte
	seen, cursor := make(map[string]bool), q.cursor
	for n := 0; changes.Next(); n++ {
		if more = n == readLimit || len(q.pending)+len(keys) >= limit; more {
			break
		}
		e := changes.Entry()
		if cursor = e.Seq; e.Op == row.Delete || seen[string(e.PK)] {
			continue
		}
		// A row that waits out a failure is read again, since it may have a new text.
		if p := q.pending[string(e.PK)]; p == nil || p.failures > 0 {
			seen[string(e.PK)], keys = true, append(keys, bytes.Clone(e.PK))
		}
	}
	if err := changes.Close(); err != nil {
		return false, err
	}
	err = c.eachUnfilled(ctx, v, q.owner, keys, func(r *unfilledRow) { c.admit(q, r, false) })
	if err == nil {
		q.cursor, q.hasChanges = cursor, more
	}
	return more, err
}

func (c *column) scanRows(
	ctx context.Context, v *store.View, rows table.Table, q *ownerQueue, limit int,
) (err error) {
	scan := rows.Scan(ctx, v, q.owner, table.Span{Lo: q.scanFrom})
	defer func() { err = errors.Join(err, scan.Close()) }()
	scan.Need(table.Need{Columns: []ident.ColumnID{c.table.Columns[c.source].ID, c.key.column}})
	for n := 0; scan.Next(); n++ {
		if n == readLimit || len(q.pending) >= limit {
			q.scanFrom = bytes.Clone(scan.PK())
			return nil
		}
		r, err := c.decode(scan.PK(), scan.Record())
		if err != nil {
			return err
		}
		if r != nil {
			c.admit(q, r, true)
		}
	}
	q.scanning = scan.Err() != nil
	return nil
}
