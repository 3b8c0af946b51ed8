package engine

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/live"
)

// revocationWait limits how long one slow node can delay a logout or a change of an account.
const revocationWait = 5 * time.Second

// openRevocations makes a change that takes access away from an account wait until the nodes that
// respond have applied it. Each node checks credentials against its own copy of the accounts. It
// returns signup.Parts.EndLiveQueries.
func (e *Engine) openRevocations() func(context.Context, ident.UserID) {
	if !e.InCluster() {
		return func(_ context.Context, u ident.UserID) { e.endLogins(u, true) }
	}
	type request struct {
		EndQueriesOf ident.UserID `json:"end_queries_of,omitempty"`
	}
	// A node catches up with the system tables before it runs any function.
	catchUp := remote.New(e.nodes, "catch up",
		func(_ context.Context, _ ident.ShardID, r request, _ func(struct{}) error) error {
			if r.EndQueriesOf != "" {
				e.endLogins(r.EndQueriesOf, true)
			}
			return nil
		})
	askOthers := func(ctx context.Context, r request) {
		ctx, cancel := context.WithTimeout(ctx, revocationWait)
		defer cancel()
		var wg sync.WaitGroup
		for _, n := range e.Holders(ident.SystemShard) {
			if n.ID == e.log.Node() || !e.Answers(n.ID) {
				continue
			}
			wg.Go(func() {
				if _, err := catchUp.On(ctx, n.ID, r); err != nil {
					e.opts.Logger.Warn("a node may accept revoked credentials until it has caught up",
						"node", n.ID, "error", err)
				}
			})
		}
		wg.Wait()
	}
	e.accounts.Revoked = func(ctx context.Context) { askOthers(ctx, request{}) }
	return func(ctx context.Context, u ident.UserID) {
		e.endLogins(u, true)
		askOthers(ctx, request{u})
	}
}

// OnRevoked registers a function that is called when some or all of a user's
// credentials are revoked: the account was dropped, its role or password changed, or
// the user logged out. The user's live queries end, unless other logins remain valid. f
// must not block. Use Auth().Current to check whether an identity is still valid. If several
// functions are registered, all are called, in that order.
func (e *Engine) OnRevoked(f func(ident.UserID)) {
	for {
		var callbacks []func(ident.UserID)
		old := e.revoked.Load()
		if old != nil {
			callbacks = append(callbacks, *old...)
		}
		if callbacks = append(callbacks, f); e.revoked.CompareAndSwap(old, &callbacks) {
			return
		}
	}
}

// endLogins ends what goes on with logins that are void, all of a user or some. Who connected
// with some is known to whoever has the connections.
func (e *Engine) endLogins(u ident.UserID, all bool) {
	if callbacks := e.revoked.Load(); callbacks != nil {
		for _, f := range *callbacks {
			f(u)
		}
	}
	if all {
		e.hub.EndUser(u, live.Revoked, func(other ident.UserID) bool {
			return e.auth.MayActFor(other, u)
		})
	}
}
