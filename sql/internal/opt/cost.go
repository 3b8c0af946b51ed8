package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// Every table is assumed to have the same number of rows.
const (
	tableRows    = 10_000
	rowsPerValue = 50 // rows with one value of an index's first column
	rowsPerGroup = 20
	typicalLimit = 50
	subqueryRows = 20 // values in IN (SELECT ...) or in an array parameter
)

// Costs, as multiples of reading one row in a scan.
const (
	seekCost     = 4   // positioning an iterator
	entryCost    = 0.6 // reading an index entry
	fetchCost    = 2   // reading the row of an index entry
	keyOrderCost = 0.4 // sorting a primary key
	sortCost     = 1.5
	topCost      = 0.3 // offering a row to a sort with LIMIT
	hashCost     = 0.3 // a lookup in a hash table, or reading a cached row
	buildCost    = 0.7 // adding a row to a hash table
)

// Fractions of the rows that conditions accept.
const (
	equalSelectivity = 0.1
	boundSelectivity = 0.2 // one end of a range
	otherSelectivity = 0.5
	fewValues        = 0.3 // equality on a boolean or an ENUM, and IS NULL
	minSelectivity   = 0.01
)

func selectivity(conditions []*expr.Expr) float64 {
	s := 1.0
	for _, c := range conditions {
		if c.Op == expr.OpCompare && c.Cmp == expr.Eq && c.Args[0].Type.Kind != value.Bool {
			s *= equalSelectivity
		} else {
			s *= otherSelectivity
		}
	}
	return max(s, minSelectivity)
}

// rangeRows estimates the keys in a range, and the seeks to read them.
func rangeRows(def *ddl.Table, p *path, r rel.Range) (rows, seeks float64) {
	rows, seeks = tableRows, 1
	for i, constraints := range r {
		at := slices.IndexFunc(constraints, func(c rel.Constraint) bool { return c.IsEquality() })
		if at < 0 {
			for _, c := range constraints {
				if c.Approximate && c.Cmp == expr.Eq {
					rows = min(rows, rowsPerValue)
				} else if c.Cmp != expr.Ne {
					rows *= boundSelectivity
				}
			}
			break
		}
		c, kind := constraints[at], def.Columns[p.columns[i]].Type.Kind
		if c.Subquery != nil {
			seeks *= subqueryRows
		} else {
			seeks *= float64(min(len(c.Values), subqueryRows))
		}
		switch {
		case p.identifies(r[:i+1]):
			return seeks, seeks
		case kind == value.Bool || kind == value.Enum || c.Cmp == expr.NullSafeEq && !c.Values[0].NotNull:
			rows *= fewValues
		default:
			rows = min(rows*boundSelectivity, rowsPerValue)
		}
	}
	// An index on a column with few values is mostly there to find the rare ones.
	return min(max(rows, 2)*seeks, max(rows, tableRows*fewValues)), seeks
}

// size estimates the rows of a query in FROM, without planning it.
func (o *Optimizer) size(n *rel.Node) float64 {
	if rows, ok := o.sizes[n]; ok {
		return rows
	}
	rows := 0.0
	if t, filters, ok := singleTable(n); ok {
		rows = o.choosePath(t, request{filters: filters}).rows
	} else {
		for _, in := range n.Inputs {
			rows = max(rows, o.size(in))
		}
	}
	switch op := n.Op.(type) {
	case *rel.Aggregate:
		if rows /= rowsPerGroup; len(op.Keys) == 0 {
			rows = 1
		}
	case *rel.Limit:
		rows = min(rows, o.limitRows(op))
	case *rel.Values:
		rows = float64(len(op.Rows))
	case *rel.Elements, *rel.JSONTable:
		rows = subqueryRows
	case *rel.CTEScan:
		if rows = 1; !op.Working {
			rows = max(o.size(op.CTE.Body), subqueryRows)
		}
	}
	o.sizes[n] = max(rows, 1)
	return o.sizes[n]
}

// singleTable reports whether n only filters one table and computes columns. If so, it
// returns the table and the conditions.
func singleTable(n *rel.Node) (t *rel.Table, filters []*expr.Expr, ok bool) {
	for !n.Volatile {
		switch op := n.Op.(type) {
		case *rel.Scan:
			return op.Table, filters, true
		case *rel.Filter:
			filters = append(filters, op.Conditions...)
		case *rel.Project, *rel.Derived:
		default:
			return nil, nil, false
		}
		n = n.Inputs[0]
	}
	return nil, nil, false
}
