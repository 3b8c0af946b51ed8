package access

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// MaySeeView reports whether the caller may know that a view exists. Its definition names its
// tables and their columns, so the caller must be allowed to know of all of them. A view with a
// missing table is hidden from users, since that table may have been hidden too.
func (r *Rights) MaySeeView(v *ddl.View) bool {
	tables, complete := r.Catalog.ViewTables(v)
	return (complete || atLeast(r.ID.Role, ident.RoleService)) &&
		!slices.ContainsFunc(tables, func(t *ddl.Table) bool { return !r.MaySee(t) })
}

// Views returns the views of a namespace that the caller may know of, ordered by name.
func (r *Rights) Views(n *ddl.Namespace) []*ddl.View {
	return slices.DeleteFunc(n.SortedViews(), func(v *ddl.View) bool { return !r.MaySeeView(v) })
}
