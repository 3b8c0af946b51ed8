package builtin

import (
	"cmp"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// mathFunctions are the functions on floating-point numbers, and ABS and SIGN.
var mathFunctions = []Def{
	floatFunction("acos", math.Acos), floatFunction("asin", math.Asin),
	floatFunction("cos", math.Cos), floatFunction("sin", math.Sin), floatFunction("tan", math.Tan),
	floatFunction("exp", math.Exp), floatFunction("sqrt", math.Sqrt),
	floatFunction("degrees", func(x float64) float64 { return x * (180 / math.Pi) }),
	floatFunction("radians", func(x float64) float64 { return x * (math.Pi / 180) }),
	checkedLogarithm(floatFunction("ln", ifPositive(math.Log))),
	checkedLogarithm(floatFunction("log2", ifPositive(math.Log2))),
	checkedLogarithm(floatFunction("log10", ifPositive(log10))),
	checkedLogarithm(fixed(expr.Func{Name: "log", Call: logarithm}, expr.Double, 1, 2, expr.Double)),
	fixed(expr.Func{Name: "atan", Call: arcTangent}, expr.Double, 1, 2, expr.Double),
	fixed(expr.Func{Name: "atan2", Call: arcTangent}, expr.Double, 1, 2, expr.Double),
	fixed(expr.Func{Name: "cot", Unary: cotangent}, expr.Double, 1, 1, expr.Double),
	fixed(expr.Func{Name: "pow", Binary: power}, expr.Double, 2, 2, expr.Double),
	fixed(expr.Func{Name: "power", Binary: power}, expr.Double, 2, 2, expr.Double),
	{Name: "pi", Build: func(*expr.Builder, []*expr.Expr) *expr.Expr {
		return expr.Const(value.NewFloat(value.Float64, math.Pi))
	}},
	{Name: "abs", Min: 1, Max: 1, Build: buildAbs},
	{Name: "sign", Min: 1, Max: 1, Build: buildSign},
}

// floatResult returns NULL for NaN, which stands for an argument outside the function's domain,
// and fails for an infinity.
func floatResult(f *expr.Frame, x float64) value.Value {
	if math.IsNaN(x) {
		return value.NullValue
	}
	return f.Check(value.CheckedFloat(value.Float64, x))
}

func floatFunction(name string, fn func(float64) float64) Def {
	return fixed(expr.Func{Name: name, Unary: func(f *expr.Frame, v value.Value) value.Value {
		return floatResult(f, fn(v.Float()))
	}}, expr.Double, 1, 1, expr.Double)
}

func ifPositive(fn func(float64) float64) func(float64) float64 {
	return func(x float64) float64 {
		if x <= 0 {
			return math.NaN()
		}
		return fn(x)
	}
}

// log10 is exact for powers of ten, which math.Log10 is not.
func log10(x float64) float64 {
	result := math.Log10(x)
	if whole := math.Round(result); math.Pow10(int(whole)) == x {
		return whole
	}
	return result
}

// logarithm is LOG(x) and LOG(base, x).
func logarithm(f *expr.Frame, args []value.Value) value.Value {
	base, x := args[0].Float(), args[len(args)-1].Float()
	switch {
	case x <= 0 || base <= 0 || len(args) == 2 && base == 1:
		return value.NullValue
	case len(args) == 1:
		return floatResult(f, math.Log(x))
	}
	return floatResult(f, math.Log(x)/math.Log(base))
}

func arcTangent(f *expr.Frame, args []value.Value) value.Value {
	if len(args) == 1 {
		return floatResult(f, math.Atan(args[0].Float()))
	}
	return floatResult(f, math.Atan2(args[0].Float(), args[1].Float()))
}

func cotangent(f *expr.Frame, v value.Value) value.Value {
	if v.Float() == 0 {
		return f.Failf(fault.ValueOutOfRange, "DOUBLE out of range for COT")
	}
	return floatResult(f, 1/math.Tan(v.Float()))
}

func power(f *expr.Frame, x, y value.Value) value.Value {
	return f.Check(value.CheckedFloat(value.Float64, math.Pow(x.Float(), y.Float())))
}

// buildAbs builds ABS. For integers of up to 32 bits it returns an INT, which is a number in JSON.
func buildAbs(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	x := b.Number(b.Narrow(args[0]))
	switch t := x.Type; {
	case t.IsUnsigned():
		return x
	case t.IsFloat():
		return unaryCall("abs", expr.Double, x, func(_ *expr.Frame, v value.Value) value.Value {
			return value.NewFloat(value.Float64, math.Abs(v.Float()))
		})
	case t.Kind == value.Decimal:
		return unaryCall("abs", t, x, func(_ *expr.Frame, v value.Value) value.Value {
			return value.NewString(value.Decimal, strings.TrimPrefix(v.Str(), "-"))
		})
	}
	kind := max(x.Type.Kind, value.Int32)
	t := expr.Type{Kind: kind}
	return unaryCall("abs", t, x, func(f *expr.Frame, v value.Value) value.Value {
		if v.Int() >= 0 {
			return value.NewInt(kind, v.Int())
		}
		return f.Check(value.CheckedUint(kind, -uint64(v.Int())))
	})
}

func buildSign(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	x := b.Number(args[0])
	isFloat := x.Type.IsFloat()
	return unaryCall("sign", expr.Int, x, func(_ *expr.Frame, v value.Value) value.Value {
		if isFloat {
			return intValue(cmp.Compare(v.Float(), 0))
		}
		return intValue(decimal.Of(v).Sign())
	})
}
