package decimal

import (
	"cmp"
	"math"
	"math/big"
	"math/bits"
)

// Neg returns -n.
func (n Number) Neg() Number {
	if n.large != nil {
		return fromBig(new(big.Int).Neg(n.large), n.scale)
	}
	return Number{small: -n.small, scale: n.scale}
}

// Add returns n + m, with the larger of their scales.
func (n Number) Add(m Number) Number {
	if n.scale != m.scale {
		n, m = align(n, m)
	}
	if n.large == nil && m.large == nil {
		if sum := n.small + m.small; (sum > n.small) == (m.small > 0) && sum != math.MinInt64 {
			return Number{small: sum, scale: n.scale}
		}
	}
	return fromBig(new(big.Int).Add(n.big(), m.big()), n.scale)
}

// Sub returns n - m, with the larger of their scales.
func (n Number) Sub(m Number) Number { return n.Add(m.Neg()) }

// Mul returns n * m, with the sum of their scales.
func (n Number) Mul(m Number) Number {
	if n.large == nil && m.large == nil {
		hi, lo := bits.Mul64(uint64(max(n.small, -n.small)), uint64(max(m.small, -m.small)))
		if hi == 0 && lo <= math.MaxInt64 {
			return Number{small: n.small * m.small, scale: n.scale + m.scale}
		}
	}
	return fromBig(new(big.Int).Mul(n.big(), m.big()), n.scale+m.scale)
}

// Div returns n / m, truncated to the given scale. m must not be 0.
func (n Number) Div(m Number, scale int) Number {
	if shift := scale + m.scale - n.scale; shift >= 0 {
		n = n.widen(n.scale + shift)
	} else {
		m = m.widen(m.scale - shift)
	}
	if n.large == nil && m.large == nil {
		return Number{small: n.small / m.small, scale: scale}
	}
	return fromBig(new(big.Int).Quo(n.big(), m.big()), scale)
}

// Mod returns the remainder of n / m, which has the sign of n. m must not be 0.
func (n Number) Mod(m Number) Number {
	if n, m = align(n, m); n.large == nil && m.large == nil {
		return Number{small: n.small % m.small, scale: n.scale}
	}
	return fromBig(new(big.Int).Rem(n.big(), m.big()), n.scale)
}

// DivisionDigits is how many more digits than its dividend a quotient is shown with.
const DivisionDigits = 4

// MaxInternalScale bounds the scale of intermediate results.
const MaxInternalScale = 72

// Quotient returns n / m with as many digits as MySQL computes, which works in words of nine
// digits. m must not be 0.
func (n Number) Quotient(m Number) Number {
	words := func(digits int) int { return (digits + 8) / 9 * 9 }
	scale := max(words(n.scale)+words(m.scale), words(n.scale+m.scale+DivisionDigits))
	return n.Div(m, min(scale, MaxInternalScale))
}

// Cmp returns -1, 0 or 1 if n is less than, equal to or greater than m.
func (n Number) Cmp(m Number) int {
	if n, m = align(n, m); n.large == nil && m.large == nil {
		return cmp.Compare(n.small, m.small)
	}
	return n.big().Cmp(m.big())
}

// Rounding is a way to drop digits.
type Rounding uint8

// The ways to round.
const (
	HalfUp Rounding = iota // to the nearest; ties away from zero
	Truncate
	Floor
	Ceiling
)

// Round returns n with exactly scale digits after the decimal point. A negative scale rounds
// to tens, hundreds and so on.
func (n Number) Round(scale int, mode Rounding) Number {
	if scale >= n.scale {
		return n.widen(scale)
	}
	unit := Number{small: 1}.widen(n.scale - scale)
	whole := Number{small: n.small, large: n.large}
	unit.scale = 0
	quotient, rest := whole.Div(unit, 0), whole.Mod(unit)
	sign := rest.Sign()
	if sign < 0 {
		rest = rest.Neg()
	}
	if mode == HalfUp && rest.Add(rest).Cmp(unit) >= 0 ||
		mode == Floor && sign < 0 || mode == Ceiling && sign > 0 {
		quotient = quotient.Add(Number{small: int64(sign)})
	}
	if scale < 0 {
		quotient, scale = quotient.widen(-scale), 0
	}
	quotient.scale = scale
	return quotient
}

// Shift returns n * 10^digits.
func (n Number) Shift(digits int) Number {
	n = n.widen(max(n.scale, digits))
	n.scale -= digits
	return n
}

func align(n, m Number) (Number, Number) {
	scale := max(n.scale, m.scale)
	return n.widen(scale), m.widen(scale)
}

// widen appends zeros to reach a scale that is not less than n's.
func (n Number) widen(scale int) Number {
	switch zeros := scale - n.scale; {
	case zeros == 0:
		return n
	case zeros <= maxSmallDigits:
		return n.Mul(Number{small: powersOfTen[zeros], scale: zeros})
	default:
		return fromBig(new(big.Int).Mul(n.big(), bigPowerOfTen(zeros)), scale)
	}
}
