// Package show has the SHOW statements about namespaces, tables and the server. Other packages
// beside it have the SHOW of their own subjects.
package show

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Sizes tells what tables hold. core/listing.Tables does.
type Sizes interface {
	// Stats returns a row for each partition of a table.
	Stats(ctx context.Context, t *ddl.Table) ([][]value.Value, error)
	// Segments returns the rows that system.manifest has of tables.
	Segments(ctx context.Context, tables []*ddl.Table) ([][]value.Value, error)
}

// Statements returns the statements that tell what there is.
func Statements(s Sizes) statement.Table {
	of := sizes{s}
	return statement.Table{
		dialect.ShowNamespaces:  {Run: namespaces},
		dialect.ShowTables:      {Run: statement.Run(tables)},
		dialect.ShowIndexes:     {Run: statement.Run(indexes)},
		dialect.DescribeTable:   {Run: statement.Run(describe)},
		dialect.ShowCreateTable: {Run: statement.Run(createTable)},
		dialect.ShowGrants:      {Run: statement.Run(grants)},
		dialect.ShowPolicies:    {Run: statement.Run(policies)},
		dialect.ShowManifest:    {Run: statement.Run(of.manifest), Who: access.Makers},
		dialect.ShowStats:       {Run: statement.Run(of.stats), Who: access.Makers},
		dialect.ShowSettings:    {Run: statement.RowsOf(system.Settings), Who: access.DBA, Local: true},
	}
}

// namespaces answers with system.namespaces, without its last column, locked_at. Programs rely on
// the columns that the statement was released with.
func namespaces(ctx context.Context, c *statement.Call) (*statement.Answer, error) {
	all, err := c.RowsOf(ctx, system.Namespaces, nil)
	if err != nil {
		return nil, err
	}
	width := len(all.Columns) - 1
	var rows [][]value.Value
	row, err := all.Rows.Next(ctx)
	for ; err == nil; row, err = all.Rows.Next(ctx) {
		rows = append(rows, slices.Clone(row[:width]))
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return &statement.Answer{Columns: all.Columns[:width], Rows: result.Given(rows)},
		errors.Join(err, all.Rows.Close())
}

// tables answers with the tables of a namespace, or of all but the system's where
// none is named or in use.
func tables(ctx context.Context, c *statement.Call, n *ast.ShowTables) (*statement.Answer, error) {
	if n.Namespace == "" && c.Namespace == "" {
		return c.RowsOf(ctx, system.Tables, func(row []value.Value) bool {
			return row[0].Str() != system.Namespace
		})
	}
	ns, err := c.In(n.Namespace)
	if err != nil {
		return nil, err
	}
	if _, ok := c.Rights().Catalog.Namespace(ns); !ok {
		return nil, statement.NoNamespace(ns)
	}
	return c.RowsOf(ctx, system.Tables, func(row []value.Value) bool {
		return row[0].Str() == string(ns)
	})
}

func indexes(ctx context.Context, c *statement.Call, n *ast.ShowIndexes) (
	*statement.Answer, error,
) {
	t, err := c.Table(&n.TableRef)
	if err != nil {
		return nil, err
	}
	return c.RowsOf(ctx, system.Indexes, func(row []value.Value) bool {
		return row[0].Str() == string(t.Namespace) && row[1].Str() == string(t.Name)
	})
}

func describe(_ context.Context, c *statement.Call, n *ast.DescribeTable) (
	*statement.Answer, error,
) {
	t, err := c.Table(&n.TableRef)
	if err != nil {
		return nil, err
	}
	if n.History {
		rows, err := ddl.History(t)
		if err != nil {
			return nil, err
		}
		header := &ddl.Table{Columns: ddl.HistoryHeader()}
		return &statement.Answer{Columns: statement.Columns(header), Rows: result.Given(rows)}, nil
	}
	return described(t), nil
}

func described(t *ddl.Table) *statement.Answer {
	var cols []result.Column
	for _, name := range ddl.DescribeHeader() {
		cols = append(cols, result.Column{Name: name, Kind: value.Text})
	}
	return &statement.Answer{Columns: cols, Rows: result.Given(ddl.Describe(t))}
}

// withStatedOwners returns t for display. In a STRICT namespace, a definition without OWNERS would
// mean 'users', so 'both' is spelled out.
func withStatedOwners(c *statement.Call, t *ddl.Table) *ddl.Table {
	ns, ok := c.Rights().Catalog.Namespace(t.Namespace)
	if !ok || !ns.Strict || !t.PerUser() || t.Owners != ddl.BothOwners {
		return t
	}
	shown := *t
	shown.Owners = "both"
	return &shown
}

func createTable(_ context.Context, c *statement.Call, n *ast.ShowCreateTable) (
	*statement.Answer, error,
) {
	t, err := c.Table(&n.TableRef)
	if err != nil {
		return nil, err
	}
	if t.Kind == ddl.SystemTable {
		return nil, fault.New(fault.Unsupported,
			"system table %s is built in and has no CREATE statement; use DESCRIBE", t.FullName())
	}
	columns := []result.Column{
		{Name: "table_name", Kind: value.Text}, {Name: "create_table", Kind: value.Text},
	}
	row := []value.Value{result.Text(t.Shown()), result.Text(ddl.ShowCreate(withStatedOwners(c, t)))}
	if t.DBAOnly { // kalam dump looks for this column
		columns = append(columns, result.Column{Name: "dba_only", Kind: value.Text})
		row = append(row, result.Text("this is a restored copy; the statement creates an ordinary table"))
	}
	return &statement.Answer{Columns: columns, Rows: result.Given([][]value.Value{row})}, nil
}
