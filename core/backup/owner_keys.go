package backup

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// The rows of a backup satisfy the foreign keys of their time. They can violate a key that was
// added since, or leave the rows of a newer table without parents. So a rollback of one command
// has the same conditions as a statement. One of several commands can't, because the states in
// between have orphans; it relies on the keyCheck of the dry run.

// values returns the row before and after the change, or nil if there is none.
func (c *rowChange) values() (old, next []value.Value) {
	if c.old != nil {
		old = c.old.vals
	}
	if c.next != nil {
		next = c.next.vals
	}
	return old, next
}

// addKeys adds what a change means for foreign keys and for its table's counter.
func (b *commandBuilder) addKeys(c *rowChange) error {
	t := c.table
	old, next := c.values()
	var k writeset.Keys
	if next != nil && t.Counter() >= 0 {
		k.Count = ddl.CountOf(next[t.Counter()])
	}
	cat := b.Catalog.Snapshot()
	if links := cat.Links(t.ID); links != nil && b.atOnce {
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
	return orphansOf(child)
}

func orphansOf(child *ddl.Table) error {
	return fault.New(fault.ForeignKeyViolation, "rows of table %s would refer to rows that do not "+
		"exist; drop its foreign keys, or delete its rows that are newer than the backup",
		child.FullName())
}

// keyCheck finds the orphans that a rollback would create, from the rows that its tables will have.
// Like a statement, it checks only the keys that change, so it tolerates the orphans that exist
// already. A nil keyCheck checks nothing.
type keyCheck struct {
	cat *catalog.Snapshot
	// byLink has the foreign keys whose tables are both rolled back.
	byLink map[*ddl.Link]map[string]keyUse
}

// keyUse is a set of facts about one value of a foreign key.
type keyUse uint8

const (
	inParent keyUse = 1 << iota
	inChild
	keyChanges
)

func newKeyCheck(cat *catalog.Snapshot, pairs []*tablePair) *keyCheck {
	k := &keyCheck{cat: cat, byLink: make(map[*ddl.Link]map[string]keyUse)}
	for _, child := range pairs {
		links := cat.Links(child.live.ID)
		if links == nil {
			continue
		}
		for _, l := range links.Parents {
			if !l.ChildOnly &&
				slices.ContainsFunc(pairs, func(p *tablePair) bool { return p.live.ID == l.Parent.ID }) {
				k.byLink[l] = make(map[string]keyUse)
			}
		}
	}
	return k
}

// linksOf returns the foreign keys from and to t, or nil.
func (k *keyCheck) linksOf(t *ddl.Table) *catalog.Links {
	if k == nil {
		return nil
	}
	return k.cat.Links(t.ID)
}

func (k *keyCheck) note(l *ddl.Link, key []byte, use keyUse) {
	if uses := k.byLink[l]; uses != nil && key != nil {
		uses[string(key)] |= use
	}
}

// noteRow records a row that t has after the rollback.
func (k *keyCheck) noteRow(t *ddl.Table, vals []value.Value) {
	links := k.linksOf(t)
	if links == nil {
		return
	}
	for _, l := range links.Parents {
		k.note(l, l.ChildKey(vals), inChild)
	}
	for _, l := range links.Children {
		k.note(l, l.ParentKey(vals), inParent)
	}
}

func (k *keyCheck) noteChange(c *rowChange) {
	if links := k.linksOf(c.table); links != nil {
		old, next := c.values()
		for _, r := range writeset.References(links.Parents, links.Children, old, next) {
			k.note(r.Link, r.Key, keyChanges)
		}
	}
}

func (k *keyCheck) verify() error {
	if k == nil {
		return nil
	}
	for l, uses := range k.byLink {
		for _, use := range uses {
			if use == inChild|keyChanges {
				return orphansOf(l.Child)
			}
		}
	}
	return nil
}
