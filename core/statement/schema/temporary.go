package schema

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/temporary"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A temporary table is defined and altered as a USER table, and gets its own kind last. Nothing
// here changes the catalogue, so it needs no turn.

// temporaryChange is a statement about the definitions of a session's temporary tables.
type temporaryChange struct {
	*steps
	call   *statement.Call
	tables *temporary.Tables
}

// WithTemporary makes the statements in a table work on temporary tables, and returns it.
func (s *Schema) WithTemporary(statements statement.Table) statement.Table {
	for _, kind := range []dialect.Kind{dialect.CreateUserTable, dialect.DropTable,
		dialect.TruncateTable, dialect.AlterTable, dialect.CreateIndex, dialect.DropIndex} {
		statements[kind].Temporary = s.changeTemporary
	}
	return statements
}

func (s *Schema) changeTemporary(ctx context.Context, c *statement.Call) (
	_ *statement.Answer, err error,
) {
	session, ok := c.Runner.(interface{ TemporaryTables() *temporary.Tables })
	if !ok {
		return nil, fault.New(fault.Unsupported, "temporary tables are not supported here")
	}
	tc, a := &temporaryChange{&steps{Schema: s}, c, session.TemporaryTables()}, new(statement.Answer)
	switch n := c.Statement.Node.(type) {
	case *ast.CreateTable:
		a.Affected, err = tc.create(ctx, n)
	case *ast.DropTables:
		err = tc.drop(n)
	case *ast.DropTable:
		err = tc.drop(&ast.DropTables{Kind: n.Kind, IfExists: n.IfExists,
			Tables: []ast.TableRef{{Namespace: n.Namespace, Name: n.Name}}})
	case *ast.TruncateTable:
		var t *ddl.Table
		if t, err = tc.table(n.TableRef, ""); err == nil {
			tc.tables.Truncate(t)
		}
	case *ast.AlterTable:
		err = tc.alter(ctx, n)
	case *ast.CreateIndex:
		err = tc.alter(ctx, &ast.AlterTable{TableRef: n.TableRef, Actions: []ddl.Action{&n.Index}})
	case *ast.DropIndex:
		err = tc.alter(ctx, &ast.AlterTable{TableRef: n.TableRef, Actions: []ddl.Action{&n.Index}})
	default:
		err = fault.New(fault.Internal, "%T is not a statement about a temporary table", n)
	}
	return a, err
}

// table finds a temporary table. kind is the one that the statement has named, if any.
func (tc *temporaryChange) table(ref ast.TableRef, kind ddl.TableKind) (*ddl.Table, error) {
	ns, err := tc.call.In(ref.Namespace)
	if err != nil {
		return nil, err
	}
	switch t := tc.call.Rights().Catalog.Temporary(ns, ref.Name); {
	case t == nil:
		return nil, fault.New(fault.TableNotFound, "temporary table %s.%s does not exist", ns, ref.Name)
	case kind != "":
		return nil, fault.New(fault.InvalidParameter, "%s is a temporary table, not a %s table",
			t.FullName(), kind)
	default:
		return t, nil
	}
}

// namespaceFor returns the namespace of a new name, which no temporary table may have yet.
func (tc *temporaryChange) namespaceFor(named ident.NamespaceID, name ident.TableName) (
	*ddl.Namespace, error,
) {
	ns, err := tc.call.In(named)
	if err != nil {
		return nil, err
	}
	cat := tc.call.Rights().Catalog
	switch namespace, ok := cat.Namespace(ns); {
	case !ok:
		return nil, statement.NoNamespace(ns)
	case ns == system.Namespace:
		return nil, fault.New(fault.PermissionDenied, "namespace %s cannot have temporary tables", ns)
	case cat.Temporary(ns, name) != nil:
		return nil, fault.New(fault.AlreadyExists, "temporary table %s.%s already exists", ns, name)
	default:
		return namespace, nil
	}
}

