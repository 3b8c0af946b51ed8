package mysql

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const (
	microsPerSecond = int64(time.Second / time.Microsecond)
	secondsPerDay   = 24 * 60 * 60
)

// appendTextRow appends the payload of a row of a text query.
func appendTextRow(
	b []byte, row []value.Value, formats []columnFormat, zone *time.Location,
) []byte {
	for i, f := range formats {
		if row[i].IsNull() {
			b = append(b, nullValue)
		} else {
			b = appendText(b, row[i], f, zone)
		}
	}
	return b
}

// appendText appends a value as a length-encoded string.
func appendText(b []byte, v value.Value, f columnFormat, zone *time.Location) []byte {
	if f.typ == typeBit {
		var bits [8]byte
		binary.BigEndian.PutUint64(bits[:], integerOf(v))
		return appendString(b, bits[8-(f.length+7)/8:])
	}
	start := len(b)
	switch v.Kind() { // the cases that go on have less than 251 bytes, so their length takes one
	case value.Text, value.Bytes, value.JSON, value.Decimal, value.Enum, value.File:
		return appendString(b, v.Str())
	case value.Embedding:
		return appendString(b, v.Text())
	case value.Bool:
		b = append(b, 0, '0'+byte(integerOf(v)))
	case value.DateTime, value.Timestamp:
		t := timeOf(v, f, zone)
		b = appendFraction(t.AppendFormat(append(b, 0), time.DateTime), t.Nanosecond()/1000, f)
	case value.Time:
		b = v.AppendText(append(b, 0))
		micros := max(v.Int(), -v.Int()) % microsPerSecond
		b = appendFraction(b[:len(b)-len(".000000")], int(micros), f)
	default:
		b = v.AppendText(append(b, 0))
	}
	b[start] = byte(len(b) - start - 1)
	return b
}

// appendFraction appends the column's digits of a fraction of a second. If it declares no
// precision, it has six digits, which are left out when they are zero.
func appendFraction(b []byte, micros int, f columnFormat) []byte {
	digits := int(f.decimals)
	if f.typ == typeVarString || f.typ == typeBlob { // the column is not of a time type
		digits = ddl.SecondDigits
	}
	if digits == 0 || !f.fixedFraction && micros == 0 {
		return b
	}
	b = append(b, '.')
	for unit := 100_000; digits > 0 && unit > 0; digits, unit = digits-1, unit/10 {
		b = append(b, '0'+byte(micros/unit%10))
	}
	return b
}

func timeOf(v value.Value, f columnFormat, zone *time.Location) time.Time {
	switch {
	case v.Kind() == value.Date:
		return time.Unix(v.Int()*secondsPerDay, 0).UTC()
	case f.zoned:
		return time.UnixMicro(v.Int()).In(zone)
	}
	return time.UnixMicro(v.Int()).UTC()
}

// integerOf returns the bits of a boolean or an integer.
func integerOf(v value.Value) uint64 {
	switch v.Kind().Form() {
	case value.FormBool:
		if v.Bool() {
			return 1
		}
		return 0
	case value.FormUint:
		return v.Uint()
	}
	return uint64(v.Int())
}

// appendBinaryRow appends the payload of a row of a prepared statement.
func appendBinaryRow(b []byte, row []value.Value, formats []columnFormat, zone *time.Location) (
	_ []byte, err error,
) {
	const firstBit = 2 // of the bitmap of NULLs
	b = append(b, headerOK)
	bitmap := len(b)
	b = append(b, make([]byte, (firstBit+len(formats)+7)/8)...)
	for i, f := range formats {
		if bit := firstBit + i; row[i].IsNull() {
			b[bitmap+bit/8] |= 1 << (bit % 8)
		} else if b, err = appendBinary(b, row[i], f, zone); err != nil {
			return nil, fault.Wrap(fault.Internal, err, "column %d of the result", i+1)
		}
	}
	return b, nil
}

// appendBinary appends a value in the encoding of its column. It converts a value of another kind.
func appendBinary(b []byte, v value.Value, f columnFormat, zone *time.Location) (
	_ []byte, err error,
) {
	switch f.typ {
	case typeTiny, typeShort, typeYear, typeInt24, typeLong, typeLongLong:
		if v.Kind() > value.Uint64 {
			v, err = value.Convert(value.Int64, v)
		}
		b = binary.LittleEndian.AppendUint64(b, integerOf(v))
		return b[:len(b)-8+int(integerSize(f.typ))], err
	case typeFloat:
		v, err = value.Convert(value.Float32, v)
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(float32(v.Float()))), err
	case typeDouble:
		v, err = value.Convert(value.Float64, v)
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Float())), err
	case typeDate:
		v, err = value.Convert(value.Date, v)
		return appendBinaryDateTime(b, timeOf(v, f, zone)), err
	case typeDateTime, typeTimestamp:
		v, err = value.Convert(value.DateTime, v)
		return appendBinaryDateTime(b, timeOf(v, f, zone)), err
	case typeTime:
		v, err = value.Convert(value.Time, v)
		return appendBinaryTime(b, v.Int()), err
	}
	return appendText(b, v, f, zone), nil
}

// integerSize returns the number of bytes of an integer type in the binary protocol.
func integerSize(t fieldType) uint64 {
	switch t {
	case typeTiny:
		return 1
	case typeShort, typeYear:
		return 2
	case typeLong, typeInt24:
		return 4
	}
	return 8
}

// appendBinaryDateTime appends a date, and as much of its time as is not zero.
func appendBinaryDateTime(b []byte, t time.Time) []byte {
	start := len(b)
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	micros := t.Nanosecond() / 1000
	b = append(b, 0, byte(year), byte(year>>8), byte(month), byte(day))
	if hour+minute+second+micros > 0 {
		b = append(b, byte(hour), byte(minute), byte(second))
	}
	if micros > 0 {
		b = binary.LittleEndian.AppendUint32(b, uint32(micros))
	}
	b[start] = byte(len(b) - start - 1)
	return b
}

func appendBinaryTime(b []byte, micros int64) []byte {
	start, negative := len(b), byte(0)
	if micros < 0 {
		negative, micros = 1, -micros
	}
	seconds := micros / microsPerSecond
	b = binary.LittleEndian.AppendUint32(append(b, 0, negative), uint32(seconds/secondsPerDay))
	b = append(b, byte(seconds/3600%24), byte(seconds/60%60), byte(seconds%60))
	if fraction := micros % microsPerSecond; fraction > 0 {
		b = binary.LittleEndian.AppendUint32(b, uint32(fraction))
	}
	b[start] = byte(len(b) - start - 1)
	return b
}
