package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// numberUse says why text is read as a number, which decides the advice if it isn't one.
type numberUse uint8

const (
	asArgument numberUse = iota
	inArithmetic
	inComparison
)

// Number returns e as a number of the type that it has in arithmetic: dates are integers such
// as 20260102, an ENUM is its position, and text is a DOUBLE, except under ExactParams.
func (b *Builder) Number(e *Expr) *Expr {
	return b.numberKeepingDigits(e, asArgument, b.ExactParams)
}

func (b *Builder) number(e *Expr, use numberUse) *Expr {
	switch kind := e.Type.Kind; {
	case e.Type.IsNumber():
		return e
	case kind == value.Null:
		return Null(Double)
	case kind == value.Embedding:
		return b.Errorf(fault.TypeMismatch,
			"an EMBEDDING cannot be used as a number; use COSINE_DISTANCE or L2_DISTANCE")
	case kind == value.Enum:
		return cast(e, BigInt, "position", func(_ *Frame, v value.Value) value.Value {
			return value.NewBigInt(v.Int())
		})
	case e.Hex:
		return cast(e, Unsigned, "number", func(_ *Frame, v value.Value) value.Value {
			return HexNumber(v)
		})
	case e.Type.IsTemporal():
		digits := cast(e, Type{Kind: value.Decimal, Unrounded: true}, "digits",
			func(_ *Frame, v value.Value) value.Value {
				return mysqlfunc.Number(v).Value()
			})
		if kind == value.Date {
			return b.Convert(digits, BigInt)
		} else if kind == value.Time {
			return b.Convert(digits, Double)
		}
		return b.Convert(digits, Decimal(ddl.SecondDigits))
	}
	return b.parsedNumber(e, Double, "number", use, func(f *Frame, text string) value.Value {
		return value.NewFloat(value.Float64, parseFloat(f, text, isGiven(e)))
	})
}

// HexNumber returns the number that the bytes of a hexadecimal literal stand for.
func HexNumber(v value.Value) value.Value {
	var n uint64
	for _, c := range []byte(v.Str()) {
		n = n<<8 | uint64(c)
	}
	return value.NewUint(value.Uint64, n)
}

// isGiven reports whether e is a literal or parameter, or a column that is set to one.
func isGiven(e *Expr) bool { return e.Op == OpArg || e.Source != nil && isGiven(e.Source) }

// parseFloat reads a number. One that is too large is an error if the statement itself gives
// it, and otherwise becomes the largest DOUBLE.
func parseFloat(f *Frame, text string, given bool) float64 {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil && given {
		f.Failf(fault.ValueOutOfRange, "the number in the text %q is out of range",
			fault.Excerpt(text, maxExcerpt))
	}
	return max(-math.MaxFloat64, min(x, math.MaxFloat64))
}

// exactNumber is like number, but reads text as a DECIMAL, so that no digit of a large
// integer is lost.
func (b *Builder) exactNumber(e *Expr, use numberUse) *Expr {
	t := Type{Kind: value.Decimal, Unrounded: true}
	if k := e.Type.Kind; e.Hex || !e.Type.IsString() && k != value.JSON && k != value.UUID {
		if e = b.number(e, use); !e.Type.IsFloat() {
			return e
		}
		return cast(e, t, "exact", func(_ *Frame, v value.Value) value.Value {
			return decimal.FromFloat(v.Float()).Value()
		})
	}
	return b.parsedNumber(e, t, "exact", use, func(f *Frame, text string) value.Value {
		if n, ok := parseDecimal(text); ok {
			return n.Value()
		}
		return decimal.FromFloat(parseFloat(f, text, isGiven(e))).Value()
	})
}

// parseDecimal reads a result of leadingNumber, unless it has an exponent or is too large for a
// DECIMAL. To bound the work, it replaces the end of a very long fraction by one digit, which
// rounds and compares as the whole end does.
func parseDecimal(text string) (n decimal.Number, ok bool) {
	if strings.ContainsAny(text, "eE") {
		return n, false
	}
	if len(text) <= ddl.MaxPrecision {
		return decimal.Parse(text), true
	}
	integer, fraction, _ := strings.Cut(strings.TrimLeft(text, "+-0"), ".")
	if len(integer) > ddl.MaxPrecision {
		return n, false
	}
	if fraction = strings.TrimRight(fraction, "0"); len(fraction) > decimal.MaxInternalScale {
		fraction = fraction[:decimal.MaxInternalScale] + "1"
	}
	if n = decimal.Parse("0" + integer + "." + fraction); text[0] == '-' {
		n = n.Neg()
	}
	return n, true
}

