package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// selectQuery binds a SELECT. Its plan is, from the bottom up:
//
//	FROM, WHERE, aggregation, HAVING, windows, DISTINCT, ORDER BY, LIMIT
func (b *binder) selectQuery(q *syntax.Query, outer *scope, outermost bool) *query {
	sel := q.Select
	s := &scope{parent: outer, windowDefs: sel.Windows, hasGroupBy: len(sel.GroupBy) > 0}
	clause := &fromClause{outer: outer, deleted: deletedQualifiers(sel.Where, nil),
		straight: sel.Straight}
	s.from = b.from(sel.From, clause, relation{})
	b.lockingClause(sel, s)
	node := b.where(s, sel.Where)
	if sel.Rollup {
		s.from = nullable(s.from)
	}
	b.checkWindowDefs(s)

	s.clause = inSelect
	b.selectList(sel.Items, s, sel.From != nil)
	s.clause = inGroupBy
	for _, e := range sel.GroupBy {
		s.groupBy = append(s.groupBy, b.positionOrScalar(e, s))
	}
	var having *expr.Expr
	if s.clause = inHaving; sel.Having != nil {
		having = b.condition(sel.Having, s)
	}
	s.clause = inOrderBy
	order := b.orderBy(q.OrderBy, s)
	s.clause = "this place"

	out := &query{columns: s.items, singleTable: len(s.from.sources) == 1}
	if b.Err() != nil {
		out.node = node
		return out
	}
	grouped := len(s.groupBy) > 0 || len(s.aggregates) > 0
	out.result.Key, out.result.OneRow = resultKey(s, sel.Rollup), grouped && len(s.groupBy) == 0
	if grouped && s.dependsOnRowOrder() ||
		!grouped && (len(order) == 0 && (outermost || q.Limit != nil) || s.windowsDependOnRowOrder()) {
		node = b.inKeyOrder(node, s)
	}

	if !grouped && !sel.Distinct {
		orderByInstants(order)
	}

	// later points to every expression that is evaluated after the aggregation.
	later := laterExprs(s, &having, order)
	if grouped {
		if out.result.OneRow {
			order = nil
			later = laterExprs(s, &having, nil)
		}
		node = b.aggregate(node, s, sel.Rollup, later)
	}
	if having != nil {
		if b.checkNoWindows(s, having); having.Volatile {
			node = b.computeItems(node, s, []*expr.Expr{having}, later)
		}
		node = b.filter(node, having)
	}
	node = b.windows(node, s)
	if sel.Distinct {
		node = b.computeItems(node, s, exprsOf(s.items), later)
		node = b.node(&rel.Distinct{Keys: b.groupKeys(exprsOf(s.items))}, node)
	}
	out.node = b.computeItems(node, s, rel.OrderExprs(order), later)
	b.sortAndLimit(out, order, q.Limit, q.Offset)
	return out
}

// orderByInstants makes TIMESTAMP columns sort as in MySQL and in their indexes. That differs from
// the order of their local times only in the hour that repeats when the clocks go back.
func orderByInstants(order []rel.Order) {
	for i := range order {
		order[i].Expr = builtin.WithoutSessionZone(order[i].Expr)
	}
}

func (b *binder) where(s *scope, condition syntax.Expr) *rel.Node {
	if condition == nil {
		return s.from.node
	}
	assigning := b.Assigning
	s.clause, b.Assigning = "WHERE", false
	s.indexed = b.indexedExprs(s)
	defer func() { b.Assigning, s.indexed = assigning, nil }()
	return b.filter(s.from.node, b.filterCondition(condition, s))
}

// inKeyOrder orders the rows of a query over one table by the primary key, so that they don't
// depend on which index is used.
func (b *binder) inKeyOrder(node *rel.Node, s *scope) *rel.Node {
	if len(s.from.sources) != 1 {
		return node
	}
	t := s.from.sources[0].table
	if t == nil || t.Def.Bare != nil || t.Def.Kind == ddl.SystemTable {
		return node
	}
	node, order := b.sortKeys(node, rel.Ascending(t.Key()))
	return b.node(&rel.Sort{Implicit: true, OrderBy: order}, node)
}

// maxColumns is the number of columns after which a select list takes no further item.
const maxColumns = 4096

