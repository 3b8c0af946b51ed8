package commit

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// keyWrites returns the conditions of foreign keys and the changes of counters that go with those
// of the writes that are on a shard.
func (w *Writer) keyWrites(writes []writeset.Write, shard ident.ShardID) []command.Write {
	var conditions constraints.Conditions
	for i := range writes {
		one := &writes[i]
		if one.Keys != nil && one.Table.ShardIn(w.DB.Layout(), one.User) == shard {
			conditions.Add(one.Table, one.User, one.Keys)
		}
	}
	return conditions.Writes()
}

// checkSameKeys is checkSameRules for foreign keys, one of which may have been added since the
// first write of a row.
func (w *Writer) checkSameKeys(tx *Transaction, st *Statement) error {
	cat := w.Catalog.Snapshot()
	for one := range st.Planned.Writes.All() {
		if cat.Links(one.Table.ID) == nil {
			continue
		}
		first := tx.set.Lookup(one.Table.ID, one.User, one.PK)
		if first != nil && first.Table.Version != one.Table.Version {
			return fault.New(fault.TransactionConflict, "table %s or its foreign keys were changed "+
				"after the transaction wrote to it; roll back and run it again", one.Table.FullName())
		}
	}
	return nil
}

// queuedParentsLocked appends the parent keys of a write that have a queue. Otherwise a stream of
// new children could keep the deletion of their parent from ever succeeding.
func (t *turns) queuedParentsLocked(rows []rowID, w *writeset.Write) []rowID {
	if w.Keys == nil {
		return rows
	}
	for _, r := range w.Keys.References {
		parent := rowID{r.Link.Parent.ID, w.User, string(r.Key)}
		if _, ok := t.queues[parent]; ok {
			rows = append(rows, parent)
		}
	}
	return rows
}
