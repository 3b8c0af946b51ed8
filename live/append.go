package live

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// When text is appended to a column, as for the streamed answer of a language model,
// subscribers receive only the new text. An update is delivered as an Append if the
// row's last change was an append and no other projected column changed. Since only the
// old and new rows are compared, conflation can merge several appends into one event.

// setAppend turns e into an Append if possible, and reports whether it did. The
// query must project the text unmodified and the whole primary key, and nothing
// else but _seq may have changed. old and now are the projected rows.
func (e *Event) setAppend(q *predicate.Query, im *images, old, now []value.Value) bool {
	text := appendedText(q.Table, *im.new, im.after)
	i := appendedColumn(q.Columns, old, now, text, im.seq)
	if i < 0 || !showsKey(q, im.after, now) {
		return false
	}
	e.Append = newAppend(&q.Columns[i], old[i], now[i])
	e.setKey(q, im.after, now)
	return true
}

// appendedText returns the whole value of the column that r's last change
// appended to, or NULL if that change was not an append. vals is r, decoded.
func appendedText(t *ddl.Table, r row.Record, vals []value.Value) value.Value {
	if r.Run == 0 {
		return value.NullValue
	}
	for i := range t.Columns {
		if t.Columns[i].ID == r.Run && vals[i].Kind() == value.Text {
			return vals[i]
		}
	}
	return value.NullValue
}

// appendedColumn returns the index of the projected column that has grown to text by an
// append. It returns -1 if there is none, or if any other column but _seq has changed.
func appendedColumn(
	columns []result.Column, old, now []value.Value, text value.Value, seq clock.Seq,
) int {
	if text.IsNull() {
		return -1
	}
	shown := -1
	for i := range old {
		switch {
		case old[i] == now[i]:
		case shown < 0 && now[i] == text && old[i].Kind() == value.Text &&
			strings.HasPrefix(text.Str(), old[i].Str()):
			shown = i
		case columns[i].Name != system.ColSeq || now[i] != value.NewBigInt(int64(seq)):
			return -1
		}
	}
	return shown
}

// newAppend returns the Append that extends old to now. It copies the new text,
// which would otherwise keep the whole row in memory.
func newAppend(c *result.Column, old, now value.Value) *Append {
	n := len(old.Str())
	return &Append{Column: c.Name, Offset: n, Text: strings.Clone(now.Str()[n:])}
}

func showsKey(q *predicate.Query, full, projected []value.Value) bool {
	for _, k := range q.Table.PrimaryKey {
		shown := false
		for i := range projected {
			shown = shown || q.Columns[i].Key && projected[i] == full[k]
		}
		if !shown {
			return false
		}
	}
	return true
}

// setKey reduces the row of e to the primary key and _seq. Key columns appear
// under their own names and under any aliases that the query gives them.
func (e *Event) setKey(q *predicate.Query, full, projected []value.Value) {
	t := q.Table
	columns := make([]result.Column, 0, len(t.PrimaryKey)+1)
	vals := make([]value.Value, 0, cap(columns))
	for _, k := range t.PrimaryKey {
		if c, ok := keyColumn(q, k); ok {
			columns, vals = append(columns, c), append(vals, detached(full[k]))
		}
	}
	for i := range projected {
		if q.Columns[i].Key && !isKeyColumn(q, &q.Columns[i]) {
			columns, vals = append(columns, q.Columns[i]), append(vals, detached(projected[i]))
		}
	}
	e.Columns, e.Rows = append(columns, seqColumn), [][]value.Value{append(vals, full[len(t.Columns)])}
}

var seqColumn = result.Column{Name: system.ColSeq, Kind: value.Int64, NotNull: true}
