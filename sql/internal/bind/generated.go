package bind

import (
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// ColumnValue is like [Condition], for an expression that computes the column at a position.
func ColumnValue(
	builder *expr.Builder, text *syntax.Text, st *syntax.Statement, def *ddl.Table, position int,
) (*expr.Expr, *rel.Statement) {
	column := &def.Columns[position]
	b := newBinder(builder, text, st, nil, origin{table: def, column: column})
	if st.Query == nil || st.Query.Select == nil || st.Query.Select.Where == nil {
		return b.fail(0, unsupported("the expression is not valid")), b.out
	}
	b.Assigning, b.Indexing, b.collationVersion = true, column.ForIndex, def.ClauseCollations
	t := b.newTable(def, string(def.Name), false)
	s := &scope{clause: "the definition of a column", from: b.tableRelation(t, string(def.Namespace))}
	return b.stored(b.scalar(st.Query.Select.Where, s), t, position), b.out
}