// create adds a table, and returns the number of rows that its query has written.
func (tc *temporaryChange) create(ctx context.Context, n *ast.CreateTable) (int64, error) {
	c := tc.call
	if err := access.MayRun(c.ID.Role, c.Statement.Kind, access.Makers, ""); err != nil {
		return 0, err
	}
	namespace, err := tc.namespaceFor(n.Namespace, n.Name)
	if n.IfNotExists && fault.Is(err, fault.AlreadyExists) {
		if n.Query != nil {
			warnOfSkippedQuery(c, fault.From(err).Message)
		}
		return 0, nil
	}
	var q *boundQuery
	if err == nil && n.Query != nil {
		n, q, err = deriveDefinition(ctx, c, n, namespace)
	}
	if err != nil {
		return 0, err
	}
	t, err := tc.define(ctx, n, namespace)
	switch {
	case err != nil:
		return 0, err
	case q == nil:
		return 0, tc.tables.Create(t)
	}
	return tc.createFilled(ctx, t, q)
}

// createFilled adds t with the rows of q, or nothing.
func (tc *temporaryChange) createFilled(ctx context.Context, t *ddl.Table, q *boundQuery) (
	int64, error,
) {
	filled, cat := *t, tc.Catalog.Snapshot()
	if _, err := cat.Table(t.Namespace, string(t.Name)); err == nil ||
		cat.View(t.Namespace, t.Name) != nil {
		filled.Name += "~new" // the query may read what t is going to hide
	}
	if err := tc.tables.Create(&filled); err != nil {
		return 0, err
	}
	rows, err := q.fill(ctx, &filled)
	if err != nil {
		tc.tables.Drop(&filled)
		return 0, err
	}
	tc.tables.Rename(t)
	return rows, nil
}

// define returns the definition of a new temporary table.
func (tc *temporaryChange) define(ctx context.Context, n *ast.CreateTable, ns *ddl.Namespace) (
	t *ddl.Table, err error,
) {
	var warnings []string
	switch {
	case len(n.ForeignKeys) > 0:
		err = errTemporaryForeignKey
	case n.Like != nil:
		t, err = tc.copyDefinition(n, ns)
	default:
		t, warnings, err = newTable(tc.call, n, ns)
	}
	if err != nil {
		return nil, err
	}
	warn(tc.call, warnings...)
	t.Version, t.State = 1, ddl.Creating
	recordDialect(t)
	if err := admitTemporary(t); err != nil {
		return nil, err
	}
	if n.Like == nil {
		if err := tc.chooseCollationVersions(t); err != nil {
			return nil, err
		}
	}
	if _, err := tc.typeIndexExpressions(ctx, nil, t); err != nil {
		return nil, err
	}
	tc.chooseIndexFormats(nil, t, ddl.NoRowWork)
	t.ID, t.Created, t.CreatedBy = tc.tables.NewID(), tc.Now().UTC(), tc.call.ID.Caller
	err = tc.Checks.CompileChecks(ctx, t)
	t.Kind, t.State = ddl.TemporaryTable, ddl.Ready
	return t, err
}

// copyDefinition implements LIKE. The source may be of any kind, since only what MySQL has is
// copied.
func (tc *temporaryChange) copyDefinition(n *ast.CreateTable, ns *ddl.Namespace) (
	*ddl.Table, error,
) {
	source, err := tc.call.Table(n.Like)
	if err != nil {
		return nil, err
	}
	if source.Kind == ddl.SystemTable {
		return nil, fault.New(fault.Unsupported,
			"the definition of system table %s can't be copied; list the columns", source.FullName())
	}
	t := &ddl.Table{Namespace: ns.Name, Name: n.Name, Kind: ddl.UserTable, MySQL: source.MySQL,
		Columns: source.Columns, PrimaryKey: source.PrimaryKey, Checks: source.VerifiedChecks(),
		Collation: source.Collation, Collated: source.Collated, Codec: n.Codec,
		ClauseCollations: source.ClauseCollations, Comment: source.Comment}
	if keepsCapitals(tc.call, ns) {
		t.KeepCapitals, t.Label = true, n.Label
	}
	t.Columns = withoutFills(t.Columns)
	t.Indexes = slices.DeleteFunc(slices.Clone(source.Indexes), func(x ddl.Index) bool {
		return x.Building
	})
	return t, t.Validate()
}

func withoutFills(columns []ddl.Column) []ddl.Column {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Fill = nil
	}
	return columns
}

