package route

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// heard is a Listener that keeps what it is told.
type heard struct {
	info  live.Info
	shard ident.ShardID
	msgs  []live.Message
	asked int
}

func (h *heard) Opened(i live.Info, s ident.ShardID, _ More) { h.info, h.shard = i, s }
func (h *heard) Told(_ int, msgs ...live.Message)            { h.msgs = append(h.msgs, msgs...) }
func (h *heard) Asked()                                      { h.asked++ }

// text writes a message out, all that a subscriber sees of it.
func text(m live.Message) string {
	switch m := m.(type) {
	case live.Changed:
		e := m.Event
		appended := ""
		if e.Append != nil {
			appended = fmt.Sprintf("%+v", *e.Append)
		}
		return fmt.Sprint(e.Type, e.Reason, e.Columns, e.Rows, e.OldColumns, e.Old, e.Ordered, e.Position,
			appended, e.Seq, e.Commit, e.Step())
	case live.Ended:
		return fmt.Sprint(m.Reason, m.Cursor, fault.CodeOf(m.Err), m.Err)
	}
	return fmt.Sprintf("%T %+v", m, m)
}

// TestTold sends messages of all kinds, and compares what comes with what went.
func TestTold(t *testing.T) {
	columns := []result.Column{
		{Name: "id", Kind: value.Int64, Key: true, NotNull: true},
		{Name: "price", Kind: value.Decimal, Precision: 9, Scale: 2},
	}
	row := []value.Value{value.NewBigInt(1 << 60), value.NewString(value.Decimal, "1.50")}
	none := []value.Value{value.NewBigInt(-1), value.NullValue}
	single := func(e *live.Event) live.Changed {
		e.OfRow()
		return live.Changed{Event: e}
	}
	msgs := []live.Message{
		live.Ack{Columns: columns, Key: []string{"id"}, Warnings: []string{"w"}, SchemaVersion: 3, BatchSize: 9},
		live.Batch{Rows: [][]value.Value{row, none}, Num: 1, HasMore: true, Status: live.LoadingBatch},
		live.Batch{Num: 2, Status: live.Ready, LastSeq: 17},
		single(&live.Event{Type: live.Insert, Reason: live.Enter, Columns: columns, Rows: [][]value.Value{row},
			Seq: 18}),
		single(&live.Event{Type: live.Update, Columns: columns, Rows: [][]value.Value{none},
			OldColumns: columns[1:], Old: [][]value.Value{row[1:]}, Seq: 19, Commit: true}),
		single(&live.Event{Type: live.Update, Columns: columns[:1], Rows: [][]value.Value{row[:1]},
			Append: &live.Append{Column: "body", Offset: 3, Text: "more"}, Seq: 20, Commit: true}),
		live.Changed{Event: &live.Event{Type: live.Delete, OldColumns: columns, Old: [][]value.Value{row},
			Ordered: true, Position: 2, Seq: 21}},
		live.Batch{Rows: [][]value.Value{row}, Num: 3, Status: live.Ready, LastSeq: 21}, // of older rows
		live.Progress{Seq: 22},
		live.Resync{Reason: live.StateNotKept},
		live.Schema{Columns: columns[1:], Key: []string{"price"}, SchemaVersion: 4},
		live.Ended{Reason: live.Failed, Cursor: 22, Err: fault.New(fault.SlowConsumer, "too slow")},
		live.Ended{Reason: live.Killed},
	}
	var steps []*remote.Step
	enc := &messageEncoder{send: func(s *remote.Step) error {
		steps = append(steps, &remote.Step{Data: slices.Clone(s.Data)})
		return nil
	}}
	enc.push(&messageHeader{Kind: kindOpened, ID: "live-1", User: "alice", Shard: 4,
		Created: time.Unix(1, 0)})
	for i, m := range msgs {
		enc.add(m, columns)
		if i%3 == 0 {
			if err := enc.flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	enc.push(&messageHeader{Kind: kindAsk})
	if err := errors.Join(enc.flush(), enc.flush()); err != nil {
		t.Fatal(err)
	}
	l, h := new(heard), &messageDecoder{shared: new(sharedChanges)}
	for _, s := range steps {
		if err := h.deliver(s, l, func(ident.LiveID) More { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if l.info.ID != "live-1" || l.info.User != "alice" || l.shard != 4 || l.asked != 1 {
		t.Errorf("%+v in shard %d, asked %d times", l.info, l.shard, l.asked)
	}
	if len(l.msgs) != len(msgs) {
		t.Fatalf("%d messages came, want %d", len(l.msgs), len(msgs))
	}
	for i := range msgs {
		if got, want := text(l.msgs[i]), text(msgs[i]); got != want {
			t.Errorf("message %d\ngot  %s\nwant %s", i, got, want)
		}
	}
	for _, s := range []remote.Step{
		{Data: []byte(`{}`)}, {Data: []byte(`[{"kind":"batch","rows":1}]`)}, {Data: []byte(`[{"kind":"x"}]`)},
	} {
		if err := h.deliver(&s, l, nil); err == nil {
			t.Errorf("%s was read", s.Data)
		}
	}
}
