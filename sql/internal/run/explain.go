package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// explainer turns a physical plan into steps.
type explainer struct {
	c           *Compiler
	x           *Execution
	redacted    bool // values are shown as ?, and x has neither arguments nor tables
	steps       []result.Step
	bytes       int // of the steps
	suggestions []string
	shown       map[any]bool // subqueries and CTEs
}

// Explain describes a query that c has compiled, together with the subqueries in its outputs.
// With Options.Analyze, x must have run it. Errors go to x.
func (c *Compiler) Explain(x *Execution, q *Query, outputs []*expr.Expr) []result.Step {
	e := &explainer{c: c, x: x, shown: make(map[any]bool)}
	return e.explain(q.Node, outputs)
}

func (e *explainer) explain(root *rel.Node, outputs []*expr.Expr) []result.Step {
	e.node(root, 0)
	e.subqueries(outputs, 0)
	for _, s := range e.suggestions {
		e.steps = append(e.steps, result.Step{Text: s})
	}
	return e.steps
}

func (e *explainer) add(step result.Step, depth int) {
	step.Depth = depth
	size := len(step.Text) + 2*depth
	if e.bytes += size; !e.redacted {
		e.x.Grow(size)
	}
	e.steps = append(e.steps, step)
}

func (e *explainer) node(n *rel.Node, depth int) {
	if !e.x.Tick() || e.redacted && e.bytes > MaxRedactedPlan {
		return
	}
	var step result.Step
	if op, ok := n.Op.(*rel.Scan); ok {
		step = e.scan(op)
	} else {
		step.Text = e.describe(n)
	}
	if e.c.opts.Analyze {
		step.Text += e.x.stats[n].String()
	}
	e.add(step, depth)
	switch op := n.Op.(type) {
	case *rel.Choice:
		e.choice(n, depth+1)
		return
	case *rel.Scan:
		if e.redacted {
			break
		}
		cold, ok, err := e.c.scans[n].ColdStep(&e.x.Frame, &e.x.Sources[op.Table.Number])
		if e.x.Fail(err); ok {
			e.add(cold, depth+1)
		}
	case *rel.CTEScan:
		if compiled := e.c.ctes[op.CTE]; !e.shown[compiled] {
			e.shown[compiled] = true
			if e.node(compiled.body.Node, depth+1); compiled.step != nil {
				e.add(result.Step{Text: "Repeated until no rows are added"}, depth+1)
				e.node(compiled.step.Node, depth+2)
			}
		}
	}
	inputs := n.Inputs
	if _, ok := n.Op.(*rel.HashLookup); ok { // in the order in which they run
		inputs = slices.Clone(inputs)
		slices.Reverse(inputs)
	}
	for _, in := range inputs {
		e.node(in, depth+1)
	}
	e.subqueries(n.Op.Exprs(), depth+1)
}

func (e *explainer) subqueries(exprs []*expr.Expr, depth int) {
	for _, def := range rel.Subqueries(exprs...) {
		if s := e.c.subqueries[def]; s != nil && !e.shown[s] {
			e.shown[s] = true
			text := "Subquery, once"
			if len(def.Free) > 0 {
				text = "Subquery, for each row"
			}
			e.add(result.Step{Text: text}, depth)
			e.node(s.query.Node, depth+1)
		}
	}
}

func (e *explainer) list(exprs []*expr.Expr, sep string) string {
	if e.redacted {
		return expr.FormatRedacted(exprs, sep)
	}
	return expr.FormatAll(exprs, sep, e.x.Args)
}

func (e *explainer) format(one *expr.Expr) string { return e.list([]*expr.Expr{one}, "") }

func (e *explainer) order(order []rel.Order) string {
	terms := make([]string, len(order))
	for i, o := range order {
		if terms[i] = e.format(o.Expr); o.Desc {
			terms[i] += " DESC"
		}
	}
	return strings.Join(terms, ", ")
}

func (e *explainer) calls(calls []*rel.Call) string {
	if len(calls) == 0 {
		return ""
	}
	exprs := make([]*expr.Expr, len(calls))
	for i, call := range calls {
		exprs[i] = call.Expr()
	}
	return ": " + e.list(exprs, ", ")
}

func (e *explainer) describe(n *rel.Node) string {
	switch op := n.Op.(type) {
	case *rel.Filter:
		return "Filter: " + e.list(op.Conditions, " AND ")
	case *rel.Project:
		return "Compute: " + e.list(op.Exprs(), ", ")
	case *rel.Derived:
		return "Derived table " + op.Name
	case *rel.Join:
		return map[rel.JoinKind]string{rel.InnerJoin: "Join", rel.LeftJoin: "Left join",
			rel.AntiJoin: "Anti-join"}[op.Kind]
	case *rel.HashLookup:
		return e.lookup(op, len(n.Inputs) > 1)
	case *rel.Aggregate:
		return e.aggregate(op)
	case *rel.Window:
		return "Window" + e.calls(op.Calls)
	case *rel.Sort:
		if op.Top != nil {
			return "Top rows: " + e.order(op.OrderBy)
		}
		return "Sort: " + e.order(op.OrderBy)
	case *rel.Limit:
		if e.redacted {
			return "Limit: ?"
		}
		var c Compiler
		limit, f := c.rowRange(op), e.x.Fork()
		f.Allocate(c.Layout)
		count, offset := limit.eval(f)
		e.x.Fail(f.Err())
		return result.LimitText(count, offset)
	case *rel.Choice:
		return fmt.Sprintf("Cheapest of %d plans", len(n.Inputs))
	case *rel.Distinct:
		return "Distinct"
	case *rel.SetOp:
		return map[rel.SetKind]string{rel.Union: "Append", rel.Intersect: "Intersect",
			rel.Except: "Except"}[op.Kind]
	case *rel.CTEScan:
		if op.Working {
			return "Previous round of " + op.CTE.Name
		}
		return "Stored rows of " + op.CTE.Name
	case *rel.JSONTable:
		return "Rows of JSON_TABLE"
	case *rel.Elements:
		return "Elements of an array"
	}
	return "Constant rows"
}

