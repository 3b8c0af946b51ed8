package raft

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Entries that are truncated from the log stay on disk until their range is
// compacted. dragonboat can compact after each truncation, but it panics if a
// replica's request has a lower index than one that is still queued. That happens
// when a truncation keeps more entries than the previous one. So we request the
// compactions ourselves, and only once the replica's previous one has finished.

// compactInterval is how often the groups are checked for truncated entries to compact.
const compactInterval = time.Second

// compactions serializes the compactions of one replica. Its one element is the
// channel that is closed when the latest compaction has finished. Only the
// goroutine that has taken the element may request another compaction.
type compactions chan (<-chan struct{})

func newCompactions() compactions {
	none := make(chan struct{})
	close(none)
	c := make(compactions, 1)
	c <- none
	return c
}

// compact returns once the entries truncated from the log so far have been compacted.
func (g *group) compact(ctx context.Context) error {
	var latest <-chan struct{}
	select {
	case latest = <-g.compactions:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { g.compactions <- latest }()
	if err := awaitCompaction(ctx, latest); err != nil {
		return err
	}
	// This fails if the replica has stopped, or there is no new truncation to compact.
	if op, err := g.r.host.RequestCompaction(raftShard(g.shard), g.replica.Load()); err == nil {
		latest = op.ResultC()
	}
	return awaitCompaction(ctx, latest)
}

func awaitCompaction(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Log) startCompacting() {
	ctx, cancel := context.WithCancel(r.life)
	r.wg.Go(func() {
		<-r.closing
		cancel()
	})
	r.wg.Go(func() {
		for retry.Sleep(ctx, compactInterval) == nil {
			for _, g := range r.allGroups() {
				if g.held.Load() && g.compact(ctx) != nil {
					return // ctx has ended
				}
			}
		}
	})
}
