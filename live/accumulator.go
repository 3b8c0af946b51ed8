package live

import (
	"math/big"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/exact"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// accumulator is what is known of the values of one aggregate in a group.
type accumulator struct {
	n       int64     // values, or rows
	sum     exact.Sum // of whole numbers, or of decimals without their point
	extreme value.Value
	ties    int64 // values that are equal to most
	stale   bool  // most left, and has to be searched for
}

// count adds a value, or takes it out.
func (a *accumulator) count(c predicate.Cell, v value.Value, in bool) {
	if in {
		a.n++
	} else {
		a.n--
	}
	switch c.Call {
	case predicate.Sum, predicate.Average:
		a.add(c, v, in)
	case predicate.Least, predicate.Greatest:
		switch {
		case in:
			if a.offerExtreme(c, v) { // beyond the one that left, so beyond all others
				a.stale = false
			}
		case value.Compare(v, a.extreme) == 0:
			a.ties--
			a.stale = a.stale || a.ties == 0 && a.n > 0
		}
		if a.n == 0 {
			*a = accumulator{}
		}
	}
}

func (a *accumulator) add(c predicate.Cell, v value.Value, in bool) {
	var n *big.Int
	switch v.Kind().Form() {
	case value.FormInt:
		if in {
			a.sum.Add(v.Int())
			return
		}
		n = big.NewInt(v.Int())
	case value.FormUint:
		if in {
			a.sum.AddUint(v.Uint())
			return
		}
		n = new(big.Int).SetUint64(v.Uint())
	default:
		n = unscaled(v.Str(), c.Scale)
	}
	if in {
		a.sum.AddBig(n)
	} else {
		a.sum.Remove(n)
	}
}

// offerExtreme looks whether v is the least or greatest, or equal to it.
func (a *accumulator) offerExtreme(c predicate.Cell, v value.Value) bool {
	order := -1
	if !a.extreme.IsNull() {
		order = value.Compare(v, a.extreme)
		if c.Call == predicate.Greatest {
			order = -order
		}
	}
	switch {
	case order == 0:
		a.ties++
	case order < 0:
		a.extreme, a.ties = detached(v), 1
	}
	return order <= 0
}

// value returns the aggregate.
func (a *accumulator) value(c predicate.Cell) value.Value {
	switch {
	case c.Call == predicate.Count:
		return value.NewBigInt(a.n)
	case a.n == 0:
		return value.NullValue
	case c.Call == predicate.Sum:
		return value.NewString(value.Decimal, scaled(a.sum.String(), c.Scale))
	case c.Call == predicate.Average:
		return value.NewString(value.Decimal, scaled(a.sum.Average(a.n), c.Scale))
	case a.extreme.Kind() != c.Kind: // a Timestamp, shown as a DateTime
		return value.NewInt(c.Kind, a.extreme.Int())
	}
	return a.extreme
}

// unscaled returns a decimal as a whole number of its last digits.
func unscaled(s string, scale int) *big.Int {
	whole, frac, _ := strings.Cut(s, ".")
	if len(frac) > scale {
		frac = frac[:scale]
	}
	n, _ := new(big.Int).SetString(whole+frac+strings.Repeat("0", scale-len(frac)), 10)
	if n == nil { // no statement stores what is no decimal
		return new(big.Int)
	}
	return n
}

// scaled moves the point of a decimal to the left.
func scaled(s string, by int) string {
	if by == 0 {
		return s
	}
	s, negative := strings.CutPrefix(s, "-")
	whole, frac, _ := strings.Cut(s, ".")
	if len(whole) <= by {
		whole = strings.Repeat("0", by+1-len(whole)) + whole
	}
	at := len(whole) - by
	out := whole[:at] + "." + whole[at:] + frac
	if negative {
		out = "-" + out
	}
	return out
}
