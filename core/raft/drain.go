package raft

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Drain prepares the removal of this node's replica of a shard. A removed replica never
// learns the outcome of the entries that it has proposed, so Drain waits for those, and
// holds back new ones until the replica has stopped. Their statements then run on another
// node. If the replica is not removed, proposals resume after half of Options.Timeout.
func (r *Log) Drain(ctx context.Context, s ident.ShardID) error {
	g := r.group(s)
	if g == nil || !g.held.Load() {
		return nil
	}
	taken := 0
	release := func() {
		for range taken {
			<-g.inflightSlots
		}
	}
	for taken < maxInflightEntries {
		select {
		case g.inflightSlots <- struct{}{}:
			taken++
		case <-ctx.Done():
			release()
			return fault.From(ctx.Err())
		}
	}
	id := g.replica.Load()
	if !r.goUnlessClosed(func() {
		defer release()
		g.awaitStop(id, r.opts.Timeout/2)
	}) {
		release()
	}
	return nil
}

func (g *group) awaitStop(id uint64, wait time.Duration) {
	deadline, poll := time.NewTimer(wait), time.NewTicker(retryPause)
	defer deadline.Stop()
	defer poll.Stop()
	for g.replica.Load() == id {
		if _, _, _, err := g.r.host.GetLeaderID(raftShard(g.shard)); err != nil {
			return
		}
		select {
		case <-poll.C:
		case <-deadline.C:
			return
		case <-g.r.closing:
			return
		}
	}
}
