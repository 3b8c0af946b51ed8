package engine

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// repairRecoveredShard gives a recovered shard what the rest of the cluster still knows: the
// tables, and the groups of its users. The lists of groups are repaired in both directions, so a
// shard that has no majority now is covered by its own recovery.
//
// A shard can't be read during its recovery. Of two such shards, the lower one therefore leaves out
// the higher one, which waits for it.
func (e *Engine) repairRecoveredShard(ctx context.Context, recovered ident.ShardID) error {
	if err := e.splitter.Repair(ctx, recovered); err != nil {
		return err
	}
	if err := e.exec.FenceShard(ctx, recovered); err != nil {
		return err
	}
	placed, err := e.self.Book.Shards()
	if err != nil {
		return err
	}
	layout, serving := e.db.Layout(), make(map[ident.ShardID]bool)
	for _, s := range layout.Users() {
		switch on := placed[s].RecoverOn; {
		case s == recovered, on == 0 && 2*e.responding(placed[s].Has...) > len(placed[s].Has):
			serving[s] = true
		case on != 0 && s < recovered && e.responding(on) > 0:
			return fault.New(fault.NoQuorum, "the recovery of shard %d must finish first", s)
		case on == 0:
			e.opts.Logger.Warn("cannot repair the lists of groups from a shard without a majority",
				"shard", recovered, "from", s)
		}
	}
	if !serving[recovered] { // the shared tables have no users
		return nil
	}
	for s := range serving {
		var current []ident.ShardID // the recovered shard is up to date, and takes no barrier yet
		if s != recovered {
			current = append(current, s)
		}
		v, err := e.remote.Load().BulkView(ctx, current...)
		if err != nil {
			return err
		}
		err = e.groups.RepairHints(ctx, v, s, recovered, func(u ident.UserID) bool {
			home := layout.Of(u)
			return home == recovered || s == recovered && serving[home]
		})
		if v.Release(); err != nil {
			return err
		}
	}
	return nil
}

// responding returns how many of the nodes respond.
func (e *Engine) responding(nodes ...ident.NodeID) (count int) {
	for _, n := range nodes {
		if e.self.Watch.Routes.Answers(n) {
			count++
		}
	}
	return count
}

// handOverWait bounds the wait for a change of the schema before a planned move of the leader.
const handOverWait = 3 * time.Second

// systemHandOver returns member.Self.AskForSystemShard. A change of the schema fails if the leader
// changes between its steps, so the old leader makes a planned move between two changes.
func (e *Engine) systemHandOver() func(context.Context) error {
	handOver := remote.New(e.nodes, "hand over the system tables",
		func(ctx context.Context, s ident.ShardID, to ident.NodeID, _ func(struct{}) error) error {
			if to == e.NodeID() { // the call was repeated at the new leader
				return nil
			}
			return e.exec.BetweenChanges(ctx, func() error {
				return e.self.Log.TransferLeader(ctx, s, to)
			})
		})
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, handOverWait)
		defer cancel()
		_, err := handOver.List(ctx, []ident.ShardID{ident.SystemShard}, e.NodeID())
		return err
	}
}
