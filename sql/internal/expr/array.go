package expr

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// maxElements bounds the values of an array parameter of IN.
const maxElements = 65535

// ArrayElements returns the values of an array parameter of IN, and one type for each column.
// If width is more than 1, the elements are rows, and their values are returned row by row.
func ArrayElements(array string, width int) ([]value.Value, []Type, error) {
	doc, err := jsondoc.Parse(array, nil)
	if err != nil {
		return nil, nil, fault.Wrap(fault.InvalidParameter, err, "the array for IN is not valid JSON")
	}
	elements, _ := doc.([]any)
	if len(elements)*width > maxElements {
		return nil, nil, fault.New(fault.InvalidParameter,
			"the arrays for IN have more than %d values; split the statement", maxElements)
	}
	vals := make([]value.Value, 0, len(elements)*width)
	types := slices.Repeat([]Type{{}}, width)
	for _, element := range elements {
		cells := []any{element}
		if width > 1 {
			if cells, _ = element.([]any); len(cells) != width {
				return nil, nil, fault.New(fault.InvalidParameter, "IN compares %d columns, so "+
					"each element of its array must be an array of %[1]d values", width)
			}
		}
		for i, cell := range cells {
			v, err := value.Infer(cell)
			if err != nil {
				return nil, nil, err
			}
			if v.Kind() == value.JSON {
				return nil, nil, fault.New(fault.InvalidParameter, "the array for IN contains %s; "+
					"use only strings, numbers, booleans and null", fault.Excerpt(v.Str(), maxExcerpt))
			}
			vals, types[i] = append(vals, v), elementType(types[i], v.Kind())
		}
	}
	for i, v := range vals {
		vals[i] = asElement(v, types[i%width].Kind)
	}
	return vals, types, nil
}

// elementType widens t from BIGINT to DECIMAL to text, as far as a value of the kind needs.
func elementType(t Type, kind value.Kind) Type {
	switch {
	case kind == value.Null || t.Kind == value.Text:
		return t
	case kind == value.Text:
		return Text
	case t.Kind != value.Decimal && (kind == value.Int64 || kind == value.Bool):
		return BigInt
	}
	return Type{Kind: value.Decimal, Unrounded: true}
}

func asElement(v value.Value, kind value.Kind) value.Value {
	switch {
	case v.IsNull() || v.Kind() == kind:
		return v
	case kind == value.Text:
		return value.NewText(mysqlfunc.Text(v))
	case kind == value.Int64:
		return value.NewBigInt(v.Int())
	case v.Kind() == value.Float64:
		return decimal.FromFloat(v.Float()).Value()
	}
	return decimal.Of(v).Value()
}
