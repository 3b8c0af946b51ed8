package listing

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/schemacheck"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// A stranger is a new account with the role user that nobody has invited or added to a group. It
// may have further such accounts. Where the answer depends on rows, as with policies, the list
// says what is possible at most.

// The values of the column scope.
const (
	ownRows    = "own rows"
	ownGroups  = "own groups"
	openGroups = "open groups"
	otherUsers = "other users"
	sharedRows = "shared rows"
	visitors   = "visitors" // needs no account
)

// ownerScope is a set of owners whose rows a stranger reaches as one of some grantees.
type ownerScope struct {
	name     string
	grantees []ddl.Grantee
}

// strangerAccess collects the rows of system.stranger_access.
type strangerAccess struct {
	rights access.Rights
	deny   access.DenyList
	scopes []ownerScope // the first is ownRows
	rows   [][]value.Value
}

func (r *Rows) strangerAccess(ctx context.Context) ([][]value.Value, error) {
	deny, err := access.ParseDenyList(r.Deny)
	if err != nil {
		return nil, err
	}
	stranger := session.Identity{Caller: "stranger", Role: ident.RoleUser}
	s := &strangerAccess{deny: deny, scopes: []ownerScope{{ownRows, []ddl.Grantee{ddl.UserGrantee}}},
		rights: access.Rights{ID: stranger, Catalog: r.by.Catalog}}
	if err := s.addGroups(ctx, r); err != nil {
		return nil, err
	}
	for _, n := range r.by.Catalog.Namespaces() {
		s.addNamespace(n)
	}
	err = catalog.KeptProcedures.Each(r.DB, r.by.View, func(decode func(any) error) error {
		var d procedure.Definition
		if err := decode(&d); err != nil {
			return err
		}
		s.addProcedure(&d)
		return ctx.Err()
	})
	return s.rows, err
}

func (s *strangerAccess) add(kind, name, scope, privileges, note, warning string) {
	s.rows = append(s.rows, []value.Value{result.Text(kind), result.Text(name), result.Text(scope),
		result.Text(privileges), result.TextOrNull(note), result.TextOrNull(warning)})
}

func (s *strangerAccess) mayRun(k dialect.Kind) bool {
	return s.deny.Check(ident.RoleUser, k, nil) == nil
}

// addGroups lists the ways into groups, and adds the scopes that they lead to.
func (s *strangerAccess) addGroups(ctx context.Context, r *Rows) error {
	var roles []ddl.Grantee
	if (r.UsersCreateGroups || r.Signup) && s.mayRun(dialect.OpenDirectGroup) {
		roles = []ddl.Grantee{ddl.WriterGrantee}
		s.add("group", "direct groups", ownGroups, dialect.OpenDirectGroup.String(),
			"as a writer, with any user", "")
	}
	if r.UsersCreateGroups && s.mayRun(dialect.CreateGroup) {
		roles = []ddl.Grantee{ddl.ReaderGrantee, ddl.WriterGrantee, ddl.AdminGrantee}
		s.add("group", "new groups", ownGroups, dialect.CreateGroup.String(),
			"as the admin, who chooses the roles", "")
	}
	if roles != nil {
		s.scopes = append(s.scopes, ownerScope{ownGroups, roles})
	}
	if r.Joining == nil || !s.mayRun(dialect.JoinGroup) {
		return nil
	}
	open, err := r.Joining.OpenGroupRows(ctx, r.by.ID.User())
	for _, g := range open {
		s.add("group", g[0].Str(), openGroups, dialect.JoinGroup.String(), "as a writer", "")
	}
	if len(open) > 0 {
		s.scopes = append(s.scopes, ownerScope{openGroups, []ddl.Grantee{ddl.WriterGrantee}})
	}
	return err
}

func (s *strangerAccess) addNamespace(n *ddl.Namespace) {
	tables := s.rights.Catalog.Tables(n.Name)
	if slices.ContainsFunc(tables, func(t *ddl.Table) bool { return t.Kind == ddl.SystemTable }) {
		return
	}
	if !slices.ContainsFunc(tables, func(t *ddl.Table) bool { return t.Name == ddl.FilesTable }) {
		// The first upload creates this table, without rules. It will have an AUTHOR column.
		tables = append(slices.Clip(tables),
			&ddl.Table{Namespace: n.Name, Name: ddl.FilesTable, Kind: ddl.UserTable, Author: 1})
	}
	for _, t := range tables {
		if s.rights.MaySee(t) {
			s.addTable(t)
		}
	}
	for _, v := range s.rights.Views(n) {
		s.addView(v)
	}
}

func (s *strangerAccess) addTable(t *ddl.Table) {
	const read = string(ddl.SelectPrivilege)
	if !t.PerUser() {
		s.add("table", t.FullName(), sharedRows, read, "", "")
		return
	}
	for _, scope := range s.scopes {
		if privileges := scope.privileges(t); privileges != "" {
			s.add("table", t.FullName(), scope.name, privileges, scope.limits(t),
				cmp.Or(scope.bypass(t), scope.cascade(s.rights.Catalog, t)))
		}
	}
	if s.rights.CheckOwners(t, result.AllOwners, false) == nil {
		s.add("table", t.FullName(), otherUsers, read, "READERS = 'users'", "")
	}
}

