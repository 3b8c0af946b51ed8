package bind

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/pattern"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// exprBytes estimates the memory of one expression with its conversions and closures.
const exprBytes = 512

// maxExprSize bounds an expression in which aliases have been replaced by their definitions.
const maxExprSize = 1 << 20

func (b *binder) scalars(list []syntax.Expr, s *scope) []*expr.Expr {
	exprs := make([]*expr.Expr, len(list))
	for i, e := range list {
		exprs[i] = b.scalar(e, s)
	}
	return exprs
}

// scalar binds an expression that has one value.
func (b *binder) scalar(e syntax.Expr, s *scope) *expr.Expr {
	if !b.Tick() || !b.Grow(exprBytes) {
		return expr.Null(expr.Type{})
	}
	if !b.ExactParams && b.exactValues[e] {
		b.ExactParams = true
		defer func() { b.ExactParams = false }()
	}
	out := b.bindScalar(e, s)
	if out.Size > maxExprSize {
		return b.fail(0, unsupported("an expression is too complex; simplify the statement"))
	}
	return b.orIndexed(out, s)
}

// condition binds an expression whose truth is tested.
func (b *binder) condition(e syntax.Expr, s *scope) *expr.Expr {
	var bound *expr.Expr
	if c, ok := e.(*syntax.Call); ok && c.Name == "<=>" {
		left := b.row(c.Args[0], s)
		bound = b.compareRows(expr.NullSafeEq, left, b.ofWidth(b.row(c.Args[1], s), len(left)))
	} else {
		bound = b.scalar(e, s)
	}
	if _, watched := b.pipeOperands[e]; watched {
		b.pipeOperands[e] = bound
	}
	b.conditions = append(b.conditions, bound)
	return b.Truth(bound)
}

// filterCondition binds the condition of WHERE or ON.
func (b *binder) filterCondition(e syntax.Expr, s *scope) *expr.Expr {
	defer func(outer bool) { b.ExactParams = outer }(b.ExactParams)
	b.ExactParams = true
	return b.condition(e, s)
}

// isDistance reports whether x <=> y, used as a value, is the cosine distance, as in pgvector.
func isDistance(x, y *expr.Expr) bool {
	isVector := func(e *expr.Expr) bool {
		return e.Op == expr.OpColumn && e.Type.Kind == value.Embedding
	}
	return (isVector(x) || isVector(y)) && x.Type.Kind != value.Null && y.Type.Kind != value.Null
}

func (b *binder) bindScalar(e syntax.Expr, s *scope) *expr.Expr {
	switch e := e.(type) {
	case *syntax.Arg:
		arg := b.Arg(e.Index, e.Literal)
		if arg.Hex = e.Hex; e.Collation != "" && arg.Type.Kind == value.Text {
			arg.Type.Collation = expr.VariableCollation(e.Collation)
		}
		return arg
	case *syntax.Const:
		return expr.Const(e.Value)
	case *syntax.Column:
		return builtin.InSessionZone(b.Builder, b.resolve(e, s).expr)
	case *syntax.Cast:
		t := e.Type
		return b.InCharset(b.Cast(b.scalar(e.Expr, s), t.Kind, t.Length, t.Scale), t.Charset)
	case *syntax.Case:
		return b.caseExpr(e, s)
	case *syntax.Call:
		if b.warnOfLookalike(e); e.Operator {
			return b.operator(e, s)
		}
		return b.call(e, s)
	case *syntax.Row, *syntax.Subquery:
		return b.ofWidth(b.row(e, s), 1)[0]
	case *syntax.Exists:
		sub := rel.NewSubquery(b.query(e.Query, s, false).node, nil, nil)
		return expr.New(expr.Expr{Op: expr.OpExists, Type: expr.Bool, NotNull: true, Sub: sub})
	case *syntax.Quantified:
		return b.quantified(e, s)
	case *syntax.InsertValue:
		return b.insertValue(e.Column)
	case *syntax.Default:
		return b.fail(0, unsupported(
			"DEFAULT is allowed only as the entire value of a column, not inside an expression"))
	}
	return b.fail(0, invalid("an INTERVAL can only be added to or subtracted from a date or time"))
}

