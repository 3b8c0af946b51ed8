package builtin

import (
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

var embeddingType = expr.Type{Kind: value.Embedding}

// vectorFunctions are the functions on embeddings.
var vectorFunctions = []Def{
	distanceFunction("cosine_distance", cosineDistance, fault.ValueOutOfRange),
	distanceFunction("l2_distance", euclideanDistance, fault.ValueOutOfRange),
	distanceFunction("vec_distance_cosine", cosineDistance, fault.InvalidSQL),
	distanceFunction("vec_distance_euclidean", euclideanDistance, fault.InvalidSQL),
	distanceFunction("vec_distance_l2_squared", squaredDistance, fault.InvalidSQL),
	distanceFunction("vec_distance", squaredDistance, fault.InvalidSQL),
	fixed(expr.Func{Name: "distance", Call: namedDistance}, expr.Double, 3, 3,
		embeddingType, embeddingType, expr.Text),
	conversion("string_to_vector", embeddingType), conversion("to_vector", embeddingType),
	conversion("vec_fromtext", embeddingType),
	vectorToText("vector_to_string"), vectorToText("from_vector"), vectorToText("vec_totext"),
}

// metric computes the distance between two embeddings of the same length, given as little-endian
// float32s. It returns NaN if there is none.
type metric func(a, b string) float64

const float32Size = 4

func firstFloat(s string) float64 {
	bits := uint32(s[0]) | uint32(s[1])<<8 | uint32(s[2])<<16 | uint32(s[3])<<24
	return float64(math.Float32frombits(bits))
}

// cosineDistance is 1 minus the cosine of the angle between a and b. A vector of zeros has no
// direction.
func cosineDistance(a, b string) float64 {
	var dot, aa, bb float64
	for ; len(a) >= float32Size && len(b) >= float32Size; a, b = a[float32Size:], b[float32Size:] {
		x, y := firstFloat(a), firstFloat(b)
		dot += x * y
		aa += x * x
		bb += y * y
	}
	if aa == 0 || bb == 0 {
		return math.NaN()
	}
	return 1 - max(-1, min(1, dot/math.Sqrt(aa*bb)))
}

func squaredDistance(a, b string) (sum float64) {
	for ; len(a) >= float32Size && len(b) >= float32Size; a, b = a[float32Size:], b[float32Size:] {
		d := firstFloat(a) - firstFloat(b)
		sum += d * d
	}
	return sum
}

func euclideanDistance(a, b string) float64 { return math.Sqrt(squaredDistance(a, b)) }

// between applies m for the named function, and fails with the code mismatch if the lengths differ.
func (m metric) between(
	f *expr.Frame, name string, mismatch fault.Code, a, b value.Value,
) value.Value {
	if len(a.Str()) != len(b.Str()) {
		return f.Failf(mismatch,
			"%s requires embeddings of the same length, but got %d and %d dimensions",
			strings.ToUpper(name), a.Dimensions(), b.Dimensions())
	}
	return floatResult(f, m(a.Str(), b.Str()))
}

func distanceFunction(name string, m metric, mismatch fault.Code) Def {
	return fixed(expr.Func{Name: name, Binary: func(f *expr.Frame, a, b value.Value) value.Value {
		return m.between(f, name, mismatch, a, b)
	}}, expr.Double, 2, 2, embeddingType)
}

// namedDistance is DISTANCE(a, b, metric).
func namedDistance(f *expr.Frame, args []value.Value) value.Value {
	var m metric
	switch name := args[2].Str(); {
	case strings.EqualFold(name, "COSINE"):
		m = cosineDistance
	case strings.EqualFold(name, "EUCLIDEAN"):
		m = euclideanDistance
	case strings.EqualFold(name, "L2_SQUARED"):
		m = squaredDistance
	default:
		return f.Failf(fault.InvalidSQL,
			`DISTANCE must be "EUCLIDEAN", "L2_SQUARED", or "COSINE", got %s`,
			fault.Excerpt(name, 64))
	}
	return m.between(f, "distance", fault.InvalidSQL, args[0], args[1])
}

func vectorToText(name string) Def {
	return fixed(expr.Func{Name: name, Unary: func(_ *expr.Frame, v value.Value) value.Value {
		out := []byte{'['}
		for i := range v.Dimensions() {
			if i > 0 {
				out = append(out, ", "...)
			}
			out = strconv.AppendFloat(out, float64(v.Element(i)), 'f', -1, 32)
		}
		return value.NewText(string(append(out, ']')))
	}}, expr.Text, 1, 1, embeddingType)
}
