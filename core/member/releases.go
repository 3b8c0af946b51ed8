package member

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// awaitReleases returns once it is safe to raise the cluster's barrier to upgrade.Minimum: every
// member has answered with a release that reads it, or one has raised it already. It fails as soon
// as a member answers with an older release.
//
// A node calls it before it opens its log, so that a refusal leaves the directory to the old
// release, and again afterwards, because the log may name further members. A majority is not
// enough: a silent member may be serving clients with a release that ignores newer definitions.
func (s *Self) awaitReleases(ctx context.Context) error {
	if _, ok := s.DB.Partition(catalog.KeptNodes.Table().Partition(ident.SystemShard)); !ok {
		return nil // a new cluster, whose founders have checked each other in Meet
	}
	var raised atomic.Bool
	w := s.startupWatch()
	greet := w.Greet
	w.Greet = func(ctx context.Context, to cluster.Node, mine cluster.Greeting) (
		cluster.Greeting, error,
	) {
		theirs, err := greet(ctx, to, mine)
		if err == nil && theirs.Cluster == mine.Cluster && theirs.Barrier >= int(upgrade.Minimum) {
			raised.Store(true)
		}
		return theirs, err
	}
	for s.storedBarrier() < int(upgrade.Minimum) {
		others, err := w.others()
		if err != nil && s.Log == nil {
			return nil // a snapshot is half installed, and the second call will see the members
		} else if err != nil {
			return err
		}
		var silent []ident.NodeID
		heard, _ := w.look(ctx) // after an error, all count as silent
		for _, n := range others {
			if h, ok := heard[n.ID]; ok && h.Err == nil {
				err = cmp.Or(err, upgrade.CheckNode(n.ID, h.Release, h.Reads))
			} else if n.State == Present {
				silent = append(silent, n.ID)
			}
		}
		if err := cmp.Or(s.member.Rejected(), err); err != nil || len(silent) == 0 || raised.Load() {
			return err
		}
		s.Logger.Info("waiting for all nodes, to check their releases", "missing", silent)
		if retry.Sleep(ctx, s.ticks(5)) != nil {
			return fault.New(fault.NoQuorum, "nodes %v are not responding, and may run a release "+
				"before %s; start all nodes within cluster.start_timeout, or replace a lost node "+
				"with the old release first", silent, upgrade.MinimumName)
		}
	}
	return nil
}