func (b *binder) caseExpr(e *syntax.Case, s *scope) *expr.Expr {
	build := func(operand *expr.Expr) *expr.Expr {
		conditions, results := make([]*expr.Expr, len(e.When)), make([]*expr.Expr, len(e.When))
		for i := range e.When {
			if operand == nil {
				conditions[i] = b.condition(e.When[i], s)
			} else {
				conditions[i] = b.caseMatches(operand, b.scalar(e.When[i], s))
			}
			results[i] = b.scalar(e.Then[i], s)
		}
		if e.Else == nil {
			return b.Case(conditions, results, expr.Null(expr.Type{}))
		}
		return b.Case(conditions, results, b.scalar(e.Else, s))
	}
	if e.Operand == nil {
		return build(nil)
	}
	return b.Let(b.scalar(e.Operand, s), build)
}

// caseMatches compares the operand of CASE with the value of a WHEN. As in MySQL, and unlike
// with =, JSON is compared with a string by its text, so that JSON's null matches 'null', and with
// a number as a number.
func (b *binder) caseMatches(x, y *expr.Expr) *expr.Expr {
	if !b.FollowsMySQL {
		return b.compare(expr.Eq, x, y)
	}
	b.checkOperands(x, y)
	if x.Type.Kind != value.JSON {
		if y.Type.Kind != value.JSON {
			return b.Compare(expr.Eq, x, y)
		}
		x, y = y, x
	}
	switch t := y.Type; {
	case t.IsString() || t.Kind == value.Enum:
		x, y = b.Convert(x, expr.Bytes), b.Convert(y, expr.Bytes)
	case t.IsNumber():
		x = b.Number(x)
	}
	return b.Compare(expr.Eq, x, y)
}

func (b *binder) operator(c *syntax.Call, s *scope) *expr.Expr {
	if op, ok := expr.ParseCmp(c.Name); ok {
		left := b.row(c.Args[0], s)
		right := b.ofWidth(b.row(c.Args[1], s), len(left))
		if op == expr.NullSafeEq && len(left) == 1 && isDistance(left[0], right[0]) {
			return b.builtin("cosine_distance", left[0], right[0])
		}
		return b.compareRows(op, left, right)
	}
	switch c.Name {
	case "AND", "OR", "XOR", "NOT", "IS TRUE", "IS FALSE":
		return b.logical(c, s)
	case "IN":
		return b.in(c, s)
	case "+", "-":
		for i, arg := range c.Args {
			if interval, ok := arg.(*syntax.Interval); ok && len(c.Args) == 2 && (i == 1 || c.Name == "+") {
				return b.builtin(c.Name+" interval", b.scalar(c.Args[1-i], s),
					b.scalar(interval.Expr, s), expr.Const(value.NewText(interval.Unit)))
			}
		}
	}
	args := b.scalars(c.Args, s)
	x := args[0]
	switch c.Name {
	case "IS NULL":
		return expr.IsNull(x)
	case "BETWEEN":
		return b.between(x, args[1], args[2])
	case "LIKE":
		return b.like(args)
	case "ILIKE", "REGEXP", "MEMBER OF":
		return b.builtin(strings.ToLower(c.Name), args...)
	case "COLLATE":
		name := args[1].Value.Str()
		collation, ok := expr.ParseCollation(name, b.collationVersion)
		if !ok {
			return b.fail(c.Pos, invalid("collation %s does not exist; use utf8mb4_0900_ai_ci to "+
				"ignore case and accents, or utf8mb4_0900_bin", fault.Excerpt(name, maxExcerpt)))
		}
		return b.Collate(x, collation)
	case "~":
		return b.Invert(x)
	}
	switch {
	case len(args) == 2:
		return b.Arithmetic(c.Name, x, args[1])
	case c.Name == "-":
		return b.Negate(x)
	}
	return x
}

