package builtin

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// scalarFunctions are all functions and operators except the conditionals and those on JSON.
//
// There are two ways to define one. Functions that queries call for every row, or that need
// static types or the frame, are typed: they convert their arguments when the expression is
// built. The others are a mysqlfunc.Function, which takes values of any kind, and are adapted,
// unless a typed one of the same name wraps them.
var scalarFunctions = withAdapted(
	slices.Concat(textFunctions, searchFunctions, matchOperators, mathFunctions, roundingFunctions,
		extremes, dateFunctions, intervalFunctions, timeAndChanceFunctions, sessionFunctions,
		vectorFunctions),
	slices.Concat(mysqlfunc.All(), encodings, addresses))

func withAdapted(defs []Def, untyped []mysqlfunc.Function) []Def {
	for _, fn := range untyped {
		if !slices.ContainsFunc(defs, func(d Def) bool { return d.Name == fn.Name }) {
			defs = append(defs, adapt(fn))
		}
	}
	return defs
}

// adapt turns a function on values into a Def.
func adapt(fn mysqlfunc.Function) Def {
	impl := &expr.Func{Name: fn.Name, AcceptsNull: fn.Nulls,
		Call: func(f *expr.Frame, args []value.Value) value.Value {
			switch {
			case fn.Limited != nil:
				v := f.Check(fn.Limited(args, frameLimits{f, fn.Name}))
				f.Poll() // it may have compiled a pattern, which is worth many ticks
				return v
			case fn.Size != nil && !f.Fits(fn.Name, fn.Size(args)):
				return value.NullValue
			}
			return f.Check(fn.Call(args))
		}}
	return Def{Name: fn.Name, Min: fn.Least, Max: fn.Most,
		Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
			t := expr.Type{Kind: fn.Kind(kindsOf(args))}
			if t.Kind == value.Text {
				t = textType(args)
			}
			shown := make([]*expr.Expr, len(args))
			for i, a := range args {
				if a.Hex && TakesNumber(fn.Name, i) {
					a = b.Number(a)
				}
				shown[i] = asShown(b, a)
			}
			if fn.Name == "conv" && args[0].Hex { // a number, not digits in the given base
				shown[1] = expr.Const(value.NewBigInt(10))
			}
			return withChecks(b, expr.Call(impl, t, shown...))
		}}
}

// numberArgs has the positions of the arguments that adapted functions read as numbers.
var numberArgs = map[string][]int{
	"bin": {0}, "bit_count": {0}, "conv": {0, 1, 2}, "inet_ntoa": {0},
	"insert": {1, 2}, "left": {1}, "lpad": {1}, "makedate": {0, 1}, "maketime": {0, 1, 2},
	"mid": {1, 2}, "oct": {0}, "period_add": {0, 1}, "period_diff": {0, 1},
	"regexp_instr": {2, 3, 4}, "regexp_replace": {3, 4}, "regexp_substr": {2, 3}, "repeat": {1},
	"right": {1}, "rpad": {1}, "sec_to_time": {0}, "sha2": {1}, "space": {0}, "substr": {1, 2},
	"substring": {1, 2}, "substring_index": {2}, "week": {1},
}

// TakesNumber reports whether 0x41 is 65 rather than 'A' as an argument of an adapted function.
func TakesNumber(name string, position int) bool {
	return name == "char" || name == "char using utf16" || slices.Contains(numberArgs[name], position)
}

// libraryFunction returns a function of package function, which must have one of that name.
func libraryFunction(name string) mysqlfunc.Function {
	all := mysqlfunc.All()
	return all[slices.IndexFunc(all, func(fn mysqlfunc.Function) bool { return fn.Name == name })]
}

// frameLimits applies the limits of an execution to the named function.
type frameLimits struct {
	*expr.Frame
	name string
}

// Fits implements mysqlfunc.Limits.
func (l frameLimits) Fits(n int64) bool { return l.Frame.Fits(l.name, n) }

// asShown returns e with the same kind, but so that mysqlfunc.Text gives the text that a
// conversion would: decimals have the digits of their type, and JSON has spaces.
func asShown(b *expr.Builder, e *expr.Expr) *expr.Expr {
	if e.Type.Kind != value.JSON {
		return b.Rounded(e)
	}
	return unaryCall("spaced", expr.JSON, b.Convert(e, expr.Text),
		func(_ *expr.Frame, v value.Value) value.Value {
			return value.NewString(value.JSON, v.Str())
		})
}

// total defines a function on values that cannot fail.
func total(
	name string, least, most int, result value.Kind, call func([]value.Value) value.Value,
) mysqlfunc.Function {
	return mysqlfunc.Function{Name: name, Least: least, Most: most, Kind: alwaysKind(result),
		Call: func(args []value.Value) (value.Value, error) { return call(args), nil }}
}

func alwaysKind(k value.Kind) func([]value.Kind) value.Kind {
	return func([]value.Kind) value.Kind { return k }
}

func sized(fn mysqlfunc.Function, size func([]value.Value) int64) mysqlfunc.Function {
	fn.Size = size
	return fn
}

func withNulls(fn mysqlfunc.Function) mysqlfunc.Function {
	fn.Nulls = true
	return fn
}

// unaryImpl is the type of expr.Func.Unary.
type unaryImpl = func(f *expr.Frame, v value.Value) value.Value

func unaryCall(name string, t expr.Type, arg *expr.Expr, fn unaryImpl) *expr.Expr {
	return expr.Call(&expr.Func{Name: name, Unary: fn}, t, arg)
}

// alias returns d under another name.
func alias(name string, d Def) Def {
	d.Name = name
	return d
}

func kindsOf(args []*expr.Expr) []value.Kind {
	kinds := make([]value.Kind, len(args))
	for i, a := range args {
		kinds[i] = a.Type.Kind
	}
	return kinds
}

// textType returns the type of text that is computed from args, which inherits their collation.
func textType(args []*expr.Expr) expr.Type {
	types := make([]expr.Type, len(args))
	for i, a := range args {
		types[i] = a.Type
	}
	return expr.Type{Kind: value.Text, Collation: expr.TextCollation(types...)}
}

// asString converts e to text, unless it is bytes.
func asString(b *expr.Builder, e *expr.Expr) *expr.Expr {
	if e.Type.IsString() {
		return e
	}
	return b.Convert(e, expr.Text)
}

// asStrings is asString for a list.
func asStrings(b *expr.Builder, args []*expr.Expr) []*expr.Expr {
	converted := make([]*expr.Expr, len(args))
	for i, a := range args {
		converted[i] = asString(b, a)
	}
	return converted
}

func intValue(n int) value.Value { return value.NewInt(value.Int32, int64(n)) }
