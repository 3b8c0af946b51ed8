package backup

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// original returns the namespace beside which a copy is restored, or nil.
func (r *restoring) original() *ddl.Namespace {
	if n, ok := r.Catalog.Snapshot().Namespace(r.Scope.Namespace); ok && r.isCopy() {
		return n
	}
	return nil
}

// restrictCopies closes each table of a namespace's copy to those who can't read the original any
// more. The copy of a STRICT namespace is closed to all users, since it also has deleted rows.
func (r *restoring) restrictCopies(tables []*ddl.Table) {
	n := r.original()
	if n == nil {
		return
	}
	var names []string
	for _, t := range tables {
		if t.Kind == ddl.StreamTable { // its copy is empty
			continue
		}
		present, ok := r.Catalog.Snapshot().TableByID(t.ID) // it may have been renamed
		if !ok || !r.own || present.State != ddl.Ready {
			present = cmp.Or(r.tableNamed(n.Name, t.Name), t)
		}
		before := *t
		changed := restrict(t, present, n.Strict || present.Kind != t.Kind)
		for _, g := range ddl.Grantees() { // those who can't read the copy can't change it either
			if before.Grant(g, ddl.SelectPrivilege).Allowed && !t.Grant(g, ddl.SelectPrivilege).Allowed {
				revokeAll(t, g)
			}
		}
		if changed {
			names = append(names, t.FullName())
		}
	}
	r.noteNames("these tables of the copy have lost grants, READERS or ACCESS, because the original "+
		"has too, is STRICT or is now of another type", names)
}

// restrict removes the rights on t that present lacks, or those of all users, and reports whether
// it did.
func restrict(t, present *ddl.Table, all bool) bool {
	before := *t
	if t.Kind == ddl.SharedTable {
		if present.Access == ddl.Private {
			t.Access = ddl.Private
		} else if t.Access == ddl.Public && (all || present.Access != ddl.Public) {
			t.Access = ddl.Restricted
		}
	}
	if t.PerUser() {
		if all || present.Readers == ddl.NoReaders {
			t.Readers = ddl.NoReaders
		}
		for _, g := range ddl.Grantees() {
			if all {
				revokeAll(t, g)
				continue
			}
			for _, p := range ddl.Privileges() {
				narrowGrant(t, present, g, p)
			}
		}
	}
	return t.Access != before.Access || t.Readers != before.Readers || t.Rules != before.Rules
}

// narrowGrant leaves a grantee a privilege only on the columns of t where present allows it too.
func narrowGrant(t, present *ddl.Table, g ddl.Grantee, p ddl.Privilege) {
	old, limit := t.Grant(g, p), present.Grant(g, p)
	next := ddl.Grant{Grantee: g, Privilege: p, Allowed: old.Allowed && limit.Allowed}
	for i := range t.Columns {
		c, allowed := &t.Columns[i], limit.Allowed
		if now := counterpart(c, t, present); now != nil {
			allowed = limit.Covers(now.ID)
		}
		if (allowed && old.Covers(c.ID)) != next.Allowed {
			next.Except = append(next.Except, c.ID)
		}
	}
	slices.Sort(next.Except)
	if next.Allowed != old.Allowed || !slices.Equal(next.Except, old.Except) {
		setGrant(t, next)
	}
}

// counterpart returns the column of other that corresponds to column c of t, or nil. Ids follow a
// renamed column, but mean nothing in a table that was created again.
func counterpart(c *ddl.Column, t, other *ddl.Table) *ddl.Column {
	i := slices.IndexFunc(other.Columns, func(o ddl.Column) bool { return o.ID == c.ID })
	if i < 0 || !t.Created.Equal(other.Created) {
		i = other.Column(c.Name)
	}
	if i < 0 {
		return nil
	}
	return &other.Columns[i]
}

// setGrant gives t new rules with a grant. Like ddl.Alter, it doesn't store a default.
func setGrant(t *ddl.Table, grant ddl.Grant) {
	t.Rules = new(*cmp.Or(t.Rules, new(ddl.Rules)))
	t.Rules.Grants = slices.DeleteFunc(slices.Clone(t.Rules.Grants), func(old ddl.Grant) bool {
		return old.Grantee == grant.Grantee && old.Privilege == grant.Privilege
	})
	if len(grant.Except) > 0 || grant.Allowed != t.Grant(grant.Grantee, grant.Privilege).Allowed {
		t.Rules.Grants = append(t.Rules.Grants, grant)
	}
}

// revokeAll gives t new rules, in which a grantee has no privilege.
func revokeAll(t *ddl.Table, g ddl.Grantee) {
	for _, p := range ddl.Privileges() {
		setGrant(t, ddl.Grant{Grantee: g, Privilege: p})
	}
}

// markCopies exempts the restored rows of a copy from quotas, and warns if users can read them.
func (r *restoring) markCopies(tables []*ddl.Table) {
	if !r.isCopy() {
		return
	}
	var readable []string
	for _, t := range tables {
		t.UnchargedUpTo = max(r.Clock.Now(), slices.Max(r.last().To))
		reads := func(g ddl.Grantee) bool {
			return t.Owners.Admits(g) && t.Grant(g, ddl.SelectPrivilege).Allowed
		}
		if t.Access == ddl.Public ||
			t.Kind == ddl.UserTable && !t.DBAOnly && slices.ContainsFunc(ddl.Grantees(), reads) {
			readable = append(readable, t.FullName())
		}
	}
	r.noteNames("warning: users can read these tables of the copy, "+
		"including rows that were deleted since, so drop the copy when you are done (RESTORE TABLE "+
		"... AS makes a copy that only a dba can read)", readable)
}

// isolateCopy turns t into the copy of RESTORE TABLE ... AS, which only a dba can read. It loses
// everything that would restrict the live tables: policies, foreign keys and references to files.
func (r *restoring) isolateCopy(t *ddl.Table) {
	t.Name, t.Label, t.CreatedAs, t.ForeignKeys = r.AsTable, "", nil, nil
	t.Retain, t.RetainBy = 0, 0
	namespace := r.As
	r.notef("only a dba can read the copy %s.%s, which has no policies, foreign keys or RETAIN",
		namespace, t.Name)
	if t.Kind == ddl.SharedTable {
		t.Access = ddl.Private
		return
	}
	// CREATE TABLE has no way to say DBAOnly, so the grants keep users out as well.
	t.DBAOnly, t.Readers, t.Rules = true, ddl.NoReaders, new(ddl.Rules)
	for _, g := range ddl.Grantees() {
		revokeAll(t, g)
	}
	if t.Refers() {
		r.notef("its FILE columns have the ids as TEXT, and deleted files are not restored")
	}
	t.Columns = slices.Clone(t.Columns)
	for i := range t.Columns {
		t.Columns[i].Type.File = false
	}
}
