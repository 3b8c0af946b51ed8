package meter

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Name is the text under which a statement is listed. It is immutable.
type Name struct {
	text string
	hash uint64 // of text
	key  uint64 // in the nameCache
}

// nameCache finds a name by the hash of a statement's shape, which the query engine has anyway.
// Each key has two slots, so that two frequent statements don't keep replacing each other.
type nameCache [maxStatements][2]atomic.Pointer[Name]

func (c *nameCache) get(key uint64) *Name {
	slots := &c[key%maxStatements]
	for i := range slots {
		if name := slots[i].Load(); name != nil && name.key == key {
			return name
		}
	}
	return nil
}

func (m *Meter) addName(key uint64, text string) *Name {
	name := &Name{text: strings.Clone(text), hash: m.hash(text), key: key}
	slots := &m.names[key%maxStatements]
	if !slots[0].CompareAndSwap(nil, name) && !slots[1].CompareAndSwap(nil, name) {
		slots[rand.IntN(len(slots))].Store(name)
	}
	return name
}

// Name returns the name with the given text, which must contain no values; see Normalize.
func (m *Meter) Name(text string) *Name {
	key := ^m.hash(text) // a shape may have the same text
	if name := m.names.get(key); name != nil {
		return name
	}
	return m.addName(key, text)
}

// nameOf returns the name of a call. Only a query or write that has been bound is listed with its
// text. In any other statement a word may be a value, as in DROP USER ana or WHERE name = ana.
func (m *Meter) nameOf(c *Call, o *Outcome) *Name {
	if c.Name != nil {
		return c.Name
	}
	switch o.Kind {
	case dialect.Select, dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete:
	default:
		return m.Name(o.Kind.String())
	}
	key := m.hash(c.Shape)
	switch name := m.names.get(key); {
	case name != nil:
		return name
	case o.Failed && c.Plan == nil:
		return m.Name(o.Kind.String() + " (not planned)")
	case c.Shape == "": // it has attached files, or repeats a request
		return m.Name(Normalize(c.SQL))
	}
	return m.addName(key, Normalize(c.SQL))
}
