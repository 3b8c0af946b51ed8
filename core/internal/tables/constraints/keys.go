// Package constraints connects foreign keys and AUTO_INCREMENT counters to the commit path. It
// turns what planned writes say about them into writes of a command, and gives out the values of
// counters. The query engine enforces the keys in a statement's snapshot, and core/apply checks
// them again. The package starts no goroutines.
package constraints

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Conditions collects the command.Refer and command.Count writes of one command, without
// duplicates. The zero value is empty.
type Conditions struct {
	writes     []command.Write
	references map[referenceID]struct{}
	counts     map[counterID]highest
}

type referenceID struct {
	link  *ddl.Link
	owner ident.UserID
	key   string
}

type highest struct {
	write int // position in writes
	value uint64
}

// Add adds what a write of an owner's row in t needs. k may be nil.
func (c *Conditions) Add(t *ddl.Table, owner ident.UserID, k *writeset.Keys) {
	if k == nil {
		return
	}
	for _, r := range k.References {
		c.addReference(owner, r)
	}
	if k.Count == 0 {
		return
	}
	if c.counts == nil {
		c.counts = make(map[counterID]highest)
	}
	id := counterID{t.ID, t.Version, owner}
	h, ok := c.counts[id]
	if !ok {
		h.write, c.writes = len(c.writes), append(c.writes, command.Write{})
	}
	if k.Count > h.value {
		c.counts[id] = highest{h.write, k.Count}
		c.writes[h.write] = command.RaiseCounter(t.ID, t.Version, owner, k.Count)
	}
}

func (c *Conditions) addReference(owner ident.UserID, r writeset.Reference) {
	l := r.Link
	id := referenceID{l, owner, string(r.Key)}
	if _, ok := c.references[id]; ok {
		return
	}
	if c.references == nil {
		c.references = make(map[referenceID]struct{})
	}
	c.references[id] = struct{}{}
	c.writes = append(c.writes, command.Write{
		Table: l.Parent.ID, Schema: l.Parent.Version, Op: command.Refer, User: owner, PK: r.Key,
		Payload: command.Reference{
			ParentIndex: l.ParentIndex, Child: l.Child.ID, ChildSchema: l.Child.Version,
			ChildIndex: l.ChildIndex, Former: l.Child.Former,
		}.Append(nil),
	})
}

// Writes returns the writes for the command.
func (c *Conditions) Writes() []command.Write { return c.writes }
