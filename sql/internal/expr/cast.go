package expr

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// Cast returns CAST(e AS kind(length, scale)). length is -1 if it was omitted.
func (b *Builder) Cast(e *Expr, kind value.Kind, length, scale int) *Expr {
	t := Type{Kind: kind}
	name := fmt.Sprintf("CAST AS %s(%d, %d)", kind.SQL(), length, scale)
	call := func(e *Expr, fn func(*Frame, value.Value) value.Value) *Expr {
		return Call(&Func{Name: name, Unary: fn}, t, e)
	}
	switch {
	case kind == value.Decimal && (length > ddl.MaxPrecision || scale > ddl.MaxScale ||
		length >= 0 && scale > length), t.IsTemporal() && length > ddl.SecondDigits:
		return b.Errorf(fault.InvalidSQL, "precision or scale is out of range in CAST: "+
			"DECIMAL(p, s) requires p <= %d, s <= %d and s <= p; TIME(n) and DATETIME(n) require "+
			"n <= %d", ddl.MaxPrecision, ddl.MaxScale, ddl.SecondDigits)
	case kind == value.Int64, kind == value.Uint64:
		convert := mysqlfunc.Signed
		if kind == value.Uint64 {
			convert = mysqlfunc.Unsigned
		}
		if e.Type.Kind == value.JSON {
			e = b.exactNumber(e, asArgument)
		} else if e.Hex || !e.Type.IsString() {
			e = b.Number(e)
		}
		out := call(e, func(_ *Frame, v value.Value) value.Value { return convert(v) })
		if e.Type.IsInteger() { // it keeps its bits
			return out
		}
		return b.Checked(out, 0, checkInteger)
	case kind == value.Float64 && b.isParam(e, kind): // or arithmetic might read it as a DECIMAL
		return cast(e, t, "float", func(_ *Frame, v value.Value) value.Value { return v })
	case kind == value.Int16:
		return b.castYear(e)
	case kind == value.Decimal:
		if length < 0 && !e.Type.IsInteger() {
			b.warnOfGuess(sqlchanges.MissingScale)
		}
		if length <= 0 {
			length = ddl.DefaultPrecision
		}
		t = Decimal(scale)
		out := call(b.exactNumber(e, asArgument), func(_ *Frame, v value.Value) value.Value {
			n := decimal.Of(v).Round(scale, decimal.HalfUp)
			if !n.Fits(length - scale) {
				return mysqlfunc.Decimal(v, length, scale)
			}
			return n.Value()
		})
		return b.Checked(out, 0, checkDecimal(length, scale))
	case kind == value.Time, kind == value.DateTime:
		convert := mysqlfunc.DateTime
		if kind == value.Time {
			convert = mysqlfunc.Time
		}
		return b.checkedTime(call(b.Rounded(e), func(_ *Frame, v value.Value) value.Value {
			return convert(v, max(length, 0))
		}))
	case kind == value.Bytes && length >= 0:
		indexing := b.Indexing
		return b.checkedLength(length, call(b.Convert(e, t), func(f *Frame, v value.Value) value.Value {
			if indexing && len(v.Str()) > length {
				return f.Fail(truncationError(len(v.Str()), "BINARY", length))
			}
			s := v.Str()[:min(length, len(v.Str()))]
			if !f.Fits("CAST", int64(length)) {
				return value.NullValue
			}
			return value.NewString(kind, s+strings.Repeat("\x00", length-len(s)))
		}))
	case kind == value.Text:
		b.WarnOfBooleanText(e)
		return b.InConnection(b.castText(e, length, call))
	}
	return b.Convert(e, t)
}

func (b *Builder) castText(
	e *Expr, length int, call func(*Expr, func(*Frame, value.Value) value.Value) *Expr,
) *Expr {
	if length < 0 && e.Type.Kind != value.Bytes && !e.Type.Collation.Explicit() &&
		!b.changesInCast(e.Type) {
		return b.Convert(e, Text)
	}
	indexing := b.Indexing
	out := call(b.Convert(e, Text), func(f *Frame, v value.Value) value.Value {
		s, left := v.Str(), length
		if !utf8.ValidString(s) {
			return value.NullValue
		}
		if left < 0 || left >= len(s) {
			return v
		}
		for i := range s {
			if left--; left < 0 && indexing {
				return f.Fail(truncationError(utf8.RuneCountInString(s), "CHAR", length))
			} else if left < 0 {
				return value.NewText(s[:i])
			}
		}
		return v
	})
	if e.Type.Kind == value.Bytes {
		out = b.Checked(out, 0, IfNull("is not valid UTF-8"))
	}
	return b.checkedLength(length, out)
}

// checkedLength adds the check to a cast to CHAR(length) or BINARY(length).
func (b *Builder) checkedLength(length int, e *Expr) *Expr {
	if length < 0 || b.Indexing {
		return e
	}
	problem := fmt.Sprintf("is too long for a cast to a length of %d (LEFT shortens text)", length)
	return b.Checked(e, 0, func(arg, result value.Value) string {
		if !result.IsNull() && len(result.Str()) < len(arg.Str()) {
			return problem
		}
		return ""
	})
}

// checkInteger is the Check of CAST AS SIGNED and UNSIGNED.
func checkInteger(arg, result value.Value) string {
	isText := TypeOf(arg).IsString()
	if isText {
		if number, whole := leadingNumber(arg.Str()); !whole || strings.ContainsAny(number, ".eE") {
			return "is not an integer"
		}
	}
	switch result.Int() {
	case 0, -1, math.MinInt64, math.MaxInt64: // the limits of the two types
	default:
		return ""
	}
	n := mysqlfunc.Number(arg).Round(0, decimal.HalfUp)
	_, fits := n.Int()
	if result.Kind() == value.Uint64 && (!isText || n.Sign() > 0) { // negative text keeps its bits
		_, fits = n.Uint()
	}
	if !fits {
		return "is out of range for " + result.Kind().SQL()
	}
	return ""
}

func checkDecimal(precision, scale int) Check {
	problem := fmt.Sprintf("is out of range for DECIMAL(%d, %d)", precision, scale)
	return func(arg, result value.Value) string {
		atLimit := strings.Count(result.Str(), "9") == precision
		if atLimit && !decimal.Of(arg).Round(scale, decimal.HalfUp).Fits(precision-scale) {
			return problem
		}
		return ""
	}
}

func truncationError(size int, typeName string, length int) error {
	return fault.New(fault.ValueOutOfRange, "a value of length %d is too long for %s(%d); "+
		"shorten it, or index its start with LEFT", size, typeName, length)
}

func (b *Builder) castYear(e *Expr) *Expr {
	if e.Type.HasDate() {
		return Call(&Func{Name: "YEAR", Unary: func(_ *Frame, v value.Value) value.Value {
			return value.NewInt(value.Int16, int64(time.UnixMicro(v.Int()).UTC().Year()))
		}}, Type{Kind: value.Int16}, b.Convert(e, DateTime))
	}
	out := Call(&Func{Name: "CAST AS YEAR", Unary: func(_ *Frame, v value.Value) value.Value {
		switch year := v.Int(); {
		case year == 0, year >= 1901 && year <= 2155:
			return value.NewInt(value.Int16, year)
		case year > 0 && year < 70:
			return value.NewInt(value.Int16, 2000+year)
		case year >= 70 && year < 100:
			return value.NewInt(value.Int16, 1900+year)
		}
		return value.NullValue
	}}, Type{Kind: value.Int16}, b.Convert(e, BigInt))
	return b.Checked(out, 0, IfNull("is not a year from 1901 to 2155"))
}
