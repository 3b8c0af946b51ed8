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

	used map[usedConstraint]bool
}

type usedConstraint struct {
	condition      *expr.Expr
	column, prefix int
}

const (
	maxLiveCandidates = 8
	maxLiveBranches   = 8
	maxLivePrefixes   = 256 // each needs an iterator
	fewLiveKeys       = 16  // cheaper to read than to compare with other paths
)

// LivePaths returns each access that is the cheapest for some data, the most promising first. There
// is at least one.
func (o *Optimizer) LivePaths(r LiveRead) []LiveAccess {
	r.Order = byCollatedColumns(r.Order, r.Definitions)
	all := o.liveAccesses(r)
	if i := slices.IndexFunc(all, LiveAccess.hasFewKeys); i >= 0 {
		return all[i : i+1]
	}
	whole := LiveAccess{KeyColumns: r.Table.Def.PrimaryKey}
	r.setOrder(&whole)
	list := undominated(all)
	for _, or := range r.Filters {
		union := whole
		if len(list) >= maxLiveCandidates {
			break
		}
		if union.Branches = o.liveBranches(r, or, all); union.Branches != nil {
			list = append(list, union)
		}
	}
	if len(list) == 0 {
		return []LiveAccess{whole}
	}
	return list
}

// liveAccesses returns the accesses that the hints allow, and that have ranges or the order.
func (o *Optimizer) liveAccesses(r LiveRead) (list []LiveAccess) {
	for _, p := range o.paths(r.Table) {
		a := LiveAccess{Index: p.index, KeyColumns: p.columns, used: make(map[usedConstraint]bool)}
		if r.Table.Hints.Searches(p.index) {
			a.Ranges = o.ranges(r.Table, p, r.Filters)
		}
		for _, columns := range a.Ranges {
			for i, constraints := range columns {
				for _, c := range constraints {
					a.used[usedConstraint{c.Condition, p.columns[i], rel.KeyPart(p.index, i).Prefix}] = true
				}
			}
		}
		if r.Paged || r.Table.Hints.Orders(p.index) {
			r.setOrder(&a)
		}
		if a.Ranges != nil || a.Sorted > 0 && !r.Paged {
			list = append(list, a)
		}
	}
	return list
}

// setOrder sets Sorted, Reverse and Prefix.
func (r *LiveRead) setOrder(a *LiveAccess) {
	fixed := fixedColumns(r.Table, r.Filters)
	for n := 0; n == 0 || a.fixes(n, maxLivePrefixes); n++ {
		if r.Paged && a.hasKeyAt(n, r.Table.Def.PrimaryKey) {
			a.Sorted, a.Prefix = 1, n
			return
		}
		if terms, reverse, _ := a.after(n).provides(r.Table, fixed, r.Order, 0); terms > a.Sorted {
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

// hasFewKeys reports whether the access looks up a few rows by a unique key.
func (a LiveAccess) hasFewKeys() bool {
	return a.fixes(len(a.KeyColumns), fewLiveKeys) &&
		!slices.ContainsFunc(a.Ranges, func(r rel.Range) bool { return !a.after(0).identifies(r) })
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

// after returns the path without its first n columns.
func (a LiveAccess) after(n int) *path {
	if n == 0 {
		return &path{index: a.Index, columns: a.KeyColumns}
	}
	const noColumn = -1 // keeps the remaining columns from counting as a unique key
	p := &path{columns: append(slices.Clone(a.KeyColumns[n:]), noColumn)}
	if a.Index != nil {
		p.index = new(*a.Index)
		p.index.Parts = a.Index.Parts[min(n, len(a.Index.Parts)):]
	}
	return p
}

// dominates reports whether a uses all constraints that b uses, and provides as much of the order.
func (a LiveAccess) dominates(b LiveAccess) bool {
	for c := range b.used {
		if !a.used[c] {
			return false
		}
	}
	return a.Sorted >= b.Sorted
}

// undominated ranks accesses, and returns those that no other dominates.
func undominated(all []LiveAccess) (list []LiveAccess) {
	slices.SortStableFunc(all, func(a, b LiveAccess) int {
		return cmp.Or(len(b.used)-len(a.used), b.Sorted-a.Sorted)
	})
	for _, a := range all {
		if len(list) < maxLiveCandidates && !a.isDominated(list) {
			list = append(list, a)
		}
	}
	return list
}

func (a LiveAccess) isDominated(others []LiveAccess) bool {
	return slices.ContainsFunc(others, func(b LiveAccess) bool { return b.dominates(a) })
}

// liveBranches returns the candidates for each branch of an OR. It returns nil if a branch has
// none, or if one of the single accesses already searches for all branches.
func (o *Optimizer) liveBranches(r LiveRead, or *expr.Expr, single []LiveAccess) (
	branches [][]LiveAccess,
) {
	if or.Op != expr.OpOr || len(or.Args) > maxLiveBranches || !o.frame.Tick() {
		return nil
	}
	rest := slices.DeleteFunc(slices.Clone(r.Filters), func(c *expr.Expr) bool { return c == or })
	withoutOr := o.liveAccesses(LiveRead{Table: r.Table, Filters: rest})
	for _, branch := range or.Args {
		filters := slices.Concat(branch.Terms(expr.OpAnd), rest)
		list := undominated(slices.DeleteFunc(o.liveAccesses(LiveRead{Table: r.Table, Filters: filters}),
			func(a LiveAccess) bool { return a.isDominated(withoutOr) }))
		if list == nil {
			return nil
		}
		branches = append(branches, list)
	}
	searches := slices.Concat(branches...)
	for _, a := range single {
		if !slices.ContainsFunc(searches, func(b LiveAccess) bool { return !a.dominates(b) }) {
			return nil
		}
	}
	return branches
}
