// Package vector computes distances between embeddings, and keeps the arrays of vector indexes.
//
// An array is a compressed copy of one owner's embeddings in one column. It is only a cache:
// nothing of it is stored, and writes do not touch it. A search gets from it a lower bound of each
// row's distance, and reads rows in that order until no other can be nearer, so the result is that
// of the exact scan. See docs/adr/0055-vector-index.md.
//
// Embeddings are passed as strings of little-endian float32s. The package starts no goroutines.
package vector

import (
	"math"

	"github.com/kalamdb/kalamdb-go/sql/internal/vector/kernel"
)

// Metric is a way to order embeddings by their distance from another.
type Metric uint8

// The metrics.
const (
	Cosine Metric = iota
	SquaredEuclidean
)

// Distance returns the distance between two embeddings of the same length, or NaN if there is none.
func (m Metric) Distance(a, b string) float64 {
	if m == Cosine {
		return CosineDistance(a, b)
	}
	return SquaredDistance(a, b)
}

// CosineDistance returns 1 minus the cosine of the angle between a and b, or NaN if one of them is
// all zeros and so has no direction.
func CosineDistance(a, b string) float64 {
	ab, aa, bb := kernel.Products(a, b)
	if aa == 0 || bb == 0 {
		return math.NaN()
	}
	return 1 - max(-1, min(1, ab/math.Sqrt(aa*bb)))
}

// SquaredDistance returns the square of the Euclidean distance between a and b.
func SquaredDistance(a, b string) float64 { return kernel.SquaredDistance(a, b) }

// Norm returns the Euclidean length of an embedding.
func Norm(v string) float64 {
	_, squares, _ := kernel.Products(v, v)
	return math.Sqrt(squares)
}

// setDirection sets dst to v scaled to length 1, or to zeros, and returns the length of v.
func setDirection(dst []float64, v string) (norm float64) {
	if norm = Norm(v); norm == 0 {
		clear(dst)
		return 0
	}
	inverse := 1 / norm
	for i := range dst {
		dst[i] = kernel.Element(v, i) * inverse
	}
	return norm
}
