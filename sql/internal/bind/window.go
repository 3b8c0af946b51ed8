package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/window"
)

// windowArgs has the least and the most arguments of the functions that require OVER.
var windowArgs = map[string][2]int{
	"row_number": {}, "rank": {}, "dense_rank": {}, "percent_rank": {}, "cume_dist": {},
	"ntile": {1, 1}, "lag": {1, 3}, "lead": {1, 3},
	"first_value": {1, 1}, "last_value": {1, 1}, "nth_value": {2, 2},
}

// windowCall is a call of a window function, with its window.
type windowCall struct {
	call      *rel.Call
	partition []*expr.Expr
	order     []rel.Order
}

// exprs points to the expressions that the call evaluates.
func (w *windowCall) exprs() (list []**expr.Expr) {
	c := w.call
	for i := range c.Args {
		list = append(list, &c.Args[i])
	}
	for i := range w.partition {
		list = append(list, &w.partition[i])
	}
	for i := range w.order {
		list = append(list, &w.order[i].Expr)
	}
	start, end := &c.Frame.Start, &c.Frame.End
	for _, e := range []**expr.Expr{&c.Key, &start.Key, &start.Reach, &end.Key, &end.Reach} {
		if *e != nil {
			list = append(list, e)
		}
	}
	return list
}

func (b *binder) windowCall(c *syntax.Call, s *scope) *expr.Expr {
	name := strings.ToUpper(c.Name)
	limits, isWindow := windowArgs[c.Name]
	_, isAggregate := aggregateArgs[c.Name]
	switch {
	case !isWindow && !isAggregate:
		return b.fail(c.Pos, invalid("%s is not a window function; remove OVER", name))
	case s.clause == "RETURNING":
		return b.fail(c.Pos, unsupported("%s ... OVER is not supported in RETURNING", name))
	case s.clause != inSelect && s.clause != inOrderBy || s.inAggregate:
		return b.fail(c.Pos, invalid("%s ... OVER is allowed only in the select list and ORDER BY; "+
			"compute it in a subquery in FROM", name))
	case s.inWindow != nil:
		return b.fail(s.inWindow.Pos, invalid("a window function cannot be an argument of %s; "+
			"compute it in a subquery in FROM", strings.ToUpper(s.inWindow.Name)))
	case c.Distinct || c.OrderBy != nil:
		return b.fail(c.Pos, unsupported("%s(DISTINCT ...) OVER is not supported; select the "+
			"distinct rows in a subquery in FROM", name))
	case isWindow && !b.checkArgs(c, limits[0], limits[1]):
		return expr.Null(expr.Type{})
	}
	s.inWindow = c
	defer func() { s.inWindow = nil }()
	w := &windowCall{}
	if isAggregate {
		w.call = b.typedAggregate(c, s)
	} else {
		w.call = b.typedWindowFunction(c, b.scalars(c.Args, s))
	}
	def := b.windowDef(c.Over, s, 0)
	w.partition = b.scalars(def.PartitionBy, s)
	for _, term := range def.OrderBy {
		w.order = append(w.order, rel.Order{Expr: b.scalar(term.Expr, s), Desc: term.Desc})
	}
	w.call.Frame = b.frame(def.Frame, w.order, s)
	for _, e := range w.exprs() {
		b.checkNoWindows(s, *e)
	}
	w.call.Reg = b.NewRegs(1)
	s.windows = append(s.windows, w)
	out := callResult(w.call)
	out.NotNull = out.NotNull || isWindow && limits[1] == 0
	return out
}

func (b *binder) typedWindowFunction(c *syntax.Call, args []*expr.Expr) *rel.Call {
	call := &rel.Call{Name: c.Name, Args: args}
	switch c.Name {
	case "row_number":
		call.Type = expr.BigInt
	case "rank", "dense_rank":
		call.Type = expr.Unsigned
	case "percent_rank", "cume_dist":
		call.Type = expr.Double
	case "ntile": // a DOUBLE is a number in JSON, as released
		args[0], call.Type = b.count(c, args[0], 1), expr.Double
	case "lag", "lead":
		defaults := []*expr.Expr{nil, expr.Const(value.NewBigInt(1)), expr.Null(expr.Type{})}
		args = append(args, defaults[len(args):]...)
		values, t := b.Unify([]*expr.Expr{args[0], args[2]})
		call.Args, call.Type = []*expr.Expr{values[0], b.count(c, args[1], 0), values[1]}, t
	default:
		if args[0] = b.Narrow(args[0]); len(args) > 1 {
			args[1] = b.count(c, args[1], 1)
		}
		call.Type = args[0].Type
	}
	return call
}

