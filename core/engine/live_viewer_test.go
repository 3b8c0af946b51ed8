package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// viewer is a client of a live query: it keeps the result as the messages tell
// it, and refuses what does not fit.
type viewer struct {
	*bench
	who     engine.Identity
	sql     string
	ordered bool
	batch   int
	sub     *live.Subscription
	options live.SubscribeOptions // of sub
	columns []result.Column
	keyed   bool

	rows      [][]value.Value
	ready     bool
	waiting   bool // for the next batch of the snapshot
	cursor    clock.Seq
	part      bool            // of a commit was told
	committed [][]value.Value // the rows before that commit
	events    []*live.Event
	resyncs   []live.ResyncReason
	ended     *live.Ended
}

func (b *bench) view(who engine.Identity, sql string, ordered bool) *viewer {
	b.T.Helper()
	v := &viewer{bench: b, who: who, sql: sql, ordered: ordered, batch: 3}
	v.open(live.SubscribeOptions{BatchSize: v.batch}, nil)
	return v
}

func (v *viewer) open(o live.SubscribeOptions, after *live.Subscription) {
	v.T.Helper()
	sub, err := v.DB.Subscribe(v.T.Context(), v.who,
		engine.Subscription{SQL: v.sql, Options: o, After: after})
	if err != nil {
		v.T.Fatalf("%s: %v", v.sql, err)
	}
	v.sub, v.options, v.ended = sub, o, nil
	if after == nil {
		v.ready, v.waiting = false, false
	}
}

// reconnect closes the connection and resumes from the cursor.
func (v *viewer) reconnect() {
	v.T.Helper()
	v.sub.Close(live.Unsubscribed)
	if v.part { // clients discard an incomplete commit
		v.rows, v.part = v.committed, false
	}
	o := live.SubscribeOptions{BatchSize: v.batch, Policy: v.options.Policy}
	if v.cursor != 0 {
		from := v.cursor
		o.From = &from
	} else {
		v.rows = nil
	}
	v.open(o, nil)
}

// poll takes messages once and reports whether there is more to do.
func (v *viewer) poll(most int) bool {
	v.T.Helper()
	if v.waiting {
		v.waiting = false
		v.sub.NextBatch()
	}
	msgs, more, err := v.sub.Poll(v.T.Context(), most)
	if err != nil {
		v.T.Fatalf("%s: %v", v.sql, err)
	}
	for _, m := range msgs {
		if err := v.take(m); err != nil {
			v.T.Fatalf("%s: %v\nrows %s", v.sql, err, texts(v.rows))
		}
	}
	if v.ended != nil {
		if v.ended.Reason != live.SchemaChanged && v.ended.Reason != live.TableTruncated {
			v.T.Fatalf("%s ended: %+v", v.sql, *v.ended)
		}
		v.open(v.options, v.sub)
		return true
	}
	return more || v.waiting
}

func (v *viewer) drain() {
	v.T.Helper()
	for v.poll(4) {
	}
}

func (v *viewer) take(m live.Message) error {
	switch m := m.(type) {
	case live.Ack:
		v.setColumns(m.Columns)
	case live.Schema:
		v.setColumns(m.Columns)
	case live.Batch:
		v.rows = append(v.rows, m.Rows...)
		v.waiting = m.Status != live.Ready
		if m.Status == live.Ready {
			v.ready, v.cursor = true, m.LastSeq
		}
	case live.Changed:
		if !v.ready {
			return fmt.Errorf("a change before the snapshot is ready")
		}
		if m.Seq <= v.cursor {
			return fmt.Errorf("a change at %d, which clients pass over behind cursor %d", m.Seq, v.cursor)
		}
		if !v.part && !m.Commit {
			v.committed = slices.Clone(v.rows)
		}
		v.part = !m.Commit
		v.events = append(v.events, m.Event)
		if m.Commit {
			v.cursor = m.Seq
		}
		return v.change(m.Event)
	case live.Progress:
		v.cursor = m.Seq
	case live.Resync:
		v.resyncs = append(v.resyncs, m.Reason)
		v.rows, v.ready, v.cursor, v.part = nil, false, 0, false
	case live.Ended:
		v.ended = &m
	}
	return nil
}

func (v *viewer) setColumns(c []result.Column) {
	v.columns = c
	v.keyed = slices.ContainsFunc(c, func(c result.Column) bool { return c.Key })
}

// change applies an event as a client does that knows the columns alone.
func (v *viewer) change(e *live.Event) error {
	if e.Ordered != v.ordered {
		return fmt.Errorf("%s with order %v", e.Type, e.Ordered)
	}
	at := e.Position
	switch e.Type {
	case live.Insert:
		if !v.ordered {
			at = len(v.rows)
		}
		if v.keyed && v.holds(e.Rows[0]) {
			return fmt.Errorf("insert of %s, which is there", texts(e.Rows))
		}
		if at < 0 || at > len(v.rows) {
			return fmt.Errorf("insert at %d of %d", at, len(v.rows))
		}
		v.rows = slices.Insert(v.rows, at, e.Rows[0])
		return nil
	case live.Delete:
		if !v.ordered {
			at = v.find(e)
		}
		if at < 0 || at >= len(v.rows) || !v.fits(e, v.rows[at]) {
			return fmt.Errorf("delete of %s at %d", texts(e.Old), at)
		}
		v.rows = slices.Delete(v.rows, at, at+1)
		return nil
	}
	if e.Append != nil {
		return v.extend(e)
	}
	from := v.find(e)
	if v.ordered && !v.keyed {
		from = at
	}
	if from < 0 || from >= len(v.rows) || !v.fits(e, v.rows[from]) {
		return fmt.Errorf("update of %s at %d", texts(e.Old), from)
	}
	v.rows = slices.Delete(v.rows, from, from+1)
	if !v.ordered {
		at = from
	}
	if at < 0 || at > len(v.rows) {
		return fmt.Errorf("update at %d of %d", at, len(v.rows))
	}
	v.rows = slices.Insert(v.rows, at, e.Rows[0])
	return nil
}

