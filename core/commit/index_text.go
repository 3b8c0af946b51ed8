package commit

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// indexWithText sets the index entries that c adds and removes, in a table with a full-text index.
func (w *Writer) indexWithText(v *store.View, one *writeset.Write, c *command.Write) (err error) {
	t := one.Table
	if one.Op == row.Append {
		if c.Add = one.Entries; len(c.Add) > 0 {
			w.Settler.Note(t.ID, one.User)
		}
		return nil
	}
	stored := fulltext.Row{View: v, Table: t, Owner: one.User, PK: one.PK}
	var had []row.Entry
	if one.Expect != 0 {
		if stored.Part, stored.Values, err = w.storedValues(v, one); err != nil {
			return err
		}
	}
	if stored.Values != nil {
		if had, err = t.OrdinaryEntries(stored.Values); err != nil {
			return err
		}
	}
	var ordinary []row.Entry
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Ordinary() {
			ordinary = append(ordinary, entriesIn(x, one.Entries)...)
		}
	}
	c.Remove, c.Add = diffEntries(t, had, ordinary)
	w.Settler.CountWrite()
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Kind == ddl.FullTextIndex {
			remove, add, err := w.textChange(x, &stored, one)
			if err != nil {
				return err
			}
			c.Remove, c.Add = append(c.Remove, remove...), append(c.Add, add...)
		}
	}
	return nil
}

// entriesIn returns the part of all that belongs to index x. An index's entries must be adjacent.
func entriesIn(x *ddl.Index, all []row.Entry) []row.Entry {
	for len(all) > 0 && textblock.MainIndex(all[0].Index) != x.ID {
		all = all[1:]
	}
	n := 0
	for n < len(all) && textblock.MainIndex(all[n].Index) == x.ID {
		n++
	}
	return all[:n:n]
}

// textChange returns the entries that a write removes from and adds to a
// full-text index. stored.Values is nil if the write replaces no row.
func (w *Writer) textChange(x *ddl.Index, stored *fulltext.Row, one *writeset.Write) (
	remove, add []row.Entry, err error,
) {
	t, entries := one.Table, entriesIn(x, one.Entries)
	if len(entries) == 1 && fulltext.IsPending(entries[0]) {
		// The planner deferred indexing, as the last statement kept or extended the text. But an
		// earlier one in the transaction may have replaced it, so compare with the stored row.
		vals, err := w.newRow(one)
		if err != nil {
			return nil, nil, ignoreDropped(err)
		}
		texts := t.Texts(x, vals)
		if stored.Values != nil {
			switch before := t.Texts(x, stored.Values); {
			case slices.Equal(before, texts):
				return nil, nil, nil
			case textindex.Continues(before, texts):
				w.Settler.Note(t.ID, one.User)
				return nil, entries, nil
			}
		}
		if entries, err = x.AppendTextEntries(nil, one.PK, texts); err != nil {
			return nil, nil, err
		}
	}
	if stored.Values == nil {
		return nil, entries, nil
	}
	return stored.Replace(x, entries)
}