var errTemporaryForeignKey = fault.New(fault.Unsupported,
	"a temporary table cannot have a foreign key; remove it").
	WithMySQL(fault.MySQLCannotAddForeignKey)

// admitTemporary refuses the features that only stored tables have.
func admitTemporary(t *ddl.Table) error {
	refuse := func(what string) error {
		return fault.New(fault.Unsupported, "a temporary table cannot have %s; remove that, or use a "+
			"permanent table", what)
	}
	switch options, _ := t.Extensions(); {
	case len(options) > 0:
		return refuse(strings.Join(options, ", "))
	case slices.ContainsFunc(t.Columns, func(c ddl.Column) bool { return c.Type.File }):
		return refuse("a FILE column")
	case t.HasEmbed():
		return refuse("a column with EMBED")
	case slices.ContainsFunc(t.Indexes, func(x ddl.Index) bool { return !x.Ordinary() }):
		return refuse("a FULLTEXT or VECTOR index")
	}
	return nil
}

// drop removes all of the listed tables, or none.
func (tc *temporaryChange) drop(n *ast.DropTables) error {
	var tables []*ddl.Table
	for _, ref := range n.Tables {
		t, err := tc.table(ref, n.Kind)
		if fault.Is(err, fault.TableNotFound) {
			if stored, missing := tc.call.Table(&ref); missing == nil && !n.Temporary {
				return fault.New(fault.Unsupported, "one statement cannot drop both a temporary table "+
					"and the permanent table %s; use one statement for each", stored.FullName())
			}
			if n.IfExists {
				continue
			}
		}
		if err != nil {
			return asDropError(err)
		}
		if slices.Contains(tables, t) {
			return fault.New(fault.InvalidSQL, "table %s is listed twice; remove one", t.FullName())
		}
		tables = append(tables, t)
	}
	for _, t := range tables {
		tc.tables.Drop(t)
	}
	return nil
}

// alter copies the rows to a table with the new definition, whatever has changed.
func (tc *temporaryChange) alter(ctx context.Context, n *ast.AlterTable) error {
	t, err := tc.table(n.TableRef, n.Kind)
	switch {
	case err != nil:
		return err
	case tc.Rewriter == nil || tc.Rewriter.SQL == nil:
		return fault.New(fault.Unsupported, "this program's query engine can't rewrite rows")
	case slices.ContainsFunc(n.Actions, func(a ddl.Action) bool {
		_, ok := a.(*ddl.AddForeignKey)
		return ok
	}):
		return errTemporaryForeignKey
	}
	source := *t
	source.Kind = ddl.UserTable
	planned, _, err := tc.planAlter(ctx, tc.call, &source, n)
	if err != nil || planned == &source {
		return err
	}
	next, err := tc.completeAlter(ctx, &source, planned)
	if err != nil {
		return err
	}
	source.Rewrite = &ddl.Rewrite{ID: next.ID, Work: ddl.CopyRows, Target: next}
	err = tc.tables.Replace(t, next, func(add func(writeset.Write) error) error {
		return tc.Rewriter.CopyTemporary(ctx, &source, tc.tables.Rows(t), add)
	})
	return explainMisfit(err, t, func(ident.UserID) bool { return true })
}

// completeAlter returns a planned definition as that of a temporary table that has no past.
func (tc *temporaryChange) completeAlter(ctx context.Context, t, planned *ddl.Table) (
	*ddl.Table, error,
) {
	if planned.FullName() != t.FullName() {
		if _, err := tc.namespaceFor(planned.Namespace, planned.Name); err != nil {
			return nil, err
		}
	}
	if err := admitTemporary(planned); err != nil {
		return nil, err
	}
	recordDialect(planned)
	next, err := ddl.Alter(planned, []ddl.Action{ddl.SettleChecks{Accept: true}}, // the copy verifies
		ddl.Origin{Now: planned.Changed, By: planned.ChangedBy})
	if err != nil {
		return nil, err
	}
	next.ID = tc.tables.NewID()
	tc.chooseIndexFormats(t, next, ddl.CopyRows)
	next.Indexes, next.Past, next.Gone, next.CreatedAs = completed(next.Indexes), nil, nil, nil
	err = tc.Checks.CompileChecks(ctx, next)
	next.Kind = ddl.TemporaryTable
	return next, err
}
