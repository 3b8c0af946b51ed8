package ws

import (
	"strconv"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/live"
)

// A piece of streamed text is much shorter than the change that carries it. A
// client that announces featureAppend gets a short message for each change that
// continues the previous one.
const (
	featureAppend           = "append"
	typeAppend    wire.Type = "append"
)

// maxStoredAppend bounds the encoded size of shortAppends.last, in bytes.
const maxStoredAppend = 8 << 10

// shortAppends is one subscription's state for featureAppend. Only the writer uses it.
type shortAppends struct {
	enabled bool
	last    *live.Event // the previous change, if it appended text
}

// shorten appends m's short form, and reports whether it has one. It must see every
// message, in order.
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
			if v.Kind() != value.Int64 || v.Int() < 0 { // an alias, or NULL from an outer join
				return false
			}
		} else if v != last.Rows[0][i] {
			return false
		}
	}
	return true
}
