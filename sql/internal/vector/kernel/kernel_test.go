package kernel // the tests compare the assembly with the unexported portable code

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// randomEmbedding returns n floats of mixed magnitudes at an odd address.
func randomEmbedding(r *rand.Rand, n int) string {
	raw := make([]byte, 1+r.IntN(3))
	skip, spread := len(raw), []int{1, 10, 125}[r.IntN(3)]
	for range n {
		x := math.Ldexp(2*r.Float64()-1, r.IntN(2*spread+1)-spread)
		raw = binary.LittleEndian.AppendUint32(raw, math.Float32bits(float32(x)))
	}
	return string(raw)[skip:]
}

func TestFloatKernelsReturnTheBitsOfThePortableCode(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		n := lanes * (1 + r.IntN(64))
		a, b := randomEmbedding(r, n), randomEmbedding(r, n)
		var got, want [3][lanes]float64
		products(a, b, &got)
		if productsPortable(a, b, &want); got != want {
			t.Fatalf("products of %d elements: %v, want %v", n, got, want)
		}
		got, want = [3][lanes]float64{}, [3][lanes]float64{}
		squares(a, b, &got[0])
		if squaresPortable(a, b, &want[0]); got != want {
			t.Fatalf("squares of %d elements: %v, want %v", n, got, want)
		}
	}
}

func TestSumsOfEveryLength(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for n := range 70 {
		a, b := randomEmbedding(r, n), randomEmbedding(r, n)
		var want [4]float64
		for i := range n {
			x, y := Element(a, i), Element(b, i)
			want = [4]float64{want[0] + x*y, want[1] + x*x, want[2] + y*y, want[3] + (x-y)*(x-y)}
		}
		ab, aa, bb := Products(a, b)
		for i, got := range []float64{ab, aa, bb, SquaredDistance(a, b)} {
			if math.Abs(got-want[i]) > 1e-13*(aa+bb) {
				t.Errorf("sum %d of %d elements: %v, want %v", i, n, got, want[i])
			}
		}
	}
}

func TestDots(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for round := range 200 {
		width, n := Block*(1+r.IntN(15)), r.IntN(9)
		query, rows := make([]int16, width), make([]int8, width*n+1)[1:]
		for i := range query {
			if query[i] = int16(r.Uint32()); round%10 == 0 {
				query[i] = math.MinInt16
			}
		}
		want := make([]int32, n+1) // the last element must stay 0
		for i := range rows {
			if rows[i] = int8(r.Uint32()); round%10 == 0 {
				rows[i] = math.MinInt8
			}
			want[i/width] += int32(query[i%width]) * int32(rows[i])
		}
		for name, dots := range map[string]func([]int16, []int8, []int32){"native": Dots, "portable": dotsPortable} {
			got := make([]int32, n+1)
			if dots(query, rows, got[:n]); !slices.Equal(got, want) {
				t.Fatalf("%s, %d rows of %d: %v, want %v", name, n, width, got, want)
			}
		}
	}
}

func BenchmarkProducts(b *testing.B) {
	r := rand.New(rand.NewPCG(4, 4))
	x, y := randomEmbedding(r, 384), randomEmbedding(r, 384)
	for b.Loop() {
		Products(x, y)
	}
}
