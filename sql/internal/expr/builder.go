package expr

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Builder creates the expressions of one statement. It records its first error and then
// returns placeholders, so callers need to check Err only at the end.
type Builder struct {
	// Frame is used for the statement's arguments, environment, error, time and memory. It
	// has no registers.
	*Frame
	Rules
	// Assigning is set while building a value that is stored. Division by zero is then an
	// error instead of NULL.
	Assigning bool
	// ExactParams is set while building a filter, or a value for an integer or DECIMAL column.
	// Arithmetic then keeps all digits of a parameter; see exact_params.go.
	ExactParams bool
	// Guards are the conditions under which the expressions are valid for other arguments.
	Guards Guards
	// Without are the shortcuts that must not be taken.
	Without Shortcuts
	// Indexing is set for the expression of an index. A cast that truncates is then an error.
	Indexing bool
	// Doubts and Advice list the calls of Doubt and Advise.
	Doubts, Advice []string

	hasDecimalParam bool // decimalParam has converted a parameter

	regs    int
	hashes  map[*Expr]uint64 // the results of Hash
	letRegs map[int]bool     // of the OpLet that it has visited

	captured  int         // bytes of the values that closures may hold
	compilers []*Compiler // see Track
}

// Guards lists what a plan assumes about the arguments of its statement.
type Guards struct {
	types  []argType
	checks []func(args []value.Value) bool
}

type argType struct {
	index, scale int
	kind         value.Kind
}

// Hold reports whether the assumptions are true for args.
func (g *Guards) Hold(args []value.Value) bool {
	for _, t := range g.types {
		v := &args[t.index]
		if v.Kind() != t.kind || t.kind == value.Decimal && decimalDigits(*v) != t.scale {
			return false
		}
	}
	for _, check := range g.checks {
		if !check(args) {
			return false
		}
	}
	return true
}

func decimalDigits(v value.Value) int {
	_, fraction, _ := strings.Cut(v.Str(), ".")
	return len(fraction)
}

// Errorf records an error and returns a placeholder.
func (b *Builder) Errorf(code fault.Code, format string, args ...any) *Expr {
	b.Failf(code, format, args...)
	return Null(Type{})
}

// NewRegs allocates n consecutive registers and returns the first.
func (b *Builder) NewRegs(n int) int {
	b.Grow(n * valueBytes)
	b.regs += n
	return b.regs - n
}

// NumRegs returns the number of registers allocated so far.
func (b *Builder) NumRegs() int { return b.regs }

// Arg returns the parameter or literal with the given index in Frame.Args.
func (b *Builder) Arg(index int, literal bool) *Expr {
	v := b.Args[index]
	b.Guards.types = append(b.Guards.types, argType{index, decimalDigits(v), v.Kind()})
	t := TypeOf(v)
	if !literal && index < len(b.Env.Params) && b.Env.Params[index].IsID() {
		t.Collation = OfUserID
	} else if t.Kind == value.Text {
		t.Collation = b.Connection
	}
	e := New(Expr{Op: OpArg, Index: index, Type: t, Literal: literal, NotNull: !v.IsNull()})
	if v.Kind() == value.Enum { // its position means nothing without the column's type
		return b.Convert(e, Text)
	}
	return e
}

// Guard makes the plan valid only for arguments that pass check.
func (b *Builder) Guard(check func(args []value.Value) bool) {
	b.Guards.checks = append(b.Guards.checks, check)
}

// ArgIs applies test to an argument, and makes the plan valid only for those with the same outcome.
func (b *Builder) ArgIs(index int, test func(value.Value) bool) bool {
	expected := test(b.Args[index])
	b.Guard(func(args []value.Value) bool { return test(args[index]) == expected })
	return expected
}

// Pin makes the plan valid only while an argument has its current value, and returns it.
func (b *Builder) Pin(index int) value.Value {
	v := CopyOf(b.Args[index])
	b.Grow(len(v.Str()))
	b.captured += valueBytes + len(v.Str())
	b.Guard(func(args []value.Value) bool { return args[index] == v })
	return v
}

// CopyOf returns v with its own string, so that it does not retain a request.
func CopyOf(v value.Value) value.Value {
	if v.Kind().Form() == value.FormString {
		return value.NewString(v.Kind(), strings.Clone(v.Str()))
	}
	return v
}

// Track makes ClosureBytes include what c compiles, and the arguments that are kept with it.
func (b *Builder) Track(c *Compiler) {
	b.compilers = append(b.compilers, c)
	b.captured += valueBytes * len(b.Args)
}

// ClosureBytes estimates the memory of the compiled code and of the constants that it holds, which
// can't be measured by following the expressions.
func (b *Builder) ClosureBytes() int {
	bytes := b.captured
	for _, c := range b.compilers {
		bytes += c.Bytes
	}
	return bytes
}

// bytesPerConstantByte allows for the parsed form of a constant, such as a date format.
const bytesPerConstantByte = 32

