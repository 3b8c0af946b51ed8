package commit

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// The entries that a write adds to indexes were made with its new row. Those
// that it removes are of the stored row, which is read here once more: only now
// is it known which definition of the table the write goes by. In v the row has
// the seq that the write expects; if it has another one later, the write is
// refused as a whole.

// indexWrites fills in what writes change in the indexes of their tables; cs
// are the commands' writes in the same order.
func (w *Writer) indexWrites(v *store.View, writes []writeset.Write, cs []command.Write) error {
	for i := range writes {
		if err := w.indexWrite(v, &writes[i], &cs[i]); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) indexWrite(v *store.View, one *writeset.Write, c *command.Write) error {
	if len(one.Table.Indexes) == 0 {
		return nil
	}
	if one.Table.HasFullText() {
		return w.indexWithText(v, one, c)
	}
	c.Add = one.Entries
	if one.Expect == 0 {
		return nil
	}
	had := one.Entries
	if !one.KeepsEntries {
		var err error
		if had, err = w.storedEntries(v, one); err != nil {
			return err
		}
	}
	c.Remove, c.Add = moved(one.Table, had, one.Entries)
	return nil
}

// storedEntries returns what the indexes hold of the stored row of a write. Of
// a table that is gone they hold nothing: the write will be refused.
func (w *Writer) storedEntries(v *store.View, one *writeset.Write) ([]row.Entry, error) {
	_, vals, err := w.storedValues(v, one)
	if vals == nil {
		return nil, err
	}
	return one.Table.Entries(vals)
}

// storedValues returns the partition of a write and its stored row, or nil if there is none.
func (w *Writer) storedValues(v *store.View, one *writeset.Write) (
	store.Partition, []value.Value, error,
) {
	part, ok := v.Partition(one.Table.Partition(one.Table.ShardIn(v.Layout(), one.User)))
	if !ok {
		return part, nil, nil
	}
	rec, found, err := table.Table{Part: part}.Peek(v, one.User, one.PK)
	if err != nil || !found || rec.Deleted {
		return part, nil, err
	}
	if rec.Cold && one.Old != nil {
		rec = *one.Old
	}
	vals, err := w.values(one.Table, rec)
	if err != nil {
		return part, nil, ignoreDropped(err)
	}
	return part, vals, nil
}

// ignoreDropped returns nil for the error of a table that is gone, whose write will be refused.
func ignoreDropped(err error) error {
	if fault.Is(err, fault.TableNotFound) {
		return nil
	}
	return err
}

// moved returns what of a row's entries has to be removed and added. An entry
// that stays is neither, but in an index that is being built it may not be
// there yet.
func moved(t *ddl.Table, had, has []row.Entry) (remove, add []row.Entry) {
	for _, e := range had {
		if !holds(has, e) {
			remove = append(remove, e)
		}
	}
	for _, e := range has {
		x := t.IndexByID(e.Index)
		if !holds(had, e) || x == nil || x.Building {
			add = append(add, e)
		}
	}
	return remove, add
}

func holds(list []row.Entry, e row.Entry) bool {
	return slices.ContainsFunc(list, func(o row.Entry) bool {
		return o.Index == e.Index && o.Unique == e.Unique && bytes.Equal(o.Columns, e.Columns)
	})
}

// refusal returns the error of a refused command, which names the index that it
// would have broken.
func (w *Writer) refusal(out apply.Outcome) error {
	if out.Violated == nil {
		return out.Err
	}
	t, ok := w.Catalog.Snapshot().TableByID(out.Violated.Table)
	if !ok {
		return out.Err
	}
	index := t.IndexByID(out.Violated.Index)
	if index == nil {
		return out.Err
	}
	for _, g := range ddl.Grantees() { // the caller is not known here
		if !t.Grant(g, ddl.SelectPrivilege).Allowed {
			return fault.New(fault.DuplicateKey, "table %s already has a row with the same values in "+
				"unique index %s", t.FullName(), index.Name).
				WithMySQLMessage(t.DuplicateEntry(index.Shown(), nil))
		}
	}
	return t.Duplicate(index, out.Violated.Columns)
}
