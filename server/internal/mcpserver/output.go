package mcpserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

const (
	maxColumnName = 128 // bytes; the name of an expression is its text
	minShortened  = 16  // bytes of a value that are kept at least
)

// output is the result of a tool. Columns, Rows, Changes and Definition share a size limit.
type output struct {
	// These come first, so that they survive if a client cuts the text again.
	Truncated bool   `json:"truncated"`
	Note      string `json:"note,omitempty"` // why it is truncated

	Label      string `json:"label,omitempty"`
	CannotUndo string `json:"cannot_undo,omitempty"` // the reason, if it is known in advance
	DryRun     bool   `json:"dry_run,omitempty"`

	AffectedRows *int64            `json:"affected_rows,omitempty"`
	Message      string            `json:"message,omitempty"`
	Warnings     []string          `json:"warnings,omitempty"`
	RowCount     int               `json:"row_count"`
	Columns      []column          `json:"columns"`
	Rows         []json.RawMessage `json:"rows"`
	Definition   string            `json:"definition,omitempty"`
	ChangeCount  *int              `json:"change_count,omitempty"` // of a dry run
	Changes      []json.RawMessage `json:"changes,omitzero"`

	kind                dialect.Kind // of the statement
	maxBytes, freeBytes int
	rowTooLarge         bool // a row did not fit in the free bytes
}

type column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

func newOutput(maxBytes int) *output {
	return &output{
		Columns: []column{}, Rows: []json.RawMessage{}, maxBytes: maxBytes, freeBytes: maxBytes,
	}
}

// fill copies a result until it ends or reaches a limit.
func (o *output) fill(ctx context.Context, res *engine.Result, maxRows int) error {
	if res.Kind == dialect.UseNamespace {
		return fault.New(fault.Unsupported,
			"USE has no effect on later calls; pass the argument namespace in each call instead")
	}
	if o.DryRun && res.Kind == dialect.Rollback {
		return o.fillChanges(ctx, res, maxRows)
	}
	if controlsTransaction(res.Kind) {
		return errNoTransactions
	}
	o.kind, o.Message = res.Kind, res.Message
	defer func() { o.Warnings = slices.Concat(res.Warnings, o.Warnings) }() // rows can add to both
	if res.Kind.Info().Class == dialect.Write {
		o.AffectedRows = new(res.Affected)
	}
	if res.Rows == nil {
		return nil
	}
	for _, c := range res.Columns {
		o.Columns = append(o.Columns, column{fault.Excerpt(c.Name, maxColumnName), c.Kind.SQL()})
	}
	header, err := marshal(o.Columns)
	if err != nil {
		return err
	}
	if !o.reserve(len(header)) {
		o.Columns = []column{}
		o.truncate("the list of columns is larger than %d bytes; select fewer columns", o.maxBytes)
	}
	for !o.Truncated {
		row, err := res.Rows.Next(ctx)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case o.RowCount == maxRows:
			o.truncate("only the first %d rows are shown; narrow the request, or read the rest with "+
				"ORDER BY, LIMIT and OFFSET", maxRows)
		default:
			if err := o.addRow(row); err != nil {
				return err
			}
		}
	}
	return nil
}

// addRow adds a row if it fits, and truncates the output otherwise. A first row that does not fit
// is added with shortened values, because an empty result would not help the caller.
func (o *output) addRow(row []value.Value) error {
	encoded, err := encodeRow(row, o.freeBytes)
	if err != nil {
		return err
	}
	o.rowTooLarge = encoded == nil
	if encoded == nil && o.RowCount == 0 {
		o.truncate("the first row does not fit in %d bytes; select fewer columns", o.maxBytes)
	} else if encoded == nil {
		o.truncate("only the first %d rows fit in %d bytes; select fewer or shorter columns, or read "+
			"the rest with ORDER BY, LIMIT and OFFSET", o.RowCount, o.maxBytes)
	}
	for most := o.freeBytes; encoded == nil && o.RowCount == 0 && most >= minShortened; most /= 2 {
		if encoded, err = encodeRow(shorten(row, most), o.freeBytes); err != nil {
			return err
		}
		if encoded != nil {
			o.truncate("the first row is larger than %d bytes, so its long values are cut and any "+
				"further rows are left out; read long values in parts with SUBSTRING", o.maxBytes)
		}
	}
	if encoded != nil && o.reserve(len(encoded)+len(",")) {
		o.Rows = append(o.Rows, encoded)
		o.RowCount++
		o.warnOfLongIntegers(row)
	}
	return nil
}

// encodeRow returns a row as a JSON array, or nil unless that is shorter than limit bytes.
func encodeRow(row []value.Value, limit int) (encoded []byte, err error) {
	encoded = []byte{'['}
	for i, v := range row {
		if len(encoded)+len(v.Str())/2 > limit { // an embedding's JSON may be half its stored size
			return nil, nil
		}
		if i > 0 {
			encoded = append(encoded, ',')
		}
		if encoded, err = value.AppendJSON(encoded, v); err != nil {
			return nil, err
		}
	}
	if encoded = append(encoded, ']'); len(encoded) >= limit {
		return nil, nil
	}
	return encoded, nil
}

// shorten returns a row in which values of more than most bytes are replaced by text.
func shorten(row []value.Value, most int) []value.Value {
	short := make([]value.Value, len(row))
	for i, v := range row {
		size, kind := len(v.Str()), v.Kind()
		switch {
		case size > most && (kind == value.Text || kind == value.JSON):
			prefix := strings.ToValidUTF8(v.Str()[:most], "")
			v = value.NewText(fmt.Sprintf("%s[cut; %d bytes in total]", prefix, size))
		case size > most && (kind == value.Bytes || kind == value.Embedding):
			v = value.NewText(fmt.Sprintf("[cut; %d bytes in total]", size))
		}
		short[i] = v
	}
	return short
}

func (o *output) setDefinition(sql string) {
	if o.reserve(len(value.AppendJSONString(nil, sql))) {
		o.Definition = sql
	} else if !o.Truncated {
		o.truncate("the definition does not fit in %d bytes; query SHOW CREATE TABLE", o.maxBytes)
	}
}

// reserve takes n bytes from the size limit, and reports whether they were free.
func (o *output) reserve(n int) bool {
	if n > o.freeBytes {
		return false
	}
	o.freeBytes -= n
	return true
}

func (o *output) truncate(format string, args ...any) {
	o.Truncated, o.Note = true, fmt.Sprintf(format, args...)
	if o.AffectedRows != nil && !o.DryRun {
		o.Note = "the change is complete, so don't repeat it; only its returned rows are cut"
	}
}

// marshal is json.Marshal without escapes for HTML, which would only make the text longer.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return bytes.TrimSpace(b.Bytes()), err
}
