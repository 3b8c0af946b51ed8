package flush

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// With Policy.IdleTime, an automatic flush moves only rows that nobody has written or read for that
// long. A write then makes no owner due, so the journal is of no use. The shard is scanned once in
// a period instead, and the flushes in between only update the checkpoint.
//
// The period counts only the time in which the node has been flushing the shard, so a server that
// was off for a week does not take all rows for idle. Each node records the reads that it serves,
// and the leader collects them before a scan. It waits one more period for a node that is away.

const (
	// remoteIdleDivisor shortens the idle time for a remote storage. Rows that go there free the
	// disk, while local files save only about a tenth of it.
	remoteIdleDivisor = 7
	// minWatchedGap is the least time between two flushes that counts as an absence of the node.
	minWatchedGap = 2 * maxIdleWait
)

// usage reports whether an owner's row, written at seq, is in use.
type usage func(owner ident.UserID, seq clock.Seq) bool

// usage returns nil if the flush takes rows regardless of their use.
func (f *shardFlush) usage() usage {
	if f.rule.IdleTime == 0 {
		return nil
	}
	since := f.now.Add(-f.rule.IdleTime)
	recent, reads := clock.SeqAt(since), f.Tier.RowUse()
	return func(owner ident.UserID, seq clock.Seq) bool {
		return seq >= recent || reads.ReadSince(f.part.Name, owner, seq, since)
	}
}

// shortOfRoom reports whether this node's disk is so full that even a small gain is worth having.
// That is when under a fifth of it is free, unless the store is small beside the free space.
func (f *Flusher) shortOfRoom() (bool, error) {
	disk := f.Wiring.Disk
	if disk == nil || disk.Free() >= disk.Total()/5 {
		return false, nil
	}
	size, err := f.DB.Size()
	return disk.Free() < 4*size, err
}

// flushIdle flushes the idle rows, once the node has watched the shard for another period.
func (f *shardFlush) flushIdle(ctx context.Context) error {
	v := f.DB.View()
	last, err := f.loadCheckpoint(v)
	total, errCount := table.Table{Part: f.part}.Count(v)
	v.Release()
	if err = cmp.Or(err, errCount); err != nil {
		return err
	}
	f.next = checkpoint{Format: checkpointFormat, Rule: f.rule, Time: f.now}
	longestGap := max(minWatchedGap, 2*f.Policy.Interval)
	if !f.Policy.Times.IsZero() {
		longestGap = max(longestGap, f.Policy.Times.Next(f.Policy.Times.Next(f.now)).Sub(f.now))
	}
	switch gap := f.now.Sub(last.Time); {
	case last.Rule != f.rule || gap < 0:
	case gap <= longestGap:
		f.next.Watched = last.Watched + gap
	case gap <= f.rule.IdleTime: // the reads before the gap still count
		f.next.Watched = last.Watched
	}
	period := Policy{IdleTime: f.rule.IdleTime, MaxAge: f.Policy.MaxAge}.scanPeriod()
	if f.next.Watched >= period && (f.collectReads(ctx) || f.next.Watched >= 2*period) {
		if err := f.flushAll(ctx); err != nil {
			return err
		}
		f.next.Watched = 0
	}
	f.report(job.Done{Walked: max(total-f.written, 0)})
	return f.saveCheckpoint()
}

// collectReads adds the reads of the other nodes, and reports whether all have answered.
func (f *shardFlush) collectReads(ctx context.Context) bool {
	collect := f.Wiring.CollectReads
	return collect == nil || collect(ctx, f.part.Name, f.now.Add(-f.rule.IdleTime))
}
