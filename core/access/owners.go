package access

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// EveryOwner stands for the owners of ns.*.t in Rights.Seen, and so in the audit log.
const EveryOwner ident.UserID = "*"

// managesOwners reports whether the caller may use the rows of all users and groups. A service that
// acts for a user has only that user's rights here, as it has in groups.
func (r *Rights) managesOwners() bool {
	return atLeast(r.ID.Role, ident.RoleService) && (r.ID.As == "" || r.ID.ExemptFromRules)
}

// CheckOwners checks whether the caller may read a per-user table for a set of owners or, with
// write, change it for all owners. Visibility then decides for each owner.
func (r *Rights) CheckOwners(t *ddl.Table, set result.OwnerSet, write bool) error {
	switch {
	case r.ID.Role == ident.RoleMonitor, !r.MaySee(t):
		return r.checkTable(t, "", write)
	case set == result.JoinedGroups, set == result.AllOwners && r.managesOwners():
	case write:
		return fault.New(fault.PermissionDenied, "changing the rows of all owners requires the role "+
			"service or dba, without acting for a user")
	case t.Readers != ddl.AllUsers:
		return fault.New(fault.PermissionDenied, "you may not read other users' rows of %s; a "+
			"service or dba can allow it with ALTER TABLE %[1]s SET (READERS = 'users')", t.FullName())
	case t.Rules != nil: // another user's rows are readable only if the reader's own would be
		if err := r.checkSelect(t, ""); err != nil {
			return err
		}
	}
	if set == result.AllOwners && r.Seen != nil {
		r.Seen(t, EveryOwner)
	}
	return nil
}

// Visibility returns which rows of one owner in a set the caller may read. Nobody gets more than by
// naming the owner, and nobody gets the rows of a dropped user or group.
//
// REQUIRES: CheckOwners allows the set.
func (r *Rights) Visibility(t *ddl.Table, set result.OwnerSet, owner ident.UserID) (
	result.Visibility, error,
) {
	manages := set == result.AllOwners && r.managesOwners()
	if g, ok := owner.Group(); ok {
		return r.groupVisibility(t, g, set == result.JoinedGroups, manages)
	}
	target, err := r.Lookup(owner)
	switch {
	case err != nil || target.Dropped:
		return result.NoRows, err
	case manages && ActFor(r.ID, target) == nil:
		return result.AllRows, nil
	case t.Readers == ddl.AllUsers:
		return result.CurrentRows, nil
	}
	return result.NoRows, nil
}

func (r *Rights) groupVisibility(t *ddl.Table, g ident.GroupID, joined, manages bool) (
	result.Visibility, error,
) {
	switch {
	case manages:
		if found, err := r.Groups.Exists(g); err != nil || !found {
			return result.NoRows, err
		}
		return result.AllRows, nil
	case !joined:
		return result.NoRows, nil
	}
	if role, err := r.Groups.Role(g, r.ID.User()); err != nil || !InInbox(r.ID, t, g, role) {
		return result.NoRows, err
	}
	if sees, err := r.SeesDeleted(t, g.Owner()); err != nil || !sees {
		return result.RedactedRows, err
	}
	return result.AllRows, nil
}

// NeedsReaders reports whether the caller can read a user's rows only through the option READERS.
func (r *Rights) NeedsReaders(user ident.UserID) (bool, error) {
	err := r.checkOwner(user)
	if fault.Is(err, fault.PermissionDenied) {
		return true, nil
	}
	if fault.Is(err, fault.UserNotFound) { // CheckTable reports it, unless the id is a group's too
		return false, nil
	}
	return false, err
}

// CheckProfile checks whether the option READERS lets the caller read a user's current rows.
func (r *Rights) CheckProfile(t *ddl.Table, user ident.UserID) error {
	if err := r.CheckOwners(t, result.NamedUser, false); err != nil {
		return err
	}
	visible, err := r.Visibility(t, result.NamedUser, user)
	if err == nil && visible == result.NoRows {
		return fault.New(fault.PermissionDenied, "user %s was dropped, so their rows can't be read",
			user)
	}
	return err
}
