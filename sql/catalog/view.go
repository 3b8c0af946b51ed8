package catalog

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// View returns the view with a lower-case name, or nil if there is none.
func (s *Snapshot) View(ns ident.NamespaceID, name ident.TableName) *ddl.View {
	if n := s.namespaces[ns]; n != nil {
		return n.Views[name]
	}
	return nil
}

// ViewTables returns the tables that a view reads, directly or through other views. complete is
// false if one of its sources does not exist.
func (s *Snapshot) ViewTables(v *ddl.View) (tables []*ddl.Table, complete bool) {
	complete = true
	seen := map[*ddl.View]bool{v: true}
	for pending := []*ddl.View{v}; len(pending) > 0; pending = pending[1:] {
		for _, source := range pending[0].Sources {
			ns := pending[0].NamespaceOf(source)
			switch t, inner := s.tables[ns][source.Name], s.View(ns, source.Name); {
			case t != nil:
				tables = append(tables, t)
			case inner == nil:
				complete = false
			case !seen[inner]:
				seen[inner], pending = true, append(pending, inner)
			}
		}
	}
	return tables, complete
}
