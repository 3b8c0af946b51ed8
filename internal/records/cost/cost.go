// Package cost records the work of one statement or one update of a live query. The query engine
// and package live fill the record in, and core/activity adds it to the totals.
//
// It has no state and starts no goroutines.
package cost

import (
	"context"
	"fmt"
	"time"
)

// Usage is the work of one statement. It is used by one goroutine at a time.
type Usage struct {
	// RowsRead includes the reads of policies, of nested statements and of failed attempts.
	RowsRead     int64
	RowsReturned int64
	RowsWritten  int64
	// Waited is the time that the statement was asked to wait, as by GET_LOCK.
	Waited time.Duration

	// SQL is the statement. The query engine sets the remaining fields only when it runs this text.
	SQL string
	// Shape is equal for texts that differ only in their values; "" if unknown.
	Shape string
	// Plan describes the last plan without values. It is nil if the statement got none.
	Plan fmt.Stringer
}

// Work is a piece of work that records its usage.
type Work func(context.Context, *Usage) error

// Meter runs and measures the work of one live query.
type Meter interface {
	// Measure returns the error of work, or QUERY_KILLED if KILL QUERY has cancelled it.
	Measure(context.Context, Work) error
}
