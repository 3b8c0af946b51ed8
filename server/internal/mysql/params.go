package mysql

import (
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// readParams reads the parameters of COM_STMT_EXECUTE. The values don't refer to the packet.
func (st *statement) readParams(d *decoder) ([]value.Value, error) {
	count := uint64(len(st.hints))
	var nulls []byte
	if count > 0 {
		nulls = d.bytes((count + 7) / 8)
		if sendsTypes := d.uint(1) != 0; sendsTypes {
			st.types = append(st.types[:0], d.bytes(2*count)...)
		}
	}
	if d.failed || uint64(len(st.types)) != 2*count {
		return nil, errMalformed
	}
	params := make([]value.Value, count)
	for i, hint := range st.hints {
		var err error
		typ, unsigned := fieldType(st.types[2*i]), st.types[2*i+1]&0x80 != 0
		if data, ok := st.longData[i]; ok {
			params[i] = stringParam(data, typ, hint)
		} else if nulls[i/8]&(1<<(i%8)) == 0 {
			params[i], err = readParam(d, typ, unsigned, hint)
		}
		if d.failed {
			return nil, errMalformed
		}
		if err != nil {
			return nil, fault.Wrap(fault.InvalidParameter, err, "parameter %d", i+1)
		}
	}
	return params, nil
}

func readParam(d *decoder, typ fieldType, unsigned bool, hint value.Kind) (value.Value, error) {
	switch typ {
	case typeNull:
		return value.NullValue, nil
	case typeTiny, typeShort, typeYear, typeLong, typeInt24, typeLongLong:
		size := integerSize(typ)
		n := d.uint(size)
		if !unsigned {
			unused := 64 - 8*size
			return value.NewBigInt(int64(n<<unused) >> unused), nil
		}
		if n > math.MaxInt64 {
			return value.NewUint(value.Uint64, n), nil
		}
		return value.NewBigInt(int64(n)), nil
	case typeFloat:
		return value.CheckedFloat(value.Float32, float64(math.Float32frombits(uint32(d.uint(4)))))
	case typeDouble:
		return doubleParam(math.Float64frombits(d.uint(8)), hint)
	case typeDecimal, typeOldDecimal:
		return value.Parse(value.Decimal, string(d.bytes(d.length())))
	case typeDate, typeDateTime, typeTimestamp:
		return dateParam(d.bytes(d.uint(1)), typ)
	case typeTime:
		return timeParam(d.bytes(d.uint(1)))
	case typeVarchar, typeVarString, typeString, typeEnum, typeSet, typeJSON, typeBit,
		typeTinyBlob, typeMediumBlob, typeLongBlob, typeBlob:
		return stringParam(d.bytes(d.length()), typ, hint), nil
	}
	return value.NullValue, fault.New(fault.Unsupported, "type %d is not supported", typ)
}

func isInteger(k value.Kind) bool { return k >= value.Bool && k <= value.Uint64 }

// doubleParam returns a whole number as an integer where one is expected, as in LIMIT. JavaScript
// drivers send every number as a double.
func doubleParam(f float64, hint value.Kind) (value.Value, error) {
	if isInteger(hint) && f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
		return value.NewBigInt(int64(f)), nil
	}
	return value.CheckedFloat(value.Float64, f)
}

// stringParam returns text or bytes. Many drivers send both with the same type, so the statement
// and the content decide.
func stringParam(b []byte, typ fieldType, hint value.Kind) value.Value {
	const longestInteger = len("-9223372036854775808")
	if isInteger(hint) && len(b) <= longestInteger {
		if n, err := strconv.ParseInt(string(b), 10, 64); err == nil {
			return value.NewBigInt(n)
		}
	}
	sentAsBlob := typ >= typeTinyBlob && typ <= typeBlob || typ == typeBit
	isBytes := hint == value.Bytes || hint == value.Null && sentAsBlob ||
		hint == value.UUID && len(b) == 16
	if isBytes || !utf8.Valid(b) {
		return value.NewString(value.Bytes, string(b))
	}
	return value.NewText(string(b))
}

// dateParam decodes a date with an optional time and optional microseconds.
func dateParam(b []byte, typ fieldType) (value.Value, error) {
	if n := len(b); n != 0 && n != 4 && n != 7 && n != 11 {
		return value.NullValue, errMalformed
	}
	d := decoder{rest: b} // missing fields read as zero
	year, month, day := int(d.uint(2)), time.Month(d.uint(1)), int(d.uint(1))
	hour, minute, second, micros := int(d.uint(1)), int(d.uint(1)), int(d.uint(1)), int64(d.uint(4))
	t := time.Date(year, month, day, hour, minute, second, 0, time.UTC)
	validTime := minute < 60 && second < 60 && micros < microsPerSecond
	if !validTime || t.Month() != month || t.Day() != day {
		return value.NullValue, fault.New(fault.TypeMismatch,
			"%04d-%02d-%02d %02d:%02d:%02d is not a valid date and time",
			year, month, day, hour, minute, second)
	}
	if typ == typeDate {
		return value.Convert(value.Date, value.NewTimestamp(t))
	}
	return value.CheckedInt(value.DateTime, t.UnixMicro()+micros)
}

// timeParam decodes a signed duration with optional microseconds.
func timeParam(b []byte) (value.Value, error) {
	if n := len(b); n != 0 && n != 8 && n != 12 {
		return value.NullValue, errMalformed
	}
	d := decoder{rest: b} // missing fields read as zero
	negative := d.uint(1) != 0
	days := min(d.uint(4), math.MaxUint16) // far out of range, but without an overflow below
	seconds := days*secondsPerDay + d.uint(1)*3600 + d.uint(1)*60 + d.uint(1)
	micros := int64(seconds)*microsPerSecond + int64(d.uint(4))
	if negative {
		micros = -micros
	}
	return value.CheckedInt(value.Time, micros)
}
