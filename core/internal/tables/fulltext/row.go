// Package fulltext keeps full-text indexes in step with their rows, and packs them.
//
// An append does not analyze its text. It only adds a pending entry, and the row's other entries
// continue to describe the beginning of the text. Searches read pending rows instead of trusting
// their entries, and a [Settler] indexes them once they have stopped changing. See ADR 0054.
// It also moves the recent entries of packed indexes into segments. See ADR 0108.
package fulltext

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Row is a live row in a view.
type Row struct {
	View   *store.View
	Part   store.Partition
	Table  *ddl.Table
	Owner  ident.UserID
	PK     []byte
	Values []value.Value
}

// IsPending reports whether e is the pending entry, given that it is in a full-text index.
func IsPending(e row.Entry) bool {
	return string(e.Columns) == textindex.Pending || string(e.Columns) == textblock.Pending
}

// PackedRemoval returns the entry that removes any row from a packed index. A command may remove
// or add it, with the same effect.
func PackedRemoval(x *ddl.Index) row.Entry {
	return row.Entry{Index: textblock.RecentIndex(x.ID), Columns: []byte(textblock.Deleted)}
}

// pendingEntries returns all that an index holds for the row if it is pending, and otherwise nil.
func (r *Row) pendingEntries(x *ddl.Index) (entries []row.Entry, err error) {
	mark := x.PendingEntry()
	if _, found, err := r.View.Get(r.Part, mark.Key(r.Owner, r.PK)); err != nil || !found {
		return nil, err
	}
	prefix := textindex.DocumentPrefix(r.PK)
	it := table.Table{Part: r.Part}.ScanIndex(r.View, r.Owner, x.ID,
		table.Span{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.Next() {
		if !bytes.Equal(it.PK(), r.PK) {
			continue
		}
		doc, err := textindex.ParseDocument(it.Columns())
		if err != nil {
			return nil, err
		}
		indexed, err := doc.Indexed(r.Table.Texts(x, r.Values))
		if err != nil {
			return nil, err
		}
		return x.AppendTextEntries([]row.Entry{mark}, r.PK, indexed)
	}
	return []row.Entry{mark}, nil
}

// Entries returns the entries that all indexes of the table should hold for the row in the view.
// It leaves out packed indexes.
func (r *Row) Entries() ([]row.Entry, error) { return r.entries(false) }

// Removal returns the entries to remove with the row. They include those that a [Settler] may add
// after the view was taken, since that does not change the row's seq.
func (r *Row) Removal() ([]row.Entry, error) { return r.entries(true) }

func (r *Row) entries(withSettled bool) ([]row.Entry, error) {
	all, err := r.Table.OrdinaryEntries(r.Values)
	for i := 0; err == nil && i < len(r.Table.Indexes); i++ {
		x := &r.Table.Indexes[i]
		if x.Packed && withSettled {
			all = append(all, PackedRemoval(x))
		}
		if x.Kind != ddl.FullTextIndex || x.Packed {
			continue
		}
		var pending []row.Entry
		pending, err = r.pendingEntries(x)
		if all = append(all, pending...); err == nil && (pending == nil || withSettled) {
			all, err = x.AppendTextEntries(all, r.PK, r.Table.Texts(x, r.Values))
		}
	}
	return all, err
}

// Replace returns the entries to remove from a full-text index and to add to it, so that it has
// exactly the given ones for the row.
func (r *Row) Replace(x *ddl.Index, entries []row.Entry) (remove, add []row.Entry, err error) {
	if x.Packed {
		if len(entries) == 0 {
			entries = []row.Entry{PackedRemoval(x)}
		}
		return nil, entries, nil
	}
	pending, err := r.pendingEntries(x)
	if err != nil {
		return nil, nil, err
	}
	had, err := x.AppendTextEntries(pending, r.PK, r.Table.Texts(x, r.Values))
	if err != nil || len(entries) == 0 {
		return had, nil, err
	}
	if pending != nil || x.Building { // it is not certain which of the entries the index has
		return without(had, entries), entries, nil
	}
	return without(had, entries), without(entries, had), nil
}

// without returns the entries of one index that are not among others.
func without(entries, others []row.Entry) []row.Entry {
	known := make(map[string]bool, len(others))
	for _, e := range others {
		known[string(e.Columns)] = true
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e row.Entry) bool {
		return known[string(e.Columns)]
	})
}
