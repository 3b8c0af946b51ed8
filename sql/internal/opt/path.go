package opt

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// path is the primary key or a secondary index of a table.
type path struct {
	index *ddl.Index // nil for the primary key
	// columns are the positions of the key's columns in the stored table. Those of an index
	// that is not unique end with the primary key.
	columns []int
}

func primaryPath(def *ddl.Table) *path { return &path{columns: def.PrimaryKey} }

// paths returns the paths of a table that the plan may use, the primary key first.
func (o *Optimizer) paths(t *rel.Table) []*path {
	def := t.Stored()
	if def.Kind == ddl.SystemTable {
		return []*path{{}}
	}
	paths := []*path{primaryPath(def)}
	for i := range def.Indexes {
		x := &def.Indexes[i]
		// Deleted rows are in no index.
		if t.Deleted || x.Building || !x.Ordinary() || !o.opts.Usable(t, x) {
			continue
		}
		p := &path{index: x, columns: def.Positions(x)}
		if !x.Unique {
			p.columns = append(p.columns, def.PrimaryKey...)
		}
		paths = append(paths, p)
	}
	return paths
}

// identifies reports whether each key of a range belongs to at most one row.
func (p *path) identifies(r rel.Range) bool {
	return len(r) == len(p.columns) && !slices.ContainsFunc(r, func(column []rel.Constraint) bool {
		return !slices.ContainsFunc(column, func(c rel.Constraint) bool {
			return c.IsEquality() && (c.Cmp == expr.Eq || c.Values[0].NotNull)
		})
	})
}

// provides returns how many terms of an order the path provides, in which direction, and how
// many key columns the first groupTerms terms span.
func (p *path) provides(t *rel.Table, fixed []int, order []rel.Order, groupTerms int) (
	terms int, reverse bool, prefix int,
) {
	if t.Def.Bare != nil || t.Remote { // the rows of one owner come after those of another
		return 0, false, 0
	}
	def, next, directed := t.Def, 0, false
	settled := func(column int) bool {
		return slices.Contains(fixed, column) || slices.Contains(p.columns[:next], column)
	}
	skipSettled := func() {
		for next < len(p.columns) && settled(p.columns[next]) {
			next++
		}
	}
	for skipSettled(); terms < len(order); terms++ {
		term := order[terms]
		column := term.Expr.Index - t.First()
		byBytes, part := term.Expr.Type.Folded() && !term.ByKey, rel.KeyPart(p.index, next)
		backward := term.Desc != part.Desc
		switch {
		case settled(column) && !byBytes:
		case len(def.PrimaryKey) > 0 && !slices.ContainsFunc(def.PrimaryKey, func(c int) bool {
			return !settled(c)
		}):
		case next < len(p.columns) && p.columns[next] == column && !byBytes && part.Prefix == 0 &&
			(!directed || backward == reverse):
			reverse, directed = backward, true
			next++
			skipSettled()
		case next == len(p.columns) && p.index != nil &&
			!slices.ContainsFunc(p.columns, func(c int) bool { return !t.Columns[c].NotNull }):
		default:
			return terms, reverse, prefix
		}
		if terms < groupTerms {
			prefix = next
		}
	}
	return terms, reverse, prefix
}

// InKeyOrder reports whether the rows that pass the filters are in the given order when they are
// read by the primary key, and in which direction.
func InKeyOrder(t *rel.Table, filters []*expr.Expr, order []rel.Order) (reverse, ok bool) {
	terms, reverse, _ := primaryPath(t.Stored()).provides(t, fixedColumns(t, filters), order, 0)
	return reverse, terms == len(order)
}

// covers reports whether the keys of the path contain the needed columns.
func (p *path) covers(t *rel.Table, need expr.Set) bool {
	def := t.Stored()
	if p.index == nil || def.TTL > 0 { // only the row says whether it has expired
		return false
	}
	for _, reg := range need {
		column := reg - t.FirstStored()
		if column < 0 || reg >= t.First()+len(t.Columns) {
			continue
		}
		at := slices.Index(p.columns, column)
		whole := at >= 0 && p.index.Part(at).Prefix == 0 || def.IsKey(column)
		if !whole || def.Columns[column].Type.Folded() {
			return false
		}
	}
	return true
}

// access is a way to read a table.
type access struct {
	scan   rel.Scan
	sorted int
	rows   float64 // that pass the filters
	cost   float64
	probes bool // the ranges depend on registers

	keys, seeks float64 // read
}

