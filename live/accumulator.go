package live

import (
	"math/big"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/exact"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// accumulator is the running state of one aggregate function for one GROUP BY group.
type accumulator struct {
	n       int64     // number of non-NULL values, or of rows for COUNT(*)
	sum     exact.Sum // decimals are summed as unscaled integers
	extreme value.Value
	ties    int64 // number of values equal to extreme, the current MIN or MAX
	stale   bool  // extreme was removed, and must be recomputed by a scan
}

// count adds a value if in is true, and otherwise subtracts it.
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
			if a.offerExtreme(c, v) { // v is the new MIN or MAX, so no rescan is needed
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

// offerExtreme makes v the MIN or MAX if it beats the current one, and counts it
// if it ties. It reports whether either happened.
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
	case a.extreme.Kind() != c.Kind: // the column is a Timestamp, but the result a DateTime
		return value.NewInt(c.Kind, a.extreme.Int())
	}
	return a.extreme
}

// unscaled returns the decimal s times 10^scale: 150 for "1.5" and scale 2.
func unscaled(s string, scale int) *big.Int {
	whole, frac, _ := strings.Cut(s, ".")
	if len(frac) > scale {
		frac = frac[:scale]
	}
	n, _ := new(big.Int).SetString(whole+frac+strings.Repeat("0", scale-len(frac)), 10)
	if n == nil { // unreachable, because stored decimals are always valid
		return new(big.Int)
	}
	return n
}

// scaled divides the decimal s by 10^by: "1.50" for "150" and 2.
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
