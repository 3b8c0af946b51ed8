package schemacheck

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// This file finds the actions of foreign keys that get around a table's grants. Such actions ignore
// grants by design, so the findings are warnings.

// CascadeBypass describes how a grantee who lacks UPDATE or DELETE on t can still cause it, by
// writing a parent table. It returns "" if there is no such way. t may be a version that c does not
// have yet.
func CascadeBypass(c *catalog.Snapshot, t *ddl.Table, g ddl.Grantee, p ddl.Privilege) string {
	if !t.Owners.Admits(g) || t.Grant(g, p).Any() {
		return ""
	}
	s := search{catalog: c, grantee: g}
	if cause, ok := s.find(write{t, p}); ok {
		return fmt.Sprintf("%s lacks %s, but can still cause it through a foreign key with %s on %s",
			g, p, cause.privilege, cause.table.FullName())
	}
	return ""
}

type write struct {
	table     *ddl.Table
	privilege ddl.Privilege
}

type search struct {
	catalog *catalog.Snapshot
	grantee ddl.Grantee
	visited []write
}

// find returns a write that the grantee may make, and whose actions lead to the given one.
func (s *search) find(effect write) (write, bool) {
	if slices.Contains(s.visited, effect) {
		return write{}, false
	}
	s.visited = append(s.visited, effect)
	for i := range effect.table.ForeignKeys {
		link := s.catalog.Link(effect.table, &effect.table.ForeignKeys[i])
		if link.Parent == nil || link.ChildOnly || link.Parent.ID == effect.table.ID {
			continue
		}
		for _, p := range causes(link.Key, effect.privilege) {
			cause := write{link.Parent, p}
			if link.Parent.Owners.Admits(s.grantee) && link.Parent.Grant(s.grantee, p).Any() {
				return cause, true
			}
			if cause, ok := s.find(cause); ok {
				return cause, true
			}
		}
	}
	return write{}, false
}

// causes returns the writes of a key's parent that make the given write of its child.
func causes(k *ddl.ForeignKey, effect ddl.Privilege) (list []ddl.Privilege) {
	if effect == ddl.DeletePrivilege && k.OnDelete == ddl.Cascade ||
		effect == ddl.UpdatePrivilege && k.OnDelete == ddl.SetNull {
		list = append(list, ddl.DeletePrivilege)
	}
	if effect == ddl.UpdatePrivilege && (k.OnUpdate == ddl.Cascade || k.OnUpdate == ddl.SetNull) {
		list = append(list, ddl.UpdatePrivilege)
	}
	return list
}
