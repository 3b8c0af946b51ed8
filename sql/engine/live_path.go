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

// pathPlanner chooses the keys that a live query over one table reads.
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
	q.Path, _ = p.path(p.query.conditions, nil, 0)
	if q.Groups != nil && len(q.Groups.Keys) == 0 {
		q.Groups.Extremes = p.extremePaths(q.Groups.Cells)
	}
}

// path returns the path for some conditions, and the number of terms of order that it provides.
func (p pathPlanner) path(conditions []*expr.Expr, order []rel.Order, limit int) (
	path *predicate.Path, sorted int,
) {
	s, sorted := p.liveOptimizer().LivePath(p.query.table, conditions, order, p.query.computed, limit)
	path = &predicate.Path{Index: s.Index, Spans: p.spans(&s, s.Ranges), Reverse: s.Reverse,
		Sorted: len(order) > 0 && sorted == len(order)}
	if n := columnsBeforeKey(&s); n > 0 && len(path.Spans) == 1 {
		path.KeyPrefix = p.spans(&s, []rel.Range{s.Ranges[0][:n]})[0].Lo
	}
	if s.Index == nil && s.Ranges == nil && !s.Table.Deleted && !(s.Few && len(order) > 0) {
		for _, b := range p.liveOptimizer().LiveUnion(p.query.table, conditions) {
			branch := &predicate.Path{Index: b.Index, Spans: p.spans(&b, b.Ranges)}
			path.Branches = append(path.Branches, branch)
		}
	}
	return path, sorted
}

func (p pathPlanner) spans(s *rel.Scan, ranges []rel.Range) (spans []table.Span) {
	c := expr.Compiler{Layout: expr.Layout{Regs: p.builder.NumRegs()}}
	keys := scan.CompileRanges(&c, s.Table.Def, s.KeyColumns, ranges, nil)
	keys.OfIndex(s.Index)
	p.Start(c.Layout)
	for _, span := range keys.Spans(&p.Frame, &scan.SpanBuffer{}) {
		spans = append(spans, table.Span{Lo: bytes.Clone(span.Lo), Hi: bytes.Clone(span.Hi)})
	}
	return spans
}

// columnsBeforeKey returns n if a scan fixes the first n columns of an index, and the primary key
// follows them as it is. Otherwise it returns 0.
func columnsBeforeKey(s *rel.Scan) int {
	if s.Index == nil || len(s.Ranges) != 1 {
		return 0
	}
	key := s.Table.Def.PrimaryKey
	for i, constraints := range s.Ranges[0] {
		n := i + 1
		if !slices.ContainsFunc(constraints, func(c rel.Constraint) bool { return c.IsSingle() }) ||
			n+len(key) > len(s.KeyColumns) {
			break
		}
		follows := slices.Equal(s.KeyColumns[n:n+len(key)], key)
		for j := range key {
			follows = follows && s.Index.Part(n+j) == ddl.IndexPart{}
		}
		if follows {
			return n
		}
	}
	return 0
}

func (p pathPlanner) windowPath(
	w *predicate.Window, program *rowProgram, order []rel.Order,
) *predicate.Path {
	total := slices.Clone(order) // a window breaks ties by the primary key
	for _, column := range p.query.table.Key() {
		total = append(total, rel.Order{Expr: column, Desc: w.Reverse, ByKey: column.Type.Folded()})
	}
	path, sorted := p.path(p.query.conditions, total, max(w.Offset+w.Limit, 1))
	if terms := order[:min(sorted, len(order))]; !path.Sorted && len(terms) > 0 {
		path.Rank = p.query.orderKey(program, terms)
	}
	return path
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
		path, _ := p.path(conditions, order, 1)
		if !path.Sorted {
			return nil
		}
		paths = append(paths, path)
	}
	return paths
}
