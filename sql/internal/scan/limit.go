package scan

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// A condition compares a column with a value that may be of another type, such as an integer
// with 2.5. The functions here find the values of the column's own type that correspond to it.

// KeyValue returns the value of a column that equals v, if there is one.
func KeyValue(t *ddl.Type, v value.Value) (value.Value, bool) {
	if v.IsNull() {
		return v, false
	}
	key, side := nearest(t, v)
	return key, side == 0 && !key.IsNull()
}

// Limit is one end of a range of a column's values. A NULL Value means that there is none.
type Limit struct {
	Value     value.Value
	Inclusive bool
}

// Limits returns the range of the values x of a column for which x op v is true. If
// approximate is set, x is converted to floating point first, and the range is a little wider.
func Limits(t *ddl.Type, op expr.Cmp, v value.Value, approximate bool) (lower, upper Limit) {
	low, high := v, v
	if approximate {
		x := max(-1e70, min(v.Float(), 1e70))
		margin := math.Abs(x) * 1e-15
		low, high = decimal.FromFloat(x-margin).Value(), decimal.FromFloat(x+margin).Value()
		op |= expr.Eq
	}
	if op&expr.Lt == 0 {
		key, side := nearest(t, low)
		lower = Limit{key, side < 0 || side == 0 && op&expr.Eq != 0}
	}
	if op&expr.Gt == 0 {
		key, side := nearest(t, high)
		upper = Limit{key, side > 0 || side == 0 && op&expr.Eq != 0}
	}
	return lower, upper
}

const microsPerDay = 24 * 60 * 60 * 1_000_000

// nearest returns a value that sorts among the column's values, with none of those between it
// and v, and the sign of v minus that value. It returns NULL if v has no place among them.
func nearest(t *ddl.Type, v value.Value) (key value.Value, side int) {
	column := expr.Type{Kind: t.Kind}
	switch kind := v.Kind(); {
	case kind == t.Kind && kind != value.Decimal,
		kind == value.Int64 && t.Kind >= value.Int8 && t.Kind <= value.Int64:
		return v, 0
	case column.IsExact():
		return nearestNumber(t, decimal.Of(v))
	case t.Kind == value.Date:
		days, rest := v.Int()/microsPerDay, v.Int()%microsPerDay
		return value.NewInt(value.Date, days), cmp.Compare(rest, 0)
	case t.Kind == value.UUID:
		if id, err := value.Parse(value.UUID, v.Str()); err == nil && id.Text() == v.Str() {
			return id, 0
		}
		return value.NullValue, 0
	case t.Kind == value.Enum:
		if i := slices.Index(t.Labels, v.Str()); i >= 0 {
			return value.NewEnum(i+1, v.Str()), 0
		}
		return value.NullValue, 0
	case column.IsString():
		return value.NewString(t.Kind, v.Str()), 0
	}
	return v, 0 // floats and instants have one encoding each
}

var (
	largestDecimal = decimal.Parse(strings.Repeat("9", ddl.MaxPrecision))
	largestInt     = decimal.FromInt(math.MaxInt64)
	smallestInt    = decimal.FromInt(math.MinInt64)
	largestUint    = decimal.FromUint(math.MaxUint64)
)

func nearestNumber(t *ddl.Type, n decimal.Number) (value.Value, int) {
	least, most := smallestInt, largestInt
	switch column := (expr.Type{Kind: t.Kind}); {
	case t.Kind == value.Bool:
		least, most = decimal.Number{}, decimal.FromInt(1)
	case column.IsUnsigned():
		least, most = decimal.Number{}, largestUint
	case t.Kind == value.Decimal:
		least, most = largestDecimal.Neg(), largestDecimal
	}
	key := n.Round(t.Scale, decimal.Truncate)
	if key.Cmp(least) < 0 {
		key = least
	} else if key.Cmp(most) > 0 {
		key = most
	}
	side := n.Cmp(key)
	switch t.Kind.Form() {
	case value.FormString:
		return key.Value(), side
	case value.FormBool:
		return value.NewBool(key.Sign() > 0), side
	case value.FormUint:
		u, _ := key.Uint()
		return value.NewUint(value.Uint64, u), side
	}
	i, _ := key.Int()
	return value.NewBigInt(i), side
}
