package raft

import (
	"context"
	"errors"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Cut removes from the log of this node's replica of a shard what is applied, but for
// the last keep entries: a replica that lacks more than these gets all of the shard.
// Without being asked this is done when the log has grown enough; see Options.
func (r *Log) Cut(ctx context.Context, s ident.ShardID, keep uint64) (replica.Cut, error) {
	g := r.group(s)
	if g == nil || !g.held.Load() {
		return replica.Cut{}, replica.NotHere(s)
	}
	if err := g.beginCut(ctx); err != nil {
		return replica.Cut{}, err
	}
	defer g.cutting.Store(false)
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	first, _ := g.logRange()
	entries, size := g.count.Load(), g.size.Load()
	index, err := r.host.SyncRequestSnapshot(ctx, raftShard(s), dragonboat.SnapshotOption{
		OverrideCompactionOverhead: true, CompactionOverhead: keep,
	})
	switch {
	case errors.Is(err, dragonboat.ErrRejected): // nothing was applied since the last time
		return replica.Cut{Index: g.applied.Load()}, nil
	case errors.Is(err, dragonboat.ErrShardNotFound):
		return replica.Cut{}, replica.NotHere(s)
	case err != nil:
		return replica.Cut{}, fault.Wrap(fault.StorageUnavailable, err,
			"truncate the log of shard %d", s)
	}
	g.count.Add(-entries)
	g.size.Add(-size)
	c := replica.Cut{Index: index}
	if index > keep && index-keep >= first {
		c.Removed = index - keep - first + 1
	}
	return c, nil
}

// beginCut waits for any cut in progress, since the library takes one snapshot at a time, and then
// sets g.cutting. The caller must clear it.
func (g *group) beginCut(ctx context.Context) error {
	for !g.cutting.CompareAndSwap(false, true) {
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// A replica that gets a snapshot then needs all entries since its start. If these were cut, it
// would need the next snapshot, and might never catch up with a busy shard.
const (
	keepLogTicks = 100 // in units of Options.RTT, beyond the time that the snapshot took
	keepLogLimit = 16  // times Options.SnapshotBytes, at which the log is cut anyway
)

// keepLog postpones automatic cuts until some time after the returned function is called.
func (g *group) keepLog() (sent func()) {
	began := time.Now()
	g.sending.Add(1)
	return func() {
		g.keepUntil.Store(new(time.Now().Add(time.Since(began) + keepLogTicks*g.r.opts.RTT)))
		g.sending.Add(-1)
	}
}

func (g *group) keepsLog() bool {
	sending, until := g.sending.Load() > 0, g.keepUntil.Load()
	return (sending || until != nil && time.Now().Before(*until)) &&
		g.size.Load() < keepLogLimit*g.r.opts.SnapshotBytes
}
