package engine

import (
	"context"
	"sync"
	"time"

	"github.com/cockroachdb/apd/v3"
	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/types"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

const microsPerDay = int64(24 * time.Hour / time.Microsecond)

// toEngine returns v as the library holds a value of kindType(v.Kind()).
func toEngine(v value.Value) any {
	switch k := v.Kind(); k {
	case value.Null:
		return nil
	case value.Bool:
		if v.Bool() {
			return int8(1)
		}
		return int8(0)
	case value.Int8:
		return int8(v.Int())
	case value.Int16:
		return int16(v.Int())
	case value.Int32:
		return int32(v.Int())
	case value.Int64:
		return v.Int()
	case value.Uint8:
		return uint8(v.Uint())
	case value.Uint16:
		return uint16(v.Uint())
	case value.Uint32:
		return uint32(v.Uint())
	case value.Uint64:
		return v.Uint()
	case value.Float32:
		return float32(v.Float())
	case value.Float64:
		return v.Float()
	case value.Date:
		return time.Unix(v.Int()*(microsPerDay/1e6), 0).UTC()
	case value.Time:
		return types.Timespan(v.Int())
	case value.DateTime, value.Timestamp:
		return time.UnixMicro(v.Int()).UTC()
	}
	return textToEngine(v)
}

func textToEngine(v value.Value) any {
	switch v.Kind() {
	case value.Decimal:
		d, _, err := apd.NewFromString(v.Str())
		if err != nil {
			return v.Str() // stored text that is no number compares as text
		}
		return d
	case value.Bytes, value.Embedding:
		return []byte(v.Str())
	case value.JSON, value.File:
		return jsonToEngine(v.Str())
	case value.UUID:
		return v.Text()
	}
	return v.Str()
}

// largeJSON is a document that is formatted only once. The library formats a parameter each time
// it names or compares an expression, and can't be interrupted meanwhile.
type largeJSON struct {
	*types.LazyJSONDocument
	text func() string
}

// String implements fmt.Stringer.
func (j *largeJSON) String() string { return j.text() }

func jsonToEngine(text string) any {
	const large = 32 << 10
	doc := types.NewLazyJSONDocument([]byte(text))
	if lazy, ok := doc.(*types.LazyJSONDocument); ok && len(text) > large {
		return &largeJSON{lazy, sync.OnceValue(lazy.String)}
	}
	return doc
}

// fromEngine returns what the library computed as a value of kind k. A nil
// type of result such as "1 or NULL" leaves the kind open: natural is used.
func fromEngine(ctx context.Context, k value.Kind, x any) (value.Value, error) {
	v, err := natural(ctx, x)
	if err != nil || v.Kind() == k || v.IsNull() {
		return v, err
	}
	if k == value.Embedding && v.Kind() == value.Bytes {
		v = value.NewString(k, v.Str())
		return v, v.Check()
	}
	if k == value.Time && v.Kind() == value.Text || k != value.Text {
		c, err := value.Convert(k, v)
		if err == nil {
			return c, nil
		}
	}
	if k == value.Text {
		return value.NewText(v.Text()), nil
	}
	return v, nil // the engine's type was too narrow; the value is right
}

// natural returns a value of the library by its Go type.
func natural(ctx context.Context, x any) (value.Value, error) {
	switch x := x.(type) {
	case gms.JSONWrapper:
		raw, err := types.MarshallJson(ctx, x)
		if err != nil {
			return value.Value{}, fault.Wrap(fault.InvalidSQL, err, "cannot encode the JSON value")
		}
		return value.NewString(value.JSON, string(raw)), nil
	case gms.AnyWrapper:
		inner, err := x.UnwrapAny(ctx)
		if err != nil {
			return value.Value{}, err
		}
		return scalar(inner)
	}
	return scalar(x)
}

// scalar is natural for everything that needs no context.
func scalar(x any) (value.Value, error) {
	switch x := x.(type) {
	case nil:
		return value.NullValue, nil
	case bool:
		return value.NewBool(x), nil
	case int8:
		return value.NewInt(value.Int8, int64(x)), nil
	case int16:
		return value.NewInt(value.Int16, int64(x)), nil
	case int32:
		return value.NewInt(value.Int32, int64(x)), nil
	case int64:
		return value.NewInt(value.Int64, x), nil
	case int:
		return value.NewInt(value.Int64, int64(x)), nil
	case uint8:
		return value.NewUint(value.Uint8, uint64(x)), nil
	case uint16:
		return value.NewUint(value.Uint16, uint64(x)), nil
	case uint32:
		return value.NewUint(value.Uint32, uint64(x)), nil
	case uint64:
		return value.NewUint(value.Uint64, x), nil
	case uint:
		return value.NewUint(value.Uint64, uint64(x)), nil
	case string:
		return value.NewText(x), nil
	}
	return wideScalar(x)
}

func wideScalar(x any) (value.Value, error) {
	switch x := x.(type) {
	case float32:
		return value.CheckedFloat(value.Float32, float64(x))
	case float64:
		return value.CheckedFloat(value.Float64, x)
	case *apd.Decimal:
		if x.Form != apd.Finite {
			return value.Value{}, fault.New(fault.ValueOutOfRange,
				"the result is not a finite number")
		}
		return value.NewString(value.Decimal, decimalText(x)), nil
	case []byte:
		return value.NewString(value.Bytes, string(x)), nil
	case time.Time:
		return value.NewInt(value.DateTime, x.UnixMicro()), nil
	case types.Timespan:
		return value.NewInt(value.Time, int64(x)), nil
	}
	return value.Value{}, fault.New(fault.Unsupported,
		"a value of type %T cannot be returned in a result", x)
}

// decimalText writes a decimal with all its digits, those behind the point that
// are 0 among them, and never with an exponent.
func decimalText(d *apd.Decimal) string {
	if d.Negative && d.IsZero() {
		d = new(apd.Decimal).Abs(d)
	}
	return d.Text('f')
}
