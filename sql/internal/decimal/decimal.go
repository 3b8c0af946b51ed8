// Package decimal implements the exact arithmetic of SQL's DECIMAL type.
//
// A [Number] is an integer coefficient and a scale. Coefficients that fit in an int64, as
// nearly all do, need no allocation.
package decimal

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Number is an immutable decimal number. The zero value is 0.
type Number struct {
	small int64
	large *big.Int // the coefficient if it does not fit in small
	scale int      // digits after the decimal point; never negative
}

// maxSmallDigits is how many decimal digits always fit in an int64.
const maxSmallDigits = 18

var powersOfTen = func() (p [maxSmallDigits + 1]int64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = 10 * p[i-1]
	}
	return p
}()

func bigPowerOfTen(n int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

// FromInt returns n as a Number.
func FromInt(n int64) Number {
	if n == math.MinInt64 { // keeps negation of small safe
		return Number{large: big.NewInt(n)}
	}
	return Number{small: n}
}

// FromUint returns n as a Number.
func FromUint(n uint64) Number {
	if n <= math.MaxInt64 {
		return Number{small: int64(n)}
	}
	return Number{large: new(big.Int).SetUint64(n)}
}

// FromFloat returns the shortest Number that converts back to f, which must be finite.
func FromFloat(f float64) Number { return Parse(strconv.FormatFloat(f, 'f', -1, 64)) }

func fromBig(n *big.Int, scale int) Number {
	if n.IsInt64() && n.Int64() != math.MinInt64 {
		return Number{small: n.Int64(), scale: scale}
	}
	return Number{large: n, scale: scale}
}

// Parse reads a number that consists of an optional sign, digits and an optional decimal
// point, such as the text of a DECIMAL value. It does not validate s.
func Parse(s string) Number {
	var n Number
	digits := 0
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c >= '0':
			n.small = 10*n.small + int64(c-'0')
			digits++
		case c == '.':
			n.scale = len(s) - i - 1
		}
	}
	if digits > maxSmallDigits {
		if large, ok := new(big.Int).SetString(strings.Replace(s, ".", "", 1), 10); ok {
			return fromBig(large, n.scale)
		}
	}
	if s != "" && s[0] == '-' {
		n.small = -n.small
	}
	return n
}

// Of returns the value of an integer, a boolean or a DECIMAL.
func Of(v value.Value) Number {
	switch v.Kind() {
	case value.Decimal:
		return Parse(v.Str())
	case value.Uint64:
		return FromUint(v.Uint())
	}
	return FromInt(v.Int())
}

// Value returns n as a value of kind Decimal.
func (n Number) Value() value.Value { return value.NewString(value.Decimal, n.String()) }

// String formats n with all the digits of its scale.
func (n Number) String() string {
	var buf [48]byte
	return string(n.Append(buf[:0]))
}

// Append appends the result of String to dst.
func (n Number) Append(dst []byte) []byte {
	start := len(dst)
	if n.Sign() < 0 {
		start++
	}
	if n.large != nil {
		dst = append(dst, n.large.String()...)
	} else {
		dst = strconv.AppendInt(dst, n.small, 10)
	}
	if n.scale == 0 {
		return dst
	}
	for len(dst)-start <= n.scale {
		dst = slices.Insert(dst, start, '0')
	}
	return slices.Insert(dst, len(dst)-n.scale, '.')
}

// Scale returns the number of digits after the decimal point.
func (n Number) Scale() int { return n.scale }

// Sign returns -1, 0 or 1.
func (n Number) Sign() int {
	if n.large != nil {
		return n.large.Sign()
	}
	return cmp.Compare(n.small, 0)
}

// Fits reports whether n has at most the given number of digits before the decimal point.
func (n Number) Fits(digits int) bool {
	if digits += n.scale; n.large == nil {
		return digits > maxSmallDigits || max(n.small, -n.small) < powersOfTen[digits]
	}
	return n.large.BitLen() < 3*digits || n.large.CmpAbs(bigPowerOfTen(digits)) < 0
}

// Float returns the nearest float64.
func (n Number) Float() float64 {
	if n.large == nil && n.scale <= maxSmallDigits && max(n.small, -n.small) < 1<<53 {
		return float64(n.small) / float64(powersOfTen[n.scale])
	}
	f, _ := strconv.ParseFloat(n.String(), 64) // out of range gives an infinity
	return f
}

// Int returns n if it is an integer that fits in an int64.
func (n Number) Int() (int64, bool) {
	n = n.Trim()
	if n.large != nil {
		return n.large.Int64(), n.scale == 0 && n.large.IsInt64()
	}
	return n.small, n.scale == 0
}

// Uint returns n if it is an integer that fits in a uint64.
func (n Number) Uint() (uint64, bool) {
	n = n.Trim()
	if n.large != nil {
		return n.large.Uint64(), n.scale == 0 && n.large.IsUint64()
	}
	return uint64(n.small), n.scale == 0 && n.small >= 0
}

// Trim returns n without trailing zeros after the decimal point.
func (n Number) Trim() Number {
	for n.large != nil && n.scale > 0 {
		q, r := new(big.Int).QuoRem(n.large, big.NewInt(10), new(big.Int))
		if r.Sign() != 0 {
			return n
		}
		n = fromBig(q, n.scale-1)
	}
	for n.scale > 0 && n.small%10 == 0 {
		n.small, n.scale = n.small/10, n.scale-1
	}
	return n
}

func (n Number) big() *big.Int {
	if n.large != nil {
		return n.large
	}
	return big.NewInt(n.small)
}