// extend puts text behind that of the row whose key is told.
func (v *viewer) extend(e *live.Event) error {
	at := slices.IndexFunc(v.rows, func(r []value.Value) bool {
		for i, c := range v.columns {
			for j, k := range e.Columns {
				if c.Key && k.Name == c.Name && e.Rows[0][j] != r[i] {
					return false
				}
			}
		}
		return true
	})
	i := slices.IndexFunc(v.columns, func(c result.Column) bool { return c.Name == e.Append.Column })
	if at < 0 || len(v.rows[at][i].Str()) != e.Append.Offset {
		return fmt.Errorf("%q is appended at %d to %s, row %d", e.Append.Text, e.Append.Offset, texts(e.Rows), at)
	}
	v.rows[at] = slices.Clone(v.rows[at])
	for j, k := range e.Columns {
		if n := slices.IndexFunc(v.columns, func(c result.Column) bool { return c.Name == k.Name }); n >= 0 {
			v.rows[at][n] = e.Rows[0][j]
		}
	}
	v.rows[at][i] = value.NewText(v.rows[at][i].Str() + e.Append.Text)
	return nil
}

// holds reports whether there is a row with the key of r.
func (v *viewer) holds(r []value.Value) bool {
	return slices.ContainsFunc(v.rows, func(old []value.Value) bool {
		for i, c := range v.columns {
			if c.Key && old[i] != r[i] {
				return false
			}
		}
		return true
	})
}

// find returns where the row stands that an event is about: by the key, or by
// all of it.
func (v *viewer) find(e *live.Event) int {
	return slices.IndexFunc(v.rows, func(r []value.Value) bool {
		if !v.keyed {
			return v.fits(e, r)
		}
		for i, c := range v.columns {
			if c.Key && !slices.ContainsFunc(e.OldColumns, func(o result.Column) bool {
				return o.Name == c.Name
			}) {
				return false
			}
			for j, o := range e.OldColumns {
				if c.Key && o.Name == c.Name && e.Old[0][j] != r[i] {
					return false
				}
			}
		}
		return true
	})
}

// fits reports whether all that an event tells of the old row is so.
func (v *viewer) fits(e *live.Event, r []value.Value) bool {
	for j, o := range e.OldColumns {
		for i, c := range v.columns {
			if c.Name == o.Name && e.Old[0][j] != r[i] {
				return false
			}
		}
	}
	return true
}

// check compares with a SELECT.
func (v *viewer) check() {
	v.T.Helper()
	v.drain()
	res, err := v.DB.Query(v.T.Context(), v.who, v.sql)
	if err != nil {
		v.T.Fatalf("%s: %v", v.sql, err)
	}
	got, want := texts(v.rows), texts(res.Rows)
	if !v.ordered {
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		v.T.Fatalf("%s\ngot  %q\nwant %q", v.sql, got, want)
	}
}

func texts(rows [][]value.Value) []string {
	out := make([]string, len(rows))
	for i, r := range rows {
		cells := make([]string, len(r))
		for j, c := range r {
			if cells[j] = "NULL"; !c.IsNull() {
				cells[j] = c.Text()
			}
		}
		out[i] = strings.Join(cells, "|")
	}
	return out
}

// told writes events down shortly and forgets them.
func (v *viewer) told() string {
	var out []string
	for _, e := range v.events {
		rows := e.Rows
		if e.Type == live.Delete {
			rows = e.Old
		}
		line := string(e.Type)
		if e.Reason != "" {
			line += "/" + string(e.Reason)
		}
		line += " " + strings.Join(texts(rows), ",")
		if e.Ordered {
			line += fmt.Sprintf(" @%d", e.Position)
		}
		if e.Commit {
			line += "."
		}
		out = append(out, line)
	}
	v.events = nil
	return strings.Join(out, "; ")
}

var liveTables = []string{
	`CREATE TABLE chat.notes (conv INT, id INT, n INT, topic TEXT, d DECIMAL(8, 2),
		PRIMARY KEY (conv, id))`,
	"CREATE TABLE chat.tags (id INT, tag TEXT, PRIMARY KEY (id, tag))",
	"CREATE SHARED TABLE chat.topics (topic TEXT PRIMARY KEY, title TEXT) WITH (ACCESS = 'public')",
}

func liveBench(t *testing.T, o live.Options) *bench {
	t.Helper()
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: o})
	b.Run(root, "CREATE NAMESPACE chat")
	for _, sql := range liveTables {
		b.Run(root, sql)
	}
	b.Run(root, "INSERT INTO chat.topics VALUES ('a', 'Apples'), ('b', 'Bears')")
	return b
}
