// Package replica defines Log, the only path by which data changes. A Log orders
// commands, makes them durable and applies them. Local is the Log of a single node,
// and raft.Log that of a cluster; callers work with either.
//
// The package also has the code that both share: Coordinator commits cross-shard
// transactions, and the functions Propose and ProposeAll retry commands that such a
// transaction blocks. See core/route/write.go for the whole path of a write.
package replica

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// Log orders commands, makes them durable and applies them to the store.
type Log interface {
	// Propose returns once c is applied, visible to readers and, with sync
	// durability, on stable storage; or once the shard has refused c, with the
	// reason in Outcome.Err. It blocks while the log's queue is full.
	//
	// If ctx ends while c is still queued, c is withdrawn. Later than that, Propose
	// ignores ctx and waits for the outcome, so cancellation never leaves a write
	// in doubt. In a cluster, a NO_QUORUM error can: c may still commit.
	Propose(ctx context.Context, c *command.Command) (apply.Outcome, error)
	// ProposeAll is Propose for commands that commit atomically, at most one per shard.
	// The outcomes are in the order of cs. If one command is refused, none is applied.
	// Neither method retries a Locked outcome; the functions Propose and ProposeAll do.
	ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error)
	// Await waits until this node's readers see shard s up to seq. It fails if ctx ends first.
	Await(ctx context.Context, s ident.ShardID, seq clock.Seq) error
	// Changes returns a counter that grows as soon as changed rows of shard s become visible. Rows
	// that were read after a call are up to date for as long as it returns the same number.
	Changes(s ident.ShardID) uint64
	// Barrier waits until readers on this node see every write to the shards that
	// any node acknowledged before the call. It fails with NO_QUORUM if it can't
	// confirm that in time, and with Elsewhere for a shard that has no replica here.
	Barrier(ctx context.Context, shards ...ident.ShardID) error
	// Fresh reports, without blocking, whether this node's data of s is at most age old.
	Fresh(s ident.ShardID, age time.Duration) bool
	// Holds reports whether this node has a replica of shard s that is ready for reads.
	Holds(s ident.ShardID) bool
	// Leader returns a shard's leader and term, as last known to this node. node is
	// 0 if the leader is unknown, or the shard has no replica here.
	Leader(s ident.ShardID) (node ident.NodeID, term uint64)
	// Node returns this node's id.
	Node() ident.NodeID
	// Close refuses further commands, finishes those that are queued and
	// returns when all is durable.
	Close() error
}

// Leads reports whether this node leads shard s, according to log.Leader.
func Leads(log Log, s ident.ShardID) bool {
	node, _ := log.Leader(s)
	return node == log.Node()
}
