package result

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// ruleSubject is implemented by a Rights whose caller is subject to grants and policies.
type ruleSubject interface {
	Grantee(owner ident.UserID) (ddl.Grantee, error)
}

// memberRoles is implemented by a Groups that knows the roles of members.
type memberRoles interface {
	Role(g ident.GroupID, u ident.UserID) (ident.MemberRole, error)
}

// Grantee returns which of t's rules bind the caller in an owner's rows, or "" if none do.
//
// REQUIRES: Open has returned the owner.
func (env *Env) Grantee(t *ddl.Table, owner ident.UserID) (ddl.Grantee, error) {
	if t.Rules == nil {
		return "", nil
	}
	if subject, ok := env.Rights.(ruleSubject); ok {
		return subject.Grantee(owner)
	}
	return "", nil
}

// maySelect reports whether t's grants let a member read the rows of a group.
func (env *Env) maySelect(t *ddl.Table, g ident.GroupID) (bool, error) {
	grantee, err := env.Grantee(t, g.Owner())
	if fault.Is(err, fault.GroupNotFound) {
		return false, nil
	}
	return t.Grant(grantee, ddl.SelectPrivilege).Allowed, err
}

// anyUserTable stands for the tables whose rows are on the shard of their owner.
var anyUserTable = &ddl.Table{Kind: ddl.UserTable}

// LoadGroupRole sets GroupRole.
func (env *Env) LoadGroupRole() (err error) {
	roles, ok := env.Groups.(memberRoles)
	if !ok || env.Group == "" || env.User == "" {
		return nil
	}
	if err = env.ReadsOwner(anyUserTable, env.Group.Owner(), false); err == nil {
		env.GroupRole, err = roles.Role(env.Group, env.User)
	}
	return err
}
