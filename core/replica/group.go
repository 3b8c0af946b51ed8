package replica

import (
	"crypto/sha256"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// What is told of the groups of a cluster, where each shard has replicas on some nodes;
// package raft has their log.

// ReplicaID names a replica of a group: the node in the lower 16 bits, above them how
// often the node had been a member of the group before. A group never takes back a
// replica that was removed, but it takes the node under the next number. The bits above
// the lower 32 count the shard's recoveries.
type ReplicaID uint64

// FirstReplica is the replica of a node that was no member before.
func FirstReplica(n ident.NodeID) ReplicaID { return ReplicaID(n) }

// Node returns the node of a replica.
func (i ReplicaID) Node() ident.NodeID { return ident.NodeID(i & 0xFFFF) }

func (i ReplicaID) next() ReplicaID { return i + 1<<16 }

// String implements fmt.Stringer.
func (i ReplicaID) String() string { return fmt.Sprintf("%d.%d", i.Node(), uint64(i)>>16) }

// Membership is who has a replica of a group, with the addresses.
type Membership struct {
	Voting, NonVoting map[ReplicaID]string
	Removed           map[ReplicaID]bool
}

// Replica returns the replica of a node, 0 for none.
func (m Membership) Replica(n ident.NodeID) ReplicaID {
	for _, list := range []map[ReplicaID]string{m.Voting, m.NonVoting} {
		for id := range list {
			if id.Node() == n {
				return id
			}
		}
	}
	return 0
}

// Next returns the replica that a node gets when it becomes a member.
func (m Membership) Next(n ident.NodeID) ReplicaID {
	id := FirstReplica(n)
	for old := range m.Removed {
		if old.Node() == n && old >= id {
			id = old.next()
		}
	}
	return id
}

// Recovery is the state of the latest CLUSTER RECOVER of a shard. It is zero if there was none.
type Recovery struct {
	Count uint16       // of the shard's recoveries, including this one
	Node  ident.NodeID // on which it runs; 0 once it has finished
	Empty bool         // the node starts a new group instead of using its replica
}

// ReplicaState describes a node's replica of a shard, for choosing the one to recover from.
type ReplicaState struct {
	Votes  bool         `json:"votes"`  // the replica is complete and has a vote
	Leader ident.NodeID `json:"leader"` // 0 for none
	Term   uint64       `json:"term"`   // of the last entry of its log
	Index  uint64       `json:"index"`  // likewise
	Seq    clock.Seq    `json:"seq"`    // the last that it has applied
}

// GroupFigures are of one group, as this node sees it.
type GroupFigures struct {
	Replica  ReplicaID // 0 when this node has none
	Leader   ident.NodeID
	Term     uint64
	Applied  uint64 // index of the log
	Entries  uint64 // that the log has
	Behind   uint64 // of them, those that are not applied here
	LogBytes int64  // of those that were applied since the log was cut or the node started
	Reads    bool   // readers may read it
}

// Totals are figures of all groups together, as this node sees them.
type Totals struct {
	Held, Led  int // shards with a replica here that can be read, and that this node leads
	Leaderless int // shards with a replica here that no node leads
	Behind     uint64

	Proposals int64 // commands that were proposed here
	NoQuorum  int64 // commands and reads that found no majority in time
	Sent      int64 // snapshots of shards that went to other nodes
	Installed int64 // and that came from them
}

// Cut is what became of the log of a shard's replica.
type Cut struct {
	Index   uint64 // up to which the log has been applied and could be cut
	Removed uint64 // entries
}

// Digest is what replicas are compared by: the hash of rows, and how many keys there
// were, tombstones among them.
type Digest struct {
	Hash [sha256.Size]byte
	Keys int64
}
