package live_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

func TestHub_Publish_sharesOnlyEqualEvents(t *testing.T) {
	w := newWorld(t, memkv.Name, live.Options{})
	queries := map[string]*predicate.Query{"filtered": follow{topic: "a"}.query()}
	for _, name := range []string{"all", "whole", "renamed", "computed"} {
		queries[name] = follow{}.query()
	}
	queries["whole"].Whole = true
	queries["renamed"].Columns[2].Name = "text"
	queries["computed"].Project = func(dst, r []value.Value) ([]value.Value, error) {
		return append(dst, r[0], r[1], value.NewText("private")), nil
	}
	subs := map[string]*live.Subscription{}
	for name, q := range queries {
		q.Text = name
		s, err := w.hub.Subscribe(live.Spec{Owner: "alice", User: "alice", Query: q})
		if err != nil {
			t.Fatal(err)
		}
		drain(t, s)
		subs[name] = s
	}
	firstEvents := func(ops ...op) map[string]*live.Event {
		w.apply(commit{"alice", ops})
		events := map[string]*live.Event{}
		for name, s := range subs {
			msgs, _, err := s.Poll(t.Context(), 10)
			if err != nil || len(msgs) == 0 {
				t.Fatalf("%s: got %v, %v", name, msgs, err)
			}
			events[name] = msgs[0].(live.Changed).Event
		}
		return events
	}

	events := firstEvents(put(1, "a", "x"))
	for name, e := range events {
		if got, want := e == events["all"], name == "all" || name == "filtered"; got != want {
			t.Errorf("%s: shared = %t, want %t", name, got, want)
		}
	}
	events = firstEvents(put(2, "a", "x"), put(3, "b", "x"))
	if events["all"].Commit || !events["filtered"].Commit {
		t.Error("the first row must end the commit only for the filtered query")
	}
	events = firstEvents(put(3, "a", "x"))
	if events["all"].Type != live.Update || events["filtered"].Type != live.Insert {
		t.Errorf("got %s and %s, want update and insert", events["all"].Type, events["filtered"].Type)
	}
}
