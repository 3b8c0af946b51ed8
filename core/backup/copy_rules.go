package backup

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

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
	r.noteNames("warning: users can read these tables of the copy under the rules of that time, "+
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
		for _, p := range ddl.Privileges() {
			if t.Grant(g, p).Allowed {
				t.Rules.Grants = append(t.Rules.Grants, ddl.Grant{Grantee: g, Privilege: p})
			}
		}
	}
	if t.Refers() {
		r.notef("its FILE columns have the ids as TEXT, and deleted files are not restored")
	}
	t.Columns = slices.Clone(t.Columns)
	for i := range t.Columns {
		t.Columns[i].Type.File = false
	}
}
