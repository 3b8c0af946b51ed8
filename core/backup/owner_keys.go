package backup

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// The rows of a backup satisfy the foreign keys of their time. They can violate a key that was
// added since, or leave the rows of a newer table without parents. So a rollback of one command
// has the same conditions as a statement. One of several commands can't, because the states in
// between have orphans.

// addKeys adds what a change means for foreign keys and for its table's counter.
func (b *commandBuilder) addKeys(c *rowChange) error {
	t := c.table
	var old, next []value.Value
	var k writeset.Keys
	if c.old != nil {
		old = c.old.vals
	}
	if c.next != nil {
		if next = c.next.vals; t.Counter() >= 0 {
			k.Count = ddl.CountOf(next[t.Counter()])
		}
	}
	cat := b.Catalog.Snapshot()
	switch links := cat.Links(t.ID); {
	case links == nil:
	case !b.atOnce:
		b.keysUnchecked = true
	default:
		if now, _ := cat.TableByID(t.ID); now.Version != t.Version {
			return fault.New(fault.TransactionConflict, "table %s was altered", t.FullName())
		}
		k.References = writeset.References(links.Parents, links.Children, old, next)
	}
	b.keys.Add(t, b.Owner, &k)
	return nil
}

// keyRefusal returns the error for a command that was refused because of a write. It explains a
// violated foreign key, which a retry would not cure.
func (b *commandBuilder) keyRefusal(refused *command.Write, err error) error {
	ref, ok := command.ParseReference(refused.Payload)
	child, found := b.Catalog.Snapshot().TableByID(ref.Child)
	if refused.Op != command.Refer || !ok || !found {
		return err
	}
	return fault.New(fault.ForeignKeyViolation, "rows of table %s would refer to rows that do not "+
		"exist; drop its foreign keys, or delete its rows that are newer than the backup",
		child.FullName())
}

// remarkOnKeys tells that a rollback in several commands has not checked the foreign keys.
func (r *rollback) remarkOnKeys() {
	const remark = "the changes were too large to check them against foreign keys that are newer " +
		"than the backup"
	if r.keysUnchecked && !slices.Contains(r.remarks, remark) {
		r.remarks = append(r.remarks, remark)
	}
}
