package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/memberwatch"
	"github.com/kalamdb/kalamdb-go/live"
)

// groupServices store groups and report changes of their members.
type groupServices struct {
	groups     *group.Groups
	joining    *joining.Service
	groupWatch *groupwatch.Watcher
	members    *memberwatch.Watcher
}

// openGroups opens groups, the ways to join them, and the live queries on them.
func (e *Engine) openGroups(starting context.Context) error {
	e.groups = group.New(group.Parts{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, Nodes: e.nodes,
	})
	e.joining = joining.New(joining.Options{
		Groups: e.groups, Accounts: e.accounts, Now: e.opts.Now, Logger: e.opts.Logger,
	})
	e.groupWatch.Start(context.WithoutCancel(starting), groupwatch.Options{
		Groups: e.groups, Hub: e.hub, Memory: e.memory, Logger: e.opts.Logger,
	})
	return nil
}

// watchGroups returns a function that calls publish and also reports the changes to e.groupWatch.
func (e *Engine) watchGroups(publish publisher) publisher {
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		publish(s, applied, changes)
		e.groupWatch.Publish(s, changes)
	}
}
