package backup

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Increments have rows but no index entries. So the entries of an index that was dropped since the
// full backup are left out, and an index that was created since is built after the rows are in.

// compareIndexes finds out which indexes of the tables the full backup has.
func (f *filling) compareIndexes() error {
	full := &chain{place: f.place, links: f.links[:1], until: clock.MaxSeq}
	before, err := full.tables(Scope{})
	if err != nil {
		return err
	}
	f.backedUp = make(map[*target]map[ident.IndexID]bool)
	for _, t := range f.tables {
		f.backedUp[t] = make(map[ident.IndexID]bool)
	}
	for _, old := range before {
		t := f.tables[old.ID]
		for i := 0; t != nil && i < len(old.Indexes); i++ {
			// If a unique index was dropped and created again, duplicates in between would leave rows
			// without an entry.
			x, now := &old.Indexes[i], t.is.IndexByID(old.Indexes[i].ID)
			if now != nil && tabledef.SameEntries(old, x, t.is, now) &&
				(!x.Unique || old.Version == t.is.Version) {
				f.backedUp[t][x.ID] = true
			}
		}
	}
	return nil
}

// postponeIndexes keeps changes away from the indexes that buildIndexes will write.
func (f *filling) postponeIndexes() error {
	for _, t := range f.tables {
		partial := *t.is
		partial.Indexes = slices.DeleteFunc(slices.Clone(partial.Indexes), func(x ddl.Index) bool {
			return !f.backedUp[t][x.ID]
		})
		t.indexed = &partial
	}
	return nil
}

// keepsEntry reports whether the key of an owner's index entry in the full backup is restored.
func (f *filling) keepsEntry(t *target, u ident.UserID, key []byte) bool {
	for id := range f.backedUp[t] {
		if bytes.HasPrefix(key, row.IndexPrefix(u, id, 0)) ||
			bytes.HasPrefix(key, row.IndexPrefix(u, textblock.RecentIndex(id), 0)) {
			return true
		}
	}
	return false
}

// buildIndexes writes the entries of the indexes that the full backup lacks.
func (f *filling) buildIndexes() error {
	for _, t := range f.tables {
		t.indexed = t.is
		if len(f.backedUp[t]) == len(t.is.Indexes) {
			continue
		}
		err := f.eachShard(t, func(in filledShard) error { return f.buildShardIndexes(t, in) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *filling) buildShardIndexes(t *target, in filledShard) error {
	r := &revision{filling: f, t: t, from: in.rows, view: in.view,
		vals: make([]value.Value, len(t.is.Columns))}
	b := newBatch(shardOf{t.is.ID, in.shard})
	err := in.eachOwner(func(u ident.UserID) (err error) {
		rows := r.from.Scan(f.ctx, r.view, u, table.Span{})
		defer func() { err = errors.Join(err, rows.Close()) }()
		for rows.Next() {
			rec := rows.Record()
			if rec.Deleted {
				continue
			}
			entries, err := r.entries(&rec)
			if err != nil {
				return err
			}
			pk := bytes.Clone(rows.PK())
			for _, e := range entries {
				if !f.backedUp[t][textblock.MainIndex(e.Index)] {
					b.put(command.Pair{Key: e.Key(u, pk), Value: e.Value(pk)})
				}
			}
			if b.bytes >= placeBytes {
				if err := f.send(f.ctx, b); err != nil {
					return err
				}
				b = newBatch(shardOf{t.is.ID, in.shard})
			}
		}
		return rows.Err()
	})
	if err != nil || b.bytes == 0 {
		return err
	}
	return f.send(f.ctx, b)
}