// choosePath returns the cheapest way to read a table for a request.
func (o *Optimizer) choosePath(t *rel.Table, req request) access {
	fixed := fixedColumns(t, req.filters)
	need := req.need.Union(expr.FreeIn(req.filters...))
	var candidates []access
	rows := math.Inf(1) // the same for every path, so the best informed estimate counts
	for _, p := range o.paths(t) {
		a := o.accessBy(t, p, req.filters)
		a.scan.Covering = p.covers(t, need) && !o.opts.Locks && o.may(expr.CoveringIndexes)
		var prefix int
		if o.may(expr.IndexOrder) {
			a.sorted, a.scan.Reverse, prefix = p.provides(t, fixed, req.order, req.groupTerms)
		}
		if req.groupTerms > 0 && a.sorted == len(req.order) {
			a.scan.GroupPrefix = prefix
		}
		candidates, rows = append(candidates, a), min(rows, a.rows)
	}
	if match := o.requiredMatch(t, req.filters); match != nil {
		a := accessByMatch(t, match, req)
		candidates, rows = append(candidates, a), min(rows, a.rows)
	}
	for i := range candidates {
		candidates[i].rows = rows
		candidates[i].price(req)
	}
	return slices.MinFunc(candidates, func(a, b access) int { return cmp.Compare(a.cost, b.cost) })
}

func (o *Optimizer) accessBy(t *rel.Table, p *path, filters []*expr.Expr) access {
	a := access{scan: rel.Scan{Table: t, Index: p.index, KeyColumns: p.columns}, keys: tableRows,
		seeks: 1}
	residual := filters
	if a.scan.Ranges = o.ranges(t, p, filters); a.scan.Ranges != nil {
		a.keys, a.seeks, a.scan.Point = 0, 0, true
		used := make(map[*expr.Expr]bool)
		for _, r := range a.scan.Ranges {
			keys, seeks := rangeRows(t.Stored(), p, r)
			a.keys, a.seeks = min(a.keys+keys, tableRows), a.seeks+seeks
			a.scan.Point = a.scan.Point && p.identifies(r)
			for _, c := range slices.Concat(r...) {
				used[c.Condition] = true
				a.probes = a.probes || len(c.Free()) > 0
			}
		}
		if len(a.scan.Ranges) > 1 { // never so many that the range looks worse than a scan
			a.keys, a.seeks = min(a.keys, tableRows*boundSelectivity), min(a.seeks, subqueryRows)
		}
		residual = slices.DeleteFunc(slices.Clone(filters), func(c *expr.Expr) bool { return used[c] })
	}
	a.rows = a.keys * selectivity(residual)
	a.narrowToOwners(filters)
	return a
}

// price computes the cost of an access, including that of an order which it does not provide.
func (a *access) price(req request) {
	s, ordered := &a.scan, a.sorted == len(req.order)
	if req.keyOrder && !ordered && s.Index != nil && (!s.Covering || s.Ranges == nil) {
		s.KeyOrder, s.Covering, s.Reverse, a.sorted = true, false, false, len(req.order)
	}
	perKey := 1.0
	switch {
	case s.Covering:
		perKey = entryCost
	case s.KeyOrder:
		perKey = entryCost + fetchCost + keyOrderCost
	case s.Index != nil:
		perKey = entryCost + fetchCost
	}
	read, rows := a.keys*perKey, a.rows
	if s.GroupPrefix > 0 {
		read, rows = read/rowsPerGroup+rows/rowsPerGroup*seekCost, rows/rowsPerGroup
	}
	if req.limit > 0 && !req.keyOrder && (ordered || a.sorted > 0) {
		wanted := req.limit
		if !ordered { // the sort needs all rows that tie on the provided terms
			wanted += rowsPerValue
		}
		fraction := min(1, wanted/max(rows, 1))
		read, rows = read*fraction, rows*fraction
		if !ordered { // unlike a full sort, this one stays cheap if the estimate is far too low
			rows /= 2
		}
	}
	if a.cost = a.seeks*seekCost + read; a.sorted < len(req.order) {
		a.cost += rows * req.orderCost
	}
	s.Few = req.limit > 0 && a.sorted == len(req.order) || s.GroupPrefix > 0
}

// scan plans the reading of a table.
func (o *Optimizer) scan(t *rel.Table, req request) planned {
	if slices.ContainsFunc(req.filters, func(c *expr.Expr) bool { return c.Volatile }) {
		req.groupTerms = 0
	}
	req.filters = o.probeForFewRows(t, o.narrowPicks(t, req.filters))
	a := o.choosePath(t, req)
	if req.score != nil {
		if p, ok := o.scanByScore(t, a, req); ok {
			return p
		}
	}
	if a.scan.Ranges == nil && !(a.scan.Few && len(req.order) > 0 && !req.keyOrder) {
		if p, ok := o.indexUnion(t, req); ok {
			return p
		}
	}
	if req.repeated && !o.opts.Locks && o.may(expr.HashedScans) {
		if p, ok := o.adaptiveScan(t, a, req); ok {
			return p
		}
	}
	return o.scanBy(a, req)
}

