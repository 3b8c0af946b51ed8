package decimal_test

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
)

// randomText returns a number with a bias towards ties and the limits of 64 bits.
func randomText(r *rand.Rand) string {
	edges := strings.Fields(`0 1 5 15 25 49 50 95 1000 3037000499 3037000500 4294967296 9007199254740993 999999999999999999
		1000000000000000000 9223372036854775807 9223372036854775808 18446744073709551615 18446744073709551616`)
	digits := edges[r.IntN(len(edges))]
	if r.IntN(2) == 0 {
		random := make([]byte, 1+r.IntN(1+r.IntN(65)))
		for i := range random {
			random[i] = "00123455678999"[r.IntN(14)]
		}
		digits = string(random)
	}
	if scale := r.IntN(2) * r.IntN(31); scale > 0 {
		digits = strings.Repeat("0", max(scale+1-len(digits), 0)) + digits
		digits = digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
	}
	return []string{"", "-"}[r.IntN(2)] + digits
}

func ratOf(t *testing.T, text string) *big.Rat {
	t.Helper()
	x, ok := new(big.Rat).SetString(text)
	if !ok {
		t.Fatalf("%q is not a number", text)
	}
	return x
}

// shifted returns x * 10^digits.
func shifted(x *big.Rat, digits int) *big.Rat {
	power := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(digits, -digits))), nil))
	if digits < 0 {
		power.Inv(power)
	}
	return power.Mul(power, x)
}

func rounded(x *big.Rat, scale int, mode decimal.Rounding) *big.Rat {
	x = shifted(x, scale)
	if mode == decimal.HalfUp {
		x.Add(x, big.NewRat(int64(x.Sign()), 2))
	}
	whole := new(big.Int).Quo(x.Num(), x.Denom())
	if !x.IsInt() && (mode == decimal.Floor && x.Sign() < 0 || mode == decimal.Ceiling && x.Sign() > 0) {
		whole.Add(whole, big.NewInt(int64(x.Sign())))
	}
	return shifted(new(big.Rat).SetInt(whole), -scale)
}

func TestNumber_AgreesWithBigRationals(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 5000 {
		a, b, scale := randomText(r), randomText(r), r.IntN(50)-15
		n, m, x, y := decimal.Parse(a), decimal.Parse(b), ratOf(t, a), ratOf(t, b)
		check := func(op string, got decimal.Number, want *big.Rat, wantScale int) {
			t.Helper()
			if text := want.FloatString(wantScale); got.String() != text || got.Scale() != wantScale || got.Sign() != want.Sign() {
				t.Fatalf("%s of %s and %s, scale %d: got %s, want %s", op, a, b, scale, got, text)
			}
		}
		wider := max(n.Scale(), m.Scale())
		check("Parse", n, x, n.Scale())
		check("Value", decimal.Of(n.Value()), x, n.Scale())
		check("Neg", n.Neg(), new(big.Rat).Neg(x), n.Scale())
		check("Add", n.Add(m), new(big.Rat).Add(x, y), wider)
		check("Sub", n.Sub(m), new(big.Rat).Sub(x, y), wider)
		check("Mul", n.Mul(m), new(big.Rat).Mul(x, y), n.Scale()+m.Scale())
		check("Shift", n.Shift(scale), shifted(x, scale), max(n.Scale()-scale, 0))
		needed, _ := x.FloatPrec()
		check("Trim", n.Trim(), x, needed)
		for _, mode := range []decimal.Rounding{decimal.HalfUp, decimal.Truncate, decimal.Floor, decimal.Ceiling} {
			check("Round", n.Round(scale, mode), rounded(x, scale, mode), max(scale, 0))
		}
		digits := max(scale, 0)
		if y.Sign() != 0 {
			quotient := new(big.Rat).Quo(x, y)
			check("Div", n.Div(m, digits), rounded(quotient, digits, decimal.Truncate), digits)
			whole := rounded(quotient, 0, decimal.Truncate)
			check("Mod", n.Mod(m), whole.Sub(x, whole.Mul(whole, y)), wider)
		}
		float, _ := x.Float64()
		fits := new(big.Rat).Abs(x).Cmp(shifted(big.NewRat(1, 1), digits)) < 0
		if n.Cmp(m) != x.Cmp(y) || n.Float() != float || n.Fits(digits) != fits {
			t.Fatalf("%s: Cmp(%s) = %d, Float() = %g, Fits(%d) = %v", a, b, n.Cmp(m), n.Float(), digits, n.Fits(digits))
		}
		if i, ok := n.Int(); ok != (x.IsInt() && x.Num().IsInt64()) || ok && i != x.Num().Int64() {
			t.Fatalf("%s: Int() = %d, %v", a, i, ok)
		}
		if u, ok := n.Uint(); ok != (x.IsInt() && x.Num().IsUint64()) || ok && u != x.Num().Uint64() {
			t.Fatalf("%s: Uint() = %d, %v", a, u, ok)
		}
	}
}

func TestNumber_Examples(t *testing.T) {
	for want, got := range map[string]decimal.Number{
		"0":                    {},
		"1":                    decimal.Of(value.NewBool(true)),
		"0.1":                  decimal.FromFloat(0.1),
		"-0.00000025":          decimal.FromFloat(-2.5e-7),
		"9223372036854775808":  decimal.FromInt(math.MinInt64).Neg(),
		"18446744073709551615": decimal.Of(value.NewUint(value.Uint64, math.MaxUint64)),
		// Quotients have whole words of nine digits.
		"0.666666666":          decimal.FromInt(2).Quotient(decimal.FromInt(3)),
		"0.333333333333333333": decimal.Parse("1.0").Quotient(decimal.Parse("3.0")),
	} {
		if got.String() != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNumber_SmallOnesDoNotAllocate(t *testing.T) {
	n, m := decimal.Parse("1234.56"), decimal.Parse("-7.891")
	if allocs := testing.AllocsPerRun(10, func() { n.Add(m).Mul(m).Div(n, 4).Round(2, decimal.HalfUp).Cmp(n) }); allocs != 0 {
		t.Errorf("%v allocations, want none", allocs)
	}
}
