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
)

// GroupOptions configure the log of a node of a cluster.
type GroupOptions struct {
	Node ident.NodeID
	// Cluster tells clusters apart: nodes of another one are not listened to. Below
	// 2^63; 0 is a cluster too.
	Cluster uint64
	// Listen is the address, host:port, that the node takes Raft messages at, ""
	// for Advertise, which is the one that other nodes send them to.
	Listen, Advertise string
	Dir               string // of the Raft log; made when it is missing
	TLS               GroupTLS
	// RTT is the unit of elections and heartbeats: a leader that is not heard of for
	// 8 to 16 of it is replaced. 0 means 100 ms.
	RTT time.Duration
	// Timeout bounds how long a command waits to be proposed, how long it may then
	// take until it is applied here, and a barrier. 0 means 5 s. A large command
	// may take as long again for each 16 MiB.
	Timeout time.Duration
	// Groups are those that this node has a replica of from the first start on, with
	// the same members on all of them. Replicas that were started before are started
	// again whatever it says.
	Groups map[ident.ShardID]Members
	// EntryCommands and EntryBytes bound an entry; 0 means 1024 and 1 MiB. A command
	// that is larger is an entry by itself.
	EntryCommands, EntryBytes int
	// Queue bounds the commands of a group that wait; 0 means 1024.
	Queue int
	// SnapshotEntries and SnapshotBytes bound what the Raft log of a group grows by
	// before it is cut; 0 means 65,536 and 64 MiB. Up to half of that is kept then,
	// for replicas that were away.
	SnapshotEntries uint64
	SnapshotBytes   int64

	// NoReadLeases makes every barrier ask the group, and grants no leases to other nodes.
	NoReadLeases bool

	// Alone says that the other nodes are lost for good: a stand-in votes for them, so
	// that this node leads all groups that it has a vote in. Nobody is listened to, and
	// nothing is sent. See raft.Log.Finish. The node must not meet the others again after it.
	Alone bool

	// Publish is as in Options.
	Publish func(s ident.ShardID, applied clock.Seq, changes []live.Change)
	// Applied is told, before Publish, of the commands of a shard that a batch has
	// applied and made visible, from all nodes, in their order. It must not block.
	Applied func(s ident.ShardID, cs []*command.Command, outs []apply.Outcome)
	// OnLeader is told when another node leads a shard, 0 for none that is known.
	// Of several changes at a time it may be told the last one only.
	OnLeader func(s ident.ShardID, node ident.NodeID, term uint64)
	// OnInstalled is told when all that this node has of a shard was replaced by a
	// snapshot of another one.
	OnInstalled func(s ident.ShardID)
	// OnLost is told that readers are turned away from a shard, before what this node
	// has of it is removed or replaced. It must not block.
	OnLost func(s ident.ShardID)
	// OnFailed is told, once, that the store takes no more writes. The node can't go
	// on; the process is to end.
	OnFailed func(error)
	// OnLostEntries is called before OnFailed if the log lacks entries that it had acknowledged.
	OnLostEntries func()
	// Rejected returns an error once the node must neither vote nor accept entries.
	Rejected func() error
	// Lost reports whether the messages of a node must be dropped. Recovery returns the state of a
	// shard's latest recovery. Both are called for every message.
	Lost     func(ident.NodeID) bool
	Recovery func(ident.ShardID) Recovery
	// Stalled, if not nil, reports whether this node's replica has long been without a leader that
	// others have. A barrier then fails without waiting for Timeout. It must not block.
	Stalled func(ident.ShardID) bool
	Logger  *slog.Logger

	// FromSnapshot is set if all nodes may have gone back to older copies of their data.
	FromSnapshot bool
	// Again is after how long an entry without an answer is proposed again; 0 means 1 s.
	Again time.Duration
}

// Members of a group: the nodes that have a replica, with their addresses.
type Members map[ident.NodeID]string

// GroupTLS is mutual TLS between nodes; zero for none, which is for tests.
type GroupTLS struct {
	Server *tls.Config
	Client func(host string) *tls.Config // for a connection to the node at a host
}
