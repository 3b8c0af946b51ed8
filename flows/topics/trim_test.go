package topics_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A new topic must not inherit what a dropped one has left.
func TestTopic_madeAgain(t *testing.T) {
	t.Parallel()
	now := time.Now()
	b := newBench(t, topics.Options{}, func(o *engine.Options) {
		o.Now = func() time.Time { return now }
	})
	f := b.open(b.own, nil)
	b.insert(1, 1)
	f.copy()
	b.want("CONSUME FROM chat.news", "1", "key")
	b.run(root, "DROP TOPIC chat.news")
	b.run(root, "CREATE TOPIC other")
	b.want("CONSUME FROM other", "", "key")
	b.must(b.own.Trim(t.Context()))
	v := b.host.DB.View()
	defer v.Release()
	for s := range ident.ShardID(b.host.DB.Shards()) {
		left, err := catalog.KeptTopicMessages.On(s+1).Documents(b.host.DB, v, nil)
		if err != nil || len(left) > 0 {
			t.Errorf("shard %d keeps %d documents of the dropped topic: %v", s+1, len(left), err)
		}
	}
}

// A node that has not heard of a topic yet must not take it for dropped.
func TestTrim_unknownTopic(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	n := b.node(nil)
	b.run(root, "CREATE TOPIC late")
	b.run(root, "ALTER TOPIC late ADD SOURCE chat.messages ON INSERT")
	f := b.open(b.own, nil)
	b.insert(1, 1)
	f.copy()
	b.must(n.Trim(t.Context()))
	b.want("CONSUME FROM late", "1", "key")
}

// Trim removes old messages, more than fit in one command, and a group goes on after them.
func TestTrim_oldMessages(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	const rows = 520
	f := b.open(b.own, nil)
	b.run(root, "CONSUME FROM chat.news GROUP 'w'")
	for id := range rows {
		b.insert(id, id)
		f.copy()
	}
	b.must(b.own.Trim(t.Context()))
	b.want("CONSUME FROM chat.news GROUP 'w' LIMIT 1", "0", "key")
	n := b.node(func(h *engine.Host) {
		h.Now = func() time.Time { return time.Now().Add(8 * 24 * time.Hour) }
		h.Tables = &system.Tables{DB: h.DB, Log: h.Log, Clock: h.Clock} // the engine's guard knows the real time
	})
	b.must(n.Trim(t.Context()))
	b.want("CONSUME FROM chat.news", "", "key")
	got, err := n.Consume(t.Context(), consuming("chat.news"))
	if err != nil || len(got.Messages) > 0 || got.Next != rows {
		t.Errorf("the group gets %+v, %v", got, err)
	}
}
