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

// Cut truncates the log of this node's replica of a shard. It removes the applied
// entries except the last keep; a replica that lags by more then needs a snapshot.
// Logs are also truncated automatically; see Options.SnapshotEntries.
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
	index, err := g.snapshot(ctx, dragonboat.SnapshotOption{
		OverrideCompactionOverhead: true, CompactionOverhead: keep,
	})
	switch {
	case errors.Is(err, dragonboat.ErrRejected): // nothing was applied since the last snapshot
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

// snapshot has dragonboat take a snapshot, and returns its index. REQUIRES: g.cutting is set.
func (g *group) snapshot(ctx context.Context, o dragonboat.SnapshotOption) (uint64, error) {
	g.snapshotDue.Store(true)
	index, err := g.r.host.SyncRequestSnapshot(ctx, raftShard(g.shard), o)
	if err == nil {
		g.snapshotDue.Store(false)
	}
	return index, err
}

// cutLog truncates the log in the background once it has grown enough. Half of the
// entries stay, so that a replica that was briefly offline needs no snapshot.
func (g *group) cutLog() {
	entries, size := g.count.Load(), g.size.Load()
	if entries < g.r.opts.SnapshotEntries && size < g.r.opts.SnapshotBytes {
		return
	}
	if g.keepsLog() || !g.cutting.CompareAndSwap(false, true) {
		return
	}
	begun := g.r.goUnlessClosed(func() {
		defer g.cutting.Store(false)
		g.snapshotDue.Store(true)
		rs, err := g.r.host.RequestSnapshot(raftShard(g.shard), dragonboat.SnapshotOption{
			OverrideCompactionOverhead: true, CompactionOverhead: entries / 2,
		}, g.r.opts.Timeout)
		if err != nil {
			return // the truncation is requested again when the next entry is applied
		}
		select {
		case result := <-rs.AppliedC():
			if result.Completed() {
				g.snapshotDue.Store(false)
				g.count.Add(-entries)
				g.size.Add(-size)
			}
		case <-g.r.closing:
		}
	})
	if !begun {
		g.cutting.Store(false)
	}
}

// beginCut waits for any truncation in progress, since dragonboat takes one
// snapshot at a time, and then sets g.cutting. The caller must clear it.
func (g *group) beginCut(ctx context.Context) error {
	for !g.cutting.CompareAndSwap(false, true) {
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fault.From(err)
		}
	}
	return nil
}

// A replica that receives a snapshot then needs all entries written since the
// snapshot began. If those were truncated, it would need another snapshot, and
// might never catch up with a busy shard. So automatic truncation is postponed.
const (
	keepLogTicks = 100 // ticks without truncation after a snapshot is sent, plus its duration
	keepLogLimit = 16  // multiple of Options.SnapshotBytes that forces a truncation
)

// keepLog postpones automatic truncation until a while after the caller reports a snapshot sent.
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
