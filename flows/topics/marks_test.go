package topics_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows/topics"
)

// Each shard repeats all of its history after each of two splits, the old shards first. Some rows
// were sent before a split, and some are in a parcel that arrives only at the end.
func TestFeed_split(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{}, func(o *engine.Options) { o.Shards = 1 })
	b.run(root, "CREATE TOPIC news; ALTER TOPIC news ADD SOURCE chat.messages ON INSERT")
	const owners = 16
	var want []string
	insert := func() {
		id := fmt.Sprint(len(want) + 1)
		want = append(want, id)
		for i := range owners {
			b.run(user(fmt.Sprint("u", i)), "INSERT INTO chat.messages VALUES ("+id+", 'a', 'hi')")
		}
	}
	copyAll := func(s *topics.Service) {
		for _, b.shard = range b.host.DB.Layout().Users() {
			f := b.open(s, map[int]clock.Seq{})
			f.copy()
			f.Close()
		}
	}
	var mu sync.Mutex
	var late []json.RawMessage
	delayed := func(h *engine.Host) {
		h.Leads = func(ident.ShardID) bool { return false }
		h.AskTopics = func(_ context.Context, _ ident.ShardID, args json.RawMessage, _ func(json.RawMessage) error) error {
			mu.Lock()
			defer mu.Unlock()
			late = append(late, args)
			return nil
		}
	}
	for range 2 {
		insert()
		copyAll(b.node(nil))
		insert()
		copyAll(b.node(delayed))
		b.run(root, "WAIT FOR JOB '"+b.run(root, "CLUSTER SPLIT").Rows[0][0].Str()+"'")
	}
	insert()
	copyAll(b.node(nil))
	if len(late) < 3 {
		t.Fatalf("%d parcels were delayed, want one of each shard before each split", len(late))
	}
	for _, args := range late {
		b.must(b.own.Serve(t.Context(), 1, args, func(json.RawMessage) error { return nil }))
	}
	got := make(map[string][]string)
	for _, m := range b.run(root, "CONSUME FROM news FROM EARLIEST LIMIT 1000").Rows {
		got[m[6].Str()] = append(got[m[6].Str()], m[3].Str())
	}
	for i := range owners {
		if keys := got[fmt.Sprint("u", i)]; !slices.Equal(keys, want) {
			t.Errorf("u%d has the messages %v, want %v", i, keys, want)
		}
	}
}
