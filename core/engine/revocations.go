package engine

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// revocationWait limits how long one slow node can delay a logout or a change of an account.
const revocationWait = 5 * time.Second

// awaitRevocations makes a change that takes access away from an account wait until the nodes that
// respond have applied it. Each node checks credentials against its own copy of the accounts.
func (e *Engine) awaitRevocations() {
	// A node catches up with the system tables before it runs any function.
	catchUp := remote.New(e.nodes, "catch up",
		func(context.Context, ident.ShardID, struct{}, func(struct{}) error) error { return nil })
	e.accounts.Revoked = func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, revocationWait)
		defer cancel()
		var wg sync.WaitGroup
		for _, n := range e.Holders(ident.SystemShard) {
			if n.ID == e.log.Node() || !e.Answers(n.ID) {
				continue
			}
			wg.Go(func() {
				_, err := catchUp.On(ctx, n.ID, struct{}{})
				if err != nil && !fault.Is(err, fault.Unsupported) { // release 0.3 lacks the function
					e.opts.Logger.Warn("a node may accept revoked credentials until it has caught up",
						"node", n.ID, "error", err)
				}
			})
		}
		wg.Wait()
	}
}
