package value

import (
	"math"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/timetext"
)

// Upper limits for all values. A column's type may set lower ones.
const (
	MaxLabels    = math.MaxUint16 // labels of an Enum
	MaxEmbedding = 8192           // dimensions of an Embedding
)

const (
	uuidLen = 16

	microsPerSecond = 1_000_000
	microsPerDay    = 24 * 60 * 60 * microsPerSecond

	// Years 1 to 9999, what RFC 3339 and every client's date type can hold.
	minDays   = -719_162
	maxDays   = 2_932_896
	minMicros = minDays * microsPerDay
	maxMicros = (maxDays+1)*microsPerDay - 1

	// -838:59:59.999999 to 838:59:59.999999, as in MySQL.
	maxTime = (839*60*60)*microsPerSecond - 1
)

// fitsInt reports whether n is in the range of k, a kind that Int reads.
func fitsInt(k Kind, n int64) bool {
	switch k {
	case Int8:
		return n == int64(int8(n))
	case Int16:
		return n == int64(int16(n))
	case Int32:
		return n == int64(int32(n))
	case Date:
		return n >= minDays && n <= maxDays
	case Time:
		return n >= -maxTime && n <= maxTime
	case DateTime, Timestamp:
		return n >= minMicros && n <= maxMicros
	}
	return k == Int64
}

// fitsUint reports whether n is in the range of k, an unsigned kind.
func fitsUint(k Kind, n uint64) bool {
	switch k {
	case Uint8:
		return n <= math.MaxUint8
	case Uint16:
		return n <= math.MaxUint16
	case Uint32:
		return n <= math.MaxUint32
	case Enum:
		return n > 0 && n <= MaxLabels
	}
	return k == Uint64
}

// CheckedInt is like [NewInt] or [NewUint], depending on k, but returns a
// [fault.ValueOutOfRange] error if n is out of range for k.
func CheckedInt(k Kind, n int64) (Value, error) {
	switch {
	case fitsInt(k, n):
		return NewInt(k, n), nil
	case k.Form() == FormUint && n >= 0 && fitsUint(k, uint64(n)):
		return NewUint(k, uint64(n)), nil
	case k == Time:
		return Value{}, outOfRange(k, NewInt(k, n).Text())
	}
	return Value{}, outOfRange(k, NewBigInt(n).Text())
}

// CheckedUint is like [CheckedInt], for numbers that may not fit in an int64.
func CheckedUint(k Kind, n uint64) (Value, error) {
	switch {
	case n <= math.MaxInt64:
		return CheckedInt(k, int64(n))
	case k != Uint64:
		return Value{}, outOfRange(k, NewUint(Uint64, n).Text())
	}
	return NewUint(k, n), nil
}

// CheckedFloat is like [NewFloat], but returns a [fault.ValueOutOfRange] error if f is
// NaN, infinite, or too large for k.
func CheckedFloat(k Kind, f float64) (Value, error) {
	v := NewFloat(k, f)
	if g := v.Float(); math.IsNaN(g) || math.IsInf(g, 0) {
		return Value{}, outOfRange(k, NewFloat(Float64, f).Text())
	}
	return v, nil
}

// Check returns a [fault.ValueOutOfRange] error if v is out of range for its kind,
// which can happen with unchecked constructors such as [NewInt]. It does not validate
// text.
func (v Value) Check() error {
	ok := true
	switch v.kind.Form() {
	case FormInt:
		ok = fitsInt(v.kind, v.Int())
	case FormUint:
		ok = fitsUint(v.kind, v.n)
	case FormFloat:
		ok = !math.IsNaN(v.Float()) && !math.IsInf(v.Float(), 0)
	case FormString:
		ok = (v.kind != UUID || len(v.s) == uuidLen) && (v.kind != Embedding || finiteVector(v.s))
	}
	if !ok {
		return outOfRange(v.kind, v.Text())
	}
	return nil
}

func mismatch(k Kind, text string) error {
	// The hints have no digits: the query engine locates an error by the literals in its message.
	hint := ""
	switch k {
	case Date:
		hint = "; write a valid date as YYYY-MM-DD"
	case Time:
		hint = "; write a valid time as hh:mm:ss"
	case DateTime, Timestamp:
		hint = "; write a valid date and time as YYYY-MM-DD hh:mm:ss"
	}
	if (k == Date || k == DateTime || k == Timestamp) && timetext.IsZeroDate(text) {
		hint = "; " + timetext.ZeroDateAdvice
	}
	return fault.New(fault.TypeMismatch, "%q can't be read as %s%s",
		fault.Excerpt(text, maxExcerpt), k.SQL(), hint)
}

func outOfRange(k Kind, text string) error {
	return fault.New(fault.ValueOutOfRange, "%s is out of range for %s",
		fault.Excerpt(text, maxExcerpt), k.SQL())
}

// maxExcerpt is the most bytes of user input that an error message quotes.
const maxExcerpt = 64
