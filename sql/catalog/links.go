package catalog

import (
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Links are the foreign keys that a table takes part in. A key from a table to itself is in both
// lists.
type Links struct {
	Parents  []*ddl.Link // the table's own keys
	Children []*ddl.Link // the keys that restrict changes of the table's rows
}

// linkCache holds the links of a snapshot, which are resolved on first use.
type linkCache struct {
	once    sync.Once
	byTable map[ident.TableID]*Links
}

// Links returns the foreign keys of and towards a table, or nil if there are none.
func (s *Snapshot) Links(id ident.TableID) *Links {
	s.links.once.Do(s.resolveLinks)
	return s.links.byTable[id]
}

func (s *Snapshot) resolveLinks() {
	byTable := make(map[ident.TableID]*Links)
	of := func(t *ddl.Table) *Links {
		if byTable[t.ID] == nil {
			byTable[t.ID] = new(Links)
		}
		return byTable[t.ID]
	}
	for _, child := range s.All() {
		// A table that is being created counts, so that its parents know it before it gets rows.
		// Hidden copies of tables, which have a tilde in their names, do not.
		if child.State == ddl.Dropping || strings.Contains(string(child.Name), "~") {
			continue
		}
		for i := range child.ForeignKeys {
			l := s.Link(child, &child.ForeignKeys[i])
			of(child).Parents = append(of(child).Parents, l)
			if !l.ChildOnly {
				of(l.Parent).Children = append(of(l.Parent).Children, l)
			}
		}
	}
	s.links.byTable = byTable
}

// Link resolves a key of child, which need not be in the snapshot. A parent that does not fit the
// key counts as missing, so that no row can refer to it.
func (s *Snapshot) Link(child *ddl.Table, k *ddl.ForeignKey) *ddl.Link {
	ns, name := child.ParentOf(k)
	parent := s.tables[ns][name]
	if ns == child.Namespace && name == child.Name {
		parent = child
	}
	l, _ := ddl.NewLink(child, k, parent) // changes of the schema refuse such a parent
	return l
}
