package builtin

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// extremes are GREATEST and LEAST.
var extremes = []Def{extreme("greatest", expr.Gt), extreme("least", expr.Lt)}

// extreme defines a function that returns the argument which beats all others under op.
func extreme(name string, op expr.Cmp) Def {
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		t := expr.Type{Kind: extremeKind(op, args)}
		switch t.Kind {
		case value.Null:
			return expr.Null(t)
		case value.Text:
			t = textType(args)
		case value.Decimal:
			for _, a := range args {
				t.Scale, t.Unrounded = max(t.Scale, a.Type.Scale), t.Unrounded || a.Type.Unrounded
			}
		}
		domain := expr.DomainOf(t)
		if !t.IsInteger() {
			args = convertAll(b, args, t)
		} else if slices.Contains(kindsOf(args), value.Uint64) {
			domain = expr.ExactDomain // only the result is sure to fit t
		}
		fn := &expr.Func{Name: name, Total: true, Call: chooser(op, t, domain)}
		return expr.Call(fn, t, args...)
	}
	return Def{Name: name, Min: 1, Max: Variadic, Build: build}
}

// chooser returns the implementation of GREATEST or LEAST for a result of type t.
func chooser(op expr.Cmp, t expr.Type, domain expr.Domain) expr.Impl {
	folds, isInteger := t.Folded(), t.IsInteger()
	return func(f *expr.Frame, args []value.Value) value.Value {
		var best, bestKey value.Value
		for _, v := range args {
			key := v
			if folds {
				key = value.NewText(t.Collation.Key(f, v.Str()))
			}
			if best.IsNull() || op.Holds(domain.Compare(key, bestKey)) {
				best, bestKey = v, key
			}
		}
		if isInteger {
			return value.NewInt(t.Kind, best.Int())
		}
		return best
	}
}

// extremeKind returns the kind of the greatest or least of some values: text if all are texts, a
// date or time if one is, and otherwise a number, which is exact unless one is text or a float.
func extremeKind(op expr.Cmp, args []*expr.Expr) value.Kind {
	var texts, floats, decimals, wide, signed int
	temporal := value.Null
	for _, a := range args {
		switch t, k := a.Type, a.Type.Kind; {
		case k == value.Null:
			return value.Null
		case t.IsTemporal():
			if k == value.Timestamp || temporal != value.Null && temporal != k {
				k = value.DateTime
			}
			temporal = k
		case k == value.Uint64:
			wide++
		case k >= value.Int8 && k <= value.Int64:
			signed++
		case k == value.Decimal:
			decimals++
		case t.IsFloat():
			floats++
		case !t.IsInteger():
			texts++
		}
	}
	switch {
	case temporal != value.Null:
		return temporal
	case texts == len(args):
		return value.Text
	case texts+floats > 0:
		return value.Float64
	case decimals > 0:
		return value.Decimal
	case wide > 0 && (op == expr.Gt || signed == 0):
		return value.Uint64
	}
	return value.Int64
}
