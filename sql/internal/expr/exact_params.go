package expr

import (
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
)

// Clients send BIGINT and DECIMAL parameters as text, which is a DOUBLE in arithmetic. Where
// [Builder.ExactParams] is set, such a parameter is a DECIMAL instead. It can't be one everywhere,
// because a result's DOUBLE is a number in JSON and a DECIMAL is a string. Where a DOUBLE remains,
// the statement warns if it loses digits. See docs/adr/0140-guesses.md.

// paramCast names the conversion of a parameter to a DECIMAL.
const paramCast = "exact parameter"

// reliableDigits is the number of significant digits that a DOUBLE always keeps.
const reliableDigits = 15

// maxExactInteger bounds the range in which a DOUBLE holds every integer.
const maxExactInteger = 1 << 53

// isParam reports whether e is a client's parameter of the given kind.
func (b *Builder) isParam(e *Expr, kind value.Kind) bool {
	return e.Op == OpArg && !e.Literal && !b.Stored && e.Type.Kind == kind
}

// plainScale returns the number of decimals of a number such as -1.50. It returns -1 if the text
// is not a number without an exponent that fits a DECIMAL.
func plainScale(text string) int {
	number, whole := leadingNumber(text)
	integer, fraction, _ := strings.Cut(strings.TrimLeft(number, "+-"), ".")
	if !whole || number != text || strings.ContainsAny(text, "eE") ||
		len(fraction) > ddl.MaxScale || len(integer)+len(fraction) > ddl.MaxPrecision {
		return -1
	}
	return len(fraction)
}

// decimalParam returns a text or DOUBLE parameter as a DECIMAL with the digits that it shows. It
// returns nil if that is not a plain number, or has more than maxScale decimals.
func (b *Builder) decimalParam(e *Expr, maxScale int) *Expr {
	digits := value.Value.Str
	if e.Type.IsFloat() {
		digits = func(v value.Value) string { return decimal.FromFloat(v.Float()).String() }
	}
	index := e.Index
	scaleOf := func(args []value.Value) int {
		if scale := plainScale(digits(args[index])); scale <= maxScale {
			return scale
		}
		return -1
	}
	scale := scaleOf(b.Args)
	if b.Guard(func(args []value.Value) bool { return scaleOf(args) == scale }); scale < 0 {
		return nil
	}
	b.hasDecimalParam = true
	return cast(e, Decimal(scale), paramCast, func(_ *Frame, v value.Value) value.Value {
		return decimal.Parse(digits(v)).Value()
	})
}

// numberKeepingDigits is like number, but reads a text parameter as a DECIMAL if exact is set.
// Other text warns if it has more digits than a DOUBLE.
func (b *Builder) numberKeepingDigits(e *Expr, use numberUse, exact bool) *Expr {
	if exact && b.isParam(e, value.Text) {
		if param := b.decimalParam(e, ddl.MaxScale); param != nil {
			return param
		}
	}
	out := b.number(e, use)
	if !e.Type.IsString() || e.Hex || b.KeepsGuesses { // a warning can make a procedure fail
		return out
	}
	return withLossCheck(out)
}

// floatOperand prepares a DOUBLE parameter that meets an exact operand. JSON and JavaScript's MySQL
// drivers have no other type for 0.01, and the drivers none for 2. Beside an integer, a fraction
// stays a DOUBLE, because an integer column rounds the halves of a DECIMAL differently.
func (b *Builder) floatOperand(e *Expr, other Type) *Expr {
	if b.ExactParams {
		maxScale := 0
		if other.Kind == value.Decimal {
			maxScale = ddl.MaxScale
		}
		if param := b.decimalParam(e, maxScale); param != nil {
			return param
		}
	}
	marked := *e
	marked.checksLoss = true
	return &marked
}

// widenedDividend gives x all decimals if the quotient x / y depends on a decimalParam. It would
// otherwise have fewer digits than the quotient of two DOUBLEs.
func (b *Builder) widenedDividend(x, y *Expr) *Expr {
	found := false
	for _, operand := range []*Expr{x, y} {
		operand.Walk(func(e *Expr) bool {
			found = found || e.Op == OpCast && e.Func.Name == paramCast
			return b.hasDecimalParam && !found && b.Tick()
		})
	}
	if !found {
		return x
	}
	return b.Convert(x, Decimal(ddl.MaxScale))
}

// withLossCheck makes a cast of text or of an exact number to DOUBLE warn if it loses digits.
func withLossCheck(e *Expr) *Expr {
	checked, fn, convert := *e, *e.Func, e.Func.Unary
	checked.Func, checked.checksLoss = &fn, true
	fn.Unary = func(f *Frame, v value.Value) value.Value {
		result := convert(f, v)
		isShort := len(v.Str()) <= reliableDigits && math.Abs(result.Float()) < maxExactInteger
		if result.IsNull() || isShort {
			return result
		}
		if !TypeOf(v).IsString() {
			f.warnOfLoss(decimal.Of(v), result.Float())
		} else if number, _ := leadingNumber(v.Str()); plainScale(number) >= 0 {
			f.warnOfLoss(decimal.Parse(number), result.Float())
		}
		return result
	}
	return &checked
}

// floatArithmetic returns x op y for numbers of which at least one is a FLOAT or DOUBLE. If that is
// only because of text or a parameter, it warns where an operand or the result loses digits.
func (b *Builder) floatArithmetic(op string, x, y *Expr) *Expr {
	checked := (x.Type.IsExact() || x.checksLoss) && (y.Type.IsExact() || y.checksLoss)
	convert := func(e *Expr) *Expr {
		if checked && e.Type.IsExact() && !e.Type.Unrounded {
			return withLossCheck(b.Convert(e, Double))
		}
		return b.Convert(e, Double)
	}
	fn := floatOperator(op)
	if checked && op != "/" && op != "%" {
		fn = withResultCheck(op, fn)
	}
	e := b.operatorCall(op, fn, Double, convert(x), convert(y))
	e.checksLoss = checked
	return e
}

// withResultCheck makes an operator on DOUBLEs warn if its result is too large for all its digits.
// A small result with a long fraction, as that of 0.1 + 0.2, is what a DOUBLE is expected to give.
func withResultCheck(op string, compute binaryFunc) binaryFunc {
	const large = 1e13 // from here on, not even two decimals are reliable
	exact := exactOperators[op]
	return func(f *Frame, x, y value.Value) value.Value {
		result := compute(f, x, y)
		if r := result.Float(); !result.IsNull() && math.Abs(r) >= large {
			f.warnOfLoss(exact(decimal.FromFloat(x.Float()), decimal.FromFloat(y.Float())), r)
		}
		return result
	}
}

// warnOfLoss warns if a DOUBLE is shown as another number than the one that it stands for.
func (f *Frame) warnOfLoss(exact decimal.Number, x float64) {
	if decimal.FromFloat(x).Cmp(exact) != 0 {
		f.Warn(sqlchanges.InexactArithmetic)
	}
}
