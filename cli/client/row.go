package client

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// Schema describes the columns of a result, in order. It is immutable, and is shared by
// the result's rows.
type Schema struct {
	columns []wire.Column
	index   map[string]int // first column of a name
	key     []string       // the columns of the primary key, in its order
}

// Key returns the names of the primary key columns that the rows contain. For a live
// query, they are in key order. The caller must not modify the slice.
func (s *Schema) Key() []string { return s.key }

func newSchema(columns []wire.Column) *Schema {
	s := &Schema{columns: columns, index: make(map[string]int, len(columns)),
		key: keyNames(columns)}
	for i, c := range columns {
		if _, taken := s.index[c.Name]; !taken {
			s.index[c.Name] = i
		}
	}
	return s
}

// Columns returns the columns. The caller must not modify the slice.
func (s *Schema) Columns() []wire.Column { return s.columns }

// Row is one row of a result. It stores values as the JSON that the server sent, and
// decodes them on access. The zero value has no columns. A Row is immutable and safe to
// retain, but a row of a [Result] keeps its whole response in memory.
//
// A column can be absent from a row, which differs from NULL. For example, the old row
// of an update contains only the key and the changed columns.
type Row struct {
	schema *Schema
	values []json.RawMessage // nil: the row does not hold the column
}

// Schema returns the row's columns.
func (r Row) Schema() *Schema { return r.schema }

// Len returns the number of columns, including absent ones.
func (r Row) Len() int { return len(r.values) }

// Raw returns the JSON value of the column at zero-based index i, or nil if the column
// is absent. The caller must not modify it.
func (r Row) Raw(i int) json.RawMessage { return r.values[i] }

// Text returns the value of the column at zero-based index i as text. Strings are
// returned unquoted, and other values as JSON. NULL and absent columns are "".
func (r Row) Text(i int) string { return text(r.values[i]) }

// Has reports whether the column is present in the row.
func (r Row) Has(column string) bool {
	_, err := r.find(column)
	return err == nil
}

// IsNull reports whether the column is NULL or absent.
func (r Row) IsNull(column string) bool {
	raw, err := r.find(column)
	return err != nil || isNull(raw)
}

// IsJSONNull reports whether the column at zero-based index i holds JSON's null, which the other
// methods treat like NULL. It is always false for the rows of a live query, and with a server
// before release 0.4.
func (r Row) IsJSONNull(i int) bool {
	return len(r.values[i]) > 0 && &r.values[i][0] == &jsonNull[0]
}

// jsonNull has the same text as NULL, and is recognized by its address.
var jsonNull = json.RawMessage("null")

func isNull(raw json.RawMessage) bool {
	return len(raw) == 0 || string(raw) == "null"
}

func (r Row) find(column string) (json.RawMessage, error) {
	if r.schema != nil {
		if i, ok := r.schema.index[column]; ok && i < len(r.values) && r.values[i] != nil {
			return r.values[i], nil
		}
	}
	return nil, fault.New(fault.ColumnNotFound, "the row has no column %q", column)
}

// Value decodes the column to nil, bool, string, [json.Number], []any or
// map[string]any. BIGINT and DECIMAL values are strings.
func (r Row) Value(column string) (any, error) {
	raw, err := r.find(column)
	if err != nil {
		return nil, err
	}
	return decode(column, raw)
}

func decode(column string, raw json.RawMessage) (any, error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.UseNumber()
	var v any
	if err := dec.Decode(&v); err != nil {
		return nil, fault.Wrap(fault.TypeMismatch, err, "column %q is not valid JSON", column)
	}
	return v, nil
}

// String returns the named column as text, like [Row.Text].
func (r Row) String(column string) (string, error) {
	raw, err := r.find(column)
	if err != nil {
		return "", err
	}
	return text(raw), nil
}

func text(raw json.RawMessage) string {
	if isNull(raw) {
		return ""
	}
	if s, ok := unquote(raw); ok {
		return s
	}
	return string(raw)
}

// unquote decodes raw if it is a JSON string.
func unquote(raw []byte) (string, bool) {
	if len(raw) < 2 || raw[0] != '"' || raw[len(raw)-1] != '"' {
		return "", false
	}
	if bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw) {
		return string(raw[1 : len(raw)-1]), true
	}
	var s string
	err := json.Unmarshal(raw, &s)
	return s, err == nil
}

// Int64 returns the column as an integer. It accepts a JSON number, or a string as is
// sent for BIGINT. NULL returns a TYPE_MISMATCH error.
func (r Row) Int64(column string) (int64, error) {
	if raw, err := r.find(column); err == nil && len(raw) > 2 && raw[0] == '"' { // saves a copy
		if n, err := strconv.ParseInt(string(raw[1:len(raw)-1]), 10, 64); err == nil {
			return n, nil
		}
	}
	return parse(r, column, "an integer", func(s string) (int64, error) {
		return strconv.ParseInt(s, 10, 64)
	})
}

// Float64 returns the column as a float. It accepts a JSON number or a string. NULL
// returns a TYPE_MISMATCH error.
func (r Row) Float64(column string) (float64, error) {
	return parse(r, column, "a number", func(s string) (float64, error) {
		return strconv.ParseFloat(s, 64)
	})
}

// Bool returns the value of a BOOLEAN column. NULL returns a TYPE_MISMATCH error.
func (r Row) Bool(column string) (bool, error) {
	return parse(r, column, "a boolean", strconv.ParseBool)
}

// Time returns the value of a TIMESTAMP, DATETIME or DATE column. NULL returns a
// TYPE_MISMATCH error.
func (r Row) Time(column string) (time.Time, error) {
	return parse(r, column, "a time", func(s string) (time.Time, error) {
		if len(s) == len(time.DateOnly) {
			return time.Parse(time.DateOnly, s)
		}
		return time.Parse(time.RFC3339Nano, s)
	})
}

// Bytes returns the value of a BYTES column. NULL returns a TYPE_MISMATCH error.
func (r Row) Bytes(column string) ([]byte, error) {
	return parse(r, column, "base64", base64.StdEncoding.DecodeString)
}

// JSON decodes the column into v, like [json.Unmarshal].
func (r Row) JSON(column string, v any) error {
	raw, err := r.find(column)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fault.Wrap(fault.TypeMismatch, err, "cannot decode column %q into %T", column, v)
	}
	return nil
}

func parse[T any](r Row, column, what string, f func(string) (T, error)) (T, error) {
	var zero T
	raw, err := r.find(column)
	if err != nil {
		return zero, err
	}
	if isNull(raw) {
		return zero, fault.New(fault.TypeMismatch, "column %q is NULL; check IsNull first", column)
	}
	v, err := f(text(raw))
	if err != nil {
		return zero, fault.Wrap(fault.TypeMismatch, err, "column %q is not %s", column, what)
	}
	return v, nil
}

// AppendJSON appends the row to dst as a JSON object whose keys are the column names,
// in column order. Absent columns are omitted.
func (r Row) AppendJSON(dst []byte) []byte {
	dst = append(dst, '{')
	first := true
	for i, raw := range r.values {
		if raw == nil {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = appendString(dst, r.schema.columns[i].Name)
		dst = append(append(dst, ':'), raw...)
	}
	return append(dst, '}')
}

func appendString(dst []byte, s string) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(s); err != nil { // a string always encodes
		return append(dst, `""`...)
	}
	return append(dst, bytes.TrimSpace(b.Bytes())...)
}

// MarshalJSON implements json.Marshaler.
func (r Row) MarshalJSON() ([]byte, error) { return r.AppendJSON(nil), nil }
