package show

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/mysqlschema"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func quoting(c *statement.Call) mysqlschema.Quoting {
	return mysqlschema.QuotingFor(c.MySQL != nil && c.MySQL.ANSIQuotes)
}

// textRow returns an answer of one row. Its arguments are pairs of a column's name and its text.
func textRow(pairs ...string) *statement.Answer {
	var columns []result.Column
	var row []value.Value
	for i := 0; i < len(pairs); i += 2 {
		columns = append(columns, result.Column{Name: pairs[i], Kind: value.Text, NotNull: true})
		row = append(row, value.NewText(pairs[i+1]))
	}
	return &statement.Answer{Columns: columns, Rows: result.Given([][]value.Value{row})}
}

// createTable also answers for a view, which is how mysqldump and SQLAlchemy recognize one.
func (s mysqlShow) createTable(ctx context.Context, c *statement.Call, n *ast.ShowCreateTable) (
	*statement.Answer, error,
) {
	if c.MySQL == nil {
		return createTable(ctx, c, n)
	}
	if v := c.View(&n.TableRef); v != nil {
		return viewDefinition(c, v), nil
	}
	t, err := c.Table(&n.TableRef)
	if err != nil {
		return nil, err
	}
	if t.Kind == ddl.SystemTable {
		return createTable(ctx, c, n) // which explains that it has no definition
	}
	return textRow("Table", t.Shown(),
		"Create Table", s.lister(c).CreateTable(withStatedOwners(c, t), quoting(c))), nil
}

func createView(_ context.Context, c *statement.Call, n *ast.ShowCreateView) (
	*statement.Answer, error,
) {
	ns, err := c.In(n.Namespace)
	if err != nil {
		return nil, err
	}
	v := c.View(&n.TableRef)
	if v == nil {
		return nil, statement.NoView(ns, n.Name)
	}
	return viewDefinition(c, v), nil
}

func viewDefinition(c *statement.Call, v *ddl.View) *statement.Answer {
	return textRow("View", v.Shown(),
		"Create View", mysqlschema.CreateView(v, c.Namespace != v.Namespace, quoting(c)),
		"character_set_client", mysqlschema.ViewCharset,
		"collation_connection", mysqlschema.ViewCollation)
}

func createDatabase(_ context.Context, c *statement.Call, n *ast.ShowCatalog) (
	*statement.Answer, error,
) {
	namespace, err := findNamespace(c, n.Namespace)
	if err != nil {
		return nil, err
	}
	return textRow("Database", string(namespace.Name),
		"Create Database", mysqlschema.CreateDatabase(namespace, n.IfNotExists, quoting(c))), nil
}

// describeView answers DESCRIBE with our own columns.
func (s mysqlShow) describeView(ctx context.Context, c *statement.Call, v *ddl.View) (
	*statement.Answer, error,
) {
	t, err := viewTable(ctx, s.lister(c), v)
	if err != nil {
		return nil, err
	}
	return described(t), nil
}

func viewTable(ctx context.Context, l *mysqlschema.Lister, v *ddl.View) (*ddl.Table, error) {
	t, err := l.ViewTable(ctx, v)
	if err != nil && ctx.Err() == nil {
		err = v.Invalid(err)
	}
	return t, err
}
