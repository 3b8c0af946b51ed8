package replica

import (
	"crypto/sha256"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// The types in this file describe a cluster's Raft groups. They are declared here
// so that their users need not import package raft.

// ReplicaID identifies a replica within a Raft group. Bits 0-15 are the node, bits 16-31
// count the node's earlier memberships, and the higher bits count the shard's recoveries.
// A group never readmits a removed replica, so a returning node gets a new id.
type ReplicaID uint64

// FirstReplica returns the replica id of a node that joins a group for the first time.
func FirstReplica(n ident.NodeID) ReplicaID { return ReplicaID(n) }

// Node returns the node of a replica.
func (i ReplicaID) Node() ident.NodeID { return ident.NodeID(i & 0xFFFF) }

func (i ReplicaID) next() ReplicaID { return i + 1<<16 }

// String implements fmt.Stringer.
func (i ReplicaID) String() string { return fmt.Sprintf("%d.%d", i.Node(), uint64(i)>>16) }

// Membership lists a group's replicas with their addresses, and the ids of removed ones.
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

// Next returns the replica id that node n gets when it joins, which is above its removed ones.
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
	Count uint16       // number of the shard's recoveries, including this one
	Node  ident.NodeID // the node that runs the recovery; 0 once it has finished
	Empty bool         // the recovering node starts an empty group, discarding its replica
}

// ReplicaState describes a node's replica of a shard, for choosing the one to recover from.
type ReplicaState struct {
	Votes  bool         `json:"votes"`  // the replica is complete and has a vote
	Leader ident.NodeID `json:"leader"` // the leader that the replica knows; 0 for none
	Term   uint64       `json:"term"`   // term of the last entry in the replica's log
	Index  uint64       `json:"index"`  // index of the last entry in the replica's log
	Seq    clock.Seq    `json:"seq"`    // last seq that the replica has applied
}

// GroupFigures are the metrics of one Raft group, as this node sees it.
type GroupFigures struct {
	Replica  ReplicaID // id of this node's replica; 0 if it has none
	Leader   ident.NodeID
	Term     uint64
	Applied  uint64 // last applied Raft index
	Entries  uint64 // entries in this node's log
	Behind   uint64 // entries in the log that are not applied yet
	LogBytes int64  // bytes applied since the last truncation or the node's start
	Reads    bool   // the replica is ready for reads
}

// Totals are the metrics of all Raft groups together, as this node sees them.
type Totals struct {
	Held, Led  int    // shards that are readable on this node, and shards that it leads
	Leaderless int    // shards with a replica here and no known leader
	Behind     uint64 // log entries that are not applied yet

	Proposals int64 // commands that were proposed here
	NoQuorum  int64 // commands and reads that found no majority in time
	Sent      int64 // snapshots sent to other nodes
	Installed int64 // snapshots received from other nodes and installed
}

// Cut is the result of truncating a replica's Raft log.
type Cut struct {
	Index   uint64 // applied Raft index at the time of the truncation
	Removed uint64 // number of entries removed
}

// Digest is a hash of a replica's rows, to compare replicas. Keys counts them, with tombstones.
type Digest struct {
	Hash [sha256.Size]byte
	Keys int64
}
