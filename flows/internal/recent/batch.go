package recent

import (
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Batch describes all changes of a shard after From, up to UpTo. The flows and topics that it wakes
// share one read of each table. It is safe for concurrent use.
type Batch struct {
	From, UpTo clock.Seq
	Tables     map[ident.TableID]*Table // without those that were dropped
}

// Table is a table that has changes in a batch.
type Table struct {
	Definition *ddl.Table
	Name       string // namespace.table

	actions []string
	owners  []ident.UserID // may have duplicates
	page    func() (feed.Page, error)
}

// NewBatch returns the batch of at least one change. definition returns nil for a dropped table.
// read returns the stored changes of a table after a cursor, and is called at most once for each.
func NewBatch(changes []Change, definition func(ident.TableID) *ddl.Table,
	read func(ident.TableID, clock.Seq) (feed.Page, error),
) *Batch {
	b := &Batch{From: changes[0].Seq - 1, UpTo: changes[len(changes)-1].Seq,
		Tables: make(map[ident.TableID]*Table)}
	for _, c := range changes {
		t := b.Tables[c.Table]
		if t == nil {
			def := definition(c.Table)
			if def == nil {
				continue
			}
			t = &Table{Definition: def, Name: def.FullName(),
				page: sync.OnceValues(func() (feed.Page, error) { return read(def.ID, b.From) })}
			b.Tables[c.Table] = t
		}
		if action := Action(c.Op); !t.Has(action) {
			t.actions = append(t.actions, action)
		}
		if n := len(t.owners); n == 0 || t.owners[n-1] != c.Owner {
			t.owners = append(t.owners, c.Owner)
		}
	}
	return b
}

// Page returns the wanted changes after a cursor from the shared read. If ok is false the caller
// reads them itself: its cursor is outside of the shared page, it wants other than all changes of
// one table, or the read has failed. b may be nil. The caller must not modify the changes.
func (b *Batch) Page(from clock.Seq, wanted func(*ddl.Table, ident.UserID) bool) (
	page feed.Page, ok bool,
) {
	if b == nil || from < b.From || from >= b.UpTo {
		return page, false
	}
	var chosen *Table
	for _, t := range b.Tables {
		count := 0
		for _, owner := range t.owners {
			if wanted(t.Definition, owner) {
				count++
			}
		}
		if count == 0 {
			continue
		}
		if chosen != nil || count < len(t.owners) {
			return page, false
		}
		chosen = t
	}
	if chosen == nil {
		return page, false
	}
	page, err := chosen.page()
	page.Next = min(page.Next, b.UpTo) // other tables may have changed after that
	page.Changes = slices.DeleteFunc(slices.Clone(page.Changes), func(c feed.Change) bool {
		return c.Seq <= from || c.Seq > page.Next
	})
	return page, err == nil && page.Next > from
}

// Has reports whether the table has a change with an Action.
func (t *Table) Has(action string) bool { return slices.Contains(t.actions, action) }

// Action returns INSERT, UPDATE or DELETE.
func Action(op row.Op) string {
	switch op {
	case row.Insert:
		return "INSERT"
	case row.Delete:
		return "DELETE"
	}
	return "UPDATE"
}
