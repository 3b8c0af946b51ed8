package opt

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// LiveRead describes the rows that a live query over one table reads.
type LiveRead struct {
	Table   *rel.Table
	Filters []*expr.Expr
	// Order is set if only the first rows are needed. Its terms may be registers in Definitions.
	Order       []rel.Order
	Definitions map[int]*expr.Expr
	// Paged is set if the rows are read in pages, by primary key. That counts as an order of one term.
	Paged bool
}

// LiveAccess is a way to find those rows.
type LiveAccess struct {
	Index      *ddl.Index // nil for the primary key
	KeyColumns []int
	Ranges     []rel.Range
	Sorted     int // the number of terms of the order that it provides
	Reverse    bool
	// Prefix, if not 0, is a number of leading key columns that the ranges fix. The order holds for
	// each of their values separately.
	Prefix int
	// Branches, if not nil, has the candidates for each branch of an OR. The other fields then
	// describe a scan of the table.
	Branches [][]LiveAccess
}

const maxLivePrefixes = 256 // each needs an iterator

// LivePaths returns each access that is the cheapest for some data, the most promising first. There
// is at least one.
func (o *Optimizer) LivePaths(r LiveRead) []LiveAccess {
	r.Order = byCollatedColumns(r.Order, r.Definitions)
	req := request{filters: r.Filters, need: r.Table.Regs(), limit: typicalLimit}
	var all []access
	for _, p := range o.paths(r.Table) {
		a := o.accessBy(r.Table, p, r.Filters)
		if a.sorted = r.access(a).Sorted; a.scan.Ranges != nil || a.sorted > 0 && !r.Paged {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, func(a, b access) int {
		return cmp.Or(cmp.Compare(a.keys, b.keys), b.sorted-a.sorted)
	})
	if all = append(all, o.unions(r.Table, req)...); all == nil {
		all = []access{o.accessBy(r.Table, primaryPath(r.Table.Def), nil)}
	}
	return r.accesses(o.plausible(all, req))
}

func (r LiveRead) accesses(all []access) (list []LiveAccess) {
	for _, a := range all {
		list = append(list, r.access(a))
	}
	return list
}

func (r LiveRead) access(a access) LiveAccess {
	live := LiveAccess{Index: a.scan.Index, KeyColumns: a.scan.KeyColumns, Ranges: a.scan.Ranges}
	for _, b := range a.branches {
		live.KeyColumns = r.Table.Def.PrimaryKey
		live.Branches = append(live.Branches, LiveRead{Table: r.Table}.accesses(b.paths))
	}
	if r.Paged || r.Table.Hints.Orders(live.Index) {
		r.setOrder(&live)
	}
	return live
}

// setOrder sets Sorted, Reverse and Prefix.
func (r LiveRead) setOrder(a *LiveAccess) {
	fixed := fixedColumns(r.Table, r.Filters)
	for n := 0; n == 0 || a.fixes(n, maxLivePrefixes); n++ {
		if r.Paged && a.hasKeyAt(n, r.Table.Def.PrimaryKey) {
			a.Sorted, a.Prefix = 1, n
			return
		}
		p := path{index: a.Index, columns: a.KeyColumns[n:], merged: n > 0, offset: n}
		if terms, reverse, _ := p.provides(r.Table, fixed, r.Order, 0); terms > a.Sorted {
			a.Sorted, a.Reverse, a.Prefix = terms, reverse, n
		}
	}
}

// fixes reports whether the ranges allow at most so many values of the first n key columns.
func (a LiveAccess) fixes(n, most int) bool {
	for _, r := range a.Ranges {
		if len(r) < n {
			return false
		}
		product := 1
		for _, constraints := range r[:n] {
			values := 0
			for _, c := range constraints {
				if c.IsEquality() {
					values = max(values, len(c.Values))
				}
			}
			if product *= values; product == 0 || product > most {
				return false
			}
		}
		most -= product
	}
	return a.Ranges != nil
}

// hasKeyAt reports whether the primary key follows the first n key columns as it is.
func (a LiveAccess) hasKeyAt(n int, key []int) bool {
	for i, column := range key {
		if n+i >= len(a.KeyColumns) || a.KeyColumns[n+i] != column ||
			rel.KeyPart(a.Index, n+i) != (ddl.IndexPart{}) {
			return false
		}
	}
	return true
}
