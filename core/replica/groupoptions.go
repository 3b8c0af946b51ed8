package replica

import (
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// GroupOptions configure raft.Log, the log of a cluster node.
type GroupOptions struct {
	Node ident.NodeID
	// Cluster is the cluster's id, from 0 to 2^63-1. Other clusters' messages are dropped.
	Cluster uint64
	// Advertise is the host:port to which other nodes send Raft messages. Listen is
	// the address to bind; "" means Advertise.
	Listen, Advertise string
	Dir               string // directory of the Raft log; created if missing
	TLS               GroupTLS
	// RTT is the tick in which elections, heartbeats and leases are timed. A leader
	// that is silent for 8 to 16 ticks is replaced. 0 means 100 ms.
	RTT time.Duration
	// Timeout bounds each of these: a command's wait to be proposed, its wait to be applied on this
	// node, and a barrier. 0 means 5 s. A large command gets another Timeout for each 16 MiB.
	Timeout time.Duration
	// Groups are the groups that this node founds at its first start. All founders must
	// list the same members. Existing replicas restart whether or not they are listed.
	Groups map[ident.ShardID]Members
	// EntryCommands and EntryBytes are the limits at which a Raft entry takes no
	// more commands; 0 means 1024 and 1 MiB. A larger command is never split.
	EntryCommands, EntryBytes int
	// Queue bounds the commands of a group that wait to be proposed; 0 means 1024.
	Queue int
	// SnapshotEntries and SnapshotBytes bound the growth of a group's Raft log
	// before it is truncated; 0 means 65,536 and 64 MiB. Up to half of that is
	// kept, so that replicas that were briefly offline need no snapshot.
	SnapshotEntries uint64
	SnapshotBytes   int64

	// NoReadLeases turns off read leases, so each consistent read needs a Raft ReadIndex round.
	NoReadLeases bool

	// Alone declares that the other nodes are permanently lost. Their votes are simulated, so this
	// node leads every group in which it has a vote, without using the network. The node must never
	// meet the others again. See raft.Log.Finish.
	Alone bool

	// Publish receives each shard's row changes once they are visible. It must not block.
	Publish func(s ident.ShardID, applied clock.Seq, changes []live.Change)
	// Applied is called with the commands of each entry, whichever node proposed it,
	// in log order. It runs once they are visible, before Publish, and must not block.
	Applied func(s ident.ShardID, cs []*command.Command, outs []apply.Outcome)
	// OnLeader is called when a shard's leader changes; node is 0 if there is no
	// known leader. Of several changes in quick succession, it may get only the last.
	OnLeader func(s ident.ShardID, node ident.NodeID, term uint64)
	// OnInstalled is called after a snapshot from another node has replaced a shard's data.
	OnInstalled func(s ident.ShardID)
	// OnLost is called when a shard becomes unreadable on this node, before its
	// data is deleted or replaced. It must not block.
	OnLost func(s ident.ShardID)
	// Disk is the disk of Dir. It gets the log's failures and stalls, and frees space for it. If it
	// is nil, a full disk fails the log.
	Disk *store.Disk
	// OnFailed is called once if the node can no longer apply the log. The process should exit.
	OnFailed func(error)
	// OnLostEntries is called before OnFailed if the log lacks entries that it had acknowledged.
	OnLostEntries func()
	// Rejected returns an error once the node must neither vote nor accept entries.
	Rejected func() error
	// Lost reports whether the messages of a node must be dropped. Recovery returns the state of a
	// shard's latest recovery. Both are called for every message.
	Lost     func(ident.NodeID) bool
	Recovery func(ident.ShardID) Recovery
	// Stalled, if not nil, reports whether this node's replica has long been out of contact with a
	// leader that other nodes can reach. Log.Barrier then fails at once. Stalled must not block.
	Stalled func(ident.ShardID) bool
	Logger  *slog.Logger

	// FromSnapshot is set if all nodes may have been restored from older copies of
	// their disks. Each shard then skips the seqs that it may have assigned since.
	FromSnapshot bool
	// Again is the wait before an unapplied entry is proposed again; 0 means 1 s.
	Again time.Duration
}

// Members maps the nodes that have a replica of a group to their Raft addresses.
type Members map[ident.NodeID]string

// GroupTLS configures mutual TLS between nodes. The zero value disables TLS, for tests.
type GroupTLS struct {
	Server *tls.Config
	Client func(host string) *tls.Config // returns the configuration for dialing host
}
