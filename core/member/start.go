package member

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// How often a start that waits looks, and tells.
const (
	startLook = 50 * time.Millisecond
	startTell = 5 * time.Second
)

// Await waits until this node has all that the system group has answered, and tells
// the logger meanwhile what it waits for.
func Await(ctx context.Context, log replica.Log, logger *slog.Logger) error {
	began := time.Now()
	told := began
	for {
		err := log.Barrier(ctx, ident.SystemShard)
		switch {
		case err == nil, log.Fresh(ident.SystemShard, time.Since(began)):
			return nil // the second: of a barrier that came late
		case ctx.Err() != nil:
			return fault.New(fault.NoQuorum, "no leader was elected for the system tables within "+
				"cluster.start_timeout; start more nodes, or increase the timeout")
		case !fault.Is(err, fault.NoQuorum) && !replica.IsElsewhere(err): // a snapshot comes
			return err
		}
		if time.Since(told) >= startTell {
			told = time.Now()
			leader, _ := log.Leader(ident.SystemShard)
			logger.Info("waiting for a majority of the system shard's replicas; a node that is new "+
				"to an existing cluster must first start with cluster.join and an empty data directory",
				"leader", leader)
		}
		_ = retry.Sleep(ctx, startLook) // the next round reports that ctx has ended
	}
}

// How long caughtUp waits, and how often it polls.
const (
	catchUpTime = time.Second
	catchUpPoll = 10 * time.Millisecond
)

// caughtUp reports whether this node has what the leaders of its shards have, or did within
// patience; and whether it hears of the leader of the system group. It asks, and waits for up
// to a second. It uses no barrier, which would earn this node a lease that writes must wait for.
func caughtUp(ctx context.Context, log replica.Log, follows []ident.ShardID,
	patience time.Duration,
) bool {
	if !slices.Contains(follows, ident.SystemShard) {
		follows = append(follows, ident.SystemShard)
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	began := time.Now()
	for _, s := range follows {
		log.Fresh(s, 0) // asks all leaders at once
	}
	for _, s := range follows {
		for !log.Fresh(s, patience+time.Since(began)) {
			if retry.Sleep(ctx, catchUpPoll) != nil {
				return false
			}
		}
	}
	return true
}
