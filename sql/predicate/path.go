package predicate

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Path is the planner's choice of keys for a live query over one table. They include those of all
// rows that the query matches.
type Path struct {
	Index   *ddl.Index   // nil for the primary key
	Spans   []table.Span // ascending and without overlaps; only Lo and Hi are set
	Reverse bool
	// Sorted is set if the rows arrive in the order that the query needs.
	Sorted bool
	// Rank, if not nil, appends the leading terms of that order, by which the rows do arrive.
	Rank func(dst []byte, row []value.Value) ([]byte, error)
	// KeyPrefix, if not nil, starts all of the index's keys, and the primary key follows it.
	KeyPrefix []byte
	// Branches, if not nil, are searches for the branches of an OR, which may find a row twice. They
	// can be read in place of Spans, which then are of the primary key.
	Branches []*Path
	// Prefixes, if not nil, divide Spans into parts whose rows must be merged by the rest of their
	// keys. In a query of kind Rows, that rest starts with the primary key.
	Prefixes [][]byte
	// Alternatives find the same rows. Which path is the cheapest depends on the owner's data.
	Alternatives []*Path
}
