package expr

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/collation"
)

// Op is the operation of an expression.
type Op uint8

// The operations. Those that the optimizer need not understand are all OpCall.
const (
	OpConst    Op = iota // Value
	OpArg                // Frame.Args[Index]
	OpColumn             // Frame.Regs[Index]
	OpCall               // Func(Args...)
	OpCast               // Func(Args[0]), a conversion that the Builder inserted
	OpAnd                // of two or more booleans
	OpOr                 // likewise
	OpNot                // of a boolean
	OpIsNull             // Args[0] IS NULL
	OpCompare            // Args[0] Cmp Args[1], in Domain
	OpIn                 // Args[0] IN (Args[1:]...), in Domain
	OpCase               // condition, result, ..., default
	OpCoalesce           // the first of Args that is not NULL
	OpLet                // stores Args[0] in register Index, then evaluates Args[1]
	OpExists             // whether Sub has a row
	OpScalar             // column Index of Sub's only row
	OpAny                // (Args...) Cmp ANY (Sub)
)

// Expr is a typed expression. It is immutable.
type Expr struct {
	Op      Op
	Cmp     Cmp
	Domain  Domain
	NotNull bool // never evaluates to NULL
	Literal bool // an OpArg that is written in the statement
	Hex     bool // a hexadecimal literal
	Unnamed bool // a column whose Name is the text of its expression, which may contain values
	// checksLoss marks a DOUBLE that is one only because of text or a parameter; see exact_params.go.
	checksLoss bool

	Type  Type
	Args  []*Expr
	Index int
	// EXPLAIN shows a column by its Name, or else by the Source that it is computed from.
	Name   string
	Source *Expr
	Value  value.Value
	Func   *Func
	Sub    *Subquery

	// Free is the set of registers that the expression reads.
	Free Set
	// Volatile is set if two evaluations may differ, as for RAND().
	Volatile bool
	// HasSubquery is set if the expression contains a subquery.
	HasSubquery bool
	// Size is the number of nodes, counting shared ones each time that they occur.
	Size int
}

// Impl computes a function from its arguments. It must not retain the slice.
type Impl func(f *Frame, args []value.Value) value.Value

// Func is the implementation of a call. Exactly one of Unary, Binary, Call and Prepare is
// set. The result is NULL if any argument is, unless AcceptsNull is set.
type Func struct {
	// Name is shown by EXPLAIN. Calls with the same name, type and arguments must be
	// equivalent, so it has to include options such as the unit of an interval.
	Name string
	// These say how EXPLAIN shows a call: as an operator, as its only argument, or with DISTINCT.
	Infix, Implicit, Distinct bool
	// HiddenArgs is the number of last arguments that EXPLAIN leaves out.
	HiddenArgs int

	Unary  func(f *Frame, v value.Value) value.Value
	Binary func(f *Frame, a, b value.Value) value.Value
	Call   Impl
	// Prepare is called once per execution, and returns an Impl that may keep state, such as
	// the last pattern that it compiled.
	Prepare func() Impl

	AcceptsNull bool // only for Call and Prepare
	Total       bool // returns NULL only if an argument is NULL
	Volatile    bool

	Match *Match // nil unless the function is MATCH

	keyRules collation.Rules // of a cast to the key of a text
	// digits is the kind of time whose digits the result has, if any; see digits.go.
	digits value.Kind
	// uncheckedDifference is set for the difference of two times.
	uncheckedDifference *Func
}

// Subquery is a query inside an expression.
type Subquery struct {
	Plan    any     // a *rel.Node
	Columns []*Expr // evaluated for each row of Plan
	Domains []Domain
	// Free is the set of registers of enclosing queries that the subquery reads.
	Free     Set
	Volatile bool
}

// New completes the derived fields of e and returns it.
func New(e Expr) *Expr {
	e.Free, e.Size = nil, 1
	e.Volatile, e.HasSubquery = e.Func != nil && e.Func.Volatile, e.Sub != nil
	switch {
	case e.Op == OpColumn:
		e.Free = Set{e.Index}
	case e.Sub != nil:
		// An uncorrelated subquery runs once, so it has one result even if it is volatile.
		e.Free, e.Volatile = e.Sub.Free, e.Sub.Volatile && len(e.Sub.Free) > 0
	}
	const fewArgs = 8 // a union for each of many would take quadratic time
	if len(e.Args) > fewArgs {
		e.Free = e.Free.Union(FreeIn(e.Args...))
	}
	for _, a := range e.Args {
		if len(e.Args) <= fewArgs {
			e.Free = e.Free.Union(a.Free)
		}
		e.Size = min(e.Size+a.Size, math.MaxInt32)
		e.Volatile, e.HasSubquery = e.Volatile || a.Volatile, e.HasSubquery || a.HasSubquery
	}
	if e.Op == OpLet {
		e.Free = e.Free.Minus(Set{e.Index})
	}
	return &e
}