func (b *binder) logical(c *syntax.Call, s *scope) *expr.Expr {
	args := make([]*expr.Expr, len(c.Args))
	b.watchPipes(c.Pipes)
	for i, e := range c.Args {
		args[i] = b.condition(e, s)
	}
	b.checkPipes(c.Pipes)
	switch c.Name {
	case "AND":
		return expr.And(args...)
	case "OR":
		return expr.Or(args...)
	case "XOR":
		return b.Compare(expr.Ne, args[0], args[1])
	case "NOT":
		return expr.Not(args[0])
	case "IS TRUE":
		return expr.IsTrue(args[0])
	}
	return expr.IsTrue(expr.Not(args[0]))
}

// between binds BETWEEN. As in MySQL, text is compared as a number if either limit is one.
func (b *binder) between(x, low, high *expr.Expr) *expr.Expr {
	isText := func(e *expr.Expr) bool { return e.Type.Kind == value.Text }
	if isText(x) && (isText(low) && high.Type.IsNumber() || low.Type.IsNumber() && isText(high)) {
		x = b.Convert(x, expr.Double)
	}
	return b.Let(x, func(x *expr.Expr) *expr.Expr {
		return expr.And(b.compare(expr.Ge, x, low), b.compare(expr.Le, x, high))
	})
}

// like binds LIKE. If the pattern starts with plain text, it adds the range that an index on
// the column can be searched for.
func (b *binder) like(args []*expr.Expr) *expr.Expr {
	x, p := args[0], args[1]
	b.expect(p, expr.Text)
	failed := b.Err() != nil
	like := b.builtin("like", args...)
	if !failed && b.Err() != nil && len(args) > 2 {
		b.out.Culprit = "escape"
	}
	if b.Err() != nil || x.Op != expr.OpColumn || x.Type.Kind != value.Text ||
		!b.isIndexed(x.Index) || !p.IsConstant() || p.Type.Kind != value.Text ||
		p.Type.Collation.Explicit() || b.Without&expr.LikeRanges != 0 {
		return like
	}
	escape := '\\'
	if len(args) > 2 {
		v, ok := b.Constant(args[2])
		if !ok || v.Kind() != value.Text || len(v.Str()) != 1 {
			return like
		}
		escape = rune(v.Str()[0])
	}
	if !b.mayHavePrefix(p, escape) {
		return like
	}
	bound := func(op expr.Cmp, name, suffix string) *expr.Expr {
		fn := &expr.Func{Name: name, Unary: func(f *expr.Frame, v value.Value) value.Value {
			prefix := pattern.LikePrefix(v.Str(), escape)
			return value.NewText(x.Type.Collation.KeyPrefix(f, prefix) + suffix)
		}}
		return expr.Comparison(op, b.Key(x), expr.Call(fn, expr.Text, p), expr.StringDomain)
	}
	// No character's encoding starts with 0xFF.
	return expr.And(bound(expr.Ge, "prefix_start", ""), bound(expr.Lt, "prefix_end", "\xff"), like)
}

// mayHavePrefix reports whether a constant pattern is likely to start with plain text. If it does
// not after all, its range is the whole index.
func (b *binder) mayHavePrefix(p *expr.Expr, escape rune) bool {
	for p.Op == expr.OpCall && len(p.Args) > 0 && strings.EqualFold(p.Func.Name, "concat") {
		p = p.Args[0]
	}
	if p.Op != expr.OpArg || p.Type.Kind != value.Text {
		return true
	}
	return b.ArgIs(p.Index, func(v value.Value) bool {
		return pattern.LikePrefix(v.Str(), escape) != ""
	})
}

// isIndexed reports whether a register is a column of a primary key or an index.
func (b *binder) isIndexed(reg int) bool {
	for _, t := range b.out.Tables {
		if i := reg - t.First(); i >= 0 && i < len(t.Def.Columns) {
			return t.Def.IsKey(i) || slices.ContainsFunc(t.Stored().Indexes, func(x ddl.Index) bool {
				return x.Ordinary() && slices.Contains(x.Columns, t.Def.Columns[i].ID)
			})
		}
	}
	return false
}

// expect records the type that a parameter is used as.
func (b *binder) expect(e *expr.Expr, t expr.Type) {
	if e.Op == expr.OpArg && e.Index < len(b.out.Params) && b.out.Params[e.Index].Kind == value.Null {
		b.out.Params[e.Index] = t
	}
}
