package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// CutOff returns a NO_QUORUM error while this node is out of contact with its cluster, and
// otherwise nil. It may then miss changes and revocations, so its live queries pause, and their
// clients should use another node. CutOff does not block.
func (e *Engine) CutOff() error {
	if !e.InCluster() {
		return nil
	}
	return e.self.Watch.Routes.CutOff()
}

// Stalled reports whether a node responds, but its replica of a shard has been out of contact with
// the leader for several seconds. It is false if the shard has no leader at all.
func (e *Engine) Stalled(n ident.NodeID, s ident.ShardID) bool {
	return e.InCluster() && e.self.Watch.Routes.Stalled(n, s)
}

// Faults returns the stalled replicas and broken links that this node knows of. It does not block.
func (e *Engine) Faults() contact.Faults {
	if !e.InCluster() {
		return contact.Faults{}
	}
	return e.self.Watch.Routes.Faults()
}

// getsChanges reports whether this node has a replica of a shard that is not stalled.
func (e *Engine) getsChanges(s ident.ShardID) bool {
	return e.Holds(s) && !e.Stalled(e.NodeID(), s)
}

// watchLiveness moves live queries away from the replicas that miss changes, until ctx ends.
func (e *Engine) watchLiveness(ctx context.Context) {
	wasCutOff, wasStalled := false, make(map[ident.ShardID]bool)
	for retry.Sleep(ctx, routing.CheckEvery) == nil {
		e.self.Watch.Routes.Check()
		cutOff := e.CutOff() != nil
		switch {
		case cutOff && !wasCutOff:
			e.opts.Logger.Warn("this node is cut off from its cluster, and serves no live queries; " +
				"check the other nodes and the network")
		case wasCutOff && !cutOff:
			e.opts.Logger.Info("this node is in contact with its cluster again")
		}
		if wasCutOff = cutOff; cutOff {
			e.hub.EndChanged(func(*ddl.Table) live.EndReason { return live.Moved })
		}
		for s := ident.SystemShard; s <= e.LastShard(); s++ {
			stalled := e.Stalled(e.NodeID(), s)
			if stalled && !wasStalled[s] {
				e.hub.EndOwners(s, func(ident.UserID) bool { return false })
				e.members.ShardReplaced(s)
			}
			wasStalled[s] = stalled
		}
	}
}
