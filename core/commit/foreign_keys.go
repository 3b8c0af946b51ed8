package commit

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// keyWrites returns the foreign key conditions and AUTO_INCREMENT updates for a shard's writes.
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

// checkSameKeys fails if a transaction writes a row again after its table, which has foreign keys,
// was altered. The commit would not notice that the first write was not checked against a new key.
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

// queuedParentsLocked appends to rows the foreign key parents of w for which statements are queued.
// Unless w waits in those queues, a stream of new child rows could starve their parent's deletion.
func (t *rowQueues) queuedParentsLocked(rows []rowID, w *writeset.Write) []rowID {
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
