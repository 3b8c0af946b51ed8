package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/core/internal/tables/schemacheck"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// Grantees inherit nothing from each other, and a user can often choose which one to be: by opening
// a direct group, or by creating a group. The warnings here name the ways around a rule that
// remain. They ignore the server's settings, which can change without any statement.

// ruleWarnings returns the warnings for an action on rules. t has the rules after the action.
func ruleWarnings(c *catalog.Snapshot, t *ddl.Table, action ddl.Action) []string {
	switch a := action.(type) {
	case *ddl.SetGrants:
		if a.Allow {
			return grantWarnings(t, a)
		}
		return slices.Concat(otherGranteeWarnings(t, a), otherPrivilegeWarnings(t, a),
			cascadeWarnings(c, t, a))
	case *ddl.AddPolicy:
		return policyWarnings(t, a.Policy.Name)
	}
	return nil
}

// otherGranteeWarnings names the grantees that a REVOKE leaves out, and that can still do the same.
func otherGranteeWarnings(t *ddl.Table, revoke *ddl.SetGrants) (warnings []string) {
	fromUser := slices.Contains(revoke.Grantees, ddl.UserGrantee)
	fromMembers := slices.Contains(revoke.Grantees, ddl.WriterGrantee) ||
		slices.Contains(revoke.Grantees, ddl.AdminGrantee)
	// Users and groups both have files as a rule, and one's can't be changed through the other's.
	crossesOwners := t.Owners == ddl.BothOwners && (!t.ListsFiles() ||
		slices.ContainsFunc(revoke.Privileges, func(p ddl.ColumnPrivilege) bool {
			return p.Privilege == ddl.InsertPrivilege
		}))
	writes := slices.DeleteFunc(slices.Clone(revoke.Privileges), func(p ddl.ColumnPrivilege) bool {
		return p.Privilege == ddl.SelectPrivilege
	})
	revokeFrom := func(held, grantees string) string {
		return fmt.Sprintf("REVOKE %s ON %s FROM %s", held, t.SQLName(), grantees) +
			quotaCaveat(held, grantees)
	}

	switch held, roles := holders(t, writes, memberGrantees...); {
	case fromMembers && t.Owners != ddl.UserOwners:
		if held, roles = holders(t, revoke.Privileges, memberGrantees...); roles != "" {
			warnings = append(warnings, fmt.Sprintf("members with the role %s still have %s on %s, and "+
				"a user who creates a group chooses the roles in it; if that is not intended, run %s",
				roles, held, t.FullName(), revokeFrom(held, roles)))
		}
	case !fromUser || roles == "":
	case crossesOwners:
		warnings = append(warnings, fmt.Sprintf("members of groups still have %s on %s, and a user "+
			"can become a writer by opening a direct group; run %s if only users have rows in it, or "+
			"else %s", held, t.FullName(), setOwners(t, ddl.UserOwners), revokeFrom(held, roles)))
	case t.Owners == ddl.GroupOwners:
		warnings = append(warnings, fmt.Sprintf("%s has OWNERS = 'groups', so the grantee user does "+
			"not write it, and members still have %s; run %s", t.FullName(), held,
			revokeFrom(held, roles)))
	}

	switch held, user := holders(t, writes, ddl.UserGrantee); {
	case !fromMembers || user == "":
	case crossesOwners:
		warnings = append(warnings, fmt.Sprintf("users still have %s on their own rows of %s, which "+
			"flows and %s.*.%s also see; run %s if only groups have rows in it, or else %s", held,
			t.FullName(), t.Namespace, t.Name, setOwners(t, ddl.GroupOwners), revokeFrom(held, user)))
	case t.Owners == ddl.UserOwners:
		warnings = append(warnings, fmt.Sprintf("%s has OWNERS = 'users', so members do not write it, "+
			"and users still have %s; run %s", t.FullName(), held, revokeFrom(held, user)))
	}
	return warnings
}