// parsedNumber returns a cast that passes the number at the start of text or JSON to parse.
func (b *Builder) parsedNumber(
	e *Expr, t Type, name string, use numberUse, parse func(*Frame, string) value.Value,
) *Expr {
	if e.Type.Kind == value.UUID {
		e = b.Convert(e, Text)
	}
	isJSON := e.Type.Kind == value.JSON
	refuses := b.Strict && use != asArgument && !isJSON // also if the expression is Legacy
	out := cast(e, t, name, func(f *Frame, v value.Value) value.Value {
		s := v.Str()
		if isJSON {
			if s = strings.TrimPrefix(s, `"`); s == "true" {
				s = "1"
			}
		}
		switch number, whole := leadingNumber(s); {
		case whole || !refuses:
			return parse(f, number)
		case use == inArithmetic:
			return f.Fail(Mismatch("cannot use the non-numeric text %s in arithmetic; to join "+
				"strings, use CONCAT(a, b)", quoted(v)))
		}
		return f.Fail(Mismatch("cannot compare the non-numeric text %s with a number; put the "+
			"number in quotes to compare both as text", quoted(v)))
	})
	if refuses {
		return out
	}
	return b.Checked(out, 0, CheckNumber)
}

// leadingNumber returns the number that s starts with, or "0", and reports whether s contains
// nothing else but white space.
func leadingNumber(s string) (number string, whole bool) {
	const space = " \t\r\n"
	s = strings.TrimLeft(s, space)
	skip := func(i int, set string) int {
		if i < len(s) && strings.IndexByte(set, s[i]) >= 0 {
			i++
		}
		return i
	}
	skipDigits := func(i int) int {
		for i < len(s) && s[i]-'0' <= 9 {
			i++
		}
		return i
	}
	start := skip(0, "+-")
	point := skipDigits(start)
	fraction := skip(point, ".")
	end := skipDigits(fraction)
	if point == start && end == fraction {
		return "0", false
	}
	if e := skip(end, "eE"); e > end {
		exponent := skip(e, "+-")
		if after := skipDigits(exponent); after > exponent {
			end = after
		}
	}
	return s[:end], strings.TrimLeft(s[end:], space) == ""
}

func (b *Builder) toFloat(e *Expr, t Type) *Expr {
	e, kind := b.number(e, asArgument), t.Kind
	switch from := e.Type; {
	case from.Kind == kind:
		return e
	case from.IsFloat():
		return cast(e, t, "float", func(f *Frame, v value.Value) value.Value {
			return f.Check(value.CheckedFloat(kind, v.Float()))
		})
	case from.Kind == value.Decimal || from.Kind == value.Uint64:
		return cast(e, t, "float", func(f *Frame, v value.Value) value.Value {
			return f.Check(value.CheckedFloat(kind, decimal.Of(v).Float()))
		})
	}
	return cast(e, t, "float", func(_ *Frame, v value.Value) value.Value {
		return value.NewFloat(kind, float64(v.Int()))
	})
}

func (b *Builder) toDecimal(e *Expr, t Type) *Expr {
	if e = b.exactNumber(e, asArgument); e.Type.Equal(t) {
		return e
	}
	if t.Unrounded {
		return cast(e, t, "decimal", func(_ *Frame, v value.Value) value.Value {
			return decimal.Of(v).Value()
		})
	}
	return cast(e, t, "rounded", func(_ *Frame, v value.Value) value.Value {
		return decimal.Of(v).Round(t.Scale, decimal.HalfUp).Value()
	})
}

// toInteger converts to an integer type. Types narrower than 64 bits are used only where the
// value is known to fit. For BIGINT UNSIGNED, a negative number keeps its bits.
func (b *Builder) toInteger(e *Expr, t Type) *Expr {
	kind := t.Kind
	if e.Type.IsString() && !e.Hex { // only the digits before the point count
		e = Call(&Func{Name: "TRUNCATE", Unary: func(_ *Frame, v value.Value) value.Value {
			return decimal.Of(v).Round(0, decimal.Truncate).Value()
		}}, Decimal(0), b.exactNumber(e, asArgument))
		e = b.Checked(e, 0, CheckWhole)
	}
	e = b.Number(e)
	if e.Type.IsInteger() && (e.Type.Kind != value.Uint64 || kind == value.Uint64) {
		return cast(e, t, "integer", func(_ *Frame, v value.Value) value.Value {
			return value.NewInt(kind, v.Int())
		})
	}
	isFloat := e.Type.IsFloat()
	return cast(e, t, "integer", func(_ *Frame, v value.Value) value.Value {
		var n decimal.Number
		if isFloat {
			n = decimal.FromFloat(math.RoundToEven(v.Float()))
		} else {
			n = decimal.Of(v).Round(0, decimal.HalfUp)
		}
		if i, ok := n.Int(); ok {
			return value.NewInt(kind, i)
		}
		switch u, ok := n.Uint(); {
		case n.Sign() < 0:
			return value.NewInt(kind, math.MinInt64)
		case kind != value.Uint64:
			return value.NewInt(kind, math.MaxInt64)
		case ok:
			return value.NewUint(kind, u)
		}
		return value.NewUint(kind, math.MaxUint64)
	})
}
