package bind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// query is a bound query. Its columns are expressions over the node's registers, so they are
// computed only for the rows that remain after ORDER BY and LIMIT.
type query struct {
	node        *rel.Node
	columns     []*column
	result      rel.Result
	singleTable bool
}

// query binds a query. outermost is set if the order of its rows is visible.
func (b *binder) query(q *syntax.Query, outer *scope, outermost bool) *query {
	if b.open == nil {
		b.fail(0, unsupported("a subquery is not supported in a CHECK constraint or a column's "+
			"definition"))
	}
	b.with(q.With, outer)
	var out *query
	switch {
	case b.Err() != nil:
		return &query{node: b.oneRow(), columns: []*column{{expr: expr.Null(expr.Type{})}}}
	case q.Select != nil:
		return b.selectQuery(q, outer, outermost)
	case q.SetOp != nil:
		out = b.setOperation(q.SetOp, outer, outermost)
	case q.Nested != nil:
		out = b.query(q.Nested, outer, outermost)
	default:
		out = b.values(q.Values, outer)
	}
	if q.Nested != nil && q.OrderBy == nil && q.Limit == nil {
		return out
	}
	s := &scope{parent: outer, clause: "the ORDER BY of a set operation", items: out.columns}
	s.from = relation{node: out.node, columns: out.columns}
	out.result = rel.Result{}
	b.sortAndLimit(out, b.orderBy(q.OrderBy, s), q.Limit, q.Offset)
	return out
}

// orderBy binds the terms of ORDER BY, in which a number or a name refers to the select list.
func (b *binder) orderBy(terms []syntax.Order, s *scope) []rel.Order {
	order := make([]rel.Order, len(terms))
	for i, term := range terms {
		order[i].Desc = term.Desc
		if ref, ok := term.Expr.(*syntax.Column); ok && ref.Table == "" {
			if item := b.uniqueItem(s, ref.Name); item != nil {
				order[i].Expr = b.foundByName(item).expr
				continue
			}
		}
		order[i].Expr = b.positionOrScalar(term.Expr, s)
	}
	return order
}

func (b *binder) positionOrScalar(e syntax.Expr, s *scope) *expr.Expr {
	arg, ok := e.(*syntax.Arg)
	if !ok || b.Args[arg.Index].Kind() != value.Int64 || s.items == nil {
		return b.scalar(e, s)
	}
	n := b.Pin(arg.Index).Int()
	if n < 1 || n > int64(len(s.items)) {
		return b.fail(arg.Pos, fault.New(fault.ColumnNotFound,
			"column number %d does not exist; the select list has %d columns", n, len(s.items)))
	}
	return s.items[n-1].expr
}

// sortAndLimit adds ORDER BY and LIMIT to a query.
func (b *binder) sortAndLimit(q *query, order []rel.Order, limit, offset *syntax.Arg) {
	q.result.Ordered = len(order) > 0
	q.node, order = b.sortKeys(q.node, order)
	q.result.Unordered, q.result.OrderBy = q.node, order
	if len(order) > 0 {
		q.node = b.node(&rel.Sort{OrderBy: order}, q.node)
	}
	if limit != nil {
		q.result.Limit = &rel.Limit{Count: b.rowCount(limit), Offset: b.rowCount(offset)}
		q.node = b.node(q.result.Limit, q.node)
	}
}

// sortKeys returns an order by columns that is equivalent to order, and the node that has them.
func (b *binder) sortKeys(input *rel.Node, order []rel.Order) (*rel.Node, []rel.Order) {
	order = slices.DeleteFunc(slices.Clone(order), func(o rel.Order) bool {
		return o.Expr.IsConstant()
	})
	keys := rel.OrderExprs(order)
	for i, e := range keys {
		keys[i] = b.Key(e)
	}
	node, keys := b.project(input, keys)
	for i, key := range keys {
		order[i].Expr = key
	}
	return node, order
}

// maxRows is more rows than there can be, and small enough that two such counts can be added.
const maxRows = 1 << 61

// rowCount binds the argument of LIMIT or OFFSET.
func (b *binder) rowCount(arg *syntax.Arg) *expr.Expr {
	if arg == nil {
		return nil
	}
	e := b.Arg(arg.Index, arg.Literal)
	b.expect(e, expr.BigInt)
	literal := arg.Literal
	return expr.Call(&expr.Func{Name: "row count", AcceptsNull: true,
		Call: func(f *expr.Frame, args []value.Value) value.Value {
			v := args[0]
			n, err := value.Convert(value.Uint64, v)
			switch {
			case err == nil && !n.IsNull():
				return value.NewBigInt(int64(min(n.Uint(), maxRows)))
			case literal:
				return f.Fail(invalid("LIMIT and OFFSET must be non-negative integers"))
			}
			return f.Failf(fault.InvalidParameter,
				"LIMIT and OFFSET must be non-negative integers, not %s", cmp.Or(v.Text(), "NULL"))
		}}, expr.BigInt, e)
}

