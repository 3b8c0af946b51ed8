// Package kernel has the inner loops of vector search: in assembly for amd64 with AVX2 and for
// arm64, and in Go for all other processors and for the build tag purego.
//
// All implementations return the same bits, so the nodes of a cluster agree on every distance.
// Sums of floats are therefore taken in one fixed order: element i is added to lane i%8, the lanes
// are added from first to last, and the elements after the last full eight follow.
package kernel

import "math"

const (
	floatBytes = 4
	lanes      = 8
	groupBytes = lanes * floatBytes
)

// Block is the number of elements to a multiple of which the rows of [Dots] are padded.
const Block = 32

// Element returns element i of an embedding, which is a string of little-endian float32s.
func Element(s string, i int) float64 {
	s = s[i*floatBytes:][:floatBytes]
	bits := uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
	return float64(math.Float32frombits(bits))
}

// Products returns the dot products a·b, a·a and b·b of two embeddings of the same length.
func Products(a, b string) (ab, aa, bb float64) {
	grouped := len(a) &^ (groupBytes - 1)
	if grouped > 0 {
		var sums [3][lanes]float64
		products(a[:grouped], b[:grouped], &sums)
		for i := range lanes {
			ab, aa, bb = ab+sums[0][i], aa+sums[1][i], bb+sums[2][i]
		}
	}
	for i := grouped / floatBytes; i < len(a)/floatBytes; i++ {
		x, y := Element(a, i), Element(b, i)
		ab, aa, bb = ab+x*y, aa+x*x, bb+y*y
	}
	return ab, aa, bb
}

// SquaredDistance returns the squared Euclidean distance of two embeddings of the same length.
func SquaredDistance(a, b string) (sum float64) {
	grouped := len(a) &^ (groupBytes - 1)
	if grouped > 0 {
		var sums [lanes]float64
		squares(a[:grouped], b[:grouped], &sums)
		for _, s := range sums {
			sum += s
		}
	}
	for i := grouped / floatBytes; i < len(a)/floatBytes; i++ {
		d := Element(a, i) - Element(b, i)
		sum += float64(d * d)
	}
	return sum
}

// Dots sets out[i] to the dot product of query and row i of rows.
//
// REQUIRES: len(query) is a positive multiple of Block, and no result overflows.
func Dots(query []int16, rows []int8, out []int32) {
	if len(query) == 0 || len(query)%Block != 0 || len(rows) != len(query)*len(out) {
		panic("kernel: the rows do not match the query")
	}
	if len(out) > 0 {
		dots(query, rows, out)
	}
}

// The product of two float32s is exact in a float64, so it does not matter here whether the
// compiler fuses it with the addition.
func productsPortable(a, b string, sums *[3][lanes]float64) {
	for ; len(a) >= groupBytes; a, b = a[groupBytes:], b[groupBytes:] {
		for i := range lanes {
			x, y := Element(a[:groupBytes], i), Element(b[:groupBytes], i)
			sums[0][i] += x * y
			sums[1][i] += x * x
			sums[2][i] += y * y
		}
	}
}

func squaresPortable(a, b string, sums *[lanes]float64) {
	for ; len(a) >= groupBytes; a, b = a[groupBytes:], b[groupBytes:] {
		for i := range lanes {
			d := Element(a[:groupBytes], i) - Element(b[:groupBytes], i)
			sums[i] += float64(d * d) // the conversion forbids a fused multiply-add
		}
	}
}

func dotsPortable(query []int16, rows []int8, out []int32) {
	for i := range out {
		var sum int32
		q, row := query, rows[i*len(query):][:len(query)]
		for ; len(q) >= 4 && len(row) >= 4; q, row = q[4:], row[4:] {
			sum += int32(q[0])*int32(row[0]) + int32(q[1])*int32(row[1]) +
				int32(q[2])*int32(row[2]) + int32(q[3])*int32(row[3])
		}
		out[i] = sum
	}
}
