package function

import (
	"math"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// typed are the functions of [All] that the engine compiles for the types of their arguments.
var typed = []string{"instr", "locate", "hour", "minute", "second", "round", "truncate", "sign",
	"abs", "ceil", "ceiling", "floor", "greatest", "least", "field"}

// All returns the functions that can be called on values.
func All() []Function {
	var all []Function
	for _, fn := range mysqlfunc.All() {
		all = append(all, exported(fn))
	}
	for _, name := range typed {
		def := builtin.Lookup(name)
		all = append(all, Function{Name: name, Least: def.Min, Most: min(def.Max, Any),
			Nulls: name == "field",
			Kind:  func(args []value.Kind) value.Kind { return resultKind(def, args) },
			Call:  func(args []value.Value) (value.Value, error) { return call(def, args) },
		})
	}
	return all
}

func exported(fn mysqlfunc.Function) Function {
	out := Function{Name: fn.Name, Least: fn.Least, Most: fn.Most, Kind: fn.Kind, Call: fn.Call,
		Nulls: fn.Nulls, Size: fn.Size}
	if fn.Limited != nil {
		out.Limited = func(args []value.Value, limits Limits) (value.Value, error) {
			return fn.Limited(args, limits)
		}
	}
	return out
}

func newBuilder() *expr.Builder {
	return &expr.Builder{Frame: &expr.Frame{Env: &result.Env{},
		Limits: expr.Limits{Memory: math.MaxInt64, String: math.MaxInt}}}
}

func resultKind(def *builtin.Def, kinds []value.Kind) value.Kind {
	b, args := newBuilder(), make([]*expr.Expr, len(kinds))
	for i, k := range kinds {
		args[i] = expr.Column(b.NewRegs(1), expr.Type{Kind: k}, "", false)
	}
	return def.Build(b, args).Type.Kind
}

func call(def *builtin.Def, values []value.Value) (value.Value, error) {
	b, args := newBuilder(), make([]*expr.Expr, len(values))
	for i, v := range values {
		args[i] = expr.Const(v)
	}
	e := def.Build(b, args)
	if b.Err() != nil {
		return value.NullValue, b.Err()
	}
	c := expr.Compiler{Layout: expr.Layout{Regs: b.NumRegs()}}
	eval := c.Compile(e)
	b.Allocate(c.Layout)
	v := eval(b.Frame)
	return v, b.Err()
}