// quotaCaveat returns what to add to the advice to revoke privileges from grantees, both SQL lists.
func quotaCaveat(privileges, grantees string) string {
	if !strings.Contains(privileges, string(ddl.DeletePrivilege)) ||
		!strings.Contains(grantees, string(ddl.AdminGrantee)) {
		return ""
	}
	return " (without DELETE, an admin can't free the quota that members have filled)"
}

var memberGrantees = []ddl.Grantee{ddl.ReaderGrantee, ddl.WriterGrantee, ddl.AdminGrantee}

// holders returns, as SQL lists, the privileges that one of the grantees has at least in part, and
// the grantees that have one. Both are "" if there are none.
func holders(t *ddl.Table, privileges []ddl.ColumnPrivilege, grantees ...ddl.Grantee) (
	held, by string,
) {
	var heldList, byList []string
	for _, p := range privileges {
		if slices.ContainsFunc(grantees, func(g ddl.Grantee) bool { return holds(t, g, p) }) {
			heldList = append(heldList, privilegeSQL(p))
		}
	}
	for _, g := range grantees {
		if slices.ContainsFunc(privileges, func(p ddl.ColumnPrivilege) bool { return holds(t, g, p) }) {
			byList = append(byList, string(g))
		}
	}
	return strings.Join(heldList, ", "), strings.Join(byList, ", ")
}

// holds reports whether a grantee can use a privilege on at least one of its columns.
func holds(t *ddl.Table, g ddl.Grantee, p ddl.ColumnPrivilege) bool {
	if !t.Owners.Admits(g) {
		return false
	}
	grant := t.Grant(g, p.Privilege)
	if len(p.Columns) == 0 {
		return grant.Any()
	}
	return slices.ContainsFunc(p.Columns, func(name string) bool {
		i := t.Column(name)
		return i >= 0 && grant.Covers(t.Columns[i].ID)
	})
}

// otherPrivilegeWarnings names the statements with which the grantees of a REVOKE can still set
// the same values.
func otherPrivilegeWarnings(t *ddl.Table, revoke *ddl.SetGrants) (warnings []string) {
	for _, p := range revoke.Privileges {
		other := ddl.ColumnPrivilege{Columns: p.Columns}
		grantees, way := slices.Clone(revoke.Grantees), ""
		switch {
		case p.Privilege == ddl.InsertPrivilege && len(p.Columns) > 0:
			other.Privilege, way = ddl.UpdatePrivilege, "set these columns with UPDATE"
		case p.Privilege == ddl.UpdatePrivilege:
			other.Privilege, way = ddl.InsertPrivilege, "delete a row and insert it with other values"
			grantees = slices.DeleteFunc(grantees, func(g ddl.Grantee) bool {
				return !t.Grant(g, ddl.DeletePrivilege).Allowed
			})
		default:
			continue
		}
		held, by := holders(t, []ddl.ColumnPrivilege{other}, grantees...)
		if held == string(ddl.InsertPrivilege) {
			held = string(ddl.DeletePrivilege)
		}
		if by != "" {
			warnings = append(warnings, fmt.Sprintf("without %s on %s, %s can still %s; if that is "+
				"not intended, run REVOKE %s ON %[2]s FROM %[3]s", privilegeSQL(p), t.FullName(), by, way,
				held)+quotaCaveat(held, by))
		}
	}
	return warnings
}

// cascadeWarnings names the actions of foreign keys that still do what a REVOKE forbids.
func cascadeWarnings(c *catalog.Snapshot, t *ddl.Table, revoke *ddl.SetGrants) (warnings []string) {
	for _, g := range revoke.Grantees {
		for _, p := range revoke.Privileges {
			if way := schemacheck.CascadeBypass(c, t, g, p.Privilege); way != "" {
				warnings = append(warnings, cascadeWarning(t, way))
			}
		}
	}
	return warnings
}