func (b *binder) values(rows [][]syntax.Expr, outer *scope) *query {
	s := &scope{parent: outer, clause: "VALUES"}
	width := len(rows[0])
	op := &rel.Values{Rows: make([][]*expr.Expr, len(rows))}
	for i, row := range rows {
		if op.Rows[i] = b.scalars(row, s); len(row) != width {
			b.fail(0, invalid("row %d of VALUES has %d values, but the first has %d", i+1, len(row), width))
			op.Rows[i] = op.Rows[0]
		}
	}
	q := &query{}
	for i, e := range b.unifyColumns(op.Rows) {
		name := "column_" + strconv.Itoa(i)
		q.columns = append(q.columns, &column{name: name, label: name, expr: e})
		op.Regs = append(op.Regs, e.Index)
	}
	q.node = b.node(op)
	return q
}

// unifyColumns converts each column of the rows to its common type, in place, and allocates a
// register for it.
func (b *binder) unifyColumns(rows [][]*expr.Expr) []*expr.Expr {
	columns := make([]*expr.Expr, len(rows[0]))
	for i := range columns {
		var t expr.Type
		notNull := true
		for _, row := range rows {
			row[i] = b.Narrow(row[i])
			t, notNull = setType(t, row[i].Type), notNull && row[i].NotNull
		}
		for _, row := range rows {
			row[i] = b.Convert(row[i], t)
		}
		columns[i] = expr.Column(b.NewRegs(1), t, "column "+strconv.Itoa(i+1), notNull)
		if reg := columns[i].Index; b.operands != nil {
			for _, row := range rows {
				b.operands[reg] = append(b.operands[reg], row[i])
			}
		}
	}
	return columns
}

// setType returns the type of a column of a set operation. Different integers make a BIGINT.
func setType(t, u expr.Type) expr.Type {
	common := expr.Common(t, u)
	if t.IsInteger() && u.IsInteger() && t.Kind != u.Kind && common.IsInteger() &&
		common.Kind != value.Uint64 && common.Kind != value.Int8 {
		return expr.BigInt
	}
	return common
}

func (b *binder) setOperation(op *syntax.SetOp, outer *scope, outermost bool) *query {
	var operands []*query
	for _, q := range operandsOf(op) {
		operands = append(operands, b.query(q, outer, outermost))
	}
	if op.Op == "UNION" {
		q := b.combineQueries(&rel.SetOp{Kind: rel.Union}, op.Op, operands)
		if !op.All {
			q.node = b.node(&rel.Distinct{Keys: b.groupKeys(exprsOf(q.columns))}, q.node)
		}
		return q
	}
	kind := rel.Intersect
	if op.Op == "EXCEPT" {
		kind = rel.Except
	}
	return b.combineQueries(&rel.SetOp{Kind: kind, All: op.All}, op.Op, operands)
}

// operandsOf returns the operands of a set operation, flattening a chain of unions.
func operandsOf(op *syntax.SetOp) []*syntax.Query {
	left := op.Left
	inner := left.SetOp
	if op.Op == "UNION" && inner != nil && inner.Op == "UNION" && (inner.All || !op.All) &&
		left.With == nil && left.OrderBy == nil && left.Limit == nil {
		return append(operandsOf(inner), op.Right)
	}
	return []*syntax.Query{left, op.Right}
}

func (b *binder) combineQueries(op *rel.SetOp, name string, operands []*query) *query {
	first := operands[0]
	var inputs []*rel.Node
	for _, q := range operands {
		if !b.sameWidth(name, first, q) {
			return first
		}
		inputs, op.Columns = append(inputs, q.node), append(op.Columns, exprsOf(q.columns))
	}
	columns := b.unifyColumns(op.Columns)
	op.Regs = regsOf(columns)
	if op.Kind != rel.Union {
		op.Keys = b.groupKeys(columns)
	}
	out := &query{node: b.node(op, inputs...)}
	for i, c := range first.columns {
		columns[i].Name, columns[i].Unnamed = c.label, c.isUnnamed()
		out.columns = append(out.columns,
			&column{name: c.name, label: c.label, span: c.span, expr: columns[i]})
	}
	return out
}

func (b *binder) sameWidth(op string, left, right *query) bool {
	if len(left.columns) != len(right.columns) {
		b.fail(0, invalid("the queries on both sides of %s must have the same number of columns, "+
			"but have %d and %d", op, len(left.columns), len(right.columns)))
	}
	return b.Err() == nil
}

func (b *binder) groupKeys(exprs []*expr.Expr) []*expr.Expr {
	keys := make([]*expr.Expr, len(exprs))
	for i, e := range exprs {
		keys[i] = b.GroupKey(e)
	}
	return keys
}
