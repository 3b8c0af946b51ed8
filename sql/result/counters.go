package result

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Counters gives out the values of AUTO_INCREMENT counters, of which each owner has one per table.
// Values that a statement takes are not returned if it fails.
type Counters interface {
	// Reserve takes n consecutive values, and returns the first.
	Reserve(ctx context.Context, t *ddl.Table, owner ident.UserID, n uint64) (uint64, error)
	// Observe makes later values greater than one that a statement has chosen itself.
	Observe(t *ddl.Table, owner ident.UserID, value uint64)
}