// newCascadeWarnings names the ways around grants that the foreign keys of next open, and those of
// the previous version t did not.
func newCascadeWarnings(c *catalog.Snapshot, t, next *ddl.Table) (warnings []string) {
	for _, g := range ddl.Grantees() {
		for _, p := range []ddl.Privilege{ddl.UpdatePrivilege, ddl.DeletePrivilege} {
			way := schemacheck.CascadeBypass(c, next, g, p)
			if way != "" && schemacheck.CascadeBypass(c, t, g, p) == "" {
				warnings = append(warnings, cascadeWarning(next, way))
			}
		}
	}
	return warnings
}

func cascadeWarning(t *ddl.Table, way string) string {
	return fmt.Sprintf("in %s, %s; if that is not intended, revoke that too, or make the key RESTRICT",
		t.FullName(), way)
}

// grantWarnings reports a GRANT that allows more, or less, than it seems to.
func grantWarnings(t *ddl.Table, grant *ddl.SetGrants) (warnings []string) {
	for _, g := range grant.Grantees {
		for _, p := range grant.Privileges {
			switch now := t.Grant(g, p.Privilege); {
			case p.Privilege == ddl.SelectPrivilege:
			case !t.Owners.Admits(g):
				warnings = append(warnings, fmt.Sprintf("%s has OWNERS = '%s', so %s can't write it "+
					"despite the grant; to allow that, run %s", t.FullName(), t.Owners, g,
					setOwners(t, "both")))
			case len(p.Columns) > 0 && now.Allowed && len(now.Except) == 0:
				warnings = append(warnings, fmt.Sprintf("%s has %s on all columns of %s; to allow only "+
					"some, run REVOKE %[2]s ON %[3]s FROM %[1]s and then this GRANT", g, p.Privilege,
					t.FullName()))
			case g == ddl.ReaderGrantee && p.Privilege != ddl.InsertPrivilege && t.Author == 0 &&
				!hasPolicy(t, g, p.Privilege):
				warnings = append(warnings, fmt.Sprintf("readers can now %s the rows that other members "+
					"wrote in %s; to limit them to their own, run ALTER TABLE %[2]s SET (AUTHOR = 'column')",
					p.Privilege, t.FullName()))
			}
		}
	}
	return warnings
}

func hasPolicy(t *ddl.Table, g ddl.Grantee, write ddl.Privilege) bool {
	return slices.ContainsFunc(t.Policies(), func(p ddl.Policy) bool { return p.Applies(g, write) })
}

// policyWarnings reports a policy that binds one kind of owner, while no policy binds the same
// writes of the other.
func policyWarnings(t *ddl.Table, name string) []string {
	i := slices.IndexFunc(t.Policies(), func(p ddl.Policy) bool { return p.Name == name })
	if i < 0 || t.Owners != ddl.BothOwners {
		return nil
	}
	policy := t.Policies()[i]
	bound, unbound := ddl.GroupOwners, ddl.UserGrantee
	if slices.Contains(policy.To, ddl.UserGrantee) {
		bound, unbound = ddl.UserOwners, ddl.WriterGrantee
	}
	if !slices.ContainsFunc(policy.For, func(write ddl.Privilege) bool {
		return t.Grant(unbound, write).Any() && !hasPolicy(t, unbound, write)
	}) {
		return nil
	}
	return []string{fmt.Sprintf("policy %s does not bind the grantee %s, so a user can get "+
		"around it in %s; run %s if only %s have rows in it, or else leave out TO", name, unbound,
		t.FullName(), setOwners(t, bound), bound)}
}

func setOwners(t *ddl.Table, owners ddl.Owners) string {
	return fmt.Sprintf("ALTER TABLE %s SET (OWNERS = '%s')", t.SQLName(), owners)
}

func privilegeSQL(p ddl.ColumnPrivilege) string {
	if len(p.Columns) == 0 {
		return string(p.Privilege)
	}
	names := make([]string, len(p.Columns))
	for i, name := range p.Columns {
		names[i] = quote.Ident(name)
	}
	return string(p.Privilege) + " (" + strings.Join(names, ", ") + ")"
}
