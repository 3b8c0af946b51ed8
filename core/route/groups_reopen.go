package route

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
)

// electionPatience is enough for a shard to elect a leader, and for the other nodes to hear of it.
const electionPatience = 4 * time.Second

// reopen opens a live query whose source has ended. Most wait for as long as their shard is down,
// because their rows can't change meanwhile. A query over all groups would silently fall behind the
// groups on other shards, so it fails with a retryable error.
func (f *follower) reopen(old live.Follower, sub exec.Subscription) (live.Follower, error) {
	if sub.Known.Groups == "" && old.Info().User != ident.GroupID(f.id.User()).Owner() ||
		f.r.opts.Wire == nil {
		return f.open(f.ctx, sub, time.Time{})
	}
	ctx, cancel := context.WithCancelCause(f.ctx)
	defer cancel(nil)
	shard := old.Shard()
	if !f.r.begin(func() {
		for retry.Sleep(ctx, electionPatience) == nil {
			if leader, _ := f.r.opts.Places.Leader(shard); leader == 0 && !f.r.stalled(shard) {
				cancel(fault.New(fault.NoQuorum, "shard %d, which has the list of your groups, "+
					"has no reachable leader; subscribe again later, or to each group", shard))
			}
		}
	}) {
		return nil, errStopping
	}
	source, err := f.open(ctx, sub, time.Time{})
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return nil, fault.From(cause)
	}
	return source, err
}
