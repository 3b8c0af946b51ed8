package schema

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/mysqlschema"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// CREATE TABLE ... AS SELECT makes its table as a restore does: hidden, until one INSERT ... SELECT
// has filled it. So nobody sees it without its rows, and a restart or a new leader removes what a
// crash has left. Other changes of the catalogue go on while the query runs.

// queryRunner is implemented by the statement.Runner of core/exec.
type queryRunner interface {
	TableColumns(ctx context.Context, query string, mysql bool) (
		columns []ddl.Column, perOwner []*ddl.Table, err error)
	FillTable(ctx context.Context, t *ddl.Table, kind dialect.Kind, insert string) (int64, error)
}

// boundQuery is the query of a CREATE TABLE, with what binding it has found out.
type boundQuery struct {
	*ast.TableQuery
	runner   queryRunner
	columns  []ddl.Column
	perOwner []*ddl.Table // of which it reads only the current owner's rows
}

// createAny runs CREATE TABLE with or without a query.
func (s *Schema) createAny(ctx context.Context, c *statement.Call, n *ast.CreateTable) (
	string, error,
) {
	if n.Query == nil {
		return inTurn(s, (*steps).createTable)(ctx, c)
	}
	if err := s.Reader.CatchUp(ctx); err != nil {
		return "", err
	}
	ns, exists, err := s.namespaceOfNew(c, n)
	if exists != "" || err != nil {
		return warnOfSkippedQuery(c, exists), err
	}
	complete, q, err := deriveDefinition(ctx, c, n, ns)
	if err != nil {
		return "", err
	}
	var t *ddl.Table
	var term uint64
	message, err := inTurn(s, func(in *steps, ctx context.Context, c *statement.Call,
		_ *ast.CreateTable,
	) (exists string, err error) {
		term = in.term
		t, exists, err = in.defineTable(ctx, c, complete)
		return exists, err
	})(ctx, c)
	switch {
	case t == nil || err != nil:
		return warnOfSkippedQuery(c, message), err
	case len(t.ForeignKeys) > 0: // a hidden table does not protect its parents
		return "", fault.New(fault.Unsupported, "CREATE TABLE with a query cannot declare a foreign "+
			"key; add it with ALTER TABLE afterwards")
	}
	return s.createFilled(ctx, c, n, t, q, func(context.Context) ([]writeset.Write, error) {
		// Another leader may have begun to remove the rows.
		now, ok := s.Catalog.Snapshot().Namespace(ns.Name)
		if s.term != term || !ok || !now.Created.Equal(ns.Created) {
			return nil, fault.New(fault.TransactionConflict, "the namespace or the leader of the system "+
				"tables changed while table %s was being filled; run the statement again", t.FullName())
		}
		return nil, nil
	})
}

// createFilled creates t with the rows of q. lastCheck is [Adoption.Also].
func (s *Schema) createFilled(ctx context.Context, c *statement.Call, n *ast.CreateTable,
	t *ddl.Table, q *boundQuery, lastCheck func(context.Context) ([]writeset.Write, error),
) (string, error) {
	var rows int64
	err := s.Adopt(ctx, &Adoption{Tables: []*ddl.Table{t}, Also: lastCheck,
		Fill: func(ctx context.Context) (err error) {
			rows, err = q.fill(ctx, t)
			return err
		},
	})
	if fault.Is(err, fault.AlreadyExists) && n.IfNotExists {
		if _, exists, _ := s.namespaceOfNew(c, n); exists != "" {
			return warnOfSkippedQuery(c, exists), nil
		}
	}
	if err != nil {
		return "", err
	}
	s.warnOfUncopiedOwners(ctx, c, q)
	if rows == 1 {
		return fmt.Sprintf("table %s created with 1 row", t.FullName()), nil
	}
	return fmt.Sprintf("table %s created with %d rows", t.FullName(), rows), nil
}

// warnOfSkippedQuery returns exists, which is the message of IF NOT EXISTS or "".
func warnOfSkippedQuery(c *statement.Call, exists string) string {
	if exists != "" {
		warn(c, exists+", so no rows were inserted; to add them, use INSERT ... SELECT")
	}
	return exists
}