func (o *Optimizer) scanBy(a access, req request) planned {
	s := a.scan
	s.Needed = req.need.Intersect(s.Table.Regs())
	if s.Match == nil {
		s.Suggestion = o.suggestIndex(a, req)
	}
	if s.Index != nil && !s.Covering && !s.Point && a.sorted == 0 && req.limit == 0 && !req.repeated {
		key := rel.Ascending(s.Table.Key())
		terms, _, _ := (&path{s.Index, s.KeyColumns}).provides(s.Table,
			fixedColumns(s.Table, req.filters), key, 0)
		s.Batched = terms < len(key)
	}
	for _, c := range req.filters {
		// A subquery that supplies the keys has been run already.
		if s.Filters = append(s.Filters, c); c.HasSubquery && !suppliesKeys(c, s.Ranges) {
			s.Filters[len(s.Filters)-1] = o.semiJoin(c)
		}
	}
	s.Filters = cheapFirst(s.Filters)
	return planned{node: o.node(&s), sorted: a.sorted, skips: s.GroupPrefix > 0, probes: a.probes}
}

func suppliesKeys(condition *expr.Expr, ranges []rel.Range) bool {
	return len(ranges) > 0 && slices.ContainsFunc(slices.Concat(ranges[0]...),
		func(c rel.Constraint) bool {
			return c.Condition == condition
		})
}

// maxUnion bounds the branches of an OR that are each read through their own index.
const maxUnion = 8

// indexUnion plans a = 1 OR b = 2 as one index search per branch. Each branch leaves out the
// rows that an earlier one returned.
func (o *Optimizer) indexUnion(t *rel.Table, req request) (p planned, ok bool) {
	var nodes []*rel.Node
	for _, b := range o.unionBranches(t, req) {
		nodes, p.probes = append(nodes, o.scanBy(b.access, b.request).node), p.probes || b.probes
	}
	if nodes == nil {
		return p, false
	}
	p.node = o.node(&rel.SetOp{}, nodes...)
	return p, true
}

type unionBranch struct {
	access
	request request
}

// unionBranches returns nil unless there is an OR with a cheap search for each of its branches.
func (o *Optimizer) unionBranches(t *rel.Table, req request) []unionBranch {
	for i, or := range req.filters {
		if or.Op != expr.OpOr || len(or.Args) > maxUnion || or.Volatile || !o.may(expr.IndexUnions) {
			continue
		}
		rest := slices.Delete(slices.Clone(req.filters), i, i+1)
		var branches []unionBranch
		cost := 0.0
		for _, branch := range or.Args {
			sub := request{filters: slices.Concat(branch.Terms(expr.OpAnd), rest), need: req.need}
			a := o.choosePath(t, sub)
			if cost += a.cost; a.scan.Ranges == nil || cost >= tableRows {
				break
			}
			branches = append(branches, unionBranch{a, sub})
			rest = append(rest, expr.Not(expr.IsTrue(branch)))
		}
		if len(branches) == len(or.Args) {
			return branches
		}
	}
	return nil
}

// suggestIndex returns the columns of an index that would save reading all rows of the table,
// or sorting many rows for a few.
func (o *Optimizer) suggestIndex(a access, req request) (names []string) {
	t := a.scan.Table
	def := t.Stored()
	sorts := req.limit > 0 && a.sorted < len(req.order)
	if def.Kind == ddl.SystemTable || t.Deleted || a.scan.Point || a.scan.Ranges != nil && !sorts {
		return nil
	}
	var equal, bounded []int
	for _, f := range req.filters {
		for _, c := range constraintsOf(f, t) {
			if c.IsEquality() && f.Op != expr.OpIsNull {
				equal = append(equal, c.column)
			} else if c.Cmp != expr.Ne && !c.IsEquality() {
				bounded = append(bounded, c.column)
			}
		}
	}
	columns := append(equal, bounded[:min(len(bounded), 1)]...)
	if sorts {
		columns = slices.Clip(equal)
		for _, term := range req.order {
			columns = append(columns, term.Expr.Index-t.FirstStored())
		}
	}
	var usable []int
	for _, c := range columns {
		if c >= 0 && c < len(def.Columns) && !slices.Contains(usable, c) &&
			def.Columns[c].Type.Kind != value.JSON && def.Columns[c].Type.Kind != value.Embedding {
			usable, names = append(usable, c), append(names, def.Columns[c].Name)
		}
	}
	if slices.ContainsFunc(o.paths(t), func(p *path) bool {
		return slices.Equal(p.columns[:min(len(p.columns), len(usable))], usable)
	}) {
		return nil
	}
	return names
}

// LivePath returns the cheapest way to read whole rows of t, and how many terms of an order it
// provides. The terms may be registers that are computed by definitions. limit is the number of
// rows that are needed, or 0 for all.
func (o *Optimizer) LivePath(
	t *rel.Table, filters []*expr.Expr, order []rel.Order, definitions map[int]*expr.Expr, limit int,
) (scan rel.Scan, sorted int) {
	a := o.choosePath(t, request{filters: filters, need: t.Regs(), limit: float64(limit),
		order: byCollatedColumns(order, definitions), orderCost: topCost})
	return a.scan, a.sorted
}

// LiveUnion returns searches that together find all rows which pass the filters, or nil.
func (o *Optimizer) LiveUnion(t *rel.Table, filters []*expr.Expr) (scans []rel.Scan) {
	for _, b := range o.unionBranches(t, request{filters: filters, need: t.Regs()}) {
		scans = append(scans, b.scan)
	}
	return scans
}
