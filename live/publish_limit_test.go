package live_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// A commit does not wait for costly queries, and no subscriber misses a change because of them.
func TestHub_Publish_postponesCostlyQueries(t *testing.T) {
	const slow = 1 << 20
	for name, c := range map[string]struct {
		queries, rows, rowBytes int
		topic                   string
		cost                    liveshare.Cost
		mostEvaluations         int
	}{
		"an expensive query":           {1, 1, 1, "", liveshare.Cost{Expensive: "it is slow"}, 0},
		"an expensive query by value":  {1, 1, 1, "a", liveshare.Cost{Expensive: "it is slow"}, 0},
		"a long query":                 {1, 500, 1, "", liveshare.Cost{Fixed: slow}, 10},
		"long queries for one row":     {300, 1, 1, "", liveshare.Cost{Fixed: slow}, 10},
		"many queries for one value":   {300, 500, 1, "a", liveshare.Cost{}, 50},
		"queries that read a long row": {300, 1, slow, "", liveshare.Cost{Texts: []liveshare.TextWork{{Column: 2, PerByte: 1}}}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, memkv.Name, live.Options{})
			evaluations := 0
			var costly []*live.Subscription
			for i := range c.queries {
				q := follow{topic: c.topic}.query()
				q.Text, q.Sharing.Cost = fmt.Sprint("costly ", i), c.cost
				q.Match = func([]value.Value) (bool, error) {
					evaluations++
					return false, nil
				}
				s, err := w.hub.Subscribe(live.Spec{Owner: "alice", User: "alice", Query: q})
				if err != nil {
					t.Fatal(err)
				}
				drain(t, s)
				costly = append(costly, s)
			}
			behind := w.stuck("alice", follow{}, live.SubscribeOptions{Policy: live.Disconnect, BatchSize: 10})
			idle := w.stuck("alice", follow{topic: "last"}, live.SubscribeOptions{})
			other := w.stuck("bob", follow{}, live.SubscribeOptions{})
			var ops []op
			for id := range int64(c.rows) {
				ops = append(ops, put(id+1, "a", strings.Repeat("x", c.rowBytes)))
			}
			if c.rows > 1 {
				ops = append(ops, put(501, "last", "x"))
			}
			w.apply(commit{"alice", ops}, commit{"bob", []op{put(1, "a", "x")}})
			if evaluations > c.mostEvaluations {
				t.Errorf("the commit waited for %d evaluations", evaluations)
			}
			if state := other.sub.Info().State; state != "live" {
				t.Errorf("another user's subscription is %s", state)
			}
			for _, r := range []*reader{behind, idle, other} {
				r.drain()
				if err := r.check(); err != nil || r.sub.Info().State != "live" {
					t.Errorf("%s is %s: %v", r.f.text(), r.sub.Info().State, err)
				}
			}
			for _, s := range costly {
				drain(t, s)
			}
			if want := c.queries * c.rows; evaluations < want {
				t.Errorf("the queries were evaluated %d times in all, want %d", evaluations, want)
			}
		})
	}
}

func TestHub_Publish_keepsCheapQueriesBesideAnExpensiveOne(t *testing.T) {
	w := newWorld(t, memkv.Name, live.Options{})
	expensive := w.stuck("alice", follow{expensive: true}, live.SubscribeOptions{})
	unconcerned := w.stuck("alice", follow{topic: "b", expensive: true}, live.SubscribeOptions{})
	cheap := w.stuck("alice", follow{}, live.SubscribeOptions{})
	w.apply(commit{"alice", []op{put(1, "a", "x")}})
	for r, want := range map[*reader]string{expensive: "replaying", unconcerned: "live", cheap: "live"} {
		if state := r.sub.Info().State; state != want {
			t.Errorf("%s is %s, want %s", r.f.text(), state, want)
		}
		r.drain()
		if err := r.check(); err != nil {
			t.Errorf("%s: %v", r.f.text(), err)
		}
	}
}

// The keys by which queries are found count as work too.
func TestHub_Publish_postponesLookupsOfLongValues(t *testing.T) {
	w := newWorld(t, memkv.Name, live.Options{})
	r := w.stuck("alice", follow{topic: "a"}, live.SubscribeOptions{})
	w.apply(commit{"alice", []op{put(1, strings.Repeat("x", 5<<20), ""), put(2, "a", "found")}})
	if state := r.sub.Info().State; state != "replaying" {
		t.Errorf("the subscription is %s", state)
	}
	r.drain()
	if err := r.check(); err != nil {
		t.Error(err)
	}
}