// privileges returns the privileges that one of the grantees has, as in "SELECT, UPDATE (text)".
func (o ownerScope) privileges(t *ddl.Table) string {
	var list []string
	for _, p := range ddl.Privileges() {
		var columns []ident.ColumnID
		whole := false
		for _, c := range t.Columns {
			if slices.ContainsFunc(o.grantees, func(g ddl.Grantee) bool {
				return o.uses(t, g, p) && t.Grant(g, p).Covers(c.ID)
			}) {
				columns = append(columns, c.ID)
			}
		}
		for _, g := range o.grantees {
			grant := t.Grant(g, p)
			whole = whole || o.uses(t, g, p) && grant.Allowed && len(grant.Except) == 0
		}
		if whole {
			list = append(list, string(p))
		} else if len(columns) > 0 {
			list = append(list, string(p)+" ("+t.ColumnNames(columns)+")")
		}
	}
	return strings.Join(list, ", ")
}

// uses reports whether the option OWNERS leaves a privilege of a grantee any use. Only an open
// group can have rows from before the option was set.
func (o ownerScope) uses(t *ddl.Table, g ddl.Grantee, p ddl.Privilege) bool {
	return t.Owners.Admits(g) || p == ddl.SelectPrivilege && o.name == openGroups
}

// limits describes what restricts the writes besides the grants.
func (o ownerScope) limits(t *ddl.Table) string {
	if !t.Owners.Admits(o.grantees[0]) {
		return "only rows from before OWNERS was set"
	}
	var list []string
	if o.name == openGroups && t.Author != 0 && t.Writable(ddl.WriterGrantee) {
		list = append(list, "changes only the rows that they wrote")
	}
	for _, p := range t.Policies() {
		if slices.ContainsFunc(o.grantees, func(g ddl.Grantee) bool { return slices.Contains(p.To, g) }) {
			list = append(list, "policy "+p.Name+" for "+p.Roles())
		}
	}
	return strings.Join(list, "; ")
}

// bypass returns a warning if a group's rows allow a write that was revoked for a user's own.
func (o ownerScope) bypass(t *ddl.Table) string {
	if o.name != ownGroups || t.Owners != ddl.BothOwners {
		return ""
	}
	for _, p := range []ddl.Privilege{ddl.InsertPrivilege, ddl.UpdatePrivilege, ddl.DeletePrivilege} {
		for _, c := range t.Columns {
			if !t.Grant(ddl.UserGrantee, p).Covers(c.ID) && slices.ContainsFunc(o.grantees,
				func(g ddl.Grantee) bool { return t.Grant(g, p).Covers(c.ID) }) {
				return string(p) + " is revoked from user, but any user can get it in a group of their own"
			}
		}
	}
	return ""
}

// cascade returns a warning if a foreign key's action makes a write that the grantees lack.
func (o ownerScope) cascade(c *catalog.Snapshot, t *ddl.Table) (way string) {
	for _, g := range o.grantees {
		way = cmp.Or(way, schemacheck.CascadeBypass(c, t, g, ddl.DeletePrivilege),
			schemacheck.CascadeBypass(c, t, g, ddl.UpdatePrivilege))
	}
	return way
}

// addView lists a view in each scope in which all its tables can be read.
func (s *strangerAccess) addView(v *ddl.View) {
	tables, _ := s.rights.Catalog.ViewTables(v)
	var names []string
	for _, t := range tables {
		names = append(names, t.FullName())
	}
	slices.Sort(names)
	note := ""
	if len(names) > 0 {
		note = "reads " + strings.Join(slices.Compact(names), ", ")
	}
	scopes := s.scopes
	tables = slices.DeleteFunc(tables, func(t *ddl.Table) bool { return !t.PerUser() })
	if len(tables) == 0 {
		scopes = []ownerScope{{sharedRows, []ddl.Grantee{ddl.UserGrantee}}}
	}
	for _, scope := range scopes {
		if slices.ContainsFunc(scope.grantees, func(g ddl.Grantee) bool {
			return !slices.ContainsFunc(tables, func(t *ddl.Table) bool {
				return !t.Grant(g, ddl.SelectPrivilege).Allowed
			})
		}) {
			s.add("view", v.FullName(), scope.name, string(ddl.SelectPrivilege), note, "")
		}
	}
}

func (s *strangerAccess) addProcedure(d *procedure.Definition) {
	if len(d.Grants) == 0 || !s.mayRun(dialect.Call) {
		return
	}
	note, warning := "runs with the rights of its definer "+string(d.By), ""
	if program, err := d.Compile(); err != nil {
		note = "fails: " + err.Error()
	} else if program.Invoker {
		note = "runs with the caller's rights"
	} else if !d.CommitOnReturn && program.RewardsRollback(false) {
		warning = "a caller can see the outcome in a transaction, and then roll back"
	}
	if d.AdmitsVisitors() {
		s.add("procedure", d.FullName(), visitors, "EXECUTE", note, "")
	}
	for _, scope := range s.scopes {
		if slices.ContainsFunc(scope.grantees, func(g ddl.Grantee) bool {
			return slices.Contains(d.Grants, string(g)) || scope.name == ownRows && d.AdmitsVisitors()
		}) {
			s.add("procedure", d.FullName(), scope.name, "EXECUTE", note, warning)
		}
	}
}
