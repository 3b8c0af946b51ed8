package topics

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/flows/internal/recent"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Members of payloads beside the columns.
const (
	tableMember = "_table" // namespace.table
	oldMember   = "_old"   // what changed columns were before, in payloads of diff
	cutMember   = "_cut"   // true where the row was too large, and only its key is there
	undoMember  = "_undo"  // true for a change by UNDO CHANGES, and otherwise missing
)

// undoEnding is the end of each payload that has undoMember.
const undoEnding = `,"` + undoMember + `":true}`

// markUndo adds undoMember to a payload, which has at least one member.
func markUndo(payload []byte) []byte { return append(payload[:len(payload)-1], undoEnding...) }

// Payloads of sources.
const (
	keyPayload  = "key"
	diffPayload = "diff"
)

// messages returns the messages of a change. signatures has that of each source of the topic.
//
// Of sources with the same signature, only the oldest that selects the change makes a message. It
// must be the same one each time the change is read, since partitions detect repeats per source.
func (f *Feed) messages(t *Topic, signatures []string, c *feed.Change) (list []sent, err error) {
	op := recent.Action(c.Op)
	var now, before []value.Value
	var seen []string
	for i := range t.Sources {
		src := &t.Sources[i]
		if src.table() != c.Table.FullName() || !slices.Contains(src.Ops, op) || c.Seq <= src.Begun {
			continue
		}
		if ok, err := f.permits(t, src, c); err != nil {
			return nil, err
		} else if !ok || slices.Contains(seen, signatures[i]) {
			continue
		}
		seen = append(seen, signatures[i])
		if now == nil && before == nil {
			if now, err = f.values(c.Table, c.New); err != nil {
				return nil, err
			}
			if before, err = f.values(c.Table, c.Old); err != nil {
				return nil, err
			}
		}
		about := now
		if about == nil {
			if about = before; about == nil {
				continue // the history has no row of it any more
			}
		}
		if ok, err := f.matches(t, src, c, about); err != nil {
			return nil, err
		} else if !ok {
			continue
		}
		m := sent{From: src.ID, stored: stored{Key: keyText(c.Table, about), Source: src.table(), Op: op,
			Owner: c.Owner, Seq: c.Seq}}
		if m.Payload, err = payload(c.Table, src.Payload, now, before); err != nil {
			return nil, err
		}
		if c.Origin != nil && c.Origin.Kind == row.ByUndo {
			m.Payload = markUndo(m.Payload)
		}
		list = append(list, m)
	}
	return list, nil
}

// matches reports whether the condition of a source is true for a row.
//
// If the condition fails on this row only, the row does not match: otherwise any user could stop
// the topic for everybody. If it fails on all rows, the error makes the topic wait, which neither
// loses changes nor lets through those that the condition was to keep out.
func (f *Feed) matches(t *Topic, src *Source, c *feed.Change, vals []value.Value) (bool, error) {
	if src.Where == "" {
		return true, nil
	}
	broken, err := f.Checks.Violates(f.ctx, src.conditionTable(c.Table), vals)
	if err == nil || fault.CodeOf(err).Info().Retryable {
		return broken == nil, err
	}
	if err := f.checkCondition(f.ctx, src, c.Table); err != nil {
		return false, err
	}
	// Only the code is kept: the text of the error may quote the row.
	return false, f.note(f.ctx, t, fmt.Sprintf(
		"some rows were skipped because the condition of source %s failed with %s",
		src.table(), fault.CodeOf(err)))
}

// values returns the columns of a record, nil for no record.
func (f *Feed) values(t *ddl.Table, rec *row.Record) ([]value.Value, error) {
	if rec == nil {
		return nil, nil
	}
	reader, err := f.Catalog.Snapshot().Reader(t, rec.Schema)
	if err != nil {
		return nil, err
	}
	vals := make([]value.Value, len(t.Columns))
	return vals, reader.Read(*rec, vals)
}

// keyText returns the primary key for people, with commas between its columns.
func keyText(t *ddl.Table, vals []value.Value) string {
	parts := make([]string, len(t.PrimaryKey))
	for i, at := range t.PrimaryKey {
		parts[i] = vals[at].Text()
	}
	return strings.Join(parts, ",")
}

// payload returns a row as JSON: now, or before where it is gone.
func payload(t *ddl.Table, kind string, now, before []value.Value) ([]byte, error) {
	about := now
	if about == nil {
		about = before
	}
	o := object{text: []byte{'{'}}
	old := object{text: []byte{'{'}}
	for i := range t.Columns {
		name := t.Columns[i].Name
		key := slices.Contains(t.PrimaryKey, i)
		switch {
		case t.Columns[i].ForIndex:
		case key, kind != keyPayload && kind != diffPayload:
			o.add(name, about[i])
		case kind == diffPayload && now != nil && before == nil:
			o.add(name, now[i])
		case kind == diffPayload && now != nil && !same(now[i], before[i]):
			o.add(name, now[i])
			old.add(name, before[i])
		}
	}
	if kind != keyPayload {
		o.add(tableMember, value.NewText(t.FullName()))
	}
	if kind == diffPayload && len(old.text) > 1 {
		o.name(oldMember)
		o.text = append(append(o.text, old.text...), '}')
	}
	return append(o.text, '}'), errors.Join(o.err, old.err)
}

func same(a, b value.Value) bool {
	return a.IsNull() == b.IsNull() && (a.IsNull() || value.Equal(a, b))
}

// object is JSON that is being written.
type object struct {
	text []byte
	err  error
}

func (o *object) name(name string) {
	if len(o.text) > 1 {
		o.text = append(o.text, ',')
	}
	o.text = append(value.AppendJSONString(o.text, name), ':')
}

func (o *object) add(name string, v value.Value) {
	o.name(name)
	text, err := value.AppendJSON(o.text, v)
	o.text, o.err = text, errors.Join(o.err, err)
}

// send hands messages to the leader of a partition, in pieces that it takes.
func (f *Feed) send(t *Topic, partition int, all []sent) error {
	level, err := f.level()
	if err != nil {
		return err
	}
	for len(all) > 0 {
		n, size := 0, 0
		for n < len(all) && (n == 0 || size+all[n].size() <= batchBytes) {
			size += all[n].size()
			n++
		}
		_, err := f.ask(f.ctx, topics.ShardOf(t.ID, partition, f.DB.Shards()), &request{
			Topic: t.ID, Partition: partition,
			Send: &parcel{Shard: f.shard, Messages: all[:n], Level: level},
		})
		if fault.Is(err, fault.PayloadTooLarge) && cut(all[:n]) {
			continue
		}
		if err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

func (m *stored) size() int { return len(m.Key) + len(m.Payload) }

// cut shortens the messages that may be too large for the log.
func cut(all []sent) (changed bool) {
	for i := range all {
		changed = all[i].cut() || changed
	}
	return changed
}

// largeMessage is the size of a key or payload above which it may be cut.
const largeMessage = 64 << 10

// cut replaces a large payload by one that says so; the consumer reads the row by its key. A
// primary key can be as large as a row, so it may have to be shortened too.
func (m *stored) cut() (changed bool) {
	if len(m.Key) > largeMessage {
		m.Key = fault.Excerpt(m.Key, largeMessage/2)
	} else if len(m.Payload) <= largeMessage {
		return false
	}
	isUndo := bytes.HasSuffix(m.Payload, []byte(undoEnding))
	if m.Payload = []byte(`{"` + cutMember + `":true}`); isUndo {
		m.Payload = markUndo(m.Payload)
	}
	return true
}
