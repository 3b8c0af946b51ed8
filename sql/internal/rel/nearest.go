package rel

import (
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Nearest lets a scan leave out the rows that cannot be among the first few by their distance from
// an embedding. The scan returns the others in no particular order.
type Nearest struct {
	Index  *ddl.Index // a vector index
	Column *expr.Expr
	Query  *expr.Expr // reads none of the table's columns
	// Cosine selects the cosine distance rather than the Euclidean one.
	Cosine bool
	// SkipNulls is set if the scan's filters reject the rows in which Column is NULL.
	SkipNulls bool
	Top       *Limit
}