// Constant returns the value of an expression that consists only of literals and parameters,
// and pins them. Use it only where the value decides a type or the plan, because each other
// value then needs a plan of its own.
func (b *Builder) Constant(e *Expr) (v value.Value, ok bool) {
	ok = e.IsConstant() && b.Err() == nil
	e.Walk(func(e *Expr) bool {
		// A function without arguments may depend on the session.
		ok = ok && (e.Op != OpCall || len(e.Args) > 0)
		return ok
	})
	if !ok {
		return v, false
	}
	e.Walk(func(e *Expr) bool {
		if e.Op == OpArg {
			b.Pin(e.Index)
		}
		return true
	})
	c := Compiler{Layout: Layout{Regs: b.regs}}
	eval := c.Compile(e)
	f := &Frame{Args: b.Args, Env: b.Env, Ctx: b.Ctx, Limits: b.Limits}
	f.Allocate(c.Layout)
	v = CopyOf(eval(f))
	b.captured += bytesPerConstantByte * len(v.Str())
	b.Fail(f.Err())
	return v, f.Err() == nil
}

// Narrow gives an integer literal the smallest type that holds it, as results show it.
// Literals are BIGINT until their exact type matters, so that id = 5 and id = 500 share a plan.
func (b *Builder) Narrow(e *Expr) *Expr {
	literal, sign := e, int64(1)
	if e.Op == OpCall && e.Func == negateInt {
		literal, sign = e.Args[0], -1
	}
	if !literal.Literal || literal.Type.Kind != value.Int64 {
		return e
	}
	index := literal.Index
	kind := narrowestKind(sign * b.Args[index].Int())
	b.Guard(func(args []value.Value) bool { return narrowestKind(sign*args[index].Int()) == kind })
	return b.Convert(e, Type{Kind: kind})
}

func narrowestKind(n int64) value.Kind {
	switch {
	case n == int64(int8(n)):
		return value.Int8
	case n == int64(uint8(n)):
		return value.Uint8
	case n == int64(int16(n)):
		return value.Int16
	case n == int64(uint16(n)):
		return value.Uint16
	case n == int64(int32(n)):
		return value.Int32
	case n == int64(uint32(n)):
		return value.Uint32
	}
	return value.Int64
}

// Let evaluates e once, for a body that uses it several times.
func (b *Builder) Let(e *Expr, body func(*Expr) *Expr) *Expr {
	if e.Size <= 2 && !e.Volatile && !e.HasSubquery || e.IsConstant() && e.Size <= 8 {
		return body(e)
	}
	reg := b.NewRegs(1)
	inner := body(New(Expr{Op: OpColumn, Index: reg, Type: e.Type, NotNull: e.NotNull, Source: e}))
	return New(Expr{Op: OpLet, Index: reg, Type: inner.Type, NotNull: inner.NotNull,
		Args: []*Expr{e, inner}})
}

// Same reports whether x and y always have the same value. If that depends on two arguments
// being equal, as for a literal that is repeated in GROUP BY, it adds a guard.
func (b *Builder) Same(x, y *Expr) bool {
	m := matcher{args: b.Args}
	if !m.same(x, y) {
		return false
	}
	if pairs := m.equalArgs; len(pairs) > 0 {
		b.Guard(func(args []value.Value) bool {
			return !slices.ContainsFunc(pairs, func(p [2]int) bool { return args[p[0]] != args[p[1]] })
		})
	}
	return true
}

type matcher struct {
	args      []value.Value
	equalArgs [][2]int
	lets      [][2]int // corresponding registers of OpLet
}

func (m *matcher) same(x, y *Expr) bool {
	if x == y {
		return true
	}
	sameType := x.Type.Equal(y.Type) || x.Op == OpArg && differInConnection(x, y)
	if x.Op != y.Op || x.Size != y.Size || x.Cmp != y.Cmp || x.Domain != y.Domain ||
		x.Value != y.Value || x.Sub != y.Sub || x.Volatile || !sameType ||
		x.Func != nil && x.Func.Name != y.Func.Name {
		return false
	}
	pair := [2]int{x.Index, y.Index}
	switch {
	case x.Index == y.Index:
	case x.Op == OpArg && m.args[x.Index] == m.args[y.Index]:
		m.equalArgs = append(m.equalArgs, pair)
	case x.Op == OpLet:
		m.lets = append(m.lets, pair)
	case x.Op != OpColumn || !slices.Contains(m.lets, pair):
		return false
	}
	if x.Op == OpCall && strings.HasPrefix(x.Func.Name, "COLLATE ") && x.Args[0].isExplicitCast() &&
		differInConnection(x.Args[0], y.Args[0]) { // COLLATE replaces the collation of the cast
		retyped := *x.Args[0]
		retyped.Type = y.Args[0].Type
		return m.same(&retyped, y.Args[0])
	}
	return slices.EqualFunc(x.Args, y.Args, m.same)
}

// differInConnection reports whether x and y are texts with no collation but a connection's. That
// of an index's expression need not be the session's.
func differInConnection(x, y *Expr) bool {
	return x.Type.Kind == value.Text && y.Type.Kind == value.Text &&
		max(x.Type.Collation, y.Type.Collation) < fromVariable
}
