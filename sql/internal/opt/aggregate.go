package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

func (o *Optimizer) aggregate(n *rel.Node, op *rel.Aggregate, req request) candidates {
	below := readingOnly(n, op.Keys)
	if len(op.Keys) == 0 || op.Rollup != nil {
		below = never
	}
	above := req.split(below)
	input, agg := n.Inputs[0], *op
	agg.Calls = usedCalls(op.Calls, req.need)
	sub := request{filters: req.filters, need: req.need.Union(expr.FreeIn(agg.Exprs()...)),
		repeated: req.repeated}

	var list candidates
	var order []rel.Order
	if op.Rollup != nil {
		list = o.candidates(o.node(&rel.Sort{OrderBy: rel.Ascending(op.Keys)}, input), sub)
	} else {
		order, sub.limit = o.groupOrder(input, op.Keys, &agg, req)
		if list = o.extremes(input, &agg, order, sub); list == nil {
			sub.order, sub.orderCost, sub.limit = order, hashCost, sub.limit*rowsPerGroup
			list = o.candidates(input, sub)
		}
	}
	return list.each(func(p planned) planned {
		physical := agg
		physical.Streaming = p.skips || p.sorted >= len(order)
		physical.Carry = carried(p.node, req.need.Union(expr.FreeIn(op.Keys...)))
		// A hash table returns its groups in the order in which they first occurred.
		p.sorted, p.skips, p.ties = min(p.sorted, commonTerms(req.order, order)), false, nil
		return o.filter(o.over(p, &physical), above)
	})
}

// groupOrder returns an order of the keys that makes the rows of each group adjacent. It is
// the requested order as far as possible, or else that of an index. limit is the number of
// groups that will be read in that order, or 0.
func (o *Optimizer) groupOrder(
	input *rel.Node, keys []*expr.Expr, agg *rel.Aggregate, req request,
) (order []rel.Order, limit float64) {
	if len(keys) == 0 {
		return nil, 0
	}
	terms := make([]rel.Order, len(keys))
	for i, key := range keys {
		terms[i] = rel.GroupTerm(key)
	}
	rest, desc := byRegister(terms), false
	take := func(reg int) bool {
		found := len(rest[reg]) > 0
		if found {
			rest[reg][0].Desc = desc
			order, rest[reg] = append(order, rest[reg][0]), rest[reg][1:]
		}
		return found
	}
	if limit = req.limit; limit > 0 {
		for _, term := range req.order {
			if desc = term.Desc; !take(term.Expr.Index) {
				if len(order) < len(terms) {
					limit, order, rest = 0, nil, byRegister(terms)
				}
				break
			}
		}
	}
	if len(order) == 0 {
		desc = agg != nil && len(agg.Calls) == 1 && agg.Calls[0].Name == "max"
	}
	if t, filters, ok := singleTable(input); ok && len(order) == 0 {
		for _, reg := range o.groupingIndex(t, slices.Concat(filters, req.filters), terms) {
			take(reg)
		}
	}
	for _, term := range terms {
		take(term.Expr.Index)
	}
	return order, limit
}

func byRegister(terms []rel.Order) map[int][]rel.Order {
	groups := make(map[int][]rel.Order, len(terms))
	for _, term := range terms {
		groups[term.Expr.Index] = append(groups[term.Expr.Index], term)
	}
	return groups
}

// groupingIndex returns the registers of the keys in the order in which an index has them,
// apart from columns that the filters fix. It returns nil if there is no such index.
func (o *Optimizer) groupingIndex(t *rel.Table, filters []*expr.Expr, keys []rel.Order) []int {
	wanted, fixed := expr.FreeIn(rel.OrderExprs(keys)...), fixedColumns(t, filters)
	for _, p := range o.paths(t) {
		var regs []int
		for _, c := range p.columns {
			if reg := t.FirstStored() + c; wanted.Has(reg) {
				regs = append(regs, reg)
			} else if !slices.Contains(fixed, c) {
				break
			}
		}
		if len(expr.SetOf(regs...)) == len(wanted) {
			return regs
		}
	}
	return nil
}

// maxSeeks bounds the MIN and MAX calls that are each answered by their own seeks.
const maxSeeks = 4

