package builtin

import (
	"crypto/md5"  //nolint:gosec // SQL's MD5
	"crypto/sha1" //nolint:gosec // SQL's SHA1
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"hash/crc32"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// encodings are the functions that hash or encode their argument.
var encodings = []mysqlfunc.Function{
	total("md5", 1, 1, value.Text, digestWith(md5.New)),
	total("sha", 1, 1, value.Text, digestWith(sha1.New)),
	total("sha1", 1, 1, value.Text, digestWith(sha1.New)),
	total("sha2", 2, 2, value.Text, sha2),
	total("crc32", 1, 1, value.Uint32, func(a []value.Value) value.Value {
		return value.NewUint(value.Uint32, uint64(crc32.ChecksumIEEE([]byte(rawBytes(a[0])))))
	}),
	sized(total("hex", 1, 1, value.Text, toHex), func(a []value.Value) int64 {
		return 2 * int64(len(rawBytes(a[0])))
	}),
	total("unhex", 1, 1, value.Bytes, fromHex),
	sized(total("to_base64", 1, 1, value.Text, toBase64), func(a []value.Value) int64 {
		n := base64.StdEncoding.EncodedLen(len(rawBytes(a[0])))
		return int64(n + n/base64Line)
	}),
	total("bin", 1, 1, value.Text, inBase(2)),
	total("oct", 1, 1, value.Text, inBase(8)),
	total("conv", 3, 3, value.Text, func(a []value.Value) value.Value {
		return convertBase(mysqlfunc.Text(a[0]), mysqlfunc.Integer(a[1]), mysqlfunc.Integer(a[2]))
	}),
	total("bit_count", 1, 1, value.Int32, bitCount),
	withNulls(total("char", 1, mysqlfunc.Any, value.Bytes, fromCodes)),
	withNulls(total("char using utf16", 1, mysqlfunc.Any, value.Text, fromUTF16)),
	total("is_uuid", 1, 1, value.Bool, func(a []value.Value) value.Value {
		_, ok := parseUUID(a[0])
		return value.NewBool(ok)
	}),
	{Name: "uuid_to_bin", Least: 1, Most: 2, Kind: alwaysKind(value.Bytes), Call: uuidToBin},
	{Name: "bin_to_uuid", Least: 1, Most: 2, Kind: alwaysKind(value.Text), Call: binToUUID},
}

// rawBytes is like mysqlfunc.Text, but returns the stored bytes of an embedding.
func rawBytes(v value.Value) string {
	if v.Kind() == value.Embedding {
		return v.Str()
	}
	return mysqlfunc.Text(v)
}

func digestWith(newHash func() hash.Hash) func([]value.Value) value.Value {
	return func(a []value.Value) value.Value {
		h := newHash()
		h.Write([]byte(rawBytes(a[0])))
		return value.NewText(hex.EncodeToString(h.Sum(nil)))
	}
}

func sha2(a []value.Value) value.Value {
	switch mysqlfunc.Integer(a[1]) {
	case 224:
		return digestWith(sha256.New224)(a)
	case 0, 256:
		return digestWith(sha256.New)(a)
	case 384:
		return digestWith(sha512.New384)(a)
	case 512:
		return digestWith(sha512.New)(a)
	}
	return value.NullValue
}

// isNumeric reports whether k is a kind of number, including Bool.
func isNumeric(k value.Kind) bool { return k >= value.Bool && k <= value.Decimal }

// bitsOf returns the 64 bits of a number, in two's complement.
func bitsOf(v value.Value) uint64 {
	if n := mysqlfunc.Integer(v); n < math.MaxInt64 {
		return uint64(n)
	}
	return mysqlfunc.Unsigned(v).Uint()
}

func toHex(a []value.Value) value.Value {
	if isNumeric(a[0].Kind()) {
		return value.NewText(strings.ToUpper(strconv.FormatUint(bitsOf(a[0]), 16)))
	}
	const digits = "0123456789ABCDEF"
	s := rawBytes(a[0])
	var out strings.Builder
	out.Grow(2 * len(s))
	for i := range len(s) {
		out.WriteByte(digits[s[i]>>4])
		out.WriteByte(digits[s[i]&0xF])
	}
	return value.NewText(out.String())
}

func fromHex(a []value.Value) value.Value {
	s := mysqlfunc.Text(a[0])
	if len(s)%2 == 1 {
		s = "0" + s
	}
	b, err := hex.DecodeString(s)
	if err != nil {
		return value.NullValue
	}
	return value.NewString(value.Bytes, string(b))
}

// base64Line is the length of the lines that TO_BASE64 writes.
const base64Line = 76

func toBase64(a []value.Value) value.Value {
	s := base64.StdEncoding.EncodeToString([]byte(rawBytes(a[0])))
	var out strings.Builder
	out.Grow(len(s) + len(s)/base64Line)
	for ; len(s) > base64Line; s = s[base64Line:] {
		out.WriteString(s[:base64Line])
		out.WriteByte('\n')
	}
	out.WriteString(s)
	return value.NewText(out.String())
}

func inBase(base int64) func([]value.Value) value.Value {
	return func(a []value.Value) value.Value { return convertBase(mysqlfunc.Text(a[0]), 10, base) }
}

// convertBase is CONV. It reads as many digits as are valid. A negative base means that the
// number is signed.
func convertBase(s string, from, to int64) value.Value {
	valid := func(base int64) bool { return base >= 2 && base <= 36 || base <= -2 && base >= -36 }
	if s == "" || !valid(from) || !valid(to) {
		return value.NullValue
	}
	s, negative := strings.CutPrefix(strings.TrimLeft(s, " \t\r\n"), "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	n := leadingDigits(s, uint64(max(from, -from)))
	switch {
	case from < 0 && negative:
		n = -min(n, 1<<63)
	case from < 0:
		n = min(n, math.MaxInt64)
	case negative:
		n = -n
	}
	if to < 0 {
		return value.NewText(strings.ToUpper(strconv.FormatInt(int64(n), int(-to))))
	}
	return value.NewText(strings.ToUpper(strconv.FormatUint(n, int(to))))
}

// leadingDigits returns the number at the start of s, or the largest uint64 if it overflows.
func leadingDigits(s string, base uint64) (n uint64) {
	for i := range len(s) {
		digit := base
		switch c := s[i]; {
		case c >= '0' && c <= '9':
			digit = uint64(c - '0')
		case c >= 'a' && c <= 'z':
			digit = uint64(c-'a') + 10
		case c >= 'A' && c <= 'Z':
			digit = uint64(c-'A') + 10
		}
		if digit >= base {
			break
		}
		if n > (math.MaxUint64-digit)/base {
			return math.MaxUint64
		}
		n = n*base + digit
	}
	return n
}

func bitCount(a []value.Value) value.Value {
	if a[0].Kind() != value.Bytes {
		return intValue(bits.OnesCount64(bitsOf(a[0])))
	}
	n, s := 0, a[0].Str()
	for i := range len(s) {
		n += bits.OnesCount8(s[i])
	}
	return intValue(n)
}

// fromCodes is CHAR: each argument gives one to four bytes, and NULL gives none.
func fromCodes(a []value.Value) value.Value {
	var out []byte
	for _, v := range a {
		if !v.IsNull() {
			var code [4]byte
			n := uint32(bitsOf(v))
			binary.BigEndian.PutUint32(code[:], n)
			out = append(out, code[min(bits.LeadingZeros32(n)/8, 3):]...)
		}
	}
	return value.NewString(value.Bytes, string(out))
}

// fromUTF16 reads each number as one UTF-16 code unit, or as two if it is above 0xFFFF. It returns
// NULL if a surrogate is not part of a pair.
func fromUTF16(a []value.Value) value.Value {
	var units []uint16
	for _, v := range a {
		if v.IsNull() {
			continue
		}
		n := uint32(bitsOf(v))
		if n > math.MaxUint16 {
			units = append(units, uint16(n>>16))
		}
		units = append(units, uint16(n))
	}
	text := utf16.Decode(units)
	if !slices.Equal(utf16.Encode(text), units) {
		return value.NullValue
	}
	return value.NewText(string(text))
}

const uuidBytes = 16

// parseUUID returns the bytes of a UUID that is written with or without dashes, or in braces.
func parseUUID(v value.Value) (raw string, ok bool) {
	s := mysqlfunc.Text(v)
	if len(s) == len("{}")+36 && s[0] == '{' && s[len(s)-1] == '}' {
		s = s[1 : len(s)-1]
	}
	id, err := value.Parse(value.UUID, s)
	return id.Str(), err == nil
}

func uuidToBin(a []value.Value) (value.Value, error) {
	raw, ok := parseUUID(a[0])
	if !ok {
		return value.NullValue, fault.New(fault.InvalidSQL,
			"UUID_TO_BIN requires a UUID, but got %q", fault.Excerpt(mysqlfunc.Text(a[0]), 64))
	}
	if len(a) == 2 && mysqlfunc.Integer(a[1]) != 0 { // the high part of the time comes first
		raw = raw[6:8] + raw[4:6] + raw[:4] + raw[8:]
	}
	return value.NewString(value.Bytes, raw), nil
}

func binToUUID(a []value.Value) (value.Value, error) {
	raw := a[0].Str()
	if a[0].Kind() != value.UUID {
		raw = mysqlfunc.Text(a[0])
	}
	if len(raw) != uuidBytes {
		return value.NullValue, fault.New(fault.InvalidSQL,
			"BIN_TO_UUID requires %d bytes, but got %d", uuidBytes, len(raw))
	}
	if len(a) == 2 && mysqlfunc.Integer(a[1]) != 0 {
		raw = raw[4:8] + raw[2:4] + raw[:2] + raw[8:]
	}
	return value.NewText(value.NewString(value.UUID, raw).Text()), nil
}
