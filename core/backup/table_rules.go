package backup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A restored table must not allow what the table that it replaces forbids. It loses the rights
// that the present table lacks, as a namespace's copy does (see restrict), and gains its policies,
// OWNERS and AUTHOR. Rights that were granted since the backup are not carried over.

// keepRestrictions returns the restored table t with the restrictions of the one that it replaces.
func (r *restoring) keepRestrictions(t, present *ddl.Table) (*ddl.Table, error) {
	next := new(*t)
	var kept, returning []string
	if restrict(next, present, present.Kind != t.Kind) {
		kept = append(kept, "revoked rights")
	}
	if t.PerUser() && present.PerUser() {
		next.DBAOnly = t.DBAOnly || present.DBAOnly
		kept = append(kept, copyPolicies(next, present)...)
		if present.Owners != ddl.BothOwners && present.Owners != t.Owners {
			next.Owners, kept = present.Owners, append(kept, "OWNERS")
		}
		altered, err := r.withAuthorOf(next, present)
		if err != nil {
			return nil, err
		}
		if altered != next {
			next, kept = altered, append(kept, "AUTHOR")
		}
		returning = liftedRestrictions(next, present)
	}
	r.noteNames("it keeps these restrictions of the replaced table", kept)
	r.noteNames("warning: it has these restrictions of that time, which the replaced table did not "+
		"have, so remove them again if they refuse your writes", returning)
	r.noteNames("warning: it lacks these constraints of the replaced table, so add them again",
		missingConstraints(next, present))
	r.noteNames("warning: it lacks the columns of these revocations, so repeat them if a column "+
		"has another name or is added again", lostRevocations(next, present))
	return next, nil
}

// liftedRestrictions describes the policies, OWNERS and AUTHOR that only t has.
func liftedRestrictions(t, present *ddl.Table) (lifted []string) {
	for _, p := range t.Policies() {
		sameName := func(other ddl.Policy) bool { return other.Name == p.Name }
		if !slices.ContainsFunc(present.Policies(), sameName) {
			lifted = append(lifted, "policy "+p.Name)
		}
	}
	if t.Owners != present.Owners {
		lifted = append(lifted, "OWNERS")
	}
	if t.Author != 0 && present.Author == 0 {
		lifted = append(lifted, "AUTHOR")
	}
	return lifted
}

// lostRevocations describes the privileges that present revokes on columns which t lacks.
func lostRevocations(t, present *ddl.Table) (lost []string) {
	for i := range present.Columns {
		c := &present.Columns[i]
		if counterpart(c, present, t) != nil {
			continue
		}
		for _, g := range ddl.Grantees() {
			for _, p := range ddl.Privileges() {
				if grant := present.Grant(g, p); grant.Allowed && !grant.Covers(c.ID) {
					lost = append(lost, string(p)+" ("+c.Name+") from "+string(g))
				}
			}
		}
	}
	return lost
}

// copyPolicies gives t the policies that present has gained or changed, and describes them.
func copyPolicies(t, present *ddl.Table) (copied []string) {
	policies := slices.Clone(t.Policies())
	for _, p := range present.Policies() {
		i := slices.IndexFunc(policies, func(old ddl.Policy) bool { return old.Name == p.Name })
		switch {
		case i < 0:
			policies = append(policies, p)
		case policies[i].Expr == p.Expr && slices.Equal(policies[i].For, p.For) &&
			slices.Equal(policies[i].To, p.To):
			continue
		default:
			policies[i] = p
		}
		copied = append(copied, "policy "+p.Name)
	}
	if copied != nil {
		t.Rules = new(*cmp.Or(t.Rules, new(ddl.Rules)))
		t.Rules.Policies = policies
	}
	return copied
}

// withAuthorOf returns t with the AUTHOR option of present, or t itself if it needs no change.
func (r *restoring) withAuthorOf(t, present *ddl.Table) (*ddl.Table, error) {
	if present.Author == 0 {
		return t, nil
	}
	author := &present.Columns[present.AuthorColumn()]
	name := author.Name
	if c := counterpart(author, present, t); c != nil {
		if c.ID == t.Author {
			return t, nil
		}
		name = c.Name
	}
	next, err := ddl.Alter(t, []ddl.Action{&ddl.SetOptions{Author: &name}},
		ddl.Origin{Now: r.Clock.Now().Time().UTC()})
	if err != nil {
		return nil, fault.Wrap(fault.InUse, err, "table %s now has AUTHOR = '%s', which does not fit "+
			"the backup; restore a copy with AS, or run ALTER TABLE %[1]s SET (AUTHOR = '') first",
			present.FullName(), author.Name)
	}
	return next, nil
}

// missingConstraints describes the checks, unique indexes and foreign keys that only present has.
func missingConstraints(t, present *ddl.Table) []string {
	names := func(t *ddl.Table) (list []string) {
		for _, c := range t.Checks {
			list = append(list, "CHECK "+c.Name)
		}
		for _, x := range t.Indexes {
			if x.Unique {
				list = append(list, "UNIQUE "+x.Name)
			}
		}
		for _, k := range t.ForeignKeys {
			list = append(list, "FOREIGN KEY "+k.Name)
		}
		return list
	}
	has := names(t)
	return slices.DeleteFunc(names(present), func(name string) bool {
		return slices.Contains(has, name)
	})
}

// noteReturningRights names the rights on a restored table that replaces none. Nothing records
// whether they were revoked between the restored moment and the DROP.
func (r *restoring) noteReturningRights(t *ddl.Table) {
	var rights []string
	if t.Kind == ddl.SharedTable {
		rights = append(rights, "ACCESS = '"+string(t.Access)+"'")
	}
	if t.Readers != ddl.NoReaders {
		rights = append(rights, "READERS = '"+string(t.Readers)+"'")
	}
	for _, g := range ddl.Grantees() {
		if list := privilegesOf(t, g); list != nil && t.PerUser() && t.Owners.Admits(g) {
			rights = append(rights, strings.Join(list, ", ")+" to "+string(g))
		}
	}
	if rights != nil && !t.DBAOnly {
		r.notef("it grants the rights of that time, so revoke again what you have revoked since: %s",
			strings.Join(rights, " and "))
	}
}

// privilegesOf describes a grantee's privileges, as in "UPDATE (text)".
func privilegesOf(t *ddl.Table, g ddl.Grantee) (list []string) {
	for _, p := range ddl.Privileges() {
		switch grant := t.Grant(g, p); {
		case !grant.Any():
		case len(grant.Except) == 0:
			list = append(list, string(p))
		case grant.Allowed:
			list = append(list, string(p)+" (except "+t.ColumnNames(grant.Except)+")")
		default:
			list = append(list, string(p)+" ("+t.ColumnNames(grant.Except)+")")
		}
	}
	return list
}
