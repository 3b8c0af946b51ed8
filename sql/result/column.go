package result

import "github.com/kalamdb/kalamdb-go/sql/predicate"

// Column describes a column of a result. The type is declared in package
// predicate, by whose name programs know it.
type Column = predicate.Column

// ColumnDetails has the properties of a column that only MySQL clients receive.
type ColumnDetails = predicate.ColumnDetails
