package owner

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// authorHistory replaces an author in the old versions and deleted rows of one table of a group,
// after the live rows have been updated. Without an alias it only counts.
//
// If the author is part of the primary key, that UPDATE has deleted each row and inserted it under
// a new key, and the old key's history still holds the id. It moves to the new key in three steps,
// so that every change has its images at all times and an interrupted attempt can be repeated:
//
//  1. Copy the versions and deleted rows, and raise the group's history floor. A subscriber who has
//     not seen the deletion of the old key never will, and has to reload.
//  2. Point the changes to the new keys.
//  3. Delete the originals.
//
// All steps read one view. If a change is trimmed meanwhile, step 2 writes it again, and the next
// trim removes it together with the copies. Deleting the history would be simpler, but incremental
// backups and flows that have not read it yet would lose rows.
type authorHistory struct {
	*writtenBy
	view *store.View
	out  redact.Writer
}

// history returns the number of records other than live rows that name the user, and replaces the
// id in them if there is an alias.
func (w *writtenBy) history(ctx context.Context) (int64, error) {
	h := &authorHistory{writtenBy: w, view: w.DB.View(),
		out: redact.Writer{Log: w.Log, Clock: w.Clock, Shard: w.shard, Table: w.t.ID}}
	defer h.view.Release()
	if err := h.dropOldEntries(ctx); err != nil {
		return 0, err
	}
	if hasAuthorKey(w.t) && !w.KeepKeys {
		return h.replaceKeys(ctx)
	}
	if hasAuthorKey(w.t) && w.Name != "" && w.t.HasColdTier() {
		if err := h.hideOldKeys(ctx); err != nil {
			return 0, err
		}
	}
	var n int64
	err := h.eachRecord(ctx, func(r *storedRecord) error {
		if r.isLive() {
			return nil
		}
		changed, err := redact.Record(w.t, &r.Record, h.toAlias)
		if err != nil || !changed {
			return err
		}
		if n++; w.Name == "" {
			return nil
		}
		return h.out.Replace(ctx, r.key, r.Record)
	})
	return n, err
}

func hasAuthorKey(t *ddl.Table) bool { return t.IsKey(t.AuthorColumn()) }

func (h *authorHistory) toAlias(column ident.ColumnID, v value.Value) value.Value {
	if column == h.t.Author && v == text(string(h.User)) {
		return text(h.Name)
	}
	return v
}

func (h *authorHistory) fromAlias(column ident.ColumnID, v value.Value) value.Value {
	if column == h.t.Author && v == text(h.Name) {
		return text(string(h.User))
	}
	return v
}

// storedRecord is a row, a deleted row or an old version.
type storedRecord struct {
	row.Record
	key, pk   []byte
	isVersion bool
}

func (r *storedRecord) isLive() bool { return !r.isVersion && !r.Deleted }

