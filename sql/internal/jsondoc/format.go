package jsondoc

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Value returns a document as a value of kind JSON: compact, with keys sorted bytewise.
func Value(doc any) value.Value {
	var buf [128]byte
	return value.NewString(value.JSON, string(appendDocument(buf[:0], doc, compact, 0)))
}

// AppendText appends a document in MySQL's text form, as CAST(j AS CHAR) returns it: with a space
// after each comma and colon, and keys in the order of Keys.
func AppendText(dst []byte, doc any) []byte { return appendDocument(dst, doc, spaced, 0) }

// AppendPretty is like AppendText, but puts each element and member on an indented line.
func AppendPretty(dst []byte, doc any) []byte { return appendDocument(dst, doc, indented, 0) }

// PrettyIndent is the number of spaces per level of nesting that AppendPretty writes.
const PrettyIndent = 2

// Keys returns the keys of an object in MySQL's order: by length, then bytewise.
func Keys(object map[string]any) []string {
	return sortedKeys(make([]string, 0, len(object)), object, spaced)
}

// layout is a way to format documents.
type layout uint8

const (
	compact layout = iota
	spaced
	indented
)

// sortedKeys returns an object's keys in the layout's order, using the empty slice buf if they fit.
func sortedKeys(buf []string, object map[string]any, l layout) []string {
	for key := range object {
		buf = append(buf, key)
	}
	if l == compact {
		slices.Sort(buf)
		return buf
	}
	slices.SortFunc(buf, func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	})
	return buf
}

func appendDocument(dst []byte, doc any, l layout, depth int) []byte {
	switch doc := doc.(type) {
	case bool:
		return strconv.AppendBool(dst, doc)
	case json.Number:
		return append(dst, TrimNumber(string(doc))...)
	case string:
		return value.AppendJSONString(dst, doc)
	case []any:
		dst = append(dst, '[')
		for i, element := range doc {
			dst = appendDocument(l.appendSeparator(dst, i, depth+1), element, l, depth+1)
		}
		return append(l.appendEnd(dst, len(doc), depth), ']')
	case map[string]any:
		dst = append(dst, '{')
		var buf [8]string
		for i, key := range sortedKeys(buf[:0], doc, l) {
			dst = append(value.AppendJSONString(l.appendSeparator(dst, i, depth+1), key), ':')
			if l != compact {
				dst = append(dst, ' ')
			}
			dst = appendDocument(dst, doc[key], l, depth+1)
		}
		return append(l.appendEnd(dst, len(doc), depth), '}')
	}
	return append(dst, "null"...)
}

// appendSeparator appends the text that precedes item i of an array or object.
func (l layout) appendSeparator(dst []byte, i, depth int) []byte {
	if i > 0 {
		dst = append(dst, ',')
	}
	switch {
	case l == indented:
		return appendNewline(dst, depth)
	case l == spaced && i > 0:
		return append(dst, ' ')
	}
	return dst
}

// appendEnd appends the text that precedes the closing bracket of an array or object.
func (l layout) appendEnd(dst []byte, items, depth int) []byte {
	if l == indented && items > 0 {
		return appendNewline(dst, depth)
	}
	return dst
}

func appendNewline(dst []byte, depth int) []byte {
	dst = append(dst, '\n')
	for range depth * PrettyIndent {
		dst = append(dst, ' ')
	}
	return dst
}

// TrimNumber removes trailing zeros from the fraction of a JSON number, as MySQL does: 12.50
// becomes 12.5, and 1.00 becomes 1.0. Numbers with an exponent are returned unchanged.
func TrimNumber(n string) string {
	if !strings.HasSuffix(n, "0") {
		return n
	}
	point := strings.IndexByte(n, '.')
	if point < 0 || strings.ContainsAny(n, "eE") {
		return n
	}
	return n[:max(len(strings.TrimRight(n, "0")), min(point+2, len(n)))]
}

// FromValue converts a SQL value to a value of kind JSON, as JSON_ARRAY does with its arguments.
//
// NULL becomes JSON's null, numbers keep their significant digits, and an Embedding becomes an
// array. Text, enums, UUIDs, dates and times become strings, with times in ISO 8601 form. Bytes
// become a string that starts with "base64:type15:", as in MySQL. JSON is returned unchanged.
func FromValue(v value.Value) value.Value {
	switch v.Kind() {
	case value.JSON, value.File:
		return value.NewString(value.JSON, v.Str())
	case value.Null:
		return value.NewString(value.JSON, "null")
	case value.Int64, value.Uint64:
		return value.NewString(value.JSON, v.Text())
	case value.Decimal:
		return value.NewString(value.JSON, strings.TrimSuffix(TrimNumber(v.Str()), ".0"))
	case value.Bytes:
		encoded := base64.StdEncoding.EncodeToString([]byte(v.Str()))
		return value.NewString(value.JSON, `"base64:type15:`+encoded+`"`)
	}
	var buf [64]byte
	text, err := value.AppendJSON(buf[:0], v)
	if err != nil { // JSON has no standard form for the value, such as a date in the year 0
		text = value.AppendJSONString(buf[:0], v.Text())
	}
	return value.NewString(value.JSON, string(text))
}
