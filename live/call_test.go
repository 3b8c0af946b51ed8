package live_test

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// fixedCall is a live call whose rights and owner never change.
type fixedCall struct{}

func (fixedCall) Documents() iter.Seq2[ident.TableID, string] {
	return func(func(ident.TableID, string) bool) {}
}
func (fixedCall) BeginUpdate(context.Context, *store.View) (string, error) { return "", nil }
func (fixedCall) StepError(err error) error                                { return err }

// A new subscriber updates the shared result, which may then have a commit that is not published.
func TestCall_NewSubscriberSharesItsUpdate(t *testing.T) {
	w := newChatWorld(t, live.Options{RerunInterval: time.Hour})
	w.put(w.rooms, record{1, 0, 0, 0})
	q := w.compileWhole(w.scores())
	subscribe := func() *listClient {
		sub, err := w.hub.Subscribe(live.Spec{Owner: chatUser, User: chatUser, Query: q, Call: fixedCall{}})
		w.must(err)
		c := &listClient{w: w, sub: sub}
		c.drain()
		return c
	}
	first := subscribe()
	w.rows[w.messages][1] = record{1, 1, 5, 0}
	w.applied++
	second := subscribe()
	w.hub.Publish(w.Shard(w.messages, chatUser), w.applied,
		[]live.Change{{Table: w.messages.ID, User: chatUser, Seq: w.applied, Last: true, PK: encodeKey(1)}})
	if first.drain(); len(first.rows) != 1 || len(second.rows) != 1 {
		t.Errorf("the subscribers have %d and %d rows, want 1", len(first.rows), len(second.rows))
	}
}
