package access

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// SeesDeleted reports whether the caller may read the contents of all deleted rows that an owner
// has in a table. If not, the caller gets only their keys and system columns, except for the rows
// of which they are the author.
//
// REQUIRES: CheckTable allows the caller to read the rows.
func (r *Rights) SeesDeleted(t *ddl.Table, owner ident.UserID) (bool, error) {
	if t.Kind == ddl.SharedTable {
		return atLeast(r.ID.Role, ident.RoleService), nil
	}
	g, ofGroup := owner.Group()
	if !ofGroup || r.ID.Acting() == "" {
		return true, nil
	}
	role, err := r.Groups.Role(g, r.ID.Acting())
	return role == ident.Admin, err
}
