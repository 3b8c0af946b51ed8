// Package replica carries commands to the state machine: a Log takes a
// command, makes it durable and applies it. Handlers don't know which Log they
// have; Local is the one of a single node, raft.Log that of a cluster.
package replica

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// Log is the one way to change data.
type Log interface {
	// Propose returns once c is applied and, with sync durability, on stable
	// storage and visible to readers; or once it is refused, which Outcome.Err
	// tells. It blocks while the log's queue is full. When ctx ends while c is
	// still queued it is withdrawn; once its batch has begun Propose waits for
	// the outcome, so that an answer never leaves it open whether a write
	// happened.
	Propose(ctx context.Context, c *command.Command) (apply.Outcome, error)
	// ProposeAll is Propose for commands that happen together or not at all,
	// one a shard. The outcomes stand in their order; when one is refused, so
	// are all. One that is Locked met a transaction over several shards that is in the
	// middle: the package's Propose and ProposeAll try again.
	ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error)
	// Await returns once readers see all that shard s has applied up to seq. When
	// ctx ends before, it returns its error.
	Await(ctx context.Context, s ident.ShardID, seq clock.Seq) error
	// Changes returns a number that grows as soon as a view shows changed rows of a shard. Rows
	// that were read after a call are up to date for as long as it returns the same number.
	Changes(s ident.ShardID) uint64
	// Barrier returns once readers on this node see all that was answered, by
	// whatever node, before the call on the shards. It fails with NO_QUORUM when
	// that can't be known within a bound, and with Elsewhere for a shard that has no
	// replica here.
	Barrier(ctx context.Context, shards ...ident.ShardID) error
	// Fresh reports whether what readers on this node see of a shard is at most age
	// old. It does not block.
	Fresh(s ident.ShardID, age time.Duration) bool
	// Holds reports whether readers on this node see shard s.
	Holds(s ident.ShardID) bool
	// Leader returns the node that leads a shard and the term of that, as far as
	// this node knows; 0 for unknown, as of a shard without a replica here.
	Leader(s ident.ShardID) (node ident.NodeID, term uint64)
	// Node is this node.
	Node() ident.NodeID
	// Close refuses further commands, finishes those that are queued and
	// returns when all is durable.
	Close() error
}

// Leads reports whether the node of a log leads a shard, as far as it knows.
func Leads(log Log, s ident.ShardID) bool {
	node, _ := log.Leader(s)
	return node == log.Node()
}
