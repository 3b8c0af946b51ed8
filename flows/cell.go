package flows

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// cell is a value of a run, in the form in which it is stored. Runs in memory have the same form,
// so a restart can't change what a step sees.
//
// Release 0.2 ignores and drops members that it does not know, but keeps an unknown kind and fails
// the step that uses it. That is why the newer forms are marked in Kind, and not by a member.
type cell struct {
	Kind value.Kind `json:"k,omitempty"`
	Text *string    `json:"t,omitempty"` // nil for NULL
	// IsID marks the id of a user or group. Older releases drop it, and compare as they always did.
	IsID bool `json:"id,omitempty"`
}

const (
	// base64Kind is added to the kind of a cell whose Text is in base64.
	base64Kind value.Kind = 128
	// droppedKind stands for a value that could not be stored. Text has the reason.
	droppedKind value.Kind = 127
)

func cellOf(v value.Value) cell {
	if v.IsNull() {
		return cell{}
	}
	kind := v.Kind()
	if kind == value.Enum { // a position means nothing without the column's type
		kind = value.Text
	}
	c := textCell(kind, v.Text())
	c.IsID = v.IsID()
	return c
}

// textCell returns the cell of a value that is given as value.Value.Text returns it.
func textCell(kind value.Kind, text string) cell {
	if !utf8.ValidString(text) || inflatesInJSON(text) {
		kind, text = kind+base64Kind, base64.StdEncoding.EncodeToString([]byte(text))
	}
	return cell{Kind: kind, Text: &text}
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

func droppedCell(reason string) cell { return cell{Kind: droppedKind, Text: &reason} }

// decoded returns the arguments of textCell; value.Null and "" for NULL.
func (c cell) decoded() (kind value.Kind, text string, err error) {
	switch {
	case c.Text == nil:
		return value.Null, "", nil
	case c.Kind == droppedKind:
		return 0, "", errStuck{"the step needs a value that was not stored: " + *c.Text}
	case c.Kind < base64Kind:
		return c.Kind, *c.Text, nil
	}
	raw, err := base64.StdEncoding.DecodeString(*c.Text)
	if err != nil {
		return 0, "", fault.Wrap(fault.Corruption, err, "read a stored value of a run")
	}
	return c.Kind - base64Kind, string(raw), nil
}

func (c cell) value() (value.Value, error) {
	kind, text, err := c.decoded()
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

// excerpt returns a cell for display, with at most maxBytes of its text.
func (c cell) excerpt(maxBytes int) cell {
	if c.Text == nil || len(*c.Text) <= maxBytes && c.Kind < base64Kind {
		return c
	}
	kind, text, err := c.decoded()
	if err != nil {
		return c
	}
	// The copy lets go of the long text.
	return cell{Kind: kind, Text: new(strings.Clone(fault.Excerpt(text, maxBytes)))}
}

// record is a row by the names of its columns.
type record map[string]cell

func recordOf(t *ddl.Table, vals []value.Value) record {
	r := make(record, len(vals))
	for i := range t.Columns {
		if t.Columns[i].ForIndex {
			continue
		}
		c := cellOf(vals[i])
		c.IsID = t.Author != 0 && t.Columns[i].ID == t.Author && c.Text != nil
		r[t.Columns[i].Name] = c
	}
	return r
}

// cellOverhead is about what a cell takes in memory, without its text.
const cellOverhead = 48

func (r record) size() (n int) {
	for _, c := range r {
		if n += cellOverhead; c.Text != nil {
			n += len(*c.Text)
		}
	}
	return n
}

// mapped returns a copy of a record with f applied to each cell; nil for nil.
func (r record) mapped(f func(cell) cell) record {
	if r == nil {
		return nil
	}
	out := make(record, len(r))
	for name, c := range r {
		out[name] = f(c)
	}
	return out
}

// shown returns a record as system.flow_steps shows it.
func (r record) shown() record {
	return r.mapped(func(c cell) cell { return c.excerpt(mostShownOutput) })
}

// jsonOf returns a record for people.
func (r record) jsonOf() value.Value {
	if r == nil {
		return value.NullValue
	}
	plain := make(map[string]*string, len(r))
	for name, c := range r {
		plain[name] = c.Text
	}
	text, err := json.Marshal(plain)
	if err != nil {
		return value.NullValue
	}
	return value.NewString(value.JSON, string(text))
}
