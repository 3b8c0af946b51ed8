package builtin

import (
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/vector"
)

var embeddingType = expr.Type{Kind: value.Embedding}

// vectorFunctions are the functions on embeddings.
var vectorFunctions = []Def{
	distanceFunction("cosine_distance", vector.CosineDistance, fault.ValueOutOfRange),
	distanceFunction("l2_distance", euclideanDistance, fault.ValueOutOfRange),
	distanceFunction("vec_distance_cosine", vector.CosineDistance, fault.InvalidSQL),
	distanceFunction("vec_distance_euclidean", euclideanDistance, fault.InvalidSQL),
	distanceFunction("vec_distance_l2_squared", vector.SquaredDistance, fault.InvalidSQL),
	distanceFunction("vec_distance", vector.SquaredDistance, fault.InvalidSQL),
	fixed(expr.Func{Name: "distance", Call: namedDistance}, expr.Double, 3, 3,
		embeddingType, embeddingType, expr.Text),
	conversion("string_to_vector", embeddingType), conversion("to_vector", embeddingType),
	conversion("vec_fromtext", embeddingType),
	vectorToText("vector_to_string"), vectorToText("from_vector"), vectorToText("vec_totext"),
}

// metric computes the distance between two embeddings of the same length, given as little-endian
// float32s. It returns NaN if there is none.
type metric func(a, b string) float64

func euclideanDistance(a, b string) float64 { return math.Sqrt(vector.SquaredDistance(a, b)) }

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
		m = vector.CosineDistance
	case strings.EqualFold(name, "EUCLIDEAN"):
		m = euclideanDistance
	case strings.EqualFold(name, "L2_SQUARED"):
		m = vector.SquaredDistance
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
