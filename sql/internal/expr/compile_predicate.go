package expr

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// TestAll compiles a conjunction. It returns nil if there are no conditions.
func (c *Compiler) TestAll(conditions []*Expr) Test {
	tests := make([]Test, len(conditions))
	for i, e := range conditions {
		tests[i] = c.Test(e)
	}
	switch len(tests) {
	case 0:
		return nil
	case 1:
		return tests[0]
	}
	return func(f *Frame) bool {
		for _, holds := range tests {
			if !holds(f) {
				return false
			}
		}
		return true
	}
}

// Test compiles a boolean for a context in which NULL counts as false.
func (c *Compiler) Test(e *Expr) Test {
	c.Bytes += closureBytes
	switch {
	case e.IsConstant():
	case e.Op == OpAnd:
		return c.TestAll(e.Args)
	case e.Op == OpOr:
		return c.testAny(e.Args)
	case e.Op == OpIsNull && e.Args[0].Op == OpColumn:
		reg := e.Args[0].Index
		return func(f *Frame) bool { return f.Regs[reg].IsNull() }
	case e.Op == OpCompare && e.Cmp != NullSafeEq && e.Args[0].Op == OpColumn:
		return c.testColumn(e)
	}
	eval := c.Compile(e)
	return func(f *Frame) bool { return eval(f).Bool() }
}

// testColumn compiles the most common filter, the comparison of a column with something.
func (c *Compiler) testColumn(e *Expr) Test {
	reg, right, op, domain := e.Args[0].Index, c.Compile(e.Args[1]), e.Cmp, e.Domain
	switch {
	case domain == IntDomain:
		return func(f *Frame) bool {
			b, a := right(f), &f.Regs[reg]
			return !a.IsNull() && !b.IsNull() && op.Holds(cmp.Compare(a.Int(), b.Int()))
		}
	case domain == StringDomain && op == Eq:
		return func(f *Frame) bool {
			b, a := right(f), &f.Regs[reg]
			return !a.IsNull() && !b.IsNull() && a.Str() == b.Str()
		}
	}
	return func(f *Frame) bool {
		b, a := right(f), f.Regs[reg]
		return !a.IsNull() && !b.IsNull() && op.Holds(domain.Compare(a, b))
	}
}

// predicate compiles a boolean operation with three-valued logic.
func (c *Compiler) predicate(e *Expr) Eval {
	args := c.CompileAll(e.Args)
	first, op, domain := args[0], e.Cmp, e.Domain
	switch e.Op {
	case OpIsNull:
		return func(f *Frame) value.Value { return value.NewBool(first(f).IsNull()) }
	case OpNot:
		return func(f *Frame) value.Value {
			if v := first(f); !v.IsNull() {
				return value.NewBool(!v.Bool())
			}
			return value.NullValue
		}
	case OpCompare:
		second := args[1]
		return func(f *Frame) value.Value {
			a, b := first(f), second(f)
			if op != NullSafeEq && (a.IsNull() || b.IsNull()) {
				return value.NullValue
			}
			return value.NewBool(op.Holds(domain.Order(a, b)))
		}
	case OpIn:
		return c.in(e, first, args[1:])
	}
	decisive := e.Op == OpOr
	return func(f *Frame) value.Value {
		out := value.NewBool(!decisive)
		for _, arg := range args {
			switch v := arg(f); {
			case v.IsNull():
				out = v
			case v.Bool() == decisive:
				return v
			}
		}
		return out
	}
}

// shortList is the length up to which the list of IN is searched from left to right.
const shortList = 8

// valueSet holds the constant items of IN, sorted.
type valueSet struct {
	values  []value.Value
	hasNull bool
}

func (c *Compiler) in(e *Expr, left Eval, items []Eval) Eval {
	domain := e.Domain
	if len(items) <= shortList || slices.ContainsFunc(e.Args[1:], func(item *Expr) bool {
		return !item.IsConstant()
	}) {
		return func(f *Frame) value.Value {
			x, out := left(f), value.NewBool(false)
			if x.IsNull() || !f.TickBytes(len(items)*bytesPerTick/shortList) {
				return value.NullValue
			}
			for _, item := range items {
				if v := item(f); v.IsNull() {
					out = v
				} else if domain.Compare(x, v) == 0 {
					return value.NewBool(true)
				}
			}
			return out
		}
	}
	state := c.NewState()
	return func(f *Frame) value.Value {
		set, ok := f.State[state].(*valueSet)
		if !ok {
			if set = newValueSet(f, items, domain); f.err == nil {
				f.State[state] = set
			}
		}
		x := left(f)
		if x.IsNull() {
			return x
		}
		_, found := slices.BinarySearchFunc(set.values, x, domain.Compare)
		if !found && set.hasNull {
			return value.NullValue
		}
		return value.NewBool(found)
	}
}

func newValueSet(f *Frame, items []Eval, domain Domain) *valueSet {
	set := &valueSet{}
	if !f.Grow(valueBytes * len(items)) {
		return set
	}
	for _, item := range items {
		if v := item(f); v.IsNull() {
			set.hasNull = true
		} else {
			set.values = append(set.values, v)
		}
	}
	slices.SortFunc(set.values, domain.Compare)
	return set
}
