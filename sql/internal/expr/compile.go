package expr

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Eval computes the value of an expression.
type Eval func(f *Frame) value.Value

// Test reports whether a condition is true, as opposed to false or NULL.
type Test func(f *Frame) bool

// Compiler compiles the expressions of one plan.
type Compiler struct {
	// Layout starts with the registers that the Builder allocated, and grows as the
	// compiled code needs more.
	Layout Layout
	// Subquery compiles OpExists, OpScalar and OpAny.
	Subquery func(e *Expr) Eval
	// Bytes estimates the memory of the compiled code.
	Bytes int

	inConstant bool
}

// closureBytes is the usual size of the closure for an expression.
const closureBytes = 64

// NewRegs allocates n consecutive registers and returns the first.
func (c *Compiler) NewRegs(n int) int {
	c.Layout.Regs += n
	return c.Layout.Regs - n
}

// NewState allocates an element of Frame.State.
func (c *Compiler) NewState() int {
	c.Layout.States++
	return c.Layout.States - 1
}

// CompileAll compiles a list of expressions.
func (c *Compiler) CompileAll(list []*Expr) []Eval {
	evals := make([]Eval, len(list))
	for i, e := range list {
		evals[i] = c.Compile(e)
	}
	return evals
}

// Compile compiles an expression.
func (c *Compiler) Compile(e *Expr) Eval {
	c.Bytes += closureBytes
	index := e.Index
	switch {
	case e.Op == OpColumn:
		return func(f *Frame) value.Value { return f.Regs[index] }
	case e.Op == OpArg:
		return func(f *Frame) value.Value { return f.Args[index] }
	case e.Op == OpConst:
		v := e.Value
		return func(*Frame) value.Value { return v }
	case e.IsConstant() && !c.inConstant:
		return c.constant(e)
	}
	switch e.Op {
	case OpCall, OpCast:
		return c.call(e)
	case OpCase:
		return c.caseOf(e)
	case OpCoalesce:
		args := c.CompileAll(e.Args)
		return func(f *Frame) (v value.Value) {
			for _, arg := range args {
				if v = arg(f); !v.IsNull() {
					break
				}
			}
			return v
		}
	case OpLet:
		bound, body := c.Compile(e.Args[0]), c.Compile(e.Args[1])
		return func(f *Frame) value.Value {
			f.Regs[index] = bound(f)
			return body(f)
		}
	case OpExists, OpScalar, OpAny:
		return c.Subquery(e)
	}
	return c.predicate(e)
}

// constant compiles an expression that is evaluated once per execution. That happens on first
// use, so that a branch which is never taken can't cause an error.
func (c *Compiler) constant(e *Expr) Eval {
	c.inConstant = true
	eval := c.Compile(e)
	c.inConstant = false
	reg := c.NewRegs(2) // the value, and whether it is known
	return func(f *Frame) value.Value {
		if f.Regs[reg+1].IsNull() {
			if f.Regs[reg] = eval(f); f.err == nil {
				f.Regs[reg+1] = value.NewBool(true)
			}
		}
		return f.Regs[reg]
	}
}

func (c *Compiler) caseOf(e *Expr) Eval {
	last := len(e.Args) - 1
	var conditions []Test
	var results []Eval
	for i := 0; i < last; i += 2 {
		conditions = append(conditions, c.Test(e.Args[i]))
		results = append(results, c.Compile(e.Args[i+1]))
	}
	otherwise := c.Compile(e.Args[last])
	return func(f *Frame) value.Value {
		for i, holds := range conditions {
			if holds(f) {
				return results[i](f)
			}
		}
		return otherwise(f)
	}
}

func (c *Compiler) call(e *Expr) Eval {
	fn, args := e.Func, c.CompileAll(e.Args)
	var eval Eval
	switch {
	case fn.Unary != nil:
		arg, impl := args[0], fn.Unary
		eval = func(f *Frame) value.Value {
			v := arg(f)
			if v.IsNull() || !f.TickBytes(len(v.Str())) {
				return value.NullValue
			}
			return detach(impl(f, v), len(v.Str()))
		}
	case fn.Binary != nil:
		left, right, impl := args[0], args[1], fn.Binary
		eval = func(f *Frame) value.Value {
			a, b := left(f), right(f)
			if a.IsNull() || b.IsNull() || !f.TickBytes(len(a.Str())+len(b.Str())) {
				return value.NullValue
			}
			return detach(impl(f, a, b), len(a.Str())+len(b.Str()))
		}
	default:
		eval = c.generalCall(fn, args)
	}
	if kind := e.Type.Kind; kind.Form() == value.FormString && kind != value.Decimal {
		return c.charged(fn.Name, eval)
	}
	return eval
}

func (c *Compiler) generalCall(fn *Func, args []Eval) Eval {
	first, impl := c.NewRegs(len(args)), fn.Call
	if fn.Prepare != nil {
		state := c.NewState()
		impl = func(f *Frame, vals []value.Value) value.Value {
			prepared, ok := f.State[state].(Impl)
			if !ok {
				prepared = fn.Prepare()
				f.State[state] = prepared
			}
			return prepared(f, vals)
		}
	}
	return func(f *Frame) value.Value {
		vals, size := f.Regs[first:first+len(args)], 0
		for i, arg := range args {
			if vals[i] = arg(f); vals[i].IsNull() && !fn.AcceptsNull {
				return value.NullValue
			}
			size += len(vals[i].Str())
		}
		if !f.TickBytes(size) {
			return value.NullValue
		}
		return detach(impl(f, vals), size)
	}
}

// maxSlack is how many bytes of its arguments a function's result may keep alive.
const maxSlack = 256

// detach copies a result that may be a small part of large arguments. It would keep them in
// memory, while only its own length is charged.
func detach(result value.Value, argBytes int) value.Value {
	if argBytes <= maxSlack {
		return result
	}
	s, kind := result.Str(), result.Kind()
	if argBytes-len(s) > maxSlack && (kind == value.Text || kind == value.Bytes ||
		kind == value.JSON) {
		return value.NewString(kind, strings.Clone(s))
	}
	return result
}

// largeString is the size from which a function's result is charged to the statement.
const largeString = 1 << 10

// charged charges a call for the largest string that it has returned. Its result stays in a
// register until the next row, so a statement holds one result of every call at a time.
func (c *Compiler) charged(name string, eval Eval) Eval {
	reg := c.NewRegs(1)
	return func(f *Frame) value.Value {
		v := eval(f)
		if size := len(v.Str()); size >= largeString {
			peak := int(f.Regs[reg].Int())
			if size > f.Limits.String {
				f.Fits(name, int64(size))
			}
			if !f.Reserve(&peak, size) || !f.TickBytes(size) {
				return value.NullValue
			}
			f.Regs[reg] = value.NewBigInt(int64(peak))
		}
		return v
	}
}
