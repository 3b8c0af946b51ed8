package commit

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// charges are the quota reservations of one proposal. A nil *charges has none.
type charges struct {
	rows []quota.Reservation
	// freed lists the users who gain or lose a file. Their usage in the ledger files must be
	// counted again, because files with the same content are charged once.
	files *quota.Ledger
	freed []ident.UserID
}

// ownerChange is the effect of a commit's writes on one owner's quota usage.
type ownerChange struct {
	owner      ident.UserID
	amount     quota.Amount
	freesFiles bool
	// refusable is false if all writes are deletes or their cascades, which may exceed the quota:
	// ON DELETE SET NULL grows a table with HISTORY, but deleting must always be possible.
	refusable bool
	// restoredBytes is the part of amount that an undo writes.
	restoredBytes int64
	// reindexedBytes is the part of amount that updates add to packed full-text indexes without
	// enlarging their rows. It may exceed the quota: the old words are freed only later, but an
	// owner at the quota must be able to shorten a text.
	reindexedBytes int64
}

// context returns ctx, exempted from quotas if the change must not be refused.
func (c *ownerChange) context(ctx context.Context) context.Context {
	if c.refusable || c.amount.Bytes <= 0 {
		return ctx
	}
	return quota.Exempt(ctx)
}

// charge reserves quota for writes that were planned on v, and fails if a quota is exceeded. The
// sizes are those that SHOW USAGE reports. The caller must call settle or cancel on the result.
func (w *Writer) charge(ctx context.Context, v *store.View, lists ...[]writeset.Write) (
	*charges, error,
) {
	rows, files := w.Quotas.Rows, w.Quotas.Files
	if rows == nil && files == nil {
		return nil, nil //nolint:nilnil // a nil *charges means no reservations
	}
	changes, err := w.measure(v, lists)
	if err != nil {
		return nil, err
	}
	c := &charges{files: files}
	for _, change := range changes {
		ctx := change.context(ctx)
		if shard := w.shardOf(change.owner); remoteshard.InView(v, shard) && !w.Log.Holds(shard) {
			if err := rows.ChargeRemote(ctx, change.owner, change.amount); err != nil {
				c.cancel()
				return nil, err
			}
			continue
		}
		r, err := rows.Reserve(ctx, change.owner, change.amount)
		c.rows = append(c.rows, r)
		if err == nil && change.freesFiles {
			var payer ident.UserID
			payer, err = files.Payer(change.owner)
			c.freed = append(c.freed, payer, change.owner)
		}
		if err != nil {
			c.cancel()
			return nil, err
		}
	}
	return c, nil
}

// CheckQuota returns the quota error that a commit of tx would get. It charges
// nothing, and skips the owners whose shards are not on this node.
func (w *Writer) CheckQuota(ctx context.Context, v *store.View, tx *Transaction) error {
	if w.Quotas.Rows == nil {
		return nil
	}
	changes, err := w.measure(v, [][]writeset.Write{tx.set.Writes()})
	for i := 0; i < len(changes) && err == nil; i++ {
		if c := &changes[i]; w.Log.Holds(w.shardOf(c.owner)) {
			err = w.Quotas.Rows.Check(c.context(ctx), c.owner, c.amount)
		}
	}
	return err
}

func (c *charges) cancel() {
	if c == nil {
		return
	}
	for _, r := range c.rows {
		r.Cancel()
	}
}

// settle confirms the reservations, or cancels them if the commands were refused or were a
// retry. After a timeout they stay charged, because the log may still apply the commands.
func (c *charges) settle(err error, outs ...apply.Outcome) {
	if c == nil {
		return
	}
	for i := range outs {
		if out := &outs[i]; err == nil && (out.Err != nil || out.Repeat || out.Stale) {
			c.cancel()
			return
		}
	}
	for _, r := range c.rows {
		r.Settle(err)
	}
	for _, payer := range c.freed {
		c.files.Invalidate(payer)
	}
}

func (w *Writer) measure(v *store.View, lists [][]writeset.Write) (all []ownerChange, err error) {
	positions := make(map[ident.UserID]int)
	for _, writes := range lists {
		for i := range writes {
			one := &writes[i]
			if !one.Table.PerUser() {
				continue
			}
			at, ok := positions[one.User]
			if !ok {
				at, all = len(all), append(all, ownerChange{owner: one.User})
				positions[one.User] = at
			}
			c := &all[at]
			c.freesFiles = c.freesFiles || one.Op != row.Update && one.Table.ListsFiles()
			cascaded := one.Op == row.Update && one.Keys != nil && one.Keys.Cascaded
			c.refusable = c.refusable || one.Op != row.Delete && !cascaded
			if w.Quotas.Rows == nil {
				continue
			}
			change, indexes, err := w.growthOf(v, one)
			if err != nil {
				return nil, err
			}
			grows := one.Op != row.Update || change.Bytes > 0
			change.Bytes += indexes
			c.amount = c.amount.Plus(change)
			if one.Origin != nil && one.Origin.Kind == row.ByUndo {
				c.restoredBytes += change.Bytes
			} else if !grows && indexes > 0 {
				c.reindexedBytes += min(indexes, recentBytes(one))
			}
		}
	}
	return exemptRestored(all), nil
}

