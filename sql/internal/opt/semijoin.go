package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// A semi-join can be driven from either side. As EXISTS, it probes the inner table for each
// outer row. As IN, it can supply the keys by which the outer table is searched. Conditions are
// first turned into IN where that may help, and back into EXISTS if the scan did not use them.

// toIn rewrites the condition EXISTS (SELECT ... WHERE y = x AND c) as x IN (SELECT y ... WHERE
// c), if an index finds few rows for c.
func (o *Optimizer) toIn(c *expr.Expr) *expr.Expr {
	if c.Op != expr.OpExists || o.opts.Locks || !o.may(expr.SemiJoins) {
		return c
	}
	t, filters, ok := singleTable(rel.PlanOf(c.Sub))
	if !ok {
		return c
	}
	parts := classify(filters, t.Regs())
	l := &parts.lookup
	if len(l.Keys) == 0 || len(parts.residual) > 0 || !expr.FreeIn(l.Probes...).SubsetOf(c.Sub.Free) ||
		o.choosePath(t, request{filters: parts.local}).keys > rowsPerValue {
		return c
	}
	rows := o.node(&rel.Filter{Conditions: parts.local}, o.node(&rel.Scan{Table: t}))
	return expr.New(expr.Expr{Op: expr.OpAny, Cmp: expr.Eq, Type: expr.Bool, Args: l.Probes,
		Sub: rel.NewSubquery(rows, l.Keys, l.Domains)})
}

// narrowPicks passes the filters that fix a column of t on to the subqueries that pick one of t's
// rows for each value of that column. Such a subquery then computes one group instead of all.
func (o *Optimizer) narrowPicks(t *rel.Table, filters []*expr.Expr) []*expr.Expr {
	narrowed := slices.Clone(filters)
	for i, c := range filters {
		p, ok := rel.PickOf(c, t)
		if !ok || c.Op != expr.OpAny || !o.may(expr.NarrowedPicks) || !o.frame.Tick() {
			continue
		}
		var conditions []*expr.Expr
		for _, f := range filters {
			for _, k := range constraintsOf(f, t) {
				if k.IsSingle() && !f.HasSubquery && slices.Contains(p.Groups, k.column) {
					conditions = append(conditions, rel.ReplaceColumn(f, t.Columns[k.column],
						p.Inner.Columns[k.column]))
				}
			}
		}
		if conditions != nil {
			changed, groups := *c, o.node(&rel.Filter{Conditions: conditions}, rel.PlanOf(c.Sub))
			changed.Sub = rel.NewSubquery(groups, c.Sub.Columns, c.Sub.Domains)
			narrowed[i] = expr.New(changed)
		}
	}
	return narrowed
}

// semiJoin rewrites the condition x IN (SELECT y ...) as EXISTS (SELECT ... WHERE y = x), if
// that can search an index or saves collecting all rows again for each outer row. NOT IN is
// rewritten only if no NULL is possible.
func (o *Optimizer) semiJoin(c *expr.Expr) *expr.Expr {
	if c.Op == expr.OpNot && c.NotNull && c.Args[0].Op == expr.OpAny {
		return expr.Not(o.semiJoin(c.Args[0]))
	}
	if c.Op != expr.OpAny || c.Cmp != expr.Eq || c.Volatile || c.Sub.Volatile ||
		!o.may(expr.SemiJoins) {
		return c
	}
	if o.semiJoins[c] == nil {
		o.semiJoins[c] = o.toExists(c)
	}
	return o.semiJoins[c]
}

func (o *Optimizer) toExists(c *expr.Expr) *expr.Expr {
	plan := rel.PlanOf(c.Sub)
	equalities := make([]*expr.Expr, len(c.Args))
	for i, column := range c.Sub.Columns {
		equalities[i] = expr.Comparison(expr.Eq, column, c.Args[i], c.Sub.Domains[i])
	}
	if len(c.Sub.Free) == 0 {
		t, filters, ok := singleTable(plan)
		if !ok || o.opts.Locks || !o.choosePath(t,
			request{filters: slices.Concat(filters, equalities)}).probes {
			return c
		}
	}
	sub := rel.NewSubquery(o.node(&rel.Filter{Conditions: equalities}, plan), nil, nil)
	return expr.New(expr.Expr{Op: expr.OpExists, Type: expr.Bool, NotNull: true, Sub: sub})
}