func (b *binder) selectList(items []syntax.Item, s *scope, hasFrom bool) {
	for _, item := range items {
		if len(s.items) >= maxColumns {
			b.fail(0, unsupported("a select list can have at most %d columns", maxColumns))
		}
		if !b.Tick() {
			break
		}
		if item.Expr != nil {
			s.items = append(s.items, b.selectItem(item, s))
			continue
		}
		columns := s.from.columns
		if name := item.Star.Name; name != "" {
			src := s.source("", name)
			if src == nil {
				b.fail(item.Star.Pos, noSource(name))
				continue
			}
			columns = src.columns
		} else if !hasFrom {
			b.fail(0, invalid("SELECT * requires a FROM clause"))
		}
		first := len(s.items)
		for _, c := range columns {
			if !c.hidden && !c.invisible && b.Grow(exprBytes) {
				copied := *c
				s.items = append(s.items, &copied)
			}
		}
		b.noteStarUses(s.items[first:])
		b.noteStar(item, s.from, columns, s.items[first:])
	}
	for _, c := range s.items {
		c.expr = builtin.InSessionZone(b.Builder, c.expr)
	}
	if len(s.items) == 0 { // after an error
		s.items = []*column{{expr: expr.Null(expr.Type{})}}
	}
}

func (b *binder) selectItem(item syntax.Item, s *scope) *column {
	var c column
	if ref, ok := item.Expr.(*syntax.Column); ok {
		c = *b.resolve(ref, s)
		if c.table != nil && c.label == c.name && ref.Name.Written != c.name {
			c.label = ref.Name.Written
		}
		if text := b.text.Name(item.Span); strings.IndexAny(text, "(+") == 0 {
			c.label = text
		}
		c.hidden, c.invisible, c.aliased = false, false, false
	} else {
		c = column{expr: b.scalar(item.Expr, s), label: b.text.Name(item.Span), span: item.Span}
		c.name, c.time = strings.ToLower(c.label), castPrecision(item.Expr)
	}
	if item.Alias.Written != "" {
		c.name, c.label, c.span, c.aliased = item.Alias.Name, item.Alias.Written, syntax.Span{}, true
	}
	return &c
}

func laterExprs(s *scope, having **expr.Expr, order []rel.Order) (list []**expr.Expr) {
	for _, c := range s.items {
		list = append(list, &c.expr)
	}
	if *having != nil {
		list = append(list, having)
	}
	for i := range order {
		list = append(list, &order[i].Expr)
	}
	for _, w := range s.windows {
		list = append(list, w.exprs()...)
	}
	return list
}

// computeItems computes those items of the select list that occur in uses, and makes the later
// expressions read the results. Each is then evaluated once per row.
func (b *binder) computeItems(
	node *rel.Node, s *scope, uses []*expr.Expr, later []**expr.Expr,
) *rel.Node {
	used := make(map[*expr.Expr]bool)
	for _, e := range uses {
		e.Walk(func(e *expr.Expr) bool {
			used[e] = true
			return true
		})
	}
	var exprs []*expr.Expr
	for _, c := range s.items {
		if e := c.expr; used[e] && e.Op != expr.OpColumn && !e.IsConstant() {
			exprs, used[e] = append(exprs, e), false
		}
	}
	if exprs == nil {
		return node
	}
	node, columns := b.project(node, exprs)
	computed := make(map[*expr.Expr]*expr.Expr, len(exprs))
	for i, e := range exprs {
		computed[e] = columns[i]
	}
	for _, e := range later {
		*e = (*e).Replace(func(e *expr.Expr) *expr.Expr { return computed[e] })
	}
	return node
}

// resultKey returns the items that identify a row: the columns of GROUP BY, or else the
// primary keys of all tables. It returns nil unless the select list has them all.
func resultKey(s *scope, rollup bool) (key []int) {
	columns := s.groupBy
	if rollup || len(columns) == 0 && len(s.aggregates) > 0 {
		return nil
	}
	for _, src := range s.from.sources {
		if len(s.groupBy) > 0 {
			break
		}
		if src.key != nil {
			columns = append(columns, src.key...)
			continue
		}
		if src.table == nil || len(src.table.Def.PrimaryKey) == 0 {
			return nil
		}
		columns = append(columns, src.table.Key()...)
	}
	itemOf, inKey := make(map[int]int), make([]bool, len(s.items)) // the former by register
	for i, c := range slices.Backward(s.items) {
		if c.expr.Op == expr.OpColumn {
			itemOf[c.expr.Index] = i
		}
	}
	for _, e := range columns {
		i, selected := itemOf[e.Index]
		if !selected || e.Op != expr.OpColumn {
			return nil
		}
		if !inKey[i] {
			key, inKey[i] = append(key, i), true
		}
	}
	return key
}