// count checks the argument of a window function that is a number of rows.
func (b *binder) count(c *syntax.Call, e *expr.Expr, least int64) *expr.Expr {
	b.expect(e, expr.BigInt)
	name := c.Name
	if !e.IsConstant() {
		return b.fail(c.Pos, invalid("the count argument of %s must be a literal or a parameter", name))
	}
	return expr.Call(&expr.Func{Name: "count of " + name, AcceptsNull: true, Implicit: true,
		Call: func(f *expr.Frame, args []value.Value) value.Value {
			n, err := value.Convert(value.Uint64, args[0])
			if err != nil || n.IsNull() || n.Uint() < uint64(least) {
				return f.Fail(invalid("the count argument of %s must be an integer of at least %d, "+
					"not %s", name, least, cmp.Or(args[0].Text(), "NULL")))
			}
			return value.NewBigInt(int64(min(n.Uint(), maxRows)))
		}}, expr.BigInt, e)
}

func (b *binder) checkWindowDefs(s *scope) {
	for i, def := range s.windowDefs {
		same := func(other *syntax.Window) bool { return other.Name == def.Name }
		if !b.TickBytes(16*i) || slices.ContainsFunc(s.windowDefs[:i], same) {
			b.failAtWord(def.Name, invalid("window %s is defined twice; rename one", def.Name))
			return
		}
		b.windowDef(def, s, 0)
	}
}

// windowDef returns a window with the parts that it inherits.
func (b *binder) windowDef(def *syntax.Window, s *scope, depth int) syntax.Window {
	out := *def
	if def.Base == "" || !b.Tick() {
		return out
	}
	i := slices.IndexFunc(s.windowDefs, func(w *syntax.Window) bool { return w.Name == def.Base })
	switch {
	case i < 0:
		b.failAtWord(def.Base, invalid(
			"window %s is not defined; add WINDOW %[1]s AS (ORDER BY ...) to the query",
			def.Base))
		return out
	case depth > len(s.windowDefs):
		b.failAtWord(def.Base, invalid("window %s has a circular definition", def.Base))
		return out
	}
	base := b.windowDef(s.windowDefs[i], s, depth+1)
	if len(def.PartitionBy) > 0 || len(def.OrderBy) > 0 && len(base.OrderBy) > 0 ||
		base.Frame != nil && (def.Frame != nil || len(def.OrderBy) > 0) {
		b.failAtWord(def.Base, invalid(
			"a window based on %s cannot set PARTITION BY or override the ORDER BY "+
				"or frame of %[1]s; write the full window definition", def.Base))
	}
	if out.PartitionBy, out.Frame = base.PartitionBy, cmp.Or(def.Frame,
		base.Frame); len(def.OrderBy) == 0 {
		out.OrderBy = base.OrderBy
	}
	return out
}

func (b *binder) frame(f *syntax.Frame, order []rel.Order, s *scope) rel.Frame {
	switch {
	case f == nil && len(order) == 0:
		return rel.Frame{}
	case f == nil:
		return rel.Frame{End: rel.Bound{Edge: window.Current}}
	case f.Start.Kind > f.End.Kind || f.Start.Kind == syntax.UnboundedFollowing ||
		f.End.Kind == syntax.UnboundedPreceding:
		b.fail(0, invalid("a window frame cannot start after its end; use BETWEEN start AND end, "+
			"with the earlier bound first"))
	}
	return rel.Frame{Rows: f.Rows,
		Start: b.frameBound(f.Start, f.Rows, order, s), End: b.frameBound(f.End, f.Rows, order, s)}
}

