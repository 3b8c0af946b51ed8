package engine

import "github.com/kalamdb/kalamdb-go/core/internal/integrations/push"

// Push returns the store of Web Push subscriptions, to which the flow step PUSH sends. Its methods
// PublicKey, Subscribe and Unsubscribe are those of the route /v1/api/push.
func (e *Engine) Push() *push.Store { return e.push }

func (e *Engine) openPush() {
	e.push = push.New(push.Options{
		Tables: e.tables, Accounts: e.accounts, Nodes: e.nodes, Storages: e.storages,
		Charge: e.limits.Charge, Now: e.opts.Now,
	})
}
