package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/split"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/live"
)

// openSplits makes what runs CLUSTER SPLIT.
func (e *Engine) openSplits(context.Context) error {
	o := split.Options{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, Nodes: e.nodes, Logger: e.opts.Logger,
		Jobs: func() *job.Manager { return e.jobs }, Term: e.self.Duty.Term,
		BetweenChanges: func(ctx context.Context, f func() error) error {
			return e.exec.BetweenChanges(ctx, f)
		},
	}
	if e.InCluster() {
		o.Placement = e.self.Book
	}
	e.splitter = split.New(o)
	e.addJobKinds(e.splitter.Kind())
	e.addTasks(e.splitter.Entry())
	e.loops = append(e.loops, e.followSplits)
	return nil
}

// repairSplits gives a server that was taken out of its cluster the shards that only other nodes
// had.
func (e *Engine) repairSplits(ctx context.Context) error {
	v := e.db.View()
	defer v.Release()
	for _, s := range v.Layout().Users() {
		owners, err := v.Owners(s)
		if err == nil && owners.Check() != nil {
			err = e.splitter.Repair(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// observeCuts ends the live queries of the owners that a shard has given away, which then go on in
// the new shard. The log publishes a cut before any later change, whose seq would be a wrong cursor
// there.
func (e *Engine) observeCuts(next publisher) publisher {
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		if len(changes) == 0 { // see replica.Audience.Tell
			v := e.db.View()
			owners, _ := v.Owners(s) // fails only for a remote shard
			v.Release()
			e.hub.EndOwners(s, owners.Has)
			return
		}
		next(s, applied, changes)
	}
}

// followSplits tells the parts that keep something for each shard about splits, until ctx ends.
func (e *Engine) followSplits(ctx context.Context) {
	for {
		changed := e.db.SplitsChanged()
		e.jobs.Wake()
		e.groupWatch.LayoutChanged()
		e.members.LayoutChanged()
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
