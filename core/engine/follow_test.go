package engine_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
)

// reader polls a live query whenever it is told to.
type reader struct {
	t    *testing.T
	sub  *live.Subscription
	wake chan struct{}
	msgs []live.Message
}

func (ns *nodes) follow(at ident.NodeID, id engine.Identity, sub engine.Subscription) *reader {
	ns.t.Helper()
	r := &reader{t: ns.t, wake: make(chan struct{}, 1)}
	sub.Notify = func() {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	}
	var err error
	if r.sub, err = ns.open[at].Subscribe(ns.t.Context(), id, sub); err != nil {
		ns.t.Fatalf("node %d: %v", at, err)
	}
	return r
}

// next returns the next message.
func (r *reader) next() live.Message {
	r.t.Helper()
	deadline := time.After(timelimit.Patience)
	for len(r.msgs) == 0 {
		msgs, more, err := r.sub.Poll(r.t.Context(), 10)
		if err != nil {
			r.t.Fatal(err)
		}
		if r.msgs = slices.Clone(msgs); more || len(msgs) > 0 {
			continue
		}
		select {
		case <-r.wake:
		case <-deadline:
			r.t.Fatal("nothing is told")
		}
	}
	m := r.msgs[0]
	r.msgs = r.msgs[1:]
	return m
}

// expect returns the next message, which is to be an M.
func expect[M live.Message](r *reader) M {
	r.t.Helper()
	got := r.next()
	m, ok := got.(M)
	if !ok {
		r.t.Fatalf("%T %+v came, want %T", got, got, m)
	}
	return m
}

// testClusterSubscribe follows rows at engines that have them and at those that do not.
func testClusterSubscribe(t *testing.T) {
	ns := withPeople(t, 1, nil)
	elsewhere := 0
	for id := range ns.open {
		for i := range people {
			r := ns.follow(id, person(i), engine.Subscription{
				SQL: "SELECT id, v FROM app.t", Options: live.SubscribeOptions{BatchSize: 3},
			})
			if !ns.open[id].Holds(r.sub.Shard()) {
				elsewhere++
			}
			if ack := expect[live.Ack](r); len(ack.Columns) != 2 || !ack.Columns[0].Key {
				t.Fatalf("ack = %+v", ack)
			}
			if b := expect[live.Batch](r); len(b.Rows) != 3 || !b.HasMore {
				t.Fatalf("batch = %+v", b)
			}
			r.sub.NextBatch()
			if b := expect[live.Batch](r); len(b.Rows) != 2 || b.LastSeq == 0 || len(r.sub.Columns()) != 2 {
				t.Fatalf("batch = %+v", b)
			}
			ns.must(1+id%3, person(i), "UPDATE app.t SET v = 'z' WHERE id = 4")
			c := expect[live.Changed](r)
			if c.Type != live.Update || fmt.Sprint(c.Rows[0][1].Str(), c.Old[0][1].Str()) != "zd" || !c.Commit {
				t.Fatalf("change = %+v", c.Event)
			}
			if k := r.sub.Known(); k.Cursor != c.Seq || r.sub.Info().Owner != person(i).Caller {
				t.Errorf("known = %+v of %+v", k, r.sub.Info())
			}
			if err := r.sub.LoadOlder(1); !fault.Is(err, fault.LiveUnsupportedQuery) {
				t.Errorf("older rows of no window: %v", err)
			}
			r.sub.Close(live.Unsubscribed)
			if e := expect[live.Ended](r); e.Reason != live.Unsubscribed || e.Cursor != c.Seq {
				t.Errorf("ended = %+v", e)
			}
			ns.must(1+id%3, person(i), "UPDATE app.t SET v = 'd' WHERE id = 4")
		}
		_, err := ns.open[id].Subscribe(t.Context(), person(0), engine.Subscription{SQL: "SELECT * FROM app.no"})
		if !fault.Is(err, fault.TableNotFound) {
			t.Errorf("node %d: a table that is not there: %v", id, err)
		}
	}
	if elsewhere == 0 {
		t.Error("all was followed where it is")
	}
	r := ns.follow(1, person(0), engine.Subscription{SQL: "SELECT id FROM app.t"})
	expect[live.Ack](r)
	for id := range ns.open {
		ns.stop(id)
	}
	for {
		if e, ok := r.next().(live.Ended); ok {
			if e.Reason != live.ShuttingDown {
				t.Errorf("ended = %+v", e)
			}
			return
		}
	}
}
