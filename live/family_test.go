package live_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
)

// boundedClient subscribes to the list of rooms from some id on.
type boundedClient struct {
	*listClient
	query   chatQuery
	failure error // of this subscriber's runs
}

func (w *chatWorld) subscribeFrom(first int64) *boundedClient {
	c := &boundedClient{query: w.roomList()}
	c.query.name = fmt.Sprint("rooms from ", first)
	c.query.evaluate = func() []modelRow {
		return slices.DeleteFunc(w.roomList().evaluate(), func(r modelRow) bool { return r.keys[0] < first })
	}
	q := w.compile(c.query)
	q.Sharing = liveshare.Plan{Family: "rooms", Locate: func(_ int, key []value.Value) liveshare.Location {
		if key[0].Int() < first {
			return liveshare.Outside
		}
		return liveshare.Inside
	}}
	plan := q.Rerun.Incremental
	run := plan.Run
	plan.Run = func(ctx context.Context, v *store.View, part predicate.Part, visit func([]value.Value) error) ([]predicate.Column, error) {
		if c.failure != nil {
			return nil, c.failure
		}
		return run(ctx, v, part, visit)
	}
	sub, err := w.hub.Subscribe(live.Spec{Owner: chatUser, User: chatUser, Query: q, RunOwnQuery: true})
	w.must(err)
	c.listClient = &listClient{w: w, sub: sub}
	c.check(c.query)
	return c
}

func TestFamily_ComputesARowOnce(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	clients := []*boundedClient{w.subscribeFrom(3), w.subscribeFrom(2), w.subscribeFrom(1), w.subscribeFrom(1)}
	w.expectRuns("subscribing", 3, 0)
	for id := int64(1); id <= 4; id++ {
		w.put(w.rooms, record{id})
		for _, c := range clients {
			c.check(c.query)
		}
		w.expectRuns("a new room", 0, 1)
	}
}

func TestFamily_FailureEndsOneSubscriber(t *testing.T) {
	for _, code := range []fault.Code{fault.StatementTimeout, fault.GroupNotFound} {
		w := newChatWorld(t, live.Options{})
		failing, others := w.subscribeFrom(1), []*boundedClient{w.subscribeFrom(1), w.subscribeFrom(2)}
		failing.failure = fault.New(code, "refused")
		w.put(w.rooms, record{5})
		if failing.drain(); failing.ended == nil || !fault.Is(failing.ended.Err, code) {
			t.Errorf("the subscription ended with %+v, want %s", failing.ended, code)
		}
		for _, c := range others {
			c.check(c.query)
		}
	}
}

// A commit is readable before it is published, and so before EndMember is called for it.
func TestSharedResult_ChecksRightsBeyondPublished(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	other := w.subscribeFrom(1)
	var refusal error
	sub, err := w.hub.Subscribe(live.Spec{
		Owner: "bob", User: chatUser, Query: w.compile(other.query), RunOwnQuery: true, May: func() error { return refusal },
	})
	w.must(err)
	removed := &listClient{w: w, sub: sub}
	removed.drain()
	w.put(w.rooms, record{5})
	w.applied++
	refusal = fault.New(fault.GroupNotFound, "removed")
	other.check(other.query)
	if removed.drain(); len(removed.rows) > 0 || removed.ended == nil {
		t.Errorf("the removed member has the rows %v and the end %v", removed.rows, removed.ended)
	}
}
