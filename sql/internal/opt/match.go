package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// matchRows is the assumed number of rows that a word search finds. An equality on an index beats
// it, and a range does not.
const matchRows = 4 * rowsPerValue

var zeroScore = expr.Const(value.NewFloat(value.Float64, 0))

// searches reports whether e is a call of MATCH whose index can supply the rows of t.
func (o *Optimizer) searches(e *expr.Expr, t *rel.Table) bool {
	m := e.Match()
	return m != nil && m.Table == t.Number && e.Free.SubsetOf(t.Regs()) && !m.Index.Building &&
		o.opts.Usable(t, m.Index)
}

// requiresMatch reports whether a condition rejects all rows to which match gives the score 0.
func (o *Optimizer) requiresMatch(condition, match *expr.Expr) (rejects bool) {
	atZero := condition.Replace(func(e *expr.Expr) *expr.Expr {
		if e == match {
			return zeroScore
		}
		return nil
	})
	if atZero == condition || o.opts.Constant == nil {
		return false
	}
	return o.frame.Attempt(func() {
		v, known := o.opts.Constant(atZero)
		rejects = known && (v.IsNull() || !v.Bool())
	}) && rejects
}

// requiredMatch returns a call of MATCH that finds all rows of t that pass the filters, or nil.
func (o *Optimizer) requiredMatch(t *rel.Table, filters []*expr.Expr) (match *expr.Expr) {
	if !t.Stored().HasFullText() {
		return nil
	}
	for _, c := range filters {
		c.Walk(func(e *expr.Expr) bool {
			if match == nil && o.searches(e, t) && o.requiresMatch(c, e) {
				match = e
			}
			return match == nil && o.frame.Tick()
		})
	}
	return match
}

// accessByMatch reads the rows that a search finds, in the order of the primary key.
func accessByMatch(t *rel.Table, match *expr.Expr, req request) access {
	p := primaryPath(t.Stored())
	a := access{scan: rel.Scan{Table: t, KeyColumns: p.columns, Match: match}, keys: matchRows,
		rows: matchRows * selectivity(req.filters), seeks: 1}
	a.sorted, a.scan.Reverse, _ = p.provides(t, fixedColumns(t, req.filters), req.order, 0)
	return a
}

// leadingScore returns the call of MATCH by which a request wants the best rows first, if the
// input of the projection that defines it only filters a table.
func leadingScore(req request, definitions map[int]*expr.Expr, input *rel.Node) *expr.Expr {
	if len(req.order) == 0 || !req.order[0].Desc || req.limit == 0 || req.groupTerms > 0 ||
		req.repeated {
		return nil
	}
	if _, ok := input.Op.(*rel.Filter); ok {
		input = input.Inputs[0]
	}
	score := definitions[req.order[0].Expr.Index]
	if _, ok := input.Op.(*rel.Scan); !ok || score == nil || score.Match() == nil {
		return nil
	}
	return score
}

// scanByScore plans to read a table in descending order of req.score, so that a LIMIT reads only
// the best rows. others are the accesses without that order. It returns nil if they are better.
func (o *Optimizer) scanByScore(t *rel.Table, others []access, req request) candidates {
	narrow := others[0].keys < matchRows
	if narrow && (others[0].scan.Point || !o.keepsRivals()) || !o.searches(req.score, t) {
		return nil
	}
	list := o.scansBy(slices.DeleteFunc(others, func(a access) bool {
		return a.scan.Ranges == nil && a.keys >= matchRows
	}), req)
	if narrow {
		return append(list, o.bestMatchesFirst(t, req))
	}
	return slices.Insert(list, 0, o.bestMatchesFirst(t, req))
}

func (o *Optimizer) bestMatchesFirst(t *rel.Table, req request) planned {
	a := accessByMatch(t, req.score, request{})
	a.scan.ByScore, a.sorted = true, 1
	p := o.scanBy(a, req)
	if slices.ContainsFunc(req.filters, func(c *expr.Expr) bool {
		return o.requiresMatch(c, req.score)
	}) {
		return p
	}
	unmatched := expr.Comparison(expr.Eq, req.score, zeroScore, expr.FloatDomain)
	rest := request{filters: append(slices.Clone(req.filters), unmatched), need: req.need}
	if t.Def.Bare == nil { // like the matches that tie
		rest.order, rest.orderCost, rest.keyOrder = rel.Ascending(t.Key()), sortCost, true
	}
	p.node = o.node(&rel.SetOp{}, p.node, o.scanBy(o.choosePath(t, rest), rest).node)
	return p
}
