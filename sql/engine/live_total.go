package engine

import (
	"iter"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Any change can affect a total over a join, such as the number of all unread messages. It is
// therefore split into partial aggregates, one for each value of the column that links the tables.
// Those are maintained like any grouped query, and are combined after each update.

// partialTotals returns the query for the partial aggregates of st: the linking column, and then
// the result of each call. It returns nil if st is not a total that can be split.
func partialTotals(st *rel.Statement) (partial *rel.Statement, calls []*rel.Call) {
	root := st.Result.Unordered
	op, ok := root.Op.(*rel.Aggregate)
	if !ok || len(op.Keys) > 0 || st.Result.Limit != nil || len(st.Tables) < 2 ||
		rel.Subqueries(st.Exprs()...) != nil || expr.FreeIn(st.Exprs()...).Overlaps(root.Inputs[0].Out) ||
		slices.ContainsFunc(op.Calls, func(c *rel.Call) bool { return combiner(c) == nil }) {
		return nil, nil
	}
	key := rel.CommonLink(root.Inputs[0], op.Exprs(), st.Tables)
	if key == nil {
		return nil, nil
	}
	root = rel.New(&rel.Aggregate{Keys: []*expr.Expr{key}, Calls: op.Calls}, root.Inputs[0])
	partial = new(*st)
	partial.Root, partial.Result = root, rel.Result{Unordered: root, Key: []int{0}}
	partial.Outputs = []rel.Output{{Expr: key, Column: result.Column{Kind: key.Type.Kind, Key: true}}}
	for _, c := range op.Calls {
		partial.Outputs = append(partial.Outputs, rel.Output{
			Expr: expr.Column(c.Reg, c.Type, "", false), Column: result.Column{Kind: c.Type.Kind}})
	}
	return partial, op.Calls
}

// combiner returns the function that combines two partial results of a call, neither of which is
// NULL. It returns nil if there is none, or if the result would depend on the order.
func combiner(c *rel.Call) func(a, b value.Value) value.Value {
	switch {
	case c.Distinct != nil || c.Key != nil:
	case c.Name == "count":
		return func(a, b value.Value) value.Value { return value.NewBigInt(a.Int() + b.Int()) }
	case c.Name == "sum" && c.Type.Kind == value.Decimal:
		return func(a, b value.Value) value.Value { return decimal.Of(a).Add(decimal.Of(b)).Value() }
	case c.Name == "min" || c.Name == "max":
		domain, greatest := expr.DomainOf(c.Type), c.Name == "max"
		return func(a, b value.Value) value.Value {
			if domain.Compare(b, a) > 0 == greatest {
				return b
			}
			return a
		}
	}
	return nil
}

// total describes how the rows of partial are combined into the row of st.
func (x *execution) total(
	b *expr.Builder, st, partial *rel.Statement, calls []*rel.Call, l *liveProgram,
) *predicate.Total {
	p := x.newRowProgram(b, 0)
	project, regs := p.projection(l.add(x.Ctx, p, st.Exprs())), b.NumRegs()
	l.combine = func(s *rowScope, partials iter.Seq[[]value.Value]) ([]value.Value, error) {
		totals := make([]value.Value, regs)
		for i, c := range calls {
			total, add := &totals[c.Reg], combiner(c)
			if c.Name == "count" {
				*total = value.NewBigInt(0)
			}
			for row := range partials {
				if v := row[1+i]; total.IsNull() {
					*total = v
				} else if !v.IsNull() {
					*total = add(*total, v)
				}
			}
		}
		return project(s, nil, totals)
	}
	columns := x.columns(partial.Outputs)
	predicate.RenameDuplicates(columns) // as for the result's own
	return &predicate.Total{Columns: columns, Combine: l.combine.in(nil)}
}
