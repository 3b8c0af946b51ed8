package topics_test

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/flows/topics"
)

// The account changes after CONSUME has begun, and before a message arrives.
func TestConsume_rightsLostWhileWaiting(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]fault.Code{
		"DROP USER 'worker'":                                  fault.InvalidCredentials,
		"ALTER USER 'worker' SET ROLE user":                   fault.PermissionDenied,
		"ALTER USER 'worker' SET PASSWORD 'another password'": fault.InvalidCredentials,
	} {
		for _, forwarded := range []bool{false, true} {
			var b *bench
			var armed atomic.Bool
			var meanwhile func()
			fire := func() {
				if armed.Swap(false) {
					meanwhile()
				}
			}
			b = newBench(t, topics.Options{Deliveries: 1}, func(o *engine.Options) {
				open := o.Flows
				o.Flows = func(ctx context.Context, h engine.Host) (flows.Flows, error) {
					leads := h.Leads
					(&hooks{barrier: func(ident.ShardID) error { fire(); return nil }}).install(&h)
					h.Leads = func(s ident.ShardID) bool { return !(forwarded && armed.Load()) && leads(s) }
					h.AskTopics = func(ctx context.Context, s ident.ShardID, args json.RawMessage, take func(json.RawMessage) error) error {
						fire()
						return b.own.Serve(t.Context(), s, args, take)
					}
					return open(ctx, h)
				}
			})
			f := b.open(b.own, nil)
			b.run(root, "CREATE USER 'worker' WITH PASSWORD 'password of worker' ROLE service")
			worker, err := b.Auth().Basic(t.Context(), "worker", "password of worker")
			b.must(err)
			meanwhile = func() {
				b.run(root, change)
				b.insert(0, 0)
				f.copy()
			}
			armed.Store(true)
			b.fails(worker, want, take+"WAIT '30s'")
			b.want(take, "0", "offset")
		}
	}
}