// eachRecord visits the group's old versions, and then its rows.
func (h *authorHistory) eachRecord(ctx context.Context, visit func(*storedRecord) error) error {
	for _, versions := range []bool{true, false} {
		prefix, split := row.UserPrefix(h.group, 0), row.SplitKey
		if versions {
			prefix, split = row.VersionPrefix(h.group), row.SplitVersionKey
		}
		keys := store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)}
		err := h.out.Walk(ctx, h.view, h.part, keys, func(key, val []byte) error {
			_, pk, err := split(key)
			r := storedRecord{key: key, pk: pk, isVersion: versions}
			if err := cmp.Or(err, r.Parse(val)); err != nil {
				return err
			}
			return visit(&r)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// eachOldKey visits the records that have the user in their primary key, with the new key.
func (h *authorHistory) eachOldKey(
	ctx context.Context, visit func(r *storedRecord, newPK []byte) error,
) error {
	return h.eachRecord(ctx, func(r *storedRecord) error {
		newPK, err := redact.Key(h.t, r.pk, h.toAlias)
		if newPK == nil {
			return err
		}
		return visit(r, newPK)
	})
}

// editChanges writes back the group's changes for which edit returns true.
func (h *authorHistory) editChanges(
	ctx context.Context, edit func(clock.Seq, *row.Change) (bool, error),
) error {
	keys := store.Range{Lo: row.ChangeKey(h.group, 0), Hi: row.ChangeEnd(h.group)}
	return h.out.Walk(ctx, h.view, h.part, keys, func(key, val []byte) error {
		_, seq, keyErr := row.SplitChangeKey(key)
		c, err := row.ParseChange(val)
		if err := cmp.Or(keyErr, err); err != nil {
			return err
		}
		if edited, err := edit(seq, &c); err != nil || !edited {
			return err
		}
		return h.out.Put(ctx, key, row.AppendChange(nil, c))
	})
}

// dropOldEntries removes the index entries from a stream's changes if they may hold an author.
// Eviction needs only those in the last change of each row.
func (h *authorHistory) dropOldEntries(ctx context.Context) error {
	indexed := slices.ContainsFunc(h.t.Indexes, func(x ddl.Index) bool {
		return slices.Contains(x.Columns, h.t.Author)
	})
	if h.Name == "" || h.t.Kind != ddl.StreamTable || !indexed {
		return nil
	}
	return h.editChanges(ctx, func(seq clock.Seq, c *row.Change) (bool, error) {
		if len(c.Entries) == 0 {
			return false, nil
		}
		present, _, err := h.rows().Peek(h.view, h.group, c.PK)
		c.Entries = nil
		return present.Seq != seq, err
	})
}

// hideOldKeys raises the group's history floor above the records that keep the id in their key.
// Their values get the alias, so AS OF and UNDO CHANGES would find rows under the wrong key.
func (h *authorHistory) hideOldKeys(ctx context.Context) error {
	floor, err := h.rows().Rekeyed(h.view, h.group)
	if err != nil {
		return err
	}
	newest := floor
	err = h.eachOldKey(ctx, func(r *storedRecord, _ []byte) error {
		newest = max(newest, r.Seq)
		return nil
	})
	if err != nil || newest == floor {
		return err
	}
	key, note := table.RekeyedNote(h.group, newest)
	if err := h.out.Put(ctx, key, note); err != nil {
		return err
	}
	return h.out.Flush(ctx)
}

// replaceKeys runs the three steps, and returns the number of records under old keys.
func (h *authorHistory) replaceKeys(ctx context.Context) (n int64, err error) {
	floor, err := h.rows().Rekeyed(h.view, h.group)
	if err != nil {
		return 0, err
	}
	live := false // a row has arrived since the UPDATE, so the erasure will make another pass
	err = h.eachOldKey(ctx, func(r *storedRecord, _ []byte) error {
		n, floor, live = n+1, max(floor, r.Seq), live || r.isLive()
		return nil
	})
	if err != nil || n == 0 || live || h.Name == "" {
		return n, err
	}
	// A copy in progress has yet to read the deletions of the old keys.
	if now, ok := h.Catalog.Snapshot().TableByID(h.t.ID); !ok || now.Rewrite != nil {
		return n, errRewriting(h.t)
	}
	key, note := table.RekeyedNote(h.group, floor)
	if err := h.out.Put(ctx, key, note); err != nil {
		return n, err
	}
	err = h.eachOldKey(ctx, func(r *storedRecord, newPK []byte) error {
		return h.copyRecord(ctx, r, newPK)
	})
	if err != nil {
		return n, err
	}
	if err := h.editChanges(ctx, h.repoint); err != nil {
		return n, err
	}
	return n, h.eachOldKey(ctx, func(r *storedRecord, _ []byte) error {
		if r.Deleted {
			if err := h.out.Delete(ctx, row.TombstoneKey(r.Seq, h.group, r.pk)); err != nil {
				return err
			}
		}
		return h.out.Delete(ctx, r.key)
	})
}

// copyRecord is step 1 for one record.
func (h *authorHistory) copyRecord(ctx context.Context, r *storedRecord, newPK []byte) error {
	if _, err := redact.Record(h.t, &r.Record, h.toAlias); err != nil {
		return err
	}
	copied := row.AppendRecord(nil, r.Record)
	if r.isVersion {
		return h.out.Put(ctx, row.VersionKey(h.group, newPK, r.Seq), copied)
	}
	_, inHistory, err := h.view.Get(h.part, row.ChangeKey(h.group, r.Seq))
	if err != nil {
		return err
	}
	successor, found, err := h.rows().Peek(h.view, h.group, newPK)
	switch {
	case err != nil:
		return err
	case found && successor.Seq > r.Seq && inHistory:
		return h.out.Put(ctx, row.VersionKey(h.group, newPK, r.Seq), copied)
	case found:
		return nil
	case !inHistory: // only this list leads a trim to the deleted row
		if err := h.out.Put(ctx, row.TombstoneKey(r.Seq, h.group, newPK), nil); err != nil {
			return err
		}
	}
	return h.out.Put(ctx, row.Key(h.group, newPK), copied)
}

// repoint is step 2 for one change.
func (h *authorHistory) repoint(seq clock.Seq, c *row.Change) (bool, error) {
	newPK, err := redact.Key(h.t, c.PK, h.toAlias)
	if newPK != nil {
		c.PK, c.Entries = newPK, nil
		return true, nil
	}
	if err != nil || c.Op != row.Insert || c.Prev != 0 {
		return false, err
	}
	// The insert of a new key now follows the deleted row, which is trimmed together with it.
	oldPK, err := redact.Key(h.t, c.PK, h.fromAlias)
	if oldPK == nil {
		return false, err
	}
	deleted, found, err := h.rows().Peek(h.view, h.group, oldPK)
	c.Prev = deleted.Seq
	return found && deleted.Seq < seq, err
}
