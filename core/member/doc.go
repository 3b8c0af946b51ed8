// Package member keeps which nodes belong to a cluster and which of them have which
// shards: as documents of the system tables, which statements change, and by an
// Agent on each node, which has the groups come to be as the documents say.
//
// A replica moves in the order add, catch up, remove, so that a group never has
// fewer who keep its rows than before. Whoever leads a group adds and removes its
// members; whoever is added starts its replica and says when that has caught up. Each
// step follows from the documents and from what the group says of itself, so one that
// was interrupted is done again.
//
// A Book is safe for concurrent use. An Agent's owner runs Serve, which waits for the
// goroutines that copy files.
package member

import (
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/placement"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// State is where a node is in its life as a member.
type State string

// The states of a node.
const (
	Present State = "member"
	Leaving State = "leaving" // its replicas move to others
	Gone    State = "gone"    // its number is never used again
)

// Node is a member of the cluster as it is stored. Fields are only added.
type Node struct {
	ID       ident.NodeID `json:"node"`
	Raft     string       `json:"raft"` // host:port of the log
	API      string       `json:"api"`  // host:port of the requests of nodes
	State    State        `json:"state"`
	Replaces ident.NodeID `json:"replaces,omitempty"`
	Since    time.Time    `json:"since"` // of the state
	// Zone is the cluster.zone that the node last reported.
	Zone string `json:"zone,omitempty"`
	// Lost is set by CLUSTER RECOVER. The node's data directory can never return.
	Lost bool `json:"lost,omitempty"`
}

// Shard is where a shard is and is to be, as it is stored. Fields are only added.
type Shard struct {
	ID     ident.ShardID  `json:"shard"`
	Wanted []ident.NodeID `json:"wanted"`
	Leader ident.NodeID   `json:"leader"` // that is wanted
	// Has are the nodes with a complete replica, as the group's leader last saw. All of them vote,
	// except for NonVoting.
	Has       []ident.NodeID `json:"has,omitempty"`
	NonVoting []ident.NodeID `json:"non_voting,omitempty"`
	// Followers are the wanted nodes that are to have no vote. Only the system and shared shards
	// have any.
	Followers []ident.NodeID `json:"followers,omitempty"`
	// Replicas are the numbers under which the group took up nodes that are to catch
	// up, and Ready those of the nodes that have.
	Replicas map[ident.NodeID]uint64 `json:"replicas,omitempty"`
	Ready    []ident.NodeID          `json:"ready,omitempty"`
	// Unconfirmed is set from a new replica's vote until the replicas have confirmed their files.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Recoveries counts the shard's recoveries. While one runs, RecoverOn is its node, and
	// RecoverEmpty is true if it starts without data.
	Recoveries   uint16       `json:"recoveries,omitempty"`
	RecoverOn    ident.NodeID `json:"recover_on,omitempty"`
	RecoverEmpty bool         `json:"recover_empty,omitempty"`
	// Founders are the first members of a shard that a split has added.
	Founders []ident.NodeID `json:"founders,omitempty"`
	// Unrepaired is set after a recovery until the lists of groups have been repaired with all shards.
	Unrepaired bool `json:"unrepaired,omitempty"`
	// Pinned is the leader that an operator chose. While it is the wanted one, load does not move it.
	Pinned ident.NodeID `json:"pinned,omitempty"`

	added bool // by a split
}

func (s *Shard) wants(n ident.NodeID) bool { return slices.Contains(s.Wanted, n) }
func (s *Shard) has(n ident.NodeID) bool   { return slices.Contains(s.Has, n) }

// mayHave is like has, but also true in a new cluster until the shard's voters are recorded.
func (s *Shard) mayHave(n ident.NodeID) bool { return len(s.Has) == 0 || s.has(n) }

// left reports whether the replica that a node still has, 0 for none, is no member of the
// group any more, as its leader has seen. The node may be wanted again since, and have
// been given another one. A node that is ready may already have a vote that Has lacks.
func (s *Shard) left(n ident.NodeID, id replica.ReplicaID) bool {
	if id == 0 || s.ID == ident.SystemShard || len(s.Has) == 0 || s.has(n) {
		return false
	}
	return s.Replicas[n] != uint64(id) || !s.wants(n) && !slices.Contains(s.Ready, n)
}

// awaitsSuccessor reports whether a node that took over the address of old still lacks the shard.
// In that case old has left the group before its successor joined.
func (s *Shard) awaitsSuccessor(old Node, nodes []Node) bool {
	return slices.ContainsFunc(nodes, func(n Node) bool {
		return strings.EqualFold(n.Raft, old.Raft) && s.wants(n.ID) && !s.has(n.ID)
	})
}

// replan gives shards the places that a plan has for the nodes that stay.
func replan(nodes []Node, shards []Shard, replicas int) {
	var stay []ident.NodeID
	for _, n := range nodes {
		if n.State == Present {
			stay = append(stay, n.ID)
		}
	}
	for i, p := range zonesOf(nodes).Plan(stay, replicas, wantedPlacement(shards)) {
		if shards[i].Wanted = p.Replicas; p.Everywhere {
			p.Leader = shards[i].keepVotingLeader(p.Leader)
		}
		shards[i].Leader = p.Leader
	}
}

func wantedPlacement(shards []Shard) []placement.Shard {
	list := make([]placement.Shard, len(shards))
	for i, s := range shards {
		list[i] = placement.Shard{
			ID: s.ID, Everywhere: everywhere(shards, i), Replicas: s.Wanted, Leader: s.Leader,
		}
	}
	return list
}

// everywhere reports whether all nodes have shards[i]. That is true of the system shard, and of the
// shared one, which is the last that no split has added.
func everywhere(shards []Shard, i int) bool {
	return i == 0 || !shards[i].added && (i == len(shards)-1 || shards[i+1].added)
}

func zonesOf(nodes []Node) placement.Zones {
	zones := make(placement.Zones)
	for _, n := range nodes {
		zones[n.ID] = n.Zone
	}
	return zones
}
