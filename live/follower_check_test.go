package live_test

import (
	"context"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// fixedFollower returns the same messages from each Poll.
type fixedFollower struct {
	live.Follower
	columns []result.Column
	msgs    []live.Message
	closed  live.EndReason
}

func (f *fixedFollower) Columns() []result.Column { return f.columns }
func (f *fixedFollower) Close(why live.EndReason) { f.closed = why }

func (f *fixedFollower) Poll(context.Context, int) ([]live.Message, bool, error) {
	return f.msgs, true, nil
}

func TestVia_rowOfWrongWidthEndsTheSubscription(t *testing.T) {
	t.Parallel()
	one := []result.Column{{Name: "id", Kind: value.Text}}
	row := []value.Value{value.NewText("a")}
	good, wide, narrow := [][]value.Value{row}, [][]value.Value{row, {row[0], row[0]}}, [][]value.Value{{}}
	for name, bad := range map[string]live.Message{
		"wide batch":             live.Batch{Rows: wide},
		"narrow batch":           live.Batch{Rows: narrow},
		"change without columns": live.Changed{Event: &live.Event{Rows: good}},
		"wide old values":        live.Changed{Event: &live.Event{OldColumns: one, Old: wide}},
	} {
		f := &fixedFollower{columns: one, msgs: []live.Message{live.Batch{Rows: good}, bad, live.Progress{}}}
		msgs, more, err := live.Via(f).Poll(t.Context(), 10)
		if err != nil || more || len(msgs) != 2 || f.closed != live.Failed {
			t.Fatalf("%s: Poll = %+v, %v, %v; closed as %q", name, msgs, more, err, f.closed)
		}
		if end, _ := msgs[1].(live.Ended); end.Reason != live.Failed || !fault.Is(end.Err, fault.Internal) {
			t.Errorf("%s: the last message is %+v", name, msgs[1])
		}
	}
}
