package row

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Tail is the end of a column's text, and what it takes to append there without
// knowing the table. It is immutable.
type Tail struct {
	Column ident.ColumnID
	Most   int // bytes that the text may have
	// Layouts are the schema versions in which the column is a text.
	Layouts []Layout
}

// Layout is the physical schema of a version: the kinds of its columns, and the
// place of the tail's column among them.
type Layout struct {
	Schema ident.SchemaVersion
	At     int
	Kinds  []value.Kind
}

// Append returns the payload of a record with more text at its tail, by the
// same schema version and codec. ok is false when the record is of another
// version, or its text is NULL. A text that would get too long is a
// VALUE_OUT_OF_RANGE.
func (t *Tail) Append(r Record, text []byte) (payload []byte, p Piece, ok bool, err error) {
	layout := t.layout(r.Schema)
	if layout == nil {
		return nil, p, false, nil
	}
	p = Piece{Column: t.Column, Length: len(text)}
	payload, p.Offset, err = serde.ExtendText(r.Codec, r.Payload, layout.Kinds, layout.At, text)
	if payload == nil || err != nil {
		return nil, Piece{}, false, err
	}
	if size := p.Offset + p.Length; size > t.Most {
		return nil, p, false, fault.New(fault.ValueOutOfRange,
			"the text would be %d bytes, over the limit of %d; continue in a new row", size, t.Most)
	}
	return payload, p, true, nil
}

// layout returns the layout of a schema version, or nil.
func (t *Tail) layout(schema ident.SchemaVersion) *Layout {
	at := slices.IndexFunc(t.Layouts, func(l Layout) bool { return l.Schema == schema })
	if at < 0 {
		return nil
	}
	return &t.Layouts[at]
}