// Const returns a constant.
func Const(v value.Value) *Expr {
	return New(Expr{Op: OpConst, Type: TypeOf(v), Value: v, NotNull: !v.IsNull()})
}

// Null returns a NULL of type t.
func Null(t Type) *Expr { return New(Expr{Op: OpConst, Type: t}) }

// Column returns a reference to a register.
func Column(reg int, t Type, name string, notNull bool) *Expr {
	return New(Expr{Op: OpColumn, Index: reg, Type: t, Name: name, NotNull: notNull})
}

// Call returns a call of fn, whose arguments must already have the types that it expects.
func Call(fn *Func, t Type, args ...*Expr) *Expr {
	return New(Expr{Op: OpCall, Func: fn, Type: t, Args: args, NotNull: fn.Total && notNull(args)})
}

func notNull(list []*Expr) bool {
	return !slices.ContainsFunc(list, func(e *Expr) bool { return !e.NotNull })
}

// And returns the conjunction of booleans.
func And(terms ...*Expr) *Expr { return connect(OpAnd, terms) }

// Or returns the disjunction of booleans.
func Or(terms ...*Expr) *Expr { return connect(OpOr, terms) }

func connect(op Op, terms []*Expr) *Expr {
	var flat []*Expr
	for _, t := range terms {
		flat = append(flat, t.Terms(op)...)
	}
	switch len(flat) {
	case 0:
		return Const(value.NewBool(op == OpAnd))
	case 1:
		return flat[0]
	}
	return New(Expr{Op: op, Type: Bool, Args: flat, NotNull: notNull(flat)})
}

// Terms returns the operands of e if its operation is op, and otherwise e alone.
func (e *Expr) Terms(op Op) []*Expr {
	if e.Op == op {
		return slices.Clip(e.Args)
	}
	return []*Expr{e}
}

// Not returns the negation of a boolean.
func Not(e *Expr) *Expr {
	switch {
	case e.Op == OpNot:
		return e.Args[0]
	case e.Op == OpCompare && e.Cmp != NullSafeEq:
		negated := *e
		negated.Cmp = e.Cmp.Negate()
		return &negated
	}
	return New(Expr{Op: OpNot, Type: Bool, Args: []*Expr{e}, NotNull: e.NotNull})
}

// IsNull returns e IS NULL.
func IsNull(e *Expr) *Expr {
	return New(Expr{Op: OpIsNull, Type: Bool, Args: []*Expr{e}, NotNull: true})
}

// IsTrue returns e IS TRUE for a boolean.
func IsTrue(e *Expr) *Expr {
	return New(Expr{Op: OpCoalesce, Type: Bool, NotNull: true,
		Args: []*Expr{e, Const(value.NewBool(false))}})
}

// IsConstant reports whether e has the same value throughout an execution, and can be
// evaluated without running a query.
func (e *Expr) IsConstant() bool { return len(e.Free) == 0 && !e.Volatile && !e.HasSubquery }

// Replace returns e with every outermost subexpression replaced for which with returns a
// result other than nil. It does not look inside subqueries.
func (e *Expr) Replace(with func(*Expr) *Expr) *Expr {
	if replacement := with(e); replacement != nil {
		return replacement
	}
	var args []*Expr
	for i, a := range e.Args {
		if replaced := a.Replace(with); replaced != a {
			if args == nil {
				args = slices.Clone(e.Args)
			}
			args[i] = replaced
		}
	}
	if args == nil {
		return e
	}
	changed := *e
	changed.Args = args
	return New(changed)
}

// Walk calls visit for e and, as long as it returns true, for its operands.
func (e *Expr) Walk(visit func(*Expr) bool) {
	if visit(e) {
		for _, a := range e.Args {
			a.Walk(visit)
		}
	}
}

// FreeIn returns the registers that any of the expressions reads.
func FreeIn(list ...*Expr) Set {
	var regs []int
	for _, e := range list {
		if e != nil {
			regs = append(regs, e.Free...)
		}
	}
	return SetOf(regs...)
}
