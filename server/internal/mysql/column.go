package mysql

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// columnFormat is the type of a result column as the protocol describes it.
type columnFormat struct {
	typ      fieldType
	decimals byte
	text     bool // values are UTF-8; otherwise the collation is binary
	zoned    bool // values are shown in the session's time zone
	// fixedFraction is set for a time with a declared precision.
	fixedFraction bool
	flags         uint16
	length        uint32 // the longest text of a value, in bytes
}

const (
	// anyDecimals is the number of decimals of a column whose values have no fixed scale.
	anyDecimals = 31
	// bytesPerChar is the most that a character takes in utf8mb4.
	bytesPerChar = 4
	// computedLength is reported for strings that are not a column of a table.
	computedLength = 16383
)

// fixedFormats has the formats of the kinds that take no length or precision.
var fixedFormats = [...]columnFormat{
	value.Bool:    {typ: typeTiny, length: 1},
	value.Int8:    {typ: typeTiny, length: 4},
	value.Int16:   {typ: typeShort, length: 6},
	value.Int32:   {typ: typeLong, length: 11},
	value.Int64:   {typ: typeLongLong, length: 20},
	value.Uint8:   {typ: typeTiny, length: 3, flags: flagUnsigned},
	value.Uint16:  {typ: typeShort, length: 5, flags: flagUnsigned},
	value.Uint32:  {typ: typeLong, length: 10, flags: flagUnsigned},
	value.Uint64:  {typ: typeLongLong, length: 20, flags: flagUnsigned},
	value.Float32: {typ: typeFloat, length: 12, decimals: anyDecimals},
	value.Float64: {typ: typeDouble, length: 22, decimals: anyDecimals},
	value.JSON:    {typ: typeJSON, length: math.MaxUint32, flags: flagBlob | flagBinary},
	value.Date:    {typ: typeDate, length: 10, flags: flagBinary},
	value.UUID:    {typ: typeString, length: 36 * bytesPerChar, text: true},
	value.Enum:    {typ: typeString, length: 255 * bytesPerChar, text: true, flags: flagEnum},
}

// noDetails stands in for the details of columns that no query has produced, such as those of SHOW.
var noDetails result.ColumnDetails

func formatOf(c *result.Column) (f columnFormat) {
	details := cmp.Or(c.Details, &noDetails)
	switch kind := c.Kind; {
	case kind >= value.Bool && kind <= value.Uint64 && details.Computed:
		// As in MySQL. Drivers would take a computed TINYINT(1) for a boolean.
		f = fixedFormats[value.Int64]
		f.flags = fixedFormats[kind].flags
	case strings.HasPrefix(details.Declared, "mediumint"):
		f = columnFormat{typ: typeInt24, length: 9}
		if kind == value.Uint32 {
			f.length, f.flags = 8, flagUnsigned
		}
	case details.Declared == "year":
		f = columnFormat{typ: typeYear, length: 4, flags: flagUnsigned}
	case strings.HasPrefix(details.Declared, "bit"):
		bits, _ := strconv.Atoi(strings.Trim(details.Declared, "bit()")) // 0 without an argument
		f = columnFormat{typ: typeBit, length: uint32(min(max(bits, 1), 64)), flags: flagUnsigned}
	case kind == value.Decimal:
		scale := cmp.Or(c.Scale, details.Scale)
		length := cmp.Or(c.Precision, ddl.MaxPrecision) + 1 + min(scale, 1) // a sign and a point
		f = columnFormat{typ: typeDecimal, decimals: byte(scale), length: uint32(length)}
	case kind == value.Time || kind == value.DateTime || kind == value.Timestamp:
		f = timeFormat(kind, details)
	case int(kind) < len(fixedFormats) && fixedFormats[kind].length > 0:
		f = fixedFormats[kind]
	default:
		f = stringFormat(kind, details)
	}
	if c.NotNull {
		f.flags |= flagNotNull
	}
	if details.PrimaryKey {
		f.flags |= flagPrimaryKey
	}
	if details.AutoIncrement {
		f.flags |= flagAutoIncrement
	}
	return f
}

func timeFormat(kind value.Kind, details *result.ColumnDetails) columnFormat {
	f := columnFormat{typ: typeDateTime, length: 19, flags: flagBinary, zoned: details.Zoned}
	switch kind {
	case value.Time:
		f.typ, f.length = typeTime, 10
	case value.Timestamp:
		f.typ, f.zoned = typeTimestamp, true
	}
	f.fixedFraction = details.Coarse > 0 || strings.HasSuffix(details.Declared, ")")
	if f.decimals = byte(ddl.SecondDigits - details.Coarse); f.decimals > 0 {
		f.length += 1 + uint32(f.decimals)
	}
	return f
}

func stringFormat(kind value.Kind, details *result.ColumnDetails) columnFormat {
	f := columnFormat{typ: typeVarString, text: kind != value.Bytes}
	f.length = uint32(cmp.Or(details.Length, computedLength))
	if f.text {
		f.length *= bytesPerChar
	} else {
		f.flags = flagBinary
	}
	switch declared := details.Declared; {
	case strings.HasPrefix(declared, "char"), strings.HasPrefix(declared, "binary"),
		strings.HasPrefix(declared, "set"):
		f.typ = typeString
	case details.Table != "" && details.Length == 0: // TEXT or BLOB
		f.typ, f.length, f.flags = typeBlob, blobLength(declared, f.text), f.flags|flagBlob
	}
	return f
}

// blobLength returns the length by which drivers tell TINYTEXT, TEXT, MEDIUMTEXT and LONGTEXT
// apart, and likewise the BLOB types.
func blobLength(declared string, text bool) uint32 {
	length := uint32(1<<16 - 1)
	switch {
	case strings.HasPrefix(declared, "long"):
		return math.MaxUint32
	case strings.HasPrefix(declared, "medium"):
		length = 1<<24 - 1
	case strings.HasPrefix(declared, "tiny"):
		length = 1<<8 - 1
	}
	if text {
		length *= bytesPerChar
	}
	return length
}

// appendColumn appends the payload of a column definition.
func appendColumn(b []byte, c *result.Column, f columnFormat) []byte {
	const fixedFieldsSize = 12
	details := cmp.Or(c.Details, &noDetails)
	b = appendString(b, "def")
	b = appendString(b, details.Namespace)
	b = appendString(b, details.Alias)
	b = appendString(b, details.Table)
	b = appendString(b, c.Name)
	b = appendString(b, details.Column)
	collation := uint16(collationBinary)
	if f.text {
		collation = collationUTF8MB4
	}
	b = binary.LittleEndian.AppendUint16(append(b, fixedFieldsSize), collation)
	b = binary.LittleEndian.AppendUint32(b, f.length)
	b = binary.LittleEndian.AppendUint16(append(b, byte(f.typ)), f.flags)
	return append(b, f.decimals, 0, 0)
}
