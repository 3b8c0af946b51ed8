package engine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// liveBound is a condition of the outermost query that compares a route's column with an argument,
// such as "m.id >= 7". It keeps or removes all result rows with one key of that route, and changes
// nothing else. Queries that differ only in such arguments therefore have the same rows for a key
// that is within the bounds of both.
type liveBound struct {
	condition *expr.Expr
	column    *expr.Expr
	arg       int
	holds     func(column []value.Value) (bool, error)
}

// position returns the index of the bound's column in a route, or -1.
func (b *liveBound) position(r route) int {
	return slices.IndexFunc(r, func(o rel.Order) bool {
		return !o.ByKey && o.Expr.Index == b.column.Index
	})
}

// planFamily sets the fields of q.Sharing that describe the bounds of a re-evaluated query.
func (x *execution) planFamily(
	b *expr.Builder, st *rel.Statement, q *predicate.Query, l *liveProgram,
) {
	r := q.Rerun
	if r.Incremental == nil || r.Incremental.Total != nil || r.Reads != nil || r.Members != nil {
		return
	}
	effects, list, numbers := routes(st)
	if slices.Contains(numbers, -1) {
		return
	}
	// The results of a family must be woken by the same changes, so such values are not bounds.
	wokenByValue := slices.ContainsFunc(r.Incremental.Sources, func(s predicate.Source) bool {
		return len(s.Equal) > 0
	})
	var bounds []liveBound
	conditions := rowConditions(st.Result.Unordered)
	for _, c := range conditions[:min(len(conditions), maxConditions)] {
		bound, ok := asBound(c)
		if !ok || wokenByValue && c.Cmp == expr.Eq {
			continue
		}
		// The keys of the table's own changes must replace the condition as a filter.
		table := slices.IndexFunc(st.Tables, func(t *rel.Table) bool {
			return t.Regs().Has(bound.column.Index)
		})
		if table < 0 || bound.position(list[numbers[table]]) < 0 || !x.usedOnce(st, bound.arg) {
			continue
		}
		bound.holds = x.newRowProgram(b, bound.column.Index).condition([]*expr.Expr{c}).in(nil)
		bounds = append(bounds, bound)
		if !slices.Contains(q.Sharing.Bounded, bound.column.Name) {
			q.Sharing.Bounded = append(q.Sharing.Bounded, bound.column.Name)
		}
	}
	if bounds == nil {
		return
	}
	q.Sharing.Family = x.familyText(st, q, bounds)
	q.Sharing.Locate = func(route int, key []value.Value) liveshare.Location {
		return locateKey(bounds, list[route], key)
	}
	q.Sharing.Match = make([]func([]value.Value) (bool, error), len(effects))
	for i, e := range effects {
		others := slices.DeleteFunc(slices.Clone(e.Conditions), func(c *expr.Expr) bool {
			return slices.ContainsFunc(bounds, func(bound liveBound) bool { return bound.condition == c })
		})
		l.unbounded = append(l.unbounded, x.sourceFilter(b, e.Table, others, l))
		q.Sharing.Match[i] = l.unbounded[i].in(nil)
	}
}

// maxConditions limits the conditions that are examined, each with a pass over the statement.
const maxConditions = 32

// rowConditions returns conditions that would have the same effect if they were applied to the
// rows that n returns.
func rowConditions(n *rel.Node) []*expr.Expr {
	switch op := n.Op.(type) {
	case *rel.Filter:
		return slices.Concat(op.Conditions, rowConditions(n.Inputs[0]))
	case *rel.Project, *rel.Sort:
		return rowConditions(n.Inputs[0])
	case *rel.Aggregate:
		keys := expr.FreeIn(slices.DeleteFunc(slices.Clone(op.Keys), func(key *expr.Expr) bool {
			return key.Op != expr.OpColumn || rel.GroupTerm(key).ByKey
		})...)
		return slices.DeleteFunc(rowConditions(n.Inputs[0]), func(c *expr.Expr) bool {
			return op.Rollup != nil || !c.Free.SubsetOf(keys)
		})
	}
	return nil
}

// asBound recognizes a comparison of a column with an argument, which is never true for NULL.
func asBound(c *expr.Expr) (liveBound, bool) {
	if c.Op != expr.OpCompare || c.Cmp == expr.NullSafeEq {
		return liveBound{}, false
	}
	for i, side := range c.Args {
		column, _ := side.IndexOperand(c.Cmp)
		arg := c.Args[1-i]
		for arg.Op == expr.OpCast {
			arg = arg.Args[0]
		}
		// A key may come from another table's column, where an ENUM has other positions.
		if column.Op == expr.OpColumn && arg.Op == expr.OpArg && column.Type.Kind != value.Enum {
			return liveBound{condition: c, column: column, arg: arg.Index}, true
		}
	}
	return liveBound{}, false
}

// usedOnce reports whether an argument occurs only once, both in the text and in the bound
// statement. An alias can repeat it in the latter, and binding can turn it into a constant.
func (x *execution) usedOnce(st *rel.Statement, arg int) bool {
	written, uses := 0, 0
	for word := range strings.FieldsSeq(x.text.Shape) {
		if n, _ := strconv.Atoi(word[1:]); word[0] == '$' && n == arg+1 {
			written++
		}
	}
	var count func(e *expr.Expr) bool
	count = func(e *expr.Expr) bool {
		switch {
		case e == nil:
			return false
		case e.Op == expr.OpArg && e.Index == arg:
			uses++
		case e.Sub != nil:
			for _, column := range e.Sub.Columns {
				column.Walk(count)
			}
		}
		return true
	}
	rel.New(&rel.Filter{Conditions: st.Exprs()}, st.Root).Walk(func(n *rel.Node) {
		for _, e := range n.Op.Exprs() {
			e.Walk(count)
		}
	})
	return written <= 1 && uses == 1
}

// familyText encodes everything that a query's rows depend on, except for the values of its bounds.
func (x *execution) familyText(st *rel.Statement, q *predicate.Query, bounds []liveBound) string {
	text := fmt.Appendf(nil, "%q %q %t %q", x.text.Shape, idParams(x.Env.Params), x.Env.JSONParams,
		viewComments(st))
	for _, t := range st.Tables {
		text = fmt.Appendf(text, " %v.%v", t.Def.ID, t.Def.Version)
	}
	for _, c := range q.Columns {
		text = strconv.AppendQuote(text, c.Name)
	}
	for i, arg := range x.Args {
		if slices.ContainsFunc(bounds, func(b liveBound) bool { return b.arg == i }) {
			text = append(text, '?')
		} else {
			text = serde.AppendValue(append(text, '='), arg)
		}
	}
	return string(text) + x.sessionComment(st)
}

// locateKey implements liveshare.Plan.Locate.
func locateKey(bounds []liveBound, r route, key []value.Value) liveshare.Location {
	location := liveshare.Inside
	for _, bound := range bounds {
		at := bound.position(r)
		if at < 0 {
			location = liveshare.Unknown
			continue
		}
		if key[at].IsNull() {
			return liveshare.Outside
		}
		if holds, err := bound.holds(key[at : at+1]); err != nil {
			location = liveshare.Unknown
		} else if !holds {
			return liveshare.Outside
		}
	}
	return location
}