// exemptRestored moves restoredBytes and reindexedBytes into separate changes that can't
// be refused. An UNDO thus needs only one free byte: the old versions that it restores
// are still charged, and the owner can't free them. Usage can at most double in this way.
func exemptRestored(all []ownerChange) []ownerChange {
	for i := range len(all) {
		if exempt := max(all[i].restoredBytes-1, 0) + all[i].reindexedBytes; exempt > 0 {
			all[i].amount.Bytes -= exempt
			all = append(all, ownerChange{owner: all[i].owner, amount: quota.Amount{Bytes: exempt}})
		}
	}
	return all
}

// growthOf returns a write's effect on quota usage, and separately the bytes that
// it adds to indexes. The rows of a table copy from RESTORE TABLE were never
// charged, so deleting one frees nothing, and updating one counts as an insert.
func (w *Writer) growthOf(v *store.View, one *writeset.Write) (
	c quota.Amount, indexes int64, err error,
) {
	if indexes, err = w.indexGrowth(v, one); err != nil {
		return c, 0, err
	}
	if free := one.Table.UnchargedUpTo; free != 0 && one.Expect <= free {
		switch one.Op {
		case row.Delete:
			return c, 0, nil
		case row.Update:
			insert := *one
			insert.Op = row.Insert
			one, indexes = &insert, max(indexes, 0)
		}
	}
	c, err = w.changeOf(v, one)
	return c, indexes, err
}

// changeOf returns the effect of one write on its owner's quota usage, without indexes.
func (w *Writer) changeOf(v *store.View, one *writeset.Write) (c quota.Amount, err error) {
	switch one.Op {
	case row.Append:
		return quota.Amount{Bytes: int64(len(one.Payload))}, nil
	case row.Insert:
		c.Rows = 1
	case row.Delete:
		c.Rows = -1
	}
	if one.Table.ListsFiles() {
		c.Files = c.Rows
	}
	if one.Op != row.Delete {
		c.Bytes = storedSize(one, row.Record{Schema: one.Table.Version, Payload: one.Payload})
	}
	if one.Op == row.Insert {
		return c, nil
	}
	if one.Table.History == 0 {
		old, err := w.currentSize(v, one)
		c.Bytes -= old
		return c, err
	}
	// In a table with HISTORY the replaced version stays stored, so its bytes are not refunded.
	if g, ok := one.User.Group(); ok && w.Quotas.GroupHistory {
		if c.OldBytes, err = w.currentSize(v, one); err == nil {
			c.Moderates, err = w.moderates(v, g, one.Origin)
		}
	}
	return c, err
}

// moderates reports whether a group's row was changed by its admin or by a back end (a non-member).
func (w *Writer) moderates(v *store.View, g ident.GroupID, o *row.Origin) (bool, error) {
	if o == nil || o.Author == "" {
		return false, nil
	}
	role, err := group.Reader{DB: w.DB}.Role(v, g, o.Author)
	// A non-member counts as a back end, unless a flow or SECURITY DEFINER procedure did the write.
	return role == ident.Admin || role == "" && o.Kind != row.ByDefiner, err
}

// indexGrowth returns the bytes that a write adds to indexes, if those are charged.
func (w *Writer) indexGrowth(v *store.View, one *writeset.Write) (int64, error) {
	if !w.Quotas.Indexes || len(one.Table.Indexes) == 0 {
		return 0, nil
	}
	part, ok := v.Partition(one.Table.Partition(w.shardOf(one.User)))
	if !ok {
		return 0, nil // the table was dropped, so the shard will refuse the write
	}
	c := command.Write{Op: one.Op, User: one.User, PK: one.PK}
	if err := w.indexWrite(v, one, &c); err != nil {
		return 0, err
	}
	return quota.IndexGrowth(v, part, &c)
}

// recentBytes returns the size of the entries that a write adds to packed full-text indexes.
func recentBytes(one *writeset.Write) (size int64) {
	for _, e := range one.Entries {
		if textblock.IsRecent(e.Index) {
			size += int64(len(e.Key(one.User, one.PK)) + len(e.Value(one.PK)))
		}
	}
	return size
}

// currentSize returns the size of the row that a write replaces or deletes.
func (w *Writer) currentSize(v *store.View, one *writeset.Write) (int64, error) {
	part, ok := v.Partition(one.Table.Partition(w.shardOf(one.User)))
	if !ok {
		return 0, nil // the table was dropped, so the shard will refuse the write
	}
	rec, found, err := table.Table{Part: part}.Peek(v, one.User, one.PK)
	if err != nil || !found || rec.Deleted {
		return 0, err
	}
	size := storedSize(one, rec)
	if !rec.Cold {
		return size, nil
	}
	segment, _, err := manifest.Get(v, nil, part, one.User, rec.Place().Segment)
	return size + quota.SegmentShare(&segment, 1), err
}

// storedSize returns the bytes of a record and its key in the store.
func storedSize(one *writeset.Write, rec row.Record) int64 {
	payload := len(rec.Payload)
	rec.Payload = nil
	var header [32]byte
	return int64(len(row.Key(one.User, one.PK)) + len(row.AppendRecord(header[:0], rec)) + payload)
}
