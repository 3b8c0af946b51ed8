package mysqlfunc

import (
	"math"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
)

// Signed is CAST AS SIGNED. What is too large becomes the nearest BIGINT, but a BIGINT
// UNSIGNED keeps its bits.
func Signed(v value.Value) value.Value {
	if v.Kind() == value.Uint64 {
		return value.NewBigInt(int64(v.Uint()))
	}
	if d, ok := wholeText(v); ok {
		return value.NewBigInt(wholeOf(d))
	}
	return value.NewBigInt(Integer(v))
}

// wholeText returns the integer that a text begins with. ok is false if v is not a text.
func wholeText(v value.Value) (d decimal.Number, ok bool) {
	if v.Kind() != value.Text && v.Kind() != value.Bytes {
		return d, false
	}
	s := numberIn(v.Str())
	if end := strings.IndexAny(s, ".eE"); end >= 0 {
		s = s[:end]
	}
	return decimal.Parse(s), true
}

// Unsigned is CAST AS UNSIGNED. A negative whole number keeps its bits, another one
// becomes 0, and what is too large the largest BIGINT UNSIGNED.
func Unsigned(v value.Value) value.Value {
	if signed(v.Kind()) {
		return value.NewUint(value.Uint64, uint64(v.Int()))
	}
	if v.Kind().Form() == value.FormFloat {
		v = value.NewFloat(value.Float64, math.RoundToEven(v.Float()))
	}
	d, isText := wholeText(v)
	if !isText {
		d = Number(v)
	}
	switch n, ok := d.Round(0, decimal.HalfUp).Uint(); {
	case d.Sign() < 0 && isText:
		return value.NewUint(value.Uint64, uint64(wholeOf(d)))
	case d.Sign() < 0:
		return value.NewUint(value.Uint64, 0)
	case ok:
		return value.NewUint(value.Uint64, n)
	}
	return value.NewUint(value.Uint64, math.MaxUint64)
}

// Decimal is CAST AS DECIMAL(precision, scale). What is too large becomes the number of
// so many nines.
func Decimal(v value.Value, precision, scale int) value.Value {
	d := Number(v).Round(scale, decimal.HalfUp)
	if d.Fits(precision - scale) {
		return d.Value()
	}
	nines := decimal.Parse(strings.Repeat("9", precision)).Shift(-scale)
	if d.Sign() < 0 {
		nines = nines.Neg()
	}
	return nines.Value()
}

// fractions rounds to so many digits of a second.
func fractions(digits int) time.Duration {
	unit := time.Second
	for range digits {
		unit /= 10
	}
	return unit
}

// Time is CAST AS TIME(digits), NULL for what is no time.
func Time(v value.Value, digits int) value.Value {
	d, ok := span(v)
	if !ok {
		return value.NullValue
	}
	return timeValue(d.Round(fractions(digits)))
}

// DateTime is CAST AS DATETIME(digits), NULL for what has no day or something behind it. An
// offset from UTC is taken into account.
func DateTime(v value.Value, digits int) value.Value {
	t, ok := moment(v)
	if !ok {
		return value.NullValue
	}
	out, err := instant(t.Round(fractions(digits)))
	if err != nil {
		return value.NullValue
	}
	return out
}

// Date is CAST AS DATE, NULL for what has no day.
func Date(v value.Value) value.Value {
	t, ok := moment(v)
	if !ok {
		return value.NullValue
	}
	out, err := date(t)
	if err != nil {
		return value.NullValue
	}
	return out
}
