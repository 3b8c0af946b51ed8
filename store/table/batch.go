package table

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Batch holds consecutive live rows of a walk, column by column. It must not be modified.
type Batch struct {
	Schema ident.SchemaVersion
	// Seqs has one element per row, and is never empty.
	Seqs []clock.Seq
	// Columns is indexed by position in the schema version. Columns that were not needed are
	// nil. ENUM values have their labels.
	Columns [][]value.Value
}

// Batch returns the rows that Next has moved over, in key order, or nil if the walk stands on
// a single row. The batch is valid until the next call of Next.
func (r *Rows) Batch() *Batch { return nil }
