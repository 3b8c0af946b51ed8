package backup

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// moveViews adapts the views of a namespace that is restored under another name, so that they
// read its tables and not the original's.
func moveViews(n *ddl.Namespace) (err error) {
	for _, v := range n.Views {
		if v.Namespace == n.Name {
			continue
		}
		if v.Query, err = renameNamespace(v.Query, v.Namespace, n.Name); err != nil {
			return fault.Wrap(fault.Corruption, err, "read the query of view %s", v.FullName())
		}
		v.Namespace = n.Name
	}
	return nil
}

// movePolicies is moveViews for the policies of a table, which still has its original namespace.
func movePolicies(t *ddl.Table, to ident.NamespaceID) (err error) {
	if t.Rules == nil || t.Namespace == to {
		return nil
	}
	t.Rules = new(*t.Rules)
	t.Rules.Policies = slices.Clone(t.Rules.Policies)
	for i := range t.Rules.Policies {
		p := &t.Rules.Policies[i]
		if p.Expr, err = renameNamespace(p.Expr, t.Namespace, to); err != nil {
			return fault.Wrap(fault.Corruption, err, "read policy %s of %s", p.Name, t.FullName())
		}
	}
	return nil
}

// renameNamespace replaces a namespace in the names of tables and columns.
func renameNamespace(sql string, from, to ident.NamespaceID) (string, error) {
	uses := plan.Summarize(sql).Uses()
	if uses.Err != nil { // an earlier release accepted it
		return dialect.RenameNamespaceIn(sql, from, to)
	}
	namespaces := make(map[int]ident.NamespaceID) // by position
	for _, t := range uses.Tables {
		namespaces[t.Start] = t.Namespace
	}
	for _, c := range uses.Columns {
		namespaces[c.Table.Start] = c.Table.Namespace
	}
	for _, start := range slices.Backward(slices.Sorted(maps.Keys(namespaces))) {
		if namespaces[start] == from {
			_, rest, _ := strings.Cut(sql[start:], ".")
			sql = sql[:start] + quote.Ident(string(to)) + "." + rest
		}
	}
	return sql, nil
}

// noteMissingNamespaces warns of restored views and foreign keys that need another namespace.
func (r *restoring) noteMissingNamespaces(spaces []*ddl.Namespace, tables []*ddl.Table) {
	missing := make(map[string]bool)
	check := func(object string, ns ident.NamespaceID) {
		_, invalid := ident.ParseNamespaceID(string(ns)) // such as "" and system
		if _, ok := r.Catalog.Snapshot().Namespace(ns); !ok && invalid == nil {
			missing[object+" ("+string(ns)+")"] = true
		}
	}
	for _, n := range spaces {
		for _, v := range n.Views {
			for _, t := range plan.Summarize(v.Query).Uses().Tables {
				check(v.FullName(), t.Namespace)
			}
		}
	}
	for _, t := range tables {
		for i := range t.ForeignKeys {
			check(t.FullName(), t.ForeignKeys[i].ParentNamespace)
		}
	}
	r.noteNames("warning: these views and tables refer to a namespace that is missing, "+
		"so restore it too", slices.Sorted(maps.Keys(missing)))
}