var filledRows = regexp.MustCompile(` created with (\d+) rows?$`)

// answerCreated makes the answer of CREATE TABLE from its message, which is all that is recorded
// for a repeated request.
func answerCreated(message string) (a *statement.Answer, err error) {
	a = &statement.Answer{Message: message}
	if match := filledRows.FindStringSubmatch(message); match != nil {
		a.Affected, err = strconv.ParseInt(match[1], 10, 64)
	}
	return a, err
}

// deriveDefinition binds the query of n, and returns n with the columns that it selects.
func deriveDefinition(
	ctx context.Context, c *statement.Call, n *ast.CreateTable, ns *ddl.Namespace,
) (complete *ast.CreateTable, q *boundQuery, err error) {
	runner, ok := c.Runner.(queryRunner)
	if !ok {
		return nil, nil, fault.New(fault.Unsupported, "CREATE TABLE with a query is not supported here")
	}
	q = &boundQuery{TableQuery: n.Query, runner: runner}
	if q.columns, q.perOwner, err = runner.TableColumns(ctx, q.Text, ns.MySQL()); err != nil {
		return nil, nil, statement.Moved(err, q.Offset)
	}
	columns := slices.Clone(q.columns)
	for i := range columns {
		if typ := &columns[i].Type; c.MySQLExact && ns.MySQL() && mysqlschema.LacksPrecision(columns[i]) {
			typ.Declared = strings.ToLower(typ.Kind.SQL()) + "(6)" // or it would get whole seconds
		}
	}
	complete, err = c.Statement.WithQueryColumns(columns)
	if err == nil && ns.Strict && !ns.MySQL() && complete.Collation == "" {
		for i := range columns { // STRICT enforces only the collations that were declared
			if typ := &columns[i].Type; !typ.Collated {
				typ.Collation = ""
			}
		}
		complete, err = c.Statement.WithQueryColumns(columns)
	}
	return complete, q, err
}

// fill inserts the rows of the query into t, and returns their number. After an error, t may have
// rows and must be dropped.
func (q *boundQuery) fill(ctx context.Context, t *ddl.Table) (int64, error) {
	kind, verb := dialect.Insert, "INSERT"
	if q.Replace {
		kind, verb = dialect.Replace, "REPLACE"
	} else if q.Ignore {
		verb += " IGNORE"
	}
	names := make([]string, len(q.columns))
	for i, c := range q.columns {
		names[i] = quote.Ident(c.Name)
	}
	head := fmt.Sprintf("%s INTO %s.%s (%s) ", verb, quote.Ident(string(t.Namespace)),
		quote.Ident(string(t.Name)), strings.Join(names, ", "))
	rows, err := q.runner.FillTable(ctx, t, kind, head+q.Text)
	if err != nil {
		e := *fault.From(err)
		if e.Position > len(head) {
			e.Position += q.Offset - len(head)
		} else {
			e.Position = 0
		}
		return 0, &e
	}
	// An ALTER TABLE since the query was bound could have reordered a * or added digits to a type.
	columns, _, err := q.runner.TableColumns(ctx, q.Text, t.MySQL)
	if err == nil && !reflect.DeepEqual(columns, q.columns) {
		err = fault.New(fault.TransactionConflict, "the columns of the query changed while table %s "+
			"was being filled; run the statement again", t.FullName())
	}
	return rows, statement.Moved(err, q.Offset)
}

// warnOfUncopiedOwners names the tables of which the query has left out other owners' rows.
func (s *Schema) warnOfUncopiedOwners(ctx context.Context, c *statement.Call, q *boundQuery) {
	for _, t := range q.perOwner {
		found, err := s.hasRowsOfOthers(ctx, c, t)
		if !found && err == nil {
			continue
		}
		has := "has"
		if err != nil {
			has = "may have"
		}
		warn(c, fmt.Sprintf("%s %s rows of owners other than the current one, which were not copied "+
			"and which dropping it would remove; to copy all, use CREATE TABLE copy LIKE %[1]s, then "+
			"INSERT INTO %[3]s.*.copy SELECT * FROM %[3]s.*.%[4]s", t.FullName(), has, t.Namespace, t.Name))
	}
}
