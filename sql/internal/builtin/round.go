package builtin

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// roundingFunctions round numbers, or format them rounded.
var roundingFunctions = []Def{
	toPlaces("round", 1, decimal.HalfUp),
	toPlaces("truncate", 2, decimal.Truncate),
	toWhole("ceil", math.Ceil, decimal.Ceiling),
	alias("ceiling", toWhole("ceil", math.Ceil, decimal.Ceiling)),
	toWhole("floor", math.Floor, decimal.Floor),
	formatNumber(),
}

// minPlaces rounds every number to 0, so smaller numbers of places need not be told from it.
const minPlaces = -310

func clampPlaces(v value.Value) int { return int(max(minPlaces, min(v.Int(), ddl.MaxScale))) }

// toPlaces defines a function that rounds to a number of decimal places.
func toPlaces(name string, minArgs int, mode decimal.Rounding) Def {
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		x, places := b.Number(args[0]), expr.Const(value.NewBigInt(0))
		if len(args) == 2 {
			places = b.Convert(args[1], expr.BigInt)
		}
		fn, t := &expr.Func{Name: name, Total: true}, x.Type
		switch {
		case t.IsFloat():
			t, fn.Binary = expr.Double, func(f *expr.Frame, v, places value.Value) value.Value {
				if mode == decimal.HalfUp {
					return floatResult(f, mysqlfunc.RoundFloat(v.Float(), places.Int()))
				}
				exact := decimal.FromFloat(v.Float())
				return floatResult(f, exact.Round(clampPlaces(places), mode).Float())
			}
		case t.IsInteger():
			t = wideInteger(t)
			fn.Binary = func(f *expr.Frame, v, places value.Value) value.Value {
				if places.Int() >= 0 {
					return value.NewInt(t.Kind, v.Int())
				}
				return integerResult(f, t.Kind, decimal.Of(v).Round(clampPlaces(places), mode))
			}
		default:
			// The scale is part of the type, so it can follow only a constant.
			if n, ok := b.Constant(places); ok {
				t = expr.Decimal(max(clampPlaces(n), 0))
			}
			fn.Binary = func(_ *expr.Frame, v, places value.Value) value.Value {
				return decimal.Of(v).Round(min(clampPlaces(places), t.Scale), mode).
					Round(t.Scale, mode).Value()
			}
		}
		return expr.Call(fn, t, x, places)
	}
	return Def{Name: name, Min: minArgs, Max: 2, Build: build}
}

// wideInteger returns BIGINT, unless t is BIGINT UNSIGNED.
func wideInteger(t expr.Type) expr.Type {
	if t.Kind == value.Uint64 {
		return t
	}
	return expr.BigInt
}

// integerResult converts a whole number to an integer kind, and fails if it does not fit.
func integerResult(f *expr.Frame, kind value.Kind, n decimal.Number) value.Value {
	if i, ok := n.Int(); ok {
		return f.Check(value.CheckedInt(kind, i))
	}
	return f.Check(value.Parse(kind, n.String()))
}

// toWhole defines CEIL or FLOOR. They return an integer, but a DOUBLE for a number in a string.
func toWhole(name string, round func(float64) float64, mode decimal.Rounding) Def {
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		x, from := b.Number(args[0]), args[0].Type
		switch {
		case x.Type.IsInteger():
			return b.Convert(x, wideInteger(x.Type))
		case !x.Type.IsFloat():
			return unaryCall(name, expr.BigInt, x, func(f *expr.Frame, v value.Value) value.Value {
				return integerResult(f, value.Int64, decimal.Of(v).Round(0, mode))
			})
		case !from.IsNumber() && !from.IsTemporal():
			return unaryCall(name, expr.Double, x, func(f *expr.Frame, v value.Value) value.Value {
				return floatResult(f, round(v.Float()))
			})
		}
		return unaryCall(name, expr.BigInt, x, func(f *expr.Frame, v value.Value) value.Value {
			whole := round(v.Float())
			if math.Abs(whole) < math.MaxInt64 {
				return value.NewBigInt(int64(whole))
			}
			return integerResult(f, value.Int64, decimal.FromFloat(whole))
		})
	}
	return Def{Name: name, Min: 1, Max: 1, Build: build}
}

// formatNumber defines FORMAT(x, places[, locale]).
func formatNumber() Def {
	english := libraryFunction("format").Call
	format := func(f *expr.Frame, args []value.Value) value.Value {
		v := f.Check(english(args[:2]))
		if len(args) == 2 || v.IsNull() {
			return v
		}
		thousands, point := separatorsOf(args[2].Str())
		whole, fraction, _ := strings.Cut(v.Str(), ".")
		if whole = strings.ReplaceAll(whole, ",", thousands); fraction == "" {
			return value.NewText(whole)
		}
		return value.NewText(whole + point + fraction)
	}
	d := fixed(expr.Func{Name: "format", Call: format}, expr.Text, 2, 3,
		expr.Type{}, expr.BigInt, expr.Text)
	build := d.Build
	d.Build = func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		if args[0].Hex {
			args = append([]*expr.Expr{b.Number(args[0])}, args[1:]...)
		}
		return b.Checked(build(b, args), 0, expr.CheckNumber)
	}
	return d
}

// separatorsOf returns the separators of numbers in a locale such as de_DE. Those of an unknown
// locale are the English ones.
func separatorsOf(locale string) (thousands, point string) {
	language, country, _ := strings.Cut(strings.ToLower(locale), "_")
	switch {
	case country == "ch":
		return "'", "."
	case language == "es" && (country == "mx" || country == "us"):
		return ",", "."
	}
	switch language {
	case "ca", "da", "de", "el", "es", "hr", "id", "is", "it", "nl", "pt", "ro", "sl",
		"sr", "tr", "vi":
		return ".", ","
	case "be", "bg", "cs", "et", "fi", "fr", "hu", "lt", "lv", "nb", "no", "pl", "ru", "sk",
		"sv", "uk":
		return "\u00a0", ","
	}
	return ",", "."
}
