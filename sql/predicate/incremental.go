package predicate

import (
	"context"
	"iter"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
)

// Incremental describes how to update the result of a [Rerun] by recomputing only the rows
// that a change affects.
//
// A route is a list of the query's columns, such as the id of a conversation. Each result
// row has one key for each route: its values in those columns. A changed row of a [Source]
// that has a route can affect only the result rows whose key equals the changed row's key,
// before or after the change. Those result rows are replaced by the output of Run for
// these keys.
type Incremental struct {
	Sources []Source // one for each reference to a table in Rerun.Follows
	Routes  int      // number of routes
	// MemberRoutes takes the place of Sources for the references to ns.@members.t. Each is a route
	// whose key is a member's id, or -1 if a member's change may affect any row.
	MemberRoutes []int

	// Windowed is set if the query has ORDER BY and LIMIT. Run then ignores the statement's
	// own LIMIT and OFFSET, which are given here.
	Windowed      bool
	Offset, Limit int

	// Total, if set, says that the rows described here are not those of the result, but partial
	// aggregates, from which its only row is computed.
	Total *Total

	// Run is like Rerun.Run, but computes only a part of the result, and appends hidden
	// columns of kind Bytes to each row: its sort key, and then its key for each route.
	// The returned columns don't include the hidden ones.
	//
	// If there are routes or Windowed is set, sort keys order the rows as bytes.Compare
	// does, and rows arrive in that order. Otherwise they are empty.
	Run func(ctx context.Context, v *store.View, part Part, visit func([]value.Value) error) (
		[]Column, error)
}

// Total describes an aggregate over all rows of a join, split by the column that links its tables.
type Total struct {
	Columns []Column // of the partial aggregates
	// Combine returns the row of the result. It may iterate over the partials several times.
	Combine func(partials iter.Seq[[]value.Value]) ([]value.Value, error)
}

// Source is one reference to a table in a live query.
type Source struct {
	Table ident.TableID
	// Reads lists the positions of the columns that the query reads, including system
	// columns. An update that changes none of them does not affect the result.
	Reads []int
	// Match reports whether a row can contribute to the result; nil accepts every row.
	// Rows have the layout described at [Query].
	Match func(row []value.Value) (bool, error)
	// Equal are comparisons that a row must meet to affect the result, one for a column, by
	// column. Unlike Match, they include those that follow from joins.
	Equal []Equal
	// Route is the route through which a change affects the result, or -1 if it may affect
	// any row.
	Route int
	// Key returns the key of a row for Route, and false if the row affects nothing.
	// The key is values for Part.Key and, encoded with value.AppendKey one after another,
	// equals the hidden column of the affected result rows. Text that is compared under a
	// collation is given as the bytes of its key.
	Key func(row []value.Value) (key []value.Value, ok bool)
}

// Part selects rows of a live query's result.
type Part struct {
	// Key, if not nil, selects the rows that have this key for Route.
	Route int
	Key   []value.Value
	// Limit is the maximum number of rows if the query is windowed.
	Limit int
}
