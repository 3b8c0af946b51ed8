package ddl

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// Owners is the table option OWNERS: the kinds of owner whose rows can be written.
type Owners string

// The values of OWNERS.
const (
	BothOwners  Owners = "" // written as 'both'
	UserOwners  Owners = "users"
	GroupOwners Owners = "groups"
)

// ParseOwners parses the value of the option OWNERS, ignoring case.
func ParseOwners(s string) (Owners, error) {
	switch o := Owners(strings.ToLower(s)); o {
	case UserOwners, GroupOwners:
		return o, nil
	case "both":
		return BothOwners, nil
	}
	return "", fault.New(fault.InvalidParameter,
		"unknown OWNERS value %q; use 'users', 'groups' or 'both'", fault.Excerpt(s, 64))
}

// Admits reports whether the rows that a grantee writes belong to one of these kinds of owner.
func (o Owners) Admits(g Grantee) bool {
	return o == BothOwners || (o == UserOwners) == (g == UserGrantee)
}

// RequireOwner returns PERMISSION_DENIED if the option OWNERS excludes writes to an owner's rows.
func (t *Table) RequireOwner(owner ident.UserID) error {
	switch _, isGroup := owner.Group(); {
	case t.Owners == UserOwners && isGroup:
		return fault.New(fault.PermissionDenied, "table %s has OWNERS = 'users', so it can't be "+
			"written for group %s; write a user's rows, as in %s.user.%s", t.FullName(), detail.Owner(owner),
			t.Namespace, t.Name)
	case t.Owners == GroupOwners && !isGroup:
		return fault.New(fault.PermissionDenied, "table %s has OWNERS = 'groups', so it can't be "+
			"written for user %s; name a group, with X-Group-ID or EXECUTE IN GROUP", t.FullName(), owner)
	}
	return nil
}

func (t *Table) validateOwners() error {
	switch {
	case t.Owners == BothOwners:
		return nil
	case t.Owners != UserOwners && t.Owners != GroupOwners:
		return t.invalid(fault.InvalidParameter, "has the unknown OWNERS value %q", t.Owners)
	case !t.PerUser():
		return t.invalid(fault.InvalidParameter, "has no per-user rows; OWNERS applies only to "+
			"USER tables and to STREAM tables with SCOPE = 'user'")
	}
	return nil
}
