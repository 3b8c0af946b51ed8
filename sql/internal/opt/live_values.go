package opt

import (
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// RequiredValues returns, for each of a query's tables, the constants that a row must have in some
// columns to affect the result, by position. Adding or removing any other rows changes nothing. The
// values are those of a [rel.Constraint].
//
// It works from the top down. At each operator, it knows values that a row must have to matter to
// the operators above. It adds those that all of the operator's own rows have, follows equalities
// between columns, and passes the values on to the inputs and subqueries. That is sound because:
//
//   - An equality is never true for NULL. If a LEFT JOIN loses a match that lacks a value, the row
//     of NULLs that replaces it lacks the value too.
//   - The conditions of a LEFT JOIN or a subquery say nothing about the rows outside it, except for
//     an EXISTS or IN that those rows must pass.
//   - Where rows affect each other, as under a LIMIT, only the values of the grouping keys and of
//     enclosing queries are passed on.
//
// Tables in a CTE, or in a subquery that is used twice, get no values.
func RequiredValues(st *rel.Statement) map[*rel.Table]map[int]*expr.Expr {
	a := valueAnalysis{tables: st.Tables, seen: make(map[*expr.Subquery]bool),
		required: make(map[*rel.Table]map[int]*expr.Expr)}
	r := &st.Result
	known := a.enter(r.Unordered, nil, nil)
	a.subqueries(append(st.Exprs(), rel.OrderExprs(r.OrderBy)...), known)
	return a.required
}

// registerValues maps registers to the constants that they must equal.
type registerValues map[int]*expr.Expr

type valueAnalysis struct {
	tables   []*rel.Table
	seen     map[*expr.Subquery]bool
	required map[*rel.Table]map[int]*expr.Expr
}

// enter visits n, whose rows matter only if they have the known values and meet the conditions. It
// returns all values that follow for those rows.
func (a *valueAnalysis) enter(
	n *rel.Node, known registerValues, conditions []*expr.Expr,
) registerValues {
	implied := impliedConditions{seen: make(map[*expr.Subquery]bool)}
	implied.add(conditions)
	implied.addNode(n)
	known = a.propagate(known, implied.list)
	a.visit(n, known)
	return known
}

func (a *valueAnalysis) visit(n *rel.Node, known registerValues) {
	switch op := n.Op.(type) {
	case *rel.Scan:
		a.record(op.Table, known)
	case *rel.Filter, *rel.Project, *rel.Sort, *rel.Derived:
		a.visit(n.Inputs[0], known)
	case *rel.Join:
		switch op.Kind {
		case rel.InnerJoin:
			a.visit(n.Inputs[0], known)
			a.visit(n.Inputs[1], known)
		case rel.LeftJoin:
			a.visit(n.Inputs[0], known)
			known = a.enter(n.Inputs[1], known, op.On)
		default:
			known = a.enterInputs(n, known)
		}
	default:
		known = a.enterInputs(n, known)
	}
	a.subqueries(n.Op.Exprs(), known)
}

// enterInputs visits the inputs of an operator whose rows affect each other, and returns the values
// that it has passed on.
func (a *valueAnalysis) enterInputs(n *rel.Node, known registerValues) registerValues {
	var keys []*expr.Expr
	switch op := n.Op.(type) {
	case *rel.Aggregate:
		if op.Rollup == nil {
			keys = op.Keys
		}
	case *rel.Window:
		keys = op.Partition
	case *rel.Distinct:
		keys = op.Keys
	}
	known = maps.Clone(known)
	maps.DeleteFunc(known, func(reg int, _ *expr.Expr) bool {
		return !n.Free.Has(reg) && !slices.ContainsFunc(keys, func(key *expr.Expr) bool {
			return key.Op == expr.OpColumn && key.Index == reg
		})
	})
	for _, in := range n.Inputs {
		a.enter(in, known, nil)
	}
	return known
}

func (a *valueAnalysis) subqueries(exprs []*expr.Expr, known registerValues) {
	for _, e := range exprs {
		for _, sub := range rel.Subqueries(e) {
			if !a.seen[sub] {
				a.seen[sub] = true
				a.enter(rel.PlanOf(sub), known, nil)
				continue
			}
			rel.PlanOf(sub).Walk(func(n *rel.Node) {
				if scan, ok := n.Op.(*rel.Scan); ok {
					a.required[scan.Table] = nil
				}
			})
		}
	}
}

func (a *valueAnalysis) record(t *rel.Table, known registerValues) {
	if _, repeated := a.required[t]; repeated || t.Def.Bare != nil {
		a.required[t] = nil
		return
	}
	a.required[t] = make(map[int]*expr.Expr)
	for column := range t.Def.Columns {
		if v := known[t.First()+column]; v != nil {
			a.required[t][column] = v
		}
	}
}

// propagate returns known together with the values that follow from it and the conditions.
func (a *valueAnalysis) propagate(known registerValues, conditions []*expr.Expr) registerValues {
	values := make(registerValues, len(known))
	maps.Copy(values, known)
	equals := make(map[int][]int)
	for _, c := range conditions {
		if x, y, ok := equatedColumns(c); ok {
			equals[x], equals[y] = append(equals[x], y), append(equals[y], x)
		} else if reg, v := a.constantOf(c); v != nil {
			values[reg] = v
		}
	}
	for queue := slices.Sorted(maps.Keys(values)); len(queue) > 0; queue = queue[1:] {
		for _, reg := range equals[queue[0]] {
			if values[reg] == nil {
				values[reg], queue = values[queue[0]], append(queue, reg)
			}
		}
	}
	return values
}

// constantOf returns the register of a table's column and the constant that a condition requires it
// to equal, or nil.
func (a *valueAnalysis) constantOf(c *expr.Expr) (reg int, v *expr.Expr) {
	for _, t := range a.tables {
		if !readsTable(c.Free, t) {
			continue
		}
		for _, k := range constraintsOf(c, t) {
			if k.IsSingle() && k.Cmp == expr.Eq && k.Values[0].IsConstant() {
				return t.FirstStored() + k.column, k.Values[0]
			}
		}
	}
	return 0, nil
}

// equatedColumns returns the registers of two columns that a condition equates, if a search for one
// value finds the same rows in both.
func equatedColumns(c *expr.Expr) (x, y int, ok bool) {
	if !isEquality(c) {
		return 0, 0, false
	}
	if a, b := c.Args[0].KeyedColumn(), c.Args[1].KeyedColumn(); a != nil && b != nil {
		return a.Index, b.Index, a.Type.Kind == b.Type.Kind
	}
	a, b := c.Args[0], c.Args[1]
	exact := func(e *expr.Expr) bool { return e.Op == expr.OpColumn && !e.Type.Folded() }
	signed := func(t expr.Type) bool { return t.Kind >= value.Int8 && t.Kind <= value.Int64 }
	return a.Index, b.Index,
		exact(a) && exact(b) && (a.Type.Kind == b.Type.Kind || signed(a.Type) && signed(b.Type))
}

// impliedConditions collects conditions that all of some rows meet. Those from an EXISTS or IN hold
// together with at least one row of the subquery.
type impliedConditions struct {
	list []*expr.Expr
	seen map[*expr.Subquery]bool
}

func (m *impliedConditions) add(conditions []*expr.Expr) {
	for _, c := range conditions {
		switch {
		case c.Op == expr.OpAnd:
			m.add(c.Args)
		case c.Op != expr.OpExists && (c.Op != expr.OpAny || c.Cmp != expr.Eq):
			m.list = append(m.list, c)
		case !m.seen[c.Sub]:
			m.seen[c.Sub] = true
			m.addNode(rel.PlanOf(c.Sub))
			for i, arg := range c.Args {
				m.list = append(m.list, expr.Comparison(expr.Eq, arg, c.Sub.Columns[i], c.Sub.Domains[i]))
			}
		}
	}
}

// addNode adds the conditions that all rows of n meet.
func (m *impliedConditions) addNode(n *rel.Node) {
	switch op := n.Op.(type) {
	case *rel.Filter:
		m.add(op.Conditions)
		m.addNode(n.Inputs[0])
	case *rel.Project, *rel.Sort, *rel.Derived, *rel.Limit, *rel.Distinct, *rel.Window:
		m.addNode(n.Inputs[0])
	case *rel.Aggregate:
		if len(op.Keys) > 0 && op.Rollup == nil { // otherwise it has a row even without any input
			m.addNode(n.Inputs[0])
		}
	case *rel.Join:
		if op.Kind == rel.InnerJoin {
			m.add(op.On)
			m.addNode(n.Inputs[1])
		}
		if op.Kind != rel.FullJoin {
			m.addNode(n.Inputs[0])
		}
	}
}
