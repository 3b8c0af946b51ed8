package jsondoc

import (
	"encoding/binary"
	"encoding/json"
	"strings"
)

// The first byte of a key. The tags follow MySQL's order of JSON types.
const (
	tagEnd byte = iota // ends an array, so that a prefix sorts first
	tagNull
	tagNegative
	tagZero
	tagPositive
	tagString
	tagObject
	tagArray
	tagFalse
	tagTrue
)

// AppendKey appends an encoding of doc for which bytes.Compare gives MySQL's order of JSON values:
// null, numbers, strings, objects, arrays, false, true.
//
// Keys are equal exactly if the documents are. Numbers compare by their exact value, so 1 equals
// 1.0, and strings compare bytewise. Objects compare by size and then member by member. No key is
// a prefix of another, so keys can be concatenated.
func AppendKey(dst []byte, doc any) []byte {
	switch doc := doc.(type) {
	case bool:
		if doc {
			return append(dst, tagTrue)
		}
		return append(dst, tagFalse)
	case json.Number:
		return appendNumberKey(dst, string(doc))
	case string:
		return appendStringKey(append(dst, tagString), doc)
	case []any:
		dst = append(dst, tagArray)
		for _, element := range doc {
			dst = AppendKey(dst, element)
		}
		return append(dst, tagEnd)
	case map[string]any:
		dst = binary.BigEndian.AppendUint32(append(dst, tagObject), uint32(len(doc)))
		var buf [8]string
		for _, key := range sortedKeys(buf[:0], doc, spaced) {
			dst = AppendKey(appendStringKey(dst, key), doc[key])
		}
		return dst
	}
	return append(dst, tagNull)
}

// appendStringKey writes each zero byte of s as 0 255, and ends with 0 0.
func appendStringKey(dst []byte, s string) []byte {
	for {
		before, after, found := strings.Cut(s, "\x00")
		if dst = append(dst, before...); !found {
			return append(dst, 0, 0)
		}
		dst, s = append(dst, 0, 0xFF), after
	}
}

// appendNumberKey writes a number as 0.digits × 10^exponent: the sign, the exponent, the digits
// without leading and trailing zeros, and a zero byte. A negative number's bytes are inverted.
func appendNumberKey(dst []byte, n string) []byte {
	n, negative := strings.CutPrefix(n, "-")
	var exponent int64
	if i := strings.IndexAny(n, "eE"); i >= 0 {
		n, exponent = n[:i], parseExponent(n[i+1:])
	}
	whole, fraction, _ := strings.Cut(n, ".")
	whole, fraction = strings.TrimLeft(whole, "0"), strings.TrimRight(fraction, "0")
	exponent += int64(len(whole))
	switch {
	case whole == "" && fraction == "":
		return append(dst, tagZero)
	case whole == "":
		significant := strings.TrimLeft(fraction, "0")
		exponent -= int64(len(fraction) - len(significant))
		fraction = significant
	case fraction == "":
		whole = strings.TrimRight(whole, "0")
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(append(dst, tagPositive), uint64(exponent)^(1<<63))
	dst = append(append(append(dst, whole...), fraction...), 0)
	if negative {
		dst[start] = tagNegative
		for i := start + 1; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
	}
	return dst
}

// parseExponent parses a signed integer, and saturates far beyond the range of a DOUBLE.
func parseExponent(s string) (n int64) {
	const limit = 1 << 59
	for _, c := range []byte(strings.TrimLeft(s, "+-")) {
		n = min(n*10+int64(c-'0'), limit)
	}
	if strings.HasPrefix(s, "-") {
		return -n
	}
	return n
}