func (b *binder) frameBound(bound syntax.Bound, rows bool, order []rel.Order, s *scope) rel.Bound {
	switch bound.Kind {
	case syntax.UnboundedPreceding, syntax.UnboundedFollowing:
		return rel.Bound{Edge: window.Unbounded}
	case syntax.CurrentRow:
		return rel.Bound{Edge: window.Current}
	}
	out := rel.Bound{Edge: window.Offset, Preceding: bound.Kind == syntax.Preceding}
	amount := bound.Offset
	interval, isInterval := amount.(*syntax.Interval)
	if isInterval {
		amount = interval.Expr
	}
	offset := b.scalar(amount, s)
	b.expect(offset, expr.BigInt)
	v, constant := b.Constant(offset)
	switch {
	case !constant || v.IsNull() || strings.HasPrefix(v.Text(), "-") ||
		!isInterval && !offset.Type.IsNumber():
		b.fail(0, invalid("a window frame offset must be a non-negative number or INTERVAL, given "+
			"as a literal or a parameter"))
	case rows && (isInterval || !offset.Type.IsInteger()):
		b.fail(0, invalid("a ROWS offset must be an integer, not %s", v.Text()))
	case rows:
		out.Offset = b.Convert(offset, expr.BigInt)
	case len(order) != 1:
		b.fail(0, invalid("a RANGE frame with an offset requires exactly one ORDER BY column, not "+
			"%d; use ROWS", len(order)))
	default:
		op := "+"
		if out.Preceding != order[0].Desc {
			op = "-"
		}
		key := order[0].Expr
		out.Key, out.Reach, out.Domain = b.Comparable(key, b.reach(key, op, offset, interval))
	}
	return out
}

// reach returns key + offset or key - offset, for a RANGE frame.
func (b *binder) reach(
	key *expr.Expr, op string, offset *expr.Expr, i *syntax.Interval,
) *expr.Expr {
	switch {
	case i != nil && key.Type.IsTemporal():
		return b.builtin(op+" interval", key, offset, expr.Const(value.NewText(i.Unit)))
	case i != nil:
		return b.fail(0, invalid("a RANGE frame with an INTERVAL requires a date or time column in "+
			"ORDER BY"))
	case key.Type.IsInteger(): // the sum may exceed the key's range
		return b.Arithmetic(op, b.Convert(key, expr.Decimal(0)), offset)
	case key.Type.IsNumber():
		return b.Arithmetic(op, key, offset)
	}
	return b.fail(0, invalid("a RANGE frame with a numeric offset requires a numeric ORDER BY "+
		"column; use ROWS, or an INTERVAL for dates and times"))
}

// checkNoWindows fails if an expression reads a window function through an alias.
func (b *binder) checkNoWindows(s *scope, exprs ...*expr.Expr) {
	free := expr.FreeIn(exprs...)
	i := slices.IndexFunc(s.windows, func(w *windowCall) bool { return free.Has(w.call.Reg) })
	switch {
	case i < 0:
	case s.windows[i].isHybrid():
		b.fail(0, invalid("GROUP BY and HAVING cannot refer to HYBRID_SCORE; compute it in a "+
			"subquery and filter or group in the outer query"))
	default:
		b.fail(0, invalid("GROUP BY and HAVING cannot refer to window functions; compute them in a "+
			"subquery and filter or group in the outer query"))
	}
}

// windows adds a sort and a window operator for each distinct window.
func (b *binder) windows(node *rel.Node, s *scope) *rel.Node {
	sameOrder := func(x, y rel.Order) bool { return x.Desc == y.Desc && b.Same(x.Expr, y.Expr) }
	for left := slices.Clone(s.windows); len(left) > 0 && b.Poll(); {
		first, op := left[0], &rel.Window{}
		if first.isHybrid() {
			node, left = b.hybridWindow(node, first.call), left[1:]
			continue
		}
		left = slices.DeleteFunc(left, func(w *windowCall) bool {
			same := w == first || !w.isHybrid() &&
				slices.EqualFunc(w.partition, first.partition, b.Same) &&
				slices.EqualFunc(w.order, first.order, sameOrder)
			if same {
				op.Calls = append(op.Calls, w.call)
			}
			return same
		})
		node, op.Partition = b.project(node, b.groupKeys(first.partition))
		node, op.OrderBy = b.sortKeys(node, first.order)
		if order := append(rel.Ascending(op.Partition), op.OrderBy...); len(order) > 0 {
			node = b.node(&rel.Sort{OrderBy: order}, node)
		}
		node = b.node(op, node)
	}
	return node
}
