package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestEngine_live_query_through_a_rewrite_and_a_rename(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Fill(alice, 1, 2)
	one := &nodes{t: t, open: map[ident.NodeID]*engine.Engine{1: b.DB}}
	const query = "SELECT id FROM chat.messages"
	r := one.follow(1, alice, engine.Subscription{SQL: query})
	expect[live.Ack](r)
	expect[live.Batch](r)

	b.Run(root, "ALTER TABLE chat.messages MODIFY id TEXT")
	expect[live.Ended](r)
	r = one.follow(1, alice, engine.Subscription{SQL: query, After: r.sub}) // as the protocols do
	expect[live.Schema](r)
	expect[live.Resync](r)
	if rows := expect[live.Batch](r).Rows; len(rows) != 2 || rows[1][0].Str() != "2" {
		t.Errorf("the new snapshot has %v", rows)
	}
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 'x', '')")
	if c := expect[live.Changed](r); c.Rows[0][0].Str() != "x" {
		t.Errorf("the change is %+v", c.Event)
	}

	b.Run(root, "RENAME TABLE chat.messages TO posts")
	if e := expect[live.Ended](r); e.Reason != live.SchemaChanged {
		t.Errorf("the end is %+v", e)
	}
}
