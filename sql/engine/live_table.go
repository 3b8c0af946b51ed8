package engine

import (
	"maps"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// singleTable is a query over one table, taken apart.
type singleTable struct {
	table      *rel.Table
	conditions []*expr.Expr
	aggregate  *rel.Aggregate
	computed   map[int]*expr.Expr // by register
}

// asSingleTable recognizes a query that only filters one table and may aggregate it.
func asSingleTable(st *rel.Statement) (s singleTable, ok bool) {
	s.computed = make(map[int]*expr.Expr)
	if len(st.Tables) != 1 || rel.Subqueries(st.Exprs()...) != nil {
		return s, false
	}
	inView := false
	for n := st.Result.Unordered; rel.Subqueries(n.Op.Exprs()...) == nil; n = n.Inputs[0] {
		switch op := n.Op.(type) {
		case *rel.Scan:
			s.table = op.Table
			return s, true
		case *rel.Filter:
			s.conditions = slices.Concat(op.Conditions, s.conditions)
		case *rel.Project:
			for _, item := range op.Items {
				s.computed[item.Reg] = item.Expr
			}
		case *rel.Sort:
			if !op.Implicit {
				return s, false
			}
		case *rel.Derived:
			if inView = true; !op.View {
				return s, false
			}
		case *rel.Aggregate:
			if s.aggregate = op; inView || s.conditions != nil || op.Rollup != nil {
				return s, false
			}
		default:
			return s, false
		}
	}
	return s, false
}

// inline replaces computed columns by their definitions.
func (s *singleTable) inline(exprs []*expr.Expr) []*expr.Expr {
	out := make([]*expr.Expr, len(exprs))
	for i, e := range exprs {
		out[i] = e.Replace(func(e *expr.Expr) *expr.Expr {
			if d := s.computed[e.Index]; e.Op == expr.OpColumn && d != nil {
				return s.inline([]*expr.Expr{d})[0]
			}
			return nil
		})
	}
	return out
}

// compileSingleTable compiles a query whose result follows from each changed row alone, or is a
// window or a simple aggregate of such rows. It reports whether the query is one of those.
func (x *execution) compileSingleTable(
	b *expr.Builder, st *rel.Statement, q *predicate.Query, l *liveProgram,
) bool {
	s, ok := asSingleTable(st)
	r := &st.Result
	if !ok || r.Ordered && r.Limit == nil {
		return false
	}
	if s.aggregate != nil {
		if q.Groups = s.groups(st); q.Groups == nil || x.seeksGroups(&s, st) {
			q.Groups = nil
			return false
		}
	}
	p := x.newRowProgram(b, s.table.First())
	s.conditions = s.inline(s.conditions)
	if l.match = p.condition(l.add(x.Ctx, p, s.conditions)); s.aggregate == nil {
		outputs := s.inline(st.Exprs())
		l.project, q.Shadowed = p.projection(l.add(x.Ctx, p, outputs)), s.shadowedKey(q.Columns, outputs)
	}
	q.Match, q.Project = l.match.in(nil), l.project.in(nil)
	if r.Limit != nil {
		q.Window = x.window(&s, p, r.OrderBy, l)
		q.Window.Limit, q.Window.Offset = liveLimit(b, r.Limit)
	}
	if s.table.Def.Bare == nil {
		x.narrow(b, &s, q)
		pathPlanner{x, b, &s}.choosePaths(q, p, r.OrderBy)
	}
	q.Plan = run.NewRedactedPlan(st, x.liveOptimizer().Plan(st.Root, expr.FreeIn(st.Exprs()...)))
	return true
}

// seeksGroups reports whether a SELECT finds the MIN or MAX of each group by one seek. Running it
// again for a changed group is then cheaper than reading all rows to keep the extremes.
func (x *execution) seeksGroups(s *singleTable, st *rel.Statement) (seeks bool) {
	if len(s.aggregate.Keys) == 0 || s.table.Def.Bare != nil {
		return false
	}
	x.liveOptimizer().Plan(st.Root, expr.FreeIn(st.Exprs()...)).Walk(func(n *rel.Node) {
		op, ok := n.Op.(*rel.Scan)
		seeks = seeks || ok && op.GroupPrefix > 0
	})
	return seeks
}

// shadowedKey returns the positions of the key columns whose names are those of other outputs.
func (s *singleTable) shadowedKey(columns []predicate.Column, outputs []*expr.Expr) (list []int) {
	def := s.table.Def
	for i, c := range columns {
		named := def.Column(c.Name)
		if shown, ok := s.position(outputs[i]); named >= 0 && def.IsKey(named) &&
			(!ok || shown != named) && (c.Key || c.Name == def.Columns[named].Shown()) {
			list = append(list, named)
		}
	}
	return list
}

func liveLimit(b *expr.Builder, op *rel.Limit) (count, offset int) {
	number := func(e *expr.Expr) int {
		if e == nil {
			return 0
		}
		v, _ := b.Constant(e)
		return int(min(v.Int(), math.MaxInt32))
	}
	return number(op.Count), number(op.Offset)
}

// narrow fills in what the conditions say about the primary key and about single columns.
func (x *execution) narrow(b *expr.Builder, s *singleTable, q *predicate.Query) {
	def := s.table.Def
	c := expr.Compiler{Layout: expr.Layout{Regs: b.NumRegs()}}
	ranges := opt.New(&x.Frame, opt.Options{}).KeyRanges(s.table, s.conditions)
	keys := scan.CompileRanges(&c, def, def.PrimaryKey, ranges, nil)
	equal := make(map[int]expr.Eval)
	for column, constraints := range opt.ColumnConstraints(s.table, s.conditions) {
		for _, k := range constraints {
			if k.IsSingle() && k.Cmp == expr.Eq && column < len(def.Columns) {
				equal[column] = c.Compile(k.Values[0])
			}
		}
	}
	x.Start(c.Layout)
	if spans := keys.Spans(&x.Frame, &scan.SpanBuffer{}); len(spans) == 0 {
		q.Lo, q.Hi = []byte{}, []byte{}
	} else {
		q.Lo, q.Hi = spans[0].Lo, spans[len(spans)-1].Hi
	}
	for _, column := range slices.Sorted(maps.Keys(equal)) {
		if e, ok := equalTo(def, column, equal[column](&x.Frame)); ok {
			q.Equal = append(q.Equal, e)
		}
	}
}

// equalTo converts the value of a constraint on a column to the form by which the hub finds
// queries. It returns false if the column's type or the value is not suitable.
func equalTo(def *ddl.Table, column int, constant value.Value) (predicate.Equal, bool) {
	t := &def.Columns[column].Type
	key, ok := scan.KeyValue(t, constant)
	v, err := value.Convert(t.Kind, key)
	if t.Folded() { // key is the value's key under the collation
		v, _, err = t.CutKey(value.AppendKey(nil, value.NewText(key.Str())))
	}
	suitable := t.Kind == value.Text || t.Kind == value.UUID ||
		t.Kind >= value.Int8 && t.Kind <= value.Int64 || (expr.Type{Kind: t.Kind}).IsUnsigned()
	return predicate.Equal{Column: column, Value: v},
		ok && err == nil && suitable && len(v.Str()) <= maxEqualBytes
}

// maxEqualBytes bounds a value in Query.Equal, which the hub encodes while it holds a lock.
const maxEqualBytes = 1 << 10

// window compiles an order. That of the primary key needs no sorting.
func (x *execution) window(
	s *singleTable, p *rowProgram, order []rel.Order, l *liveProgram,
) *predicate.Window {
	if reverse, ok := opt.InKeyOrder(s.table, s.conditions, order); ok {
		return &predicate.Window{Reverse: reverse}
	}
	key := s.inline([]*expr.Expr{sortKey(order)})[0]
	l.add(x.Ctx, p, key.Args)
	if slices.ContainsFunc(key.Args, func(e *expr.Expr) bool { return hasBytes(e.Type) }) {
		l.setExpensive("its sort keys copy texts")
	}
	l.order = orderKey(p, key)
	return &predicate.Window{Order: l.order.in(nil)}
}

// orderKey returns a function that appends a result of sortKey for a row.
func orderKey(p *rowProgram, key *expr.Expr) rowKey {
	project := p.projection([]*expr.Expr{key})
	return func(s *rowScope, dst []byte, row []value.Value) ([]byte, error) {
		var room [1]value.Value
		encoded, err := project(s, room[:0], row)
		if err != nil {
			return nil, err
		}
		return append(dst, encoded[0].Str()...), nil
	}
}

// sortKey returns an expression whose bytes compare as rows do in an order.
func sortKey(order []rel.Order) *expr.Expr {
	return expr.Call(&expr.Func{Name: "sort key", AcceptsNull: true,
		Call: func(_ *expr.Frame, vals []value.Value) value.Value {
			var room [64]byte
			key := room[:0]
			for i, v := range vals {
				start := len(key)
				key = value.AppendKey(key, v)
				for j := start; order[i].Desc && j < len(key); j++ {
					key[j] = ^key[j]
				}
			}
			return value.NewString(value.Bytes, string(key))
		}}, expr.Bytes, rel.OrderExprs(order)...)
}

// groups compiles aggregates that can be kept without reading the table again: those of plain
// columns, grouped by plain columns. It returns nil for others, and for rows that expire.
func (s *singleTable) groups(st *rel.Statement) *predicate.Groups {
	if st.Result.Limit != nil || s.table.Def.TTL > 0 || len(s.computed) > 0 ||
		len(s.aggregate.Calls) == 0 {
		return nil
	}
	g := &predicate.Groups{}
	for _, key := range s.aggregate.Keys {
		column, ok := s.position(key)
		if t := key.Type; !ok || !t.IsInteger() && !t.HasDate() && t.Kind != value.Text &&
			t.Kind != value.UUID {
			return nil
		}
		g.Keys = append(g.Keys, column)
	}
	for _, out := range st.Outputs {
		cell, ok := s.cell(out.Expr, g.Keys)
		if cell.Kind = out.Column.Kind; !ok {
			return nil
		}
		g.Cells = append(g.Cells, cell)
	}
	return g
}

// position returns the position of the declared column that e is.
func (s *singleTable) position(e *expr.Expr) (int, bool) {
	i := e.Index - s.table.First()
	return i, e.Op == expr.OpColumn && i >= 0 && i < len(s.table.Def.Columns)
}

func (s *singleTable) cell(e *expr.Expr, keys []int) (cell predicate.Cell, ok bool) {
	if column, ok := s.position(e); ok {
		cell.From = slices.Index(keys, column)
		return cell, cell.From >= 0
	}
	if e.Op == expr.OpCast && (e.Args[0].Type.Unrounded && e.Type.Scale == e.Args[0].Type.Scale &&
		e.Type.Kind == value.Decimal || e.Args[0].Type.IsInstant() && e.Type.IsInstant()) {
		e = e.Args[0] // the conversion for showing it
	}
	i := slices.IndexFunc(s.aggregate.Calls, func(c *rel.Call) bool { return c.Reg == e.Index })
	if e.Op != expr.OpColumn || i < 0 || s.aggregate.Calls[i].Distinct != nil {
		return cell, false
	}
	call := s.aggregate.Calls[i]
	if len(call.Args) == 0 {
		return predicate.Cell{Call: predicate.Count, From: -1}, true
	}
	t := call.Args[0].Type
	number := t.IsExact() && t.Kind != value.Bool
	if cell.From, ok = s.position(call.Args[0]); call.Name == "sum" || call.Name == "avg" {
		cell.Scale = t.Scale
	}
	switch call.Name {
	case "count":
		cell.Call = predicate.Count
	case "sum":
		cell.Call, ok = predicate.Sum, ok && number
	case "avg":
		cell.Call, ok = predicate.Average, ok && number && t.Scale+decimal.DivisionDigits <= ddl.MaxScale
	case "min", "max":
		if cell.Call = predicate.Least; call.Name == "max" {
			cell.Call = predicate.Greatest
		}
		ok = ok && (number && t.IsInteger() || t.IsFloat() || t.HasDate() || t.Kind == value.Text) &&
			!t.Folded()
	default:
		ok = false
	}
	return cell, ok
}