func (e *explainer) lookup(op *rel.HashLookup, probes bool) string {
	text := "Cache"
	if len(op.Keys) > 0 {
		equalities := make([]*expr.Expr, len(op.Keys))
		for i := range op.Keys {
			equalities[i] = expr.Comparison(expr.Eq, op.Keys[i], op.Probes[i], op.Domains[i])
		}
		text = "Hash lookup: " + e.list(equalities, " AND ")
	}
	if probes {
		text += "; uses its first input until it has stored the second"
	}
	return text
}

func (e *explainer) aggregate(op *rel.Aggregate) string {
	switch keys := e.list(op.Keys, ", "); {
	case len(op.Keys) == 0:
		return "Aggregate" + e.calls(op.Calls)
	case op.Rollup != nil:
		return "Group by " + keys + " with rollup" + e.calls(op.Calls)
	case op.Streaming:
		return "Group adjacent rows by " + keys + e.calls(op.Calls)
	default:
		return "Group by " + keys + e.calls(op.Calls)
	}
}

func (e *explainer) scan(op *rel.Scan) result.Step {
	if op.Match != nil {
		return e.matchStep(op)
	}
	t, key := op.Table, result.KeyIndex
	if op.Index != nil {
		key = op.Index.Name
	}
	own := func(text string) string { return strings.ReplaceAll(text, t.Alias+".", "") }
	var used []*expr.Expr
	probes := false
	for _, r := range op.Ranges {
		for _, c := range slices.Concat(r...) {
			probes = probes || len(c.Free()) > 0
			// Show the whole filter, of which the constraint may be a part.
			if i := slices.IndexFunc(op.Filters, func(f *expr.Expr) bool {
				return includes(f, c.Condition)
			}); i >= 0 &&
				!slices.Contains(used, op.Filters[i]) {
				used = append(used, op.Filters[i])
			}
		}
		if len(used) == len(op.Filters) {
			break
		}
	}
	var conditions []string
	if op.Ranges != nil {
		conditions = []string{own(e.list(used, " AND "))}
	}
	step := result.PathStep(t.Def, key, conditions, op.Point, op.Reverse)
	switch {
	case t.Def.Kind == ddl.SystemTable:
		step.Access = result.AccessMade
	case probes:
		step.Access = result.AccessLookup
	}
	if op.Nearest != nil {
		step.Text = "Nearest rows of " + step.Table + " by " + op.Nearest.Index.Name
		if match := op.Nearest.Match; match != nil {
			step.Text = "Hybrid search in " + step.Table + " by " + match.Match().Index.Name + " and " +
				op.Nearest.Index.Name
		}
		if step.Range != "" {
			step.Text += ", or range by " + key + ": " + step.Range
		}
		step.Access, step.Key = result.AccessRange, op.Nearest.Index.Name
	}
	for _, note := range []struct {
		applies bool
		text    string
	}{
		{op.Covering, ", index only"}, {op.KeyOrder &&
			!op.Point, ", in key order"}, {op.GroupPrefix > 0, ", one row per group"},
		{op.Merged, ", merged"},
	} {
		if note.applies {
			step.Text += note.text
		}
	}
	if rest := slices.DeleteFunc(slices.Clone(op.Filters), func(f *expr.Expr) bool {
		return slices.Contains(used, f)
	}); len(rest) > 0 {
		step.Text += ", filter " + own(e.list(rest, " AND "))
	}
	e.suggest(op)
	return step
}

func includes(e, part *expr.Expr) (found bool) {
	e.Walk(func(e *expr.Expr) bool {
		found = found || e == part
		return !found && (e.Op == expr.OpAnd || e.Op == expr.OpOr)
	})
	return found
}

func searchesWords(filter *expr.Expr) (found bool) {
	filter.Walk(func(e *expr.Expr) bool {
		found = found || e.Match() != nil
		return !found
	})
	return found
}

func (e *explainer) suggest(op *rel.Scan) {
	// A word search scans groups that are on other nodes, and no index would change that.
	if len(op.Suggestion) == 0 || slices.ContainsFunc(op.Filters, searchesWords) {
		return
	}
	names := slices.Clone(op.Suggestion)
	for i, name := range names {
		names[i] = quote.IdentIfNeeded(name)
	}
	text := fmt.Sprintf("An index may help: CREATE INDEX ON %s (%s)", op.Table.Def.SQLName(),
		strings.Join(names, ", "))
	if !slices.Contains(e.suggestions, text) {
		e.suggestions = append(e.suggestions, text)
	}
}
