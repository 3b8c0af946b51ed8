package dml

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/history"
)

// A group's writer may not write rows in another member's name, and neither may that writer's undo.
// The exception mirrors DELETE: the children of a row that the writer may delete come back with it.

// findRestoredCascades sets s.childOf for the rows that the deletion of one of the caller's rows
// has reached. It follows the keys from those rows, so that a cycle can't justify itself.
func (s *restoration) findRestoredCascades(rows []*history.Reversal) {
	tables, caller := s.x.Env.Catalog, value.NewText(string(s.x.Env.Author()))
	keyOf := func(r *history.Reversal, l *ddl.Link, key []byte) childrenKey {
		return childrenKey{relatedTable{l.Child.ID, r.Owner}, l.Key.Name, string(key)}
	}
	children := make(map[childrenKey][]*history.Reversal)
	var deleted []*history.Reversal
	for _, r := range rows {
		links := tables.Links(r.Table.ID)
		if _, inGroup := r.Owner.Group(); !inGroup || links == nil || r.Before == nil {
			continue
		}
		if author := r.Table.AuthorColumn(); author < 0 || r.Before[author] == caller {
			if r.Deleted {
				deleted = append(deleted, r)
			}
			continue
		}
		for _, l := range links.Parents {
			if key := l.ChildKey(r.Before); key != nil && s.x.Grow(len(key)+entryOverhead) {
				children[keyOf(r, l, key)] = append(children[keyOf(r, l, key)], r)
			}
		}
	}
	s.childOf = make(map[*history.Reversal][]*ddl.Link)
	for i := 0; i < len(deleted) && s.x.Tick(); i++ {
		parent := deleted[i]
		for _, l := range tables.Links(parent.Table.ID).Children {
			key, action := keyOf(parent, l, l.ParentKey(parent.Before)), (&keyChange{link: l}).action()
			for _, child := range children[key] {
				if l.ChildOnly || action == "" || child.Deleted && action != ddl.Cascade {
					continue
				}
				if s.childOf[child] = append(s.childOf[child], l); child.Deleted {
					deleted = append(deleted, child)
				}
			}
			delete(children, key)
		}
	}
}

// reversesCascade reports whether restoring a row only takes back referential actions. old is the
// present row, or nil.
func (s *restoration) reversesCascade(w *writer, r *history.Reversal, old *storedRow) bool {
	links := s.childOf[r]
	if len(links) == 0 || old == nil {
		return len(links) > 0
	}
	for _, column := range w.restoredColumns(old.vals, r.Before) {
		inKey := func(l *ddl.Link) bool { return slices.Contains(l.ChildColumns, column) }
		if !old.vals[column].IsNull() || !slices.ContainsFunc(links, inKey) {
			return false
		}
	}
	return old.vals[w.author] == r.Before[w.author]
}
