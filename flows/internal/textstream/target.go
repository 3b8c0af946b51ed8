package textstream

import (
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// TargetNames returns the quoted names of a stream's table and column.
func TargetNames(s *ast.FlowStream) (table, column string) {
	if table = dialect.QuoteIdent(string(s.Table.Name)); s.Table.Namespace != "" {
		table = dialect.QuoteIdent(string(s.Table.Namespace)) + "." + table
	}
	return table, dialect.QuoteIdent(s.Column)
}

// TargetQuery returns a query with all names and values of a stream's target.
func TargetQuery(s *ast.FlowStream) string {
	table, column := TargetNames(s)
	return "SELECT " + column + " FROM " + table + " WHERE " + s.Where
}
