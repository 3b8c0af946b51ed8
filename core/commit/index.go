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

// The planner computes the index entries of a write's new row. The entries to remove
// are computed here, by reading the stored row again, because only now is the write's
// schema version final. The view has the row at the seq that the write expects. If
// the row changes before the command is applied, the whole command is refused.

// indexWrites sets the index entries that each write adds and removes. cs[i] belongs to writes[i].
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
	c.Remove, c.Add = diffEntries(one.Table, had, one.Entries)
	return nil
}

// storedEntries returns the index entries of the row that a write replaces. It
// returns none if the table was dropped, since the write will then be refused.
func (w *Writer) storedEntries(v *store.View, one *writeset.Write) ([]row.Entry, error) {
	_, vals, err := w.storedValues(v, one)
	if vals == nil {
		return nil, err
	}
	return one.Table.Entries(vals)
}

// storedValues returns a write's partition, and the row that it replaces, or nil if there is none.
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
	vals, err := w.decodeRow(one.Table, rec)
	if err != nil {
		return part, nil, ignoreDropped(err)
	}
	return part, vals, nil
}

// ignoreDropped returns nil for TABLE_NOT_FOUND: the shard will refuse a write to a dropped table.
func ignoreDropped(err error) error {
	if fault.Is(err, fault.TableNotFound) {
		return nil
	}
	return err
}

// diffEntries returns the index entries to remove and add when a row's entries change from had
// to has. An unchanged entry is added too if its index is still being built, and may lack it.
func diffEntries(t *ddl.Table, had, has []row.Entry) (remove, add []row.Entry) {
	for _, e := range had {
		if !containsEntry(has, e) {
			remove = append(remove, e)
		}
	}
	for _, e := range has {
		x := t.IndexByID(e.Index)
		if !containsEntry(had, e) || x == nil || x.Building {
			add = append(add, e)
		}
	}
	return remove, add
}

func containsEntry(list []row.Entry, e row.Entry) bool {
	return slices.ContainsFunc(list, func(o row.Entry) bool {
		return o.Index == e.Index && o.Unique == e.Unique && bytes.Equal(o.Columns, e.Columns)
	})
}

// refusalError returns the client's error for a refused command. For a duplicate in a unique
// index it names the index, and quotes the values only if every grantee may read the table.
func (w *Writer) refusalError(out apply.Outcome) error {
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
	// The caller's role is unknown here, so quote the values only if every role may read the table.
	for _, g := range ddl.Grantees() {
		if !t.Grant(g, ddl.SelectPrivilege).Allowed {
			return fault.New(fault.DuplicateKey, "table %s already has a row with the same values in "+
				"unique index %s", t.FullName(), index.Name).
				WithMySQLMessage(t.DuplicateEntry(index.Shown(), nil))
		}
	}
	return t.Duplicate(index, out.Violated.Columns)
}