// extremes plans the input of an aggregation that has only MIN and MAX of columns, or no calls
// at all. If indexes allow, it reads just the row with each extreme of each group. The
// aggregation itself stays the same, since it finds the same extremes among fewer rows.
// It returns nil if no candidate can skip rows.
func (o *Optimizer) extremes(
	input *rel.Node, agg *rel.Aggregate, groups []rel.Order, req request,
) candidates {
	_, _, single := singleTable(input)
	if !single || len(agg.Calls) > maxSeeks || o.opts.Locks || !o.may(expr.GroupSeeks) {
		return nil
	}
	if len(agg.Calls) == 0 {
		req.order, req.groupTerms = groups, len(groups)
		return o.candidates(input, req).ifAnySkips()
	}
	var branches []*rel.Node
	var p planned
	for _, call := range agg.Calls {
		if call.Name != "min" && call.Name != "max" || call.Args[0].Op != expr.OpColumn ||
			call.Key != nil && call.Key.KeyedColumn() == nil {
			return nil
		}
		list := o.extreme(input, call.Args[0], call.Name == "max", groups, req)
		if list == nil || len(agg.Calls) == 1 {
			return list
		}
		p = o.choose(list, req.need)
		branches = append(branches, p.node)
	}
	return candidates{{node: o.node(&rel.SetOp{}, branches...), probes: p.probes}}
}

func (list candidates) ifAnySkips() candidates {
	if slices.ContainsFunc(list, func(p planned) bool { return p.skips }) {
		return list
	}
	return nil
}

// extreme plans the rows that have the least or greatest value of a column in each group.
func (o *Optimizer) extreme(
	input *rel.Node, column *expr.Expr, greatest bool, groups []rel.Order, req request,
) candidates {
	last := rel.Order{Expr: column, Desc: greatest, ByKey: column.Type.Folded()}
	if len(groups) == 0 {
		req.order, req.limit = []rel.Order{last}, 1
		if !column.NotNull {
			req.filters = append(slices.Clip(req.filters), expr.Not(expr.IsNull(column)))
		}
		return o.candidates(input, req).each(func(p planned) planned {
			if p.skips = p.sorted == 1; p.skips {
				return o.firstRow(p)
			}
			return p
		}).ifAnySkips()
	}
	opposed := groups[0].Desc != greatest
	if !greatest && !column.NotNull || opposed && req.limit > 0 { // NULL sorts first
		return nil
	}
	req.order, req.groupTerms = append(slices.Clone(groups), last), len(groups)
	for i := range req.order {
		req.order[i].Desc = greatest
	}
	return o.candidates(input, req).each(func(p planned) planned {
		p.sorted = min(p.sorted, commonTerms(groups, req.order))
		return p
	}).ifAnySkips()
}

// isComputed reports whether a grouping key is neither a column nor the key of a folded one.
func isComputed(key *expr.Expr) bool { return rel.GroupTerm(key).Expr.Op != expr.OpColumn }

func (o *Optimizer) distinct(n *rel.Node, op *rel.Distinct, req request) candidates {
	above := req.split(readingOnly(n, op.Keys))
	input, wanted := n.Inputs[0], req.order
	req.need, req.keyOrder, req.groupTerms = req.need.Union(expr.FreeIn(op.Keys...)), false, 0
	if !slices.ContainsFunc(op.Keys, isComputed) {
		sub := request{filters: req.filters, need: req.need, repeated: req.repeated}
		var order []rel.Order
		rows := input
		if sort, ok := input.Op.(*rel.Sort); ok && sort.Implicit {
			rows = input.Inputs[0]
		}
		order, sub.limit = o.groupOrder(rows, op.Keys, nil, req)
		if list := o.extremes(rows, &rel.Aggregate{}, order, sub); list != nil {
			return list.each(func(p planned) planned {
				if !p.skips {
					p = o.over(p, op)
				}
				p.sorted, p.skips, p.ties = min(p.sorted, commonTerms(wanted, order)), false, nil
				return o.filter(p, above)
			})
		}
	}
	req.limit *= rowsPerGroup
	return o.candidates(input, req).each(func(p planned) planned {
		p.ties = nil
		return o.filter(o.over(p, op), above)
	})
}
