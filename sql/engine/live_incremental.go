package engine

import (
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// A re-evaluated live query is maintained by pulling: after a change, the statement runs again
// with one more condition, which selects the affected rows of the result. The optimizer pushes
// that condition down to the indexes. See predicate.Incremental and rel.Effects.

// route is a list of a query's columns. Those with ByKey are compared under their collation.
type route []rel.Order

// routes lists the distinct routes of a query's tables, and returns the number of each table's
// route, or -1.
func routes(st *rel.Statement) (effects []rel.Effect, list []route, numbers []int) {
	r := &st.Result
	effects = rel.Effects(r.Unordered, append(st.Exprs(), rel.OrderExprs(r.OrderBy)...), st.Tables)
	for _, e := range effects {
		if e.Table.Owner == syntax.GroupMembers {
			e.Links = memberLinks(e, r.Limit != nil)
		}
		columns := make(route, len(e.Links))
		for i, link := range e.Links {
			columns[i] = rel.Order{Expr: link.Result, ByKey: link.Loose}
		}
		number := slices.IndexFunc(list, func(known route) bool {
			return slices.EqualFunc(known, columns, func(a, b rel.Order) bool {
				return a.Expr.Index == b.Expr.Index && a.ByKey == b.ByKey
			})
		})
		switch {
		case len(columns) == 0 || e.Table.Def.Kind == ddl.SharedTable || r.Limit != nil && !r.Ordered:
			number = -1
		case number < 0:
			number, list = len(list), append(list, columns)
		}
		numbers = append(numbers, number)
	}
	return effects, list, numbers
}

// incremental describes how changes affect a query. It returns nil if the query reads deleted
// rows, which come and go without a change.
func (x *execution) incremental(
	b *expr.Builder, st *rel.Statement, l *liveProgram,
) *predicate.Incremental {
	if slices.ContainsFunc(st.Tables, func(t *rel.Table) bool { return t.Deleted }) {
		return nil
	}
	required := opt.RequiredValues(st)
	var total *predicate.Total
	if partial, calls := partialTotals(st); partial != nil {
		st, total = partial, x.total(b, st, partial, calls, l)
	}
	effects, list, numbers := routes(st)
	inc := &predicate.Incremental{Total: total, Routes: len(list), Windowed: st.Result.Limit != nil &&
		st.Result.Ordered}
	if inc.Windowed {
		inc.Limit, inc.Offset = liveLimit(b, st.Result.Limit)
	}
	for i, e := range effects {
		if e.Table.Def.Kind == ddl.SharedTable {
			continue
		}
		if e.Table.Owner == syntax.GroupMembers {
			inc.MemberRoutes = append(inc.MemberRoutes, numbers[i])
			continue
		}
		filter := x.sourceFilter(b, e.Table, e.Conditions, l)
		l.sources = append(l.sources, filter)
		source := predicate.Source{Table: e.Table.Def.ID, Reads: e.Reads, Route: numbers[i],
			Match: filter.in(nil), Equal: x.sourceEqual(b, e.Table, required[e.Table])}
		source.Key = func(row []value.Value) (key []value.Value, ok bool) {
			for _, link := range e.Links {
				key = append(key, linkKey(link, row[link.Column]))
			}
			return key, true
		}
		inc.Sources = append(inc.Sources, source)
	}
	return inc
}

// sourceFilter compiles the conditions on one table's rows. It returns nil if there are none.
func (x *execution) sourceFilter(
	b *expr.Builder, t *rel.Table, conditions []*expr.Expr, l *liveProgram,
) rowTest {
	if len(conditions) == 0 {
		return nil
	}
	p := x.newRowProgram(b, t.First())
	return p.condition(l.add(x.Ctx, p, conditions))
}

// sourceEqual computes the constants that a table's rows must have; see opt.RequiredValues.
func (x *execution) sourceEqual(
	b *expr.Builder, t *rel.Table, required map[int]*expr.Expr,
) (list []predicate.Equal) {
	if len(required) == 0 {
		return nil
	}
	p := x.newRowProgram(b, t.First())
	for _, column := range slices.Sorted(maps.Keys(required)) {
		// The statement reports a constant's errors and warnings itself, if it evaluates it.
		v, computed := p.constant(x.Ctx, required[column], maxCheapConstants, new(sqlwarn.Set))
		if !computed {
			continue
		}
		if e, ok := equalTo(t.Def, column, v); ok {
			list = append(list, e)
		}
	}
	return list
}

// linkKey returns what stands for a changed row's value in the key of a route.
func linkKey(link rel.Link, v value.Value) value.Value {
	if !link.Loose || v.IsNull() {
		return v
	}
	return value.NewString(value.Bytes, link.Result.Type.Collation.StoredKey(v.Str()))
}

// partKind says which part of a live query's result a plan computes.
type partKind int

const (
	noPart    partKind = iota // an ordinary statement
	wholePart                 // all rows, with the hidden columns; then one kind for each route
)

// addPartArgs appends the limit and the key of Env.Part to the arguments.
func (x *execution) addPartArgs() partKind {
	part := x.Env.Part
	if part == nil {
		return noPart
	}
	x.Args = slices.Concat(x.Args, []value.Value{value.NewBigInt(int64(part.Limit))}, part.Key)
	if part.Key == nil {
		return wholePart
	}
	return wholePart + 1 + partKind(part.Route)
}

// restrictToPart changes a query to compute Env.Part, with the hidden columns.
func (x *execution) restrictToPart(b *expr.Builder, st *rel.Statement) {
	if partial, _ := partialTotals(st); partial != nil {
		*st = *partial
	}
	part, r := x.Env.Part, &st.Result
	_, list, _ := routes(st)
	if part.Key != nil && (part.Route >= len(list) || len(part.Key) != len(list[part.Route])) {
		x.Failf(fault.TransactionConflict, "a table of the live query has changed; subscribe again")
		return
	}
	var order []rel.Order
	if windowed := r.Limit != nil && r.Ordered; windowed || len(list) > 0 {
		limitArg := len(x.Args) - len(st.ViewArgs) - len(part.Key) - 1
		var conditions []*expr.Expr
		for i, v := range part.Key {
			term := list[part.Route][i]
			condition := hasKey(b, term, b.Arg(limitArg+1+i, false))
			if v.IsNull() {
				condition = expr.IsNull(term.Expr)
			}
			conditions = append(conditions, condition.Terms(expr.OpAnd)...)
		}
		order = totalOrder(st, list)
		st.Root = rel.New(&rel.Sort{OrderBy: order},
			rel.New(&rel.Filter{Conditions: conditions}, r.Unordered))
		if windowed {
			st.Root = rel.New(&rel.Limit{Count: b.Arg(limitArg, false)}, st.Root)
		}
	}
	st.Outputs = append(st.Outputs, rel.Output{Expr: sortKey(order), Hidden: true})
	for _, columns := range list {
		keys := slices.Clone(columns)
		for i, term := range keys {
			if term.ByKey {
				keys[i] = rel.Order{Expr: b.Key(term.Expr)}
			}
		}
		st.Outputs = append(st.Outputs, rel.Output{Expr: sortKey(keys), Hidden: true})
	}
}

// hasKey returns the condition that a route's column has a value that linkKey returned.
func hasKey(b *expr.Builder, term rel.Order, key *expr.Expr) *expr.Expr {
	switch {
	case term.ByKey:
		return b.Compare(expr.Eq, b.Key(term.Expr), key)
	case term.Expr.Type.Folded():
		exact, _ := expr.ParseCollation("binary", 0)
		key = b.Collate(key, exact)
	}
	return b.Compare(expr.Eq, term.Expr, key)
}

// totalOrder extends a query's order by the columns that tell its rows apart, so that rows
// which are computed separately can be merged.
func totalOrder(st *rel.Statement, routes []route) []rel.Order {
	order := slices.Clone(st.Result.OrderBy)
	var columns []*expr.Expr
	for _, i := range st.Result.Key {
		columns = append(columns, st.Outputs[i].Expr)
	}
	for _, c := range append(columns, rel.OrderExprs(slices.Concat(routes...))...) {
		if c.Op == expr.OpColumn && st.Result.Unordered.Out.Has(c.Index) &&
			!slices.ContainsFunc(order, func(o rel.Order) bool { return o.Expr.Index == c.Index }) {
			order = append(order, rel.Order{Expr: c})
		}
	}
	return order
}
