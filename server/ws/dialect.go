package ws

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// liveDialect is how a client is told of its live queries: all that differs is here, and in
// docs/format/protocol.md.
type liveDialect uint8

const (
	// own is the protocol of our clients, and of those that announce nothing.
	nativeDialect liveDialect = iota
	// plain is that of the clients of the public KalamDB: rows are whole and have their
	// cursor inside, and a client that has to begin again is told so by an error.
	publicDialect
	// relayed has the rows of plain, for a node of the former release that tells them to a client
	// of its own, and the messages of own that the node needs to know what was told.
	relayDialect
)

// announced returns the dialect that an authenticate message asks for, before if it asks
// for none.
func requestedDialect(m *credentials, before liveDialect) liveDialect {
	switch {
	case m.Features != nil:
		return nativeDialect
	case len(m.Protocol) > 0 && m.Protocol[0] == '{':
		return publicDialect
	}
	return before
}

// whole reports whether updates are told by the whole row.
func (d liveDialect) whole() bool { return d != nativeDialect }

// says returns what is told in place of m, nil for nothing.
func (d liveDialect) translate(m live.Message) live.Message {
	if d == nativeDialect {
		return m
	}
	switch m := m.(type) {
	case live.Ended:
		if why, ok := endErrors[m.Reason]; ok && m.Err == nil {
			m.Err = why
		}
		return m
	case live.Progress, live.Schema:
		if d == publicDialect {
			return nil
		}
	case live.Resync:
		if d == publicDialect {
			return live.Ended{Reason: live.Failed, Err: errExpired}
		}
	}
	return m
}

// AppendForNode appends the frames that tell a node of the former release of a live query, for a
// client of its own: in rows that are whole after updates, or not. The next release does without.
func AppendForNode(
	dst []byte, whole bool, id string, columns []result.Column, m live.Message,
) []byte {
	d := nativeDialect
	if whole {
		d = relayDialect
	}
	return d.appendLive(dst, id, columns, d.translate(m))
}

var errExpired = fault.New(fault.CursorExpired,
	"the changes after the cursor are no longer available; subscribe again without a cursor")

// whyEnded are the errors for live queries that ended without their client's doing.
var endErrors = map[live.EndReason]error{
	live.Killed:       fault.New(fault.Cancelled, "the live query was ended by KILL LIVE QUERY"),
	live.TableDropped: fault.New(fault.TableNotFound, "the live query's table was dropped"),
	live.Revoked: fault.New(fault.PermissionDenied,
		"access to the live query's rows was revoked"),
}

// encode returns what writes the part of a change that all who follow the query have.
// Queries whose updates are whole are followed by no client of own.
func (d liveDialect) encode() func(*live.Event) []byte {
	if d == nativeDialect {
		return encodeChange
	}
	return encodePlain
}

func encodeChange(e *live.Event) []byte { return appendEvent(nil, e, rowForm{}) }

// encodePlain is encodeChange with the cursor in each row. Clients pass over rows that are
// not behind the cursor they have: of the steps that have one seq, only the last tells it.
func encodePlain(e *live.Event) []byte {
	if e.Step() && !e.Commit {
		return appendEvent(nil, e, rowForm{public: true})
	}
	return appendEvent(nil, e, rowsAt(int64(e.Seq)))
}

// rowForm is how rows are written.
type rowForm struct {
	public bool   // values are those of sqljson.AppendPublicValue
	cursor string // members that take the place of columns of their names; "" for none
}

// ofBatch returns the form of a snapshot's rows. A batch that is not the last is no base to
// resume from: its rows have its number, from 1, a cursor before all others.
func (d liveDialect) ofBatch(m live.Batch) rowForm {
	switch {
	case d == nativeDialect:
		return rowForm{}
	case m.LastSeq > 0:
		return rowsAt(int64(m.LastSeq))
	}
	return rowsAt(int64(m.Num) + 1)
}

// colVersion is another name of system.ColSeq, which later clients read.
const colVersion = "_version"

func rowsAt(seq int64) rowForm {
	text := strconv.FormatInt(seq, 10)
	return rowForm{true, `"` + system.ColSeq + `":"` + text + `","` + colVersion + `":"` + text + `"`}
}

// append appends rows as a list of objects. A value that JSON has no form for, which no
// statement can store, becomes null.
func (f rowForm) append(dst []byte, columns []result.Column, rows [][]value.Value) []byte {
	write := value.AppendJSON
	if f.public {
		write = sqljson.AppendPublicValue
	}
	dst = append(dst, '[')
	for i, row := range rows {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(dst, '{'), f.cursor...)
		first := f.cursor == ""
		for j, v := range row {
			name := columns[j].Name
			if f.cursor != "" && (name == system.ColSeq || name == colVersion) {
				continue
			}
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = append(value.AppendJSONString(dst, name), ':')
			var err error
			if dst, err = write(dst, v); err != nil {
				dst = append(dst, "null"...)
			}
		}
		dst = append(dst, '}')
	}
	return append(dst, ']')
}

func (d liveDialect) appendColumns(dst []byte, columns []result.Column) []byte {
	if d == nativeDialect {
		return sqljson.AppendSchema(dst, columns)
	}
	return sqljson.AppendPublicSchema(dst, columns)
}

// appendError appends an error message, id is "" for one that is about no subscription.
func (d liveDialect) appendError(dst []byte, id string, err error, warnings ...string) []byte {
	dst = append(dst, `{"type":"`+wire.TypeError+`"`...)
	if id != "" || d != nativeDialect {
		dst = append(dst, `,"subscription_id":`...)
		dst = value.AppendJSONString(dst, id)
	}
	return appendFault(appendTexts(dst, "warnings", warnings), err)
}

// expiring returns the warning that the credentials end, nil for none.
func (d liveDialect) expiring(at time.Time) []byte {
	if d == publicDialect {
		return nil
	}
	return appendExpiring(nil, at)
}
