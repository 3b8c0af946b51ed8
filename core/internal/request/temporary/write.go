package temporary

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// undo is an earlier state of a table.
type undo struct {
	table *table
	mark  writeset.Mark
}

// Write applies all writes of a statement, or none. In a transaction, a rollback undoes them.
func (ts *Tables) Write(writes *writeset.Set, inTransaction bool) error {
	parts, growth := make(map[*table]*writeset.Set), int64(0)
	for w := range writes.All() {
		t := ts.byID[w.Table.ID]
		if t == nil {
			return fault.New(fault.Unsupported, "one statement cannot change both a temporary table "+
				"and the permanent table %s; use one statement for each", w.Table.FullName())
		}
		if parts[t] == nil {
			parts[t] = writes
		}
		growth += t.growth(w, inTransaction)
	}
	if err := ts.charge(ts.bytes + growth); err != nil {
		return err
	}
	for t, part := range parts {
		if len(parts) > 1 {
			part = t.ownWrites(writes)
		}
		if inTransaction && t.marked <= ts.sinceSavepoint {
			ts.undo = append(ts.undo, undo{t, t.rows.Mark()})
			t.marked = len(ts.undo)
		}
		for w := range part.All() {
			if w.Op == row.Delete {
				t.deleted++
			}
		}
		if t.rows.Merge(part); !inTransaction {
			t.compact()
		}
	}
	ts.settle()
	return nil
}

func (t *table) ownWrites(writes *writeset.Set) *writeset.Set {
	own := new(writeset.Set)
	for w := range writes.All() {
		if w.Table.ID == t.def.ID {
			own.Add(*w)
		}
	}
	return own
}

// compact frees the keys of deleted rows if they are many. The table must have no marks.
func (t *table) compact() {
	if t.deleted > t.rows.Len()/4 {
		live := new(writeset.Set)
		live.Merge(t.rows)
		t.rows, t.deleted = live, 0
	}
}

// Savepoint returns the present state, for RollbackTo. That of nil Tables is 0.
func (ts *Tables) Savepoint() int {
	if ts == nil {
		return 0
	}
	ts.sinceSavepoint = len(ts.undo)
	return ts.sinceSavepoint
}

// RollbackTo undoes the writes since a savepoint, which stays valid.
func (ts *Tables) RollbackTo(savepoint int) {
	if !ts.HasUncommitted() {
		return
	}
	for _, u := range slices.Backward(ts.undo[savepoint:]) {
		if u.table.marked = 0; u.table.rows != nil {
			u.table.rows.RollbackTo(u.mark)
		}
	}
	ts.undo, ts.sinceSavepoint = slices.Delete(ts.undo, savepoint, len(ts.undo)), savepoint
	ts.settle()
}

// HasUncommitted reports whether the open transaction has written any rows.
func (ts *Tables) HasUncommitted() bool { return ts != nil && len(ts.undo) > 0 }

// Rollback undoes the writes of the open transaction.
func (ts *Tables) Rollback() {
	ts.RollbackTo(0)
	ts.Commit()
}

// Commit keeps the writes of the open transaction.
func (ts *Tables) Commit() {
	if ts == nil {
		return
	}
	for _, t := range ts.byID {
		t.rows.ForgetMarks()
		t.compact()
		t.marked = 0
	}
	ts.undo, ts.sinceSavepoint = nil, 0
	ts.settle()
}
