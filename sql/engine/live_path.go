package engine

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// pathPlanner compiles the ways in which a live query over one table can find its rows.
type pathPlanner struct {
	*execution
	builder *expr.Builder
	query   *singleTable
}

// liveOptimizer returns an optimizer that uses all indexes. Whether one is complete is checked in
// each view that is read.
func (x *execution) liveOptimizer() *opt.Optimizer {
	return opt.New(&x.Frame, opt.Options{Usable: func(*rel.Table, *ddl.Index) bool { return true }})
}

// choosePaths sets the paths of a compiled query. order is that of its window.
func (p pathPlanner) choosePaths(q *predicate.Query, program *rowProgram, order []rel.Order) {
	if q.Window != nil {
		q.Path = p.windowPath(q.Window, program, order)
		return
	}
	q.Path = p.path(opt.LiveRead{Filters: p.query.conditions, Paged: q.Groups == nil})
	if q.Groups != nil && len(q.Groups.Keys) == 0 {
		q.Groups.Extremes = p.extremePaths(q.Groups.Cells)
	}
}

func (p pathPlanner) accesses(read opt.LiveRead) []opt.LiveAccess {
	read.Table, read.Definitions = p.query.table, p.query.computed
	return p.liveOptimizer().LivePaths(read)
}

// path returns the most promising path for a read, with the others as its alternatives.
func (p pathPlanner) path(read opt.LiveRead) *predicate.Path {
	return p.compile(read, p.accesses(read))[0]
}

// compile returns the path of each access. The first has the others as its alternatives.
func (p pathPlanner) compile(read opt.LiveRead, list []opt.LiveAccess) (paths []*predicate.Path) {
	for _, a := range list {
		path := &predicate.Path{Index: a.Index, Spans: p.spans(a, a.Ranges), Reverse: a.Reverse,
			Sorted: len(read.Order) > 0 && a.Sorted == len(read.Order)}
		if prefixes := p.prefixes(a); len(prefixes) > 1 {
			path.Prefixes = prefixes
		} else if len(prefixes) == 1 && read.Paged {
			path.KeyPrefix = prefixes[0]
		}
		for _, branch := range a.Branches {
			path.Branches = append(path.Branches, p.compile(opt.LiveRead{}, branch)[0])
		}
		paths = append(paths, path)
	}
	if len(paths) > 1 {
		paths[0].Alternatives = paths[1:]
	}
	return paths
}

// prefixes returns the encoded values of the first a.Prefix key columns.
func (p pathPlanner) prefixes(a opt.LiveAccess) (prefixes [][]byte) {
	if a.Prefix == 0 {
		return nil
	}
	ranges := make([]rel.Range, len(a.Ranges))
	for i, r := range a.Ranges {
		ranges[i] = r[:a.Prefix]
	}
	for _, span := range p.spans(a, ranges) {
		prefixes = append(prefixes, span.Lo)
	}
	return prefixes
}

func (p pathPlanner) spans(s opt.LiveAccess, ranges []rel.Range) (spans []table.Span) {
	c := expr.Compiler{Layout: expr.Layout{Regs: p.builder.NumRegs()}}
	keys := scan.CompileRanges(&c, p.query.table.Def, s.KeyColumns, ranges, nil)
	keys.OfIndex(s.Index)
	p.Start(c.Layout)
	for _, span := range keys.Spans(&p.Frame, &scan.SpanBuffer{}) {
		spans = append(spans, table.Span{Lo: bytes.Clone(span.Lo), Hi: bytes.Clone(span.Hi)})
	}
	return spans
}

func (p pathPlanner) windowPath(
	w *predicate.Window, program *rowProgram, order []rel.Order,
) *predicate.Path {
	total := slices.Clone(order) // a window breaks ties by the primary key
	for _, column := range p.query.table.Key() {
		total = append(total, rel.Order{Expr: column, Desc: w.Reverse, ByKey: column.Type.Folded()})
	}
	read := opt.LiveRead{Filters: p.query.conditions, Order: total}
	list := p.accesses(read)
	paths := p.compile(read, list)
	for i, path := range paths {
		if terms := order[:min(list[i].Sorted, len(order))]; !path.Sorted && len(terms) > 0 {
			path.Rank = orderKey(program, p.query.inline([]*expr.Expr{sortKey(terms)})[0]).in(nil)
		}
	}
	return paths[0]
}

// extremePaths returns the path of each cell, or nil unless all are extremes that one seek finds.
func (p pathPlanner) extremePaths(cells []predicate.Cell) (paths []*predicate.Path) {
	for _, cell := range cells {
		if cell.Call != predicate.Least && cell.Call != predicate.Greatest {
			return nil
		}
		column, conditions := p.query.table.Columns[cell.From], p.query.conditions
		if !column.NotNull {
			conditions = append(slices.Clip(conditions), expr.Not(expr.IsNull(column)))
		}
		order := []rel.Order{{Expr: column, Desc: cell.Call == predicate.Greatest}}
		path := p.path(opt.LiveRead{Filters: conditions, Order: order})
		if !path.Sorted &&
			!slices.ContainsFunc(path.Alternatives, func(a *predicate.Path) bool { return a.Sorted }) {
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}
