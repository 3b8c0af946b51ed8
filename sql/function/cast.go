package function

import (
	"math"
	"strings"
	"time"

	"github.com/cockroachdb/apd/v3"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Signed is CAST AS SIGNED. What is too large becomes the nearest BIGINT, but a BIGINT
// UNSIGNED keeps its bits.
func Signed(v value.Value) value.Value {
	if v.Kind() == value.Uint64 {
		return value.NewBigInt(int64(v.Uint()))
	}
	if d := wholeText(v); d != nil {
		if n, err := d.Int64(); err == nil {
			return value.NewBigInt(n)
		}
		return value.NewBigInt(wholeOf(d))
	}
	return value.NewBigInt(Integer(v))
}

// wholeText returns the digits that a text begins with, nil for what is no text.
func wholeText(v value.Value) *apd.Decimal {
	if v.Kind() != value.Text && v.Kind() != value.Bytes {
		return nil
	}
	s := numberIn(v.Str())
	s, _, _ = strings.Cut(s, ".")
	s, _, _ = strings.Cut(strings.ToLower(s), "e")
	d, _, err := apd.NewFromString(s)
	if err != nil { // nothing before the point
		return new(apd.Decimal)
	}
	return d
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
	d := wholeText(v)
	if d == nil {
		d = Number(v)
		if d.Negative {
			return value.NewUint(value.Uint64, 0)
		}
	}
	r, ok := scaled(d, 0, apd.RoundHalfUp)
	if ok && r.Negative {
		return value.NewUint(value.Uint64, uint64(wholeOf(r)))
	}
	if out, err := value.Parse(value.Uint64, r.Text('f')); ok && err == nil {
		return out
	}
	return value.NewUint(value.Uint64, math.MaxUint64)
}

// Decimal is CAST AS DECIMAL(precision, scale). What is too large becomes the number of
// so many nines.
func Decimal(v value.Value, precision, scale int) value.Value {
	d := Number(v)
	r, ok := scaled(d, int64(scale), apd.RoundHalfUp)
	if !ok || r.NumDigits() > int64(precision) {
		nines := strings.Repeat("9", precision-scale) + "." + strings.Repeat("9", scale)
		nines = strings.TrimSuffix(strings.TrimPrefix(nines, "."), ".")
		if strings.HasPrefix(nines, "9") && precision == scale {
			nines = "0." + nines
		}
		if d.Negative {
			nines = "-" + nines
		}
		return value.NewString(value.Decimal, nines)
	}
	return value.NewString(value.Decimal, r.Text('f'))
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
