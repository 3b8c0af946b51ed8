package access

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// BoundByRules reports whether grants and policies apply to a caller in an owner's rows. They
// apply to users and to anyone who acts for one, but not to a service that names the rows itself.
// The owner "" stands for the caller's own rows.
func BoundByRules(id session.Identity, owner ident.UserID) bool {
	user := id.Acting()
	if user == "" || id.ExemptFromRules {
		return false
	}
	_, ofGroup := owner.Group()
	return ofGroup || owner == user || owner == "" || id.Role == ident.RoleUser
}

// Grantee returns which rules bind the caller in an owner's rows, or "" if none do.
func (r *Rights) Grantee(owner ident.UserID) (ddl.Grantee, error) {
	if !BoundByRules(r.ID, owner) {
		return "", nil
	}
	g, ofGroup := owner.Group()
	if !ofGroup {
		return ddl.UserGrantee, nil
	}
	role, err := r.Groups.Role(g, r.ID.Acting())
	if err == nil && role == "" {
		err = group.NotFound(g)
	}
	return ddl.Grantee(role), err
}

// InInbox reports whether ns.groups.t includes the rows of a group in which the caller has the
// given role, which is "" for a non-member.
func InInbox(id session.Identity, t *ddl.Table, g ident.GroupID, role ident.MemberRole) bool {
	return role != "" && (!t.DBAOnly || Manages(id.Role)) &&
		(t.Grant(ddl.Grantee(role), ddl.SelectPrivilege).Allowed || !BoundByRules(id, g.Owner()))
}

// checkSelect applies t's grants to a read. Those of a write depend on its columns, so the query
// engine checks them.
func (r *Rights) checkSelect(t *ddl.Table, owner ident.UserID) error {
	grantee, err := r.Grantee(owner)
	if err != nil || grantee == "" {
		return err
	}
	return t.Require(grantee, ddl.SelectPrivilege)
}
