package live_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// Slow filters don't hold up a commit, and no subscriber misses a change because of them.
func TestHub_Publish_postponesCostlyFeeds(t *testing.T) {
	for name, c := range map[string]struct {
		queries int
		filter  time.Duration
	}{"a slow query": {1, time.Millisecond}, "many queries for one value": {300, 0}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, memkv.Name, live.Options{})
				evaluations := 0
				for i := range c.queries {
					q := follow{topic: "a"}.query()
					q.Text = fmt.Sprint("costly ", i)
					q.Match = func([]value.Value) (bool, error) {
						evaluations++
						<-time.After(c.filter)
						return false, nil
					}
					s, err := w.hub.Subscribe(live.Spec{Owner: "alice", User: "alice", Query: q})
					if err != nil {
						t.Fatal(err)
					}
					drain(t, s)
				}
				behind := w.stuck("alice", follow{}, live.SubscribeOptions{Policy: live.Disconnect})
				idle := w.stuck("alice", follow{topic: "last"}, live.SubscribeOptions{})
				other := w.stuck("bob", follow{}, live.SubscribeOptions{})
				w.apply(commit{"alice", []op{put(0, "b", "unread")}})
				var ops []op
				for id := range int64(500) {
					ops = append(ops, put(id+1, "a", "x"))
				}
				w.apply(commit{"alice", append(ops, put(501, "last", "x"))}, commit{"bob", ops[:1]})
				if evaluations > 50 {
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
			})
		})
	}
}
