package ddl

import (
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// As in MySQL, an index on an expression is an index on a hidden generated column; see
// [Column.ForIndex]. Each such column belongs to one index. Only the query engine knows the type of
// an expression, so the column is TEXT until the statement that defines it has asked the engine.

// AddIndexExpression appends a column for an expression of an index to t, and returns its name.
func (t *Table) AddIndexExpression(g *Generated) string {
	id := t.takeColumnID()
	name := "index_expression_" + strconv.Itoa(int(id))
	for t.Column(name) >= 0 {
		name += "_"
	}
	t.Columns = append(t.Columns, Column{ID: id, Name: name, Type: Type{Kind: value.Text},
		Generated: g, Invisible: true, ForIndex: true})
	return name
}

// takeColumnID returns the id for a new column.
func (t *Table) takeColumnID() ident.ColumnID {
	id := max(t.NextColumn, ident.ColumnID(1))
	for i := range t.Columns {
		id = max(id, t.Columns[i].ID+1)
	}
	if t.NextColumn != 0 {
		t.NextColumn = id + 1
	}
	return id
}

// indexedName returns the name of a column, or the expression in parentheses that it holds.
func (c *Column) indexedName() string {
	if c.ForIndex {
		return "(" + c.Generated.Expr + ")"
	}
	return c.Name
}

// removeIndexExpressions removes the hidden columns of an index that was dropped.
func (a *alteration) removeIndexExpressions(columns []ident.ColumnID) {
	for i, c := range slices.Backward(a.t.Columns) {
		if c.ForIndex && slices.Contains(columns, c.ID) {
			a.removeColumn(i)
		}
	}
}

// indexOn returns the first index that has a column, or nil.
func (t *Table) indexOn(column ident.ColumnID) *Index {
	for i := range t.Indexes {
		if slices.Contains(t.Indexes[i].Columns, column) {
			return &t.Indexes[i]
		}
	}
	return nil
}
