package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/live"
)

// openJoining opens invitations, open and direct groups, and the live queries on groups.
func (e *Engine) openJoining(starting context.Context) {
	e.joining = joining.New(joining.Options{
		Groups: e.groups, Accounts: e.accounts, Now: e.opts.Now,
		Logger: e.opts.Logger,
	})
	e.groupWatch.Start(context.WithoutCancel(starting), groupwatch.Options{
		Groups: e.groups, Hub: e.hub, Memory: e.memory,
		Logger: e.opts.Logger,
	})
}

// watchGroups returns a function that calls publish and also reports the changes to e.groupWatch.
func (e *Engine) watchGroups(publish func(ident.ShardID, clock.Seq, []live.Change)) func(
	ident.ShardID, clock.Seq, []live.Change,
) {
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		publish(s, applied, changes)
		e.groupWatch.Publish(s, changes)
	}
}
