package topics_test

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A backup pauses only the present leaders. If a deposed one wrote, the backup could have a message
// without its row, or an ACK without the worker's writes.
func TestService_deposedLeaderWritesNothing(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	b.run(root, "CONSUME FROM chat.news GROUP 'w'")
	// deposed returns a node that learns of an election only through a barrier.
	deposed := func(request string) *topics.Service {
		var knows atomic.Bool
		return b.node(func(h *engine.Host) {
			(&hooks{
				barrier: func(s ident.ShardID) error {
					knows.CompareAndSwap(false, s != ident.SystemShard)
					return nil
				},
				before: func(*command.Command) error {
					t.Errorf("the deposed leader has written for %s", request)
					return nil
				},
			}).install(h)
			h.Leads = func(ident.ShardID) bool { return !knows.Load() }
			h.AskTopics = func(ctx context.Context, s ident.ShardID, args json.RawMessage, take func(json.RawMessage) error) error {
				return b.own.Serve(ctx, s, args, take)
			}
		})
	}
	f := b.open(deposed("a change"), nil)
	b.insert(1, 1)
	f.copy()
	batch, err := deposed("CONSUME").Consume(t.Context(), consuming("chat.news"))
	if err != nil || len(batch.Messages) != 1 {
		t.Fatalf("got %+v, %v", batch, err)
	}
	b.must(deposed("ACK").Ack(t.Context(), &ast.Ack{TopicRef: ast.TopicRef{Topic: "chat.news"}, Group: "w"}))
}
