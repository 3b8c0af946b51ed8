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
		present, ok := r.Catalog.Snapshot().TableByID(t.ID) // it may have been renamed
		if !ok || !r.own || present.State != ddl.Ready {
			present = cmp.Or(r.tableNamed(n.Name, t.Name), t)
		}
		if restrict(t, present, n.Strict || present.Kind != t.Kind) {
			names = append(names, t.FullName())
		}
	}
	r.noteNames("these tables of the copy have lost grants, READERS or ACCESS, because the original "+
		"has too, is STRICT or is now of another type", names)
}

// restrict removes the readers of t that present lacks, or all users, and reports whether it did.
func restrict(t, present *ddl.Table, all bool) bool {
	before := *t
	if t.Kind == ddl.SharedTable {
		if present.Access == ddl.Private {
			t.Access = ddl.Private
		} else if t.Access == ddl.Public && (all || present.Access != ddl.Public) {
			t.Access = ddl.Restricted
		}
	}
	if t.Kind == ddl.UserTable {
		if all || present.Readers == ddl.NoReaders {
			t.Readers = ddl.NoReaders
		}
		for _, g := range ddl.Grantees() {
			if all || t.Grant(g, ddl.SelectPrivilege).Allowed &&
				!present.Grant(g, ddl.SelectPrivilege).Allowed {
				revokeAll(t, g)
			}
		}
	}
	return t.Access != before.Access || t.Readers != before.Readers || t.Rules != before.Rules
}

// revokeAll gives t new rules, in which a grantee has no privilege.
func revokeAll(t *ddl.Table, g ddl.Grantee) {
	t.Rules = new(*cmp.Or(t.Rules, new(ddl.Rules)))
	t.Rules.Grants = slices.DeleteFunc(slices.Clone(t.Rules.Grants),
		func(grant ddl.Grant) bool { return grant.Grantee == g })
	for _, p := range ddl.Privileges() {
		if t.Grant(g, p).Allowed {
			t.Rules.Grants = append(t.Rules.Grants, ddl.Grant{Grantee: g, Privilege: p})
		}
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
