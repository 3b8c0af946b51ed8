package topics_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows/topics"
)

// smallLog refuses commands over 100 kB.
func smallLog(h *engine.Host) {
	(&hooks{before: func(c *command.Command) error {
		if len(c.Append(nil)) > 100_000 {
			return fault.New(fault.PayloadTooLarge, "the write is too large for the log")
		}
		return nil
	}}).install(h)
}

// A primary key that is too large for the log does not stop the topic.
func TestFeed_largeKey(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{}, func(o *engine.Options) { o.Limits.KeyBytes = 1 << 20 })
	b.run(root, "DROP TABLE chat.messages; CREATE TABLE chat.messages (id TEXT PRIMARY KEY)")
	var n *topics.Service
	n = b.node(func(h *engine.Host) {
		smallLog(h)
		h.AskTopics = func(ctx context.Context, s ident.ShardID, args json.RawMessage, take func(json.RawMessage) error) error {
			return n.Serve(ctx, s, args, take)
		}
	})
	f := b.open(n, nil)
	b.run(user("alice"), "INSERT INTO chat.messages VALUES (REPEAT('k', 200000)); INSERT INTO chat.messages VALUES ('next')")
	f.copy()
	got, err := n.Consume(t.Context(), consuming("chat.news"))
	b.must(err)
	if len(got.Messages) != 2 || string(got.Messages[0].Payload) != `{"_cut":true}` || got.Messages[1].Key != "next" {
		t.Errorf("got %.100v", got.Messages)
	}
}

// A dead letter that is too large for the log does not stop the group.
func TestConsume_deadLetterTooLarge(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{Deliveries: 1})
	f := b.open(b.own, nil)
	b.run(user("alice"), "INSERT INTO chat.messages VALUES (1, 'a', '"+strings.Repeat("x", 200_000)+"')")
	f.copy()
	var ahead atomic.Int64
	n := b.node(func(h *engine.Host) {
		h.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		smallLog(h)
	})
	_, err := n.Consume(t.Context(), consuming("chat.news"))
	b.must(err)
	ahead.Add(int64(time.Hour))
	b.insert(2, 2)
	f.copy()
	got, err := n.Consume(t.Context(), consuming("chat.news"))
	b.must(err)
	if len(got.Messages) != 1 || got.Messages[0].Key != "2" {
		t.Errorf("got %.100v", got.Messages)
	}
	b.want("SELECT COUNT(*) AS n FROM system.topic_dead_letters", "1", "n")
}
