package replica

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Barrier implements Log. On a single node, every acknowledged write is already visible.
func (l *Local) Barrier(context.Context, ...ident.ShardID) error { return nil }

// Fresh implements Log. A single node is never stale.
func (l *Local) Fresh(ident.ShardID, time.Duration) bool { return true }

// Holds implements Log. A single node holds every shard.
func (l *Local) Holds(ident.ShardID) bool { return true }

// Leader implements Log. A single node leads every shard, always in term 1.
func (l *Local) Leader(ident.ShardID) (ident.NodeID, uint64) { return ident.SingleNode, 1 }

// Node implements Log.
func (l *Local) Node() ident.NodeID { return ident.SingleNode }

// Await implements Log.
func (l *Local) Await(ctx context.Context, s ident.ShardID, seq clock.Seq) error {
	return l.audience.Await(ctx, l.machine, s, seq, l.closing)
}

// Changes implements Log.
func (l *Local) Changes(s ident.ShardID) uint64 { return l.audience.Changes(s) }
