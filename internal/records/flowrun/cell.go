package flowrun

import (
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Cell is a value of a run, in the form in which it is stored. Runs in memory have the same form,
// so a restart can't change what a step sees.
//
// Release 0.2 ignores and drops members that it does not know, but keeps an unknown kind and fails
// the step that uses it. That is why the newer forms are marked in Kind, and not by a member.
type Cell struct {
	Kind value.Kind `json:"k,omitempty"`
	Text *string    `json:"t,omitempty"` // nil for NULL
	// IsID marks the id of a user or group. Older releases drop it, and compare as they always did.
	IsID bool `json:"id,omitempty"`
}

// Kinds that only cells have.
const (
	// Base64Kind is added to the kind of a cell whose Text is in base64.
	Base64Kind value.Kind = 128
	// DroppedKind stands for a value that could not be stored. Text has the reason.
	DroppedKind value.Kind = 127
)

// CellOf returns the cell of a value.
func CellOf(v value.Value) Cell {
	if v.IsNull() {
		return Cell{}
	}
	kind := v.Kind()
	if kind == value.Enum { // a position means nothing without the column's type
		kind = value.Text
	}
	c := TextCell(kind, v.Text())
	c.IsID = v.IsID()
	return c
}

// TextCell returns the cell of a value that is given as value.Value.Text returns it.
func TextCell(kind value.Kind, text string) Cell {
	if !utf8.ValidString(text) || inflatesInJSON(text) {
		kind, text = kind+Base64Kind, base64.StdEncoding.EncodeToString([]byte(text))
	}
	return Cell{Kind: kind, Text: &text}
}

// inflatesInJSON reports whether a text is long, and escapes would more than double its size.
func inflatesInJSON(text string) bool {
	if len(text) < 1<<20 {
		return false
	}
	added := 0
	for i := range len(text) {
		if c := text[i]; c < ' ' && c != '\n' || c == '<' || c == '>' || c == '&' {
			added += len(`\u0000`) - 1
		}
	}
	return added > len(text)
}

// DroppedCell returns a cell that replaces a value which is not stored.
func DroppedCell(reason string) Cell { return Cell{Kind: DroppedKind, Text: &reason} }

// Decoded returns the arguments of TextCell; value.Null and "" for NULL.
func (c Cell) Decoded() (kind value.Kind, text string, err error) {
	switch {
	case c.Text == nil:
		return value.Null, "", nil
	case c.Kind == DroppedKind:
		return 0, "", StuckError("the step needs a value that was not stored: " + *c.Text)
	case c.Kind < Base64Kind:
		return c.Kind, *c.Text, nil
	}
	raw, err := base64.StdEncoding.DecodeString(*c.Text)
	if err != nil {
		return 0, "", fault.Wrap(fault.Corruption, err, "read a stored value of a run")
	}
	return c.Kind - Base64Kind, string(raw), nil
}

// Value returns the value of a cell, or a StuckError if it was dropped.
func (c Cell) Value() (value.Value, error) {
	kind, text, err := c.Decoded()
	if err != nil {
		return value.NullValue, err
	}
	if c.IsID && kind == value.Text {
		return value.NewID(text), nil
	}
	switch kind {
	case value.Null:
		return value.NullValue, nil
	case value.Text, value.Bytes, value.JSON, value.Decimal:
		// Parse would apply the limits of columns, which computed values may exceed.
		return value.NewString(kind, text), nil
	}
	return value.Parse(kind, text)
}

// Excerpt returns a cell for display, with at most maxBytes of its text.
func (c Cell) Excerpt(maxBytes int) Cell {
	if c.Text == nil || len(*c.Text) <= maxBytes && c.Kind < Base64Kind {
		return c
	}
	kind, text, err := c.Decoded()
	if err != nil {
		return c
	}
	// The copy lets go of the long text.
	return Cell{Kind: kind, Text: new(strings.Clone(fault.Excerpt(text, maxBytes)))}
}

// Record is a row by the names of its columns.
type Record map[string]Cell

// cellOverhead is about what a cell takes in memory, without its text.
const cellOverhead = 48

// Size returns about how many bytes a record takes in memory.
func (r Record) Size() (n int) {
	for _, c := range r {
		if n += cellOverhead; c.Text != nil {
			n += len(*c.Text)
		}
	}
	return n
}

// Mapped returns a copy of a record with f applied to each cell; nil for nil.
func (r Record) Mapped(f func(Cell) Cell) Record {
	if r == nil {
		return nil
	}
	out := make(Record, len(r))
	for name, c := range r {
		out[name] = f(c)
	}
	return out
}

// Textual returns a text, bytes or JSON value, and "" for other kinds, which can't hold an id.
func (c Cell) Textual() string {
	if kind, text, err := c.Decoded(); err == nil && IsTextual(kind) {
		return text
	}
	return ""
}

// IsTextual reports whether a kind is text, bytes or JSON.
func IsTextual(k value.Kind) bool { return k == value.Text || k == value.Bytes || k == value.JSON }

// SizeOfRows returns the sum of the sizes of records.
func SizeOfRows(rows []Record) (n int) {
	for _, row := range rows {
		n += row.Size()
	}
	return n
}
