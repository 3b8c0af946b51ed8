package ws

import (
	"strconv"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/live"
)

// When text is streamed into a column, each piece is much shorter than the change message around
// it. A client that announces featureAppend gets a short typeAppend message instead, for each
// change that appends to the same row and column as the previous one.
const (
	featureAppend           = "append"
	typeAppend    wire.Type = "append"
)

// maxStoredAppend is the largest change, in encoded bytes, that is kept to compare with the next.
const maxStoredAppend = 8 << 10

// shortAppends replaces a subscription's consecutive changes that append text to one column with
// short "append" messages. Only the connection's writer goroutine uses it.
type shortAppends struct {
	enabled bool
	last    *live.Event // the previous change, if it appended text
}

// shorten appends m to dst as a short "append" message if m adds text to the same row and column as
// the previous change, and reports whether it did. It must see every message, in order.
func (a *shortAppends) shorten(dst []byte, id string, m live.Message) (_ []byte, ok bool) {
	if _, progress := m.(live.Progress); progress || !a.enabled {
		return dst, false
	}
	last := a.last
	a.last = nil
	c, changed := m.(live.Changed)
	if !changed || c.Append == nil || !c.Commit || len(c.Encoded(encodeChange)) > maxStoredAppend {
		return dst, false
	}
	a.last = c.Event
	if last == nil || !continues(c.Event, last) {
		return dst, false
	}
	body := begin(getBuffer(), typeAppend, id)
	body = strconv.AppendInt(append(body, `,"offset":`...), int64(c.Append.Offset), 10)
	body = value.AppendJSONString(append(body, `,"text":`...), c.Append.Text)
	body = wire.Seq(c.Seq).AppendJSON(append(body, `,"seq":`...))
	for i, v := range c.Rows[0] {
		if c.Columns[i].Name == system.ColSeq && v.Int() != int64(c.Seq) {
			body = wire.Seq(v.Int()).AppendJSON(append(body, `,"row_seq":`...))
		}
	}
	body = append(body, '}')
	defer putBuffer(body)
	return appendFrame(dst, ws.OpText, body), true
}

// continues reports whether two appends differ only in their offsets, texts and seqs.
func continues(e, last *live.Event) bool {
	if e.Append.Column != last.Append.Column || e.Position != last.Position ||
		len(e.Columns) != len(last.Columns) {
		return false
	}
	for i, v := range e.Rows[0] {
		if e.Columns[i].Name == system.ColSeq {
			// A _seq column has no valid seq if it is a user's alias, or NULL from an outer join.
			if v.Kind() != value.Int64 || v.Int() < 0 {
				return false
			}
		} else if v != last.Rows[0][i] {
			return false
		}
	}
	return true
}
