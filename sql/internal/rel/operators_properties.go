package rel

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Exprs implements Op.
func (f *Filter) Exprs() []*expr.Expr { return f.Conditions }

// Exprs implements Op.
func (p *Project) Exprs() (list []*expr.Expr) {
	for _, item := range p.Items {
		list = append(list, item.Expr)
	}
	return list
}

// Exprs implements Op.
func (*Choice) Exprs() []*expr.Expr { return nil }

// Exprs implements Op.
func (*Derived) Exprs() []*expr.Expr { return nil }

// Exprs implements Op.
func (j *Join) Exprs() []*expr.Expr { return j.On }

// Exprs implements Op.
func (h *HashLookup) Exprs() []*expr.Expr { return slices.Concat(h.Keys, h.Probes) }

// Exprs implements Op.
func (a *Aggregate) Exprs() []*expr.Expr { return slices.Concat(a.Keys, callExprs(a.Calls)) }

// Exprs implements Op.
func (w *Window) Exprs() []*expr.Expr {
	return slices.Concat(w.Partition, OrderExprs(w.OrderBy), callExprs(w.Calls))
}

// Exprs implements Op.
func (s *Sort) Exprs() []*expr.Expr { return OrderExprs(s.OrderBy) }

// Exprs implements Op.
func (l *Limit) Exprs() []*expr.Expr { return []*expr.Expr{l.Count, l.Offset} }

// Exprs implements Op.
func (d *Distinct) Exprs() []*expr.Expr { return d.Keys }

// Exprs implements Op.
func (s *SetOp) Exprs() []*expr.Expr { return append(slices.Concat(s.Columns...), s.Keys...) }

// Exprs implements Op.
func (v *Values) Exprs() []*expr.Expr { return slices.Concat(v.Rows...) }

// Exprs implements Op.
func (e *Elements) Exprs() []*expr.Expr { return []*expr.Expr{e.Array} }

// Exprs implements Op.
func (*CTEScan) Exprs() []*expr.Expr { return nil }

// Exprs implements Op.
func (t *JSONTable) Exprs() []*expr.Expr { return []*expr.Expr{t.Doc} }

// Exprs implements Op.
func (s *Scan) Exprs() []*expr.Expr {
	list := slices.Clone(s.Filters)
	if s.Match != nil {
		list = append(list, s.Match)
	}
	if s.Nearest != nil {
		list = append(list, s.Nearest.Query)
	}
	for _, r := range s.Ranges {
		for _, c := range slices.Concat(r...) {
			list = append(list, c.Condition)
		}
	}
	return list
}

// OrderExprs returns the expressions of a sort order.
func OrderExprs(order []Order) (list []*expr.Expr) {
	for _, o := range order {
		list = append(list, o.Expr)
	}
	return list
}

func callExprs(calls []*Call) (list []*expr.Expr) {
	for _, c := range calls {
		start, end := c.Frame.Start, c.Frame.End
		list = append(list, slices.Concat(c.Args, c.Distinct, OrderExprs(c.OrderBy), []*expr.Expr{
			c.Key, c.Separator, start.Offset, start.Key, start.Reach, end.Offset, end.Key, end.Reach})...)
	}
	return list
}

func callRegs(calls []*Call) (regs []int) {
	for _, c := range calls {
		regs = append(regs, c.Reg)
	}
	return regs
}

func (p *Project) outputs() (regs []int, transparent bool) {
	for _, item := range p.Items {
		regs = append(regs, item.Reg)
	}
	return regs, true
}

func (a *Aggregate) outputs() ([]int, bool) {
	if a.Rollup != nil {
		return append(callRegs(a.Calls), a.Level), true
	}
	return callRegs(a.Calls), true
}

func (s *Scan) outputs() ([]int, bool)      { return s.Table.Regs(), false }
func (*Filter) outputs() ([]int, bool)      { return nil, true }
func (d *Derived) outputs() ([]int, bool)   { return d.Regs, false }
func (*Join) outputs() ([]int, bool)        { return nil, true }
func (*HashLookup) outputs() ([]int, bool)  { return nil, true }
func (w *Window) outputs() ([]int, bool)    { return callRegs(w.Calls), true }
func (*Choice) outputs() ([]int, bool)      { return nil, true }
func (*Sort) outputs() ([]int, bool)        { return nil, true }
func (*Limit) outputs() ([]int, bool)       { return nil, true }
func (*Distinct) outputs() ([]int, bool)    { return nil, true }
func (s *SetOp) outputs() ([]int, bool)     { return s.Regs, s.Columns == nil }
func (v *Values) outputs() ([]int, bool)    { return v.Regs, false }
func (e *Elements) outputs() ([]int, bool)  { return e.Regs, false }
func (s *CTEScan) outputs() ([]int, bool)   { return s.Regs, false }
func (t *JSONTable) outputs() ([]int, bool) { return t.Regs, false }

// Expr returns the call as an expression that can be formatted, but not evaluated.
func (c *Call) Expr() *expr.Expr {
	args := c.Args
	if args == nil && c.Name == "count" {
		args = []*expr.Expr{{Op: expr.OpColumn, Name: "*"}}
	}
	return expr.Call(&expr.Func{Name: c.Name, Distinct: c.Distinct != nil}, c.Type, args...)
}

// Ascending returns the ascending order by some columns.
func Ascending(columns []*expr.Expr) []Order {
	order := make([]Order, len(columns))
	for i, c := range columns {
		order[i].Expr = c
	}
	return order
}

// GroupTerm returns the ascending order that makes the rows with equal values of a grouping key
// adjacent. For the key of a folded column it names that column, so that a scan can provide it.
func GroupTerm(key *expr.Expr) Order {
	if column := cmp.Or(key.Source, key).KeyedColumn(); column != nil {
		return Order{Expr: column, ByKey: true}
	}
	return Order{Expr: key}
}
