package ddl

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Generated is the expression that computes a generated column from other columns of its row.
// The value is stored with the row, whether the column was declared STORED or VIRTUAL.
type Generated struct {
	// Expr is the text of the expression, without comments or the enclosing parentheses. The
	// query engine interprets it.
	Expr    string           `json:"expr"`
	Columns []ident.ColumnID `json:"columns,omitempty"` // columns that Expr refers to
	Stored  bool             `json:"stored,omitempty"`  // declared STORED rather than VIRTUAL
}

// RowIDColumn is the name of the invisible primary key of a table that declares none.
const RowIDColumn = "my_row_id"

// Keyless reports whether t was declared without a primary key. Its PrimaryKey is then the
// invisible column [RowIDColumn], which descriptions of the table should leave out.
func (t *Table) Keyless() bool {
	return len(t.PrimaryKey) == 1 && t.Columns[t.PrimaryKey[0]].RowID
}
