package calls

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// frame is a message of the server.
type frame struct {
	blackbox.Message
	Schema    []struct{ Name string } `json:"schema"`
	Key       []string                `json:"key"`
	Position  *int                    `json:"position"`
	Retryable bool                    `json:"retryable"`
}

func decodeFrame(raw []byte) (*frame, error) {
	f := new(frame)
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return f, decoder.Decode(f)
}

// view is a result as a client builds it from frames.
type view struct {
	columns, key []string
	rows         []map[string]any
}

func (v *view) setSchema(f *frame) {
	v.columns, v.key = nil, f.Key
	for _, column := range f.Schema {
		v.columns = append(v.columns, column.Name)
	}
}

// checkColumns returns an error if a frame has a column that the call does not select.
func (v *view) checkColumns(f *frame) error {
	names := slices.Clone(f.Key)
	for _, row := range slices.Concat(f.Rows, f.OldValues) {
		names = slices.AppendSeq(names, maps.Keys(row))
	}
	for _, name := range names {
		if !slices.Contains(v.columns, name) {
			return fmt.Errorf("the column %s is not selected", name)
		}
	}
	return nil
}

// apply applies a frame of the type change.
func (v *view) apply(f *frame) error {
	for i := range max(len(f.Rows), len(f.OldValues)) {
		at, row := len(v.rows), map[string]any{}
		if f.ChangeType != "insert" {
			old := f.OldValues
			if f.Append != nil {
				old = f.Rows
			}
			if at = v.find(old, i); at < 0 {
				return errors.New("the changed row is not in the result")
			}
			row = v.rows[at]
			v.rows = slices.Delete(v.rows, at, at+1)
		}
		if f.ChangeType == "delete" {
			continue
		}
		if i >= len(f.Rows) {
			return errors.New("the new row is missing")
		}
		maps.Copy(row, f.Rows[i])
		if a := f.Append; a != nil {
			text, _ := row[a.Column].(string)
			if a.Offset > len(text) {
				return fmt.Errorf("the offset is beyond the text %q", text)
			}
			row[a.Column] = text[:a.Offset] + a.Text
		}
		if f.Position != nil {
			at = *f.Position + i
		}
		if at > len(v.rows) {
			return fmt.Errorf("the position is beyond the %d rows", len(v.rows))
		}
		v.rows = slices.Insert(v.rows, at, row)
	}
	return nil
}

// find returns the index of the row with the key of list[i], or without a key, with its values.
func (v *view) find(list []map[string]any, i int) int {
	if i >= len(list) {
		return -1
	}
	names := v.key
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(list[i]))
	}
	return slices.IndexFunc(v.rows, func(row map[string]any) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return row[name] != list[i][name] })
	})
}

func (v *view) result(ordered bool) result {
	var rows []string
	for _, row := range v.rows {
		var values []string
		for _, name := range v.columns {
			if row[name] == nil {
				values = append(values, "NULL")
			} else {
				values = append(values, fmt.Sprint(row[name]))
			}
		}
		rows = append(rows, strings.Join(values, " "))
	}
	return result{rows: formatRows(rows, ordered)}
}
