// Package liveshare describes how much work a live query takes, and how much of it the subscribers
// can share. The query engine decides that, and package live acts on it.
package liveshare

import "github.com/kalamdb/kalamdb-go/commons/value"

// Plan describes one compiled query. With the zero value, only identical queries share work.
type Plan struct {
	Cost Cost

	// Call is set for the query of a live call, whose subscribers may not read its tables.
	Call bool

	// Private is the reason why each member of a group needs a result of their own, or "" if all
	// who may read the tables get the same rows.
	Private string

	// Family is equal for re-evaluated queries that differ only in their bounds, such as the 7 in
	// "id >= 7". It is "" for a query without bounds, and the other fields are then unset.
	Family string
	// Bounded has the names of the columns with bounds.
	Bounded []string
	// Match has the filter of each of the query's sources without the bounds; nil accepts any row.
	Match []func(row []value.Value) (bool, error)
	// Locate compares a key of a route with the query's bounds.
	Locate func(route int, key []value.Value) Location
}

// Location is where the result rows with one key lie in relation to a query's bounds.
type Location uint8

// The locations of a key.
const (
	Unknown Location = iota // the key does not determine it
	Inside                  // the bounds remove none of the rows
	Outside                 // the bounds remove all of them
)
