package member

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Every node has the system and shared shards, but only a few vote in them. The leader of the
// system shard chooses the others, Shard.Followers, and each group's leader moves the votes.

const (
	maxVoters = 5
	// deadVoterLooks is the number of looks for which a voter must be dead to lose its vote.
	deadVoterLooks = 60
)

// Voters returns the nodes that have a replica with a vote.
func (s *Shard) Voters() []ident.NodeID {
	return slices.DeleteFunc(slices.Clone(s.Has), func(n ident.NodeID) bool { return !s.votes(n) })
}

func (s *Shard) votes(n ident.NodeID) bool { return s.has(n) && !slices.Contains(s.NonVoting, n) }

func (s *Shard) isFollower(n ident.NodeID) bool { return slices.Contains(s.Followers, n) }

func (a *Agent) answers(n ident.NodeID) bool { return a.routes == nil || a.routes.Answers(n) }

// storeFollowers decides which nodes have no vote.
func (a *Agent) storeFollowers(ctx context.Context, nodes []Node, shards []Shard) error {
	if a.routes == nil || len(nodes) <= maxVoters {
		return nil
	}
	h := a.health(deadVoterLooks * a.interval())
	if st := (state{nodes: nodes, shards: slices.Clone(shards)}); !st.planFollowers(h) {
		return nil
	}
	var followers []ident.NodeID
	err := a.change(ctx, func(st *state) error {
		st.planFollowers(h)
		followers = st.shards[0].Followers
		return nil
	})
	if err == nil {
		a.Logger.Info("moving the votes of the system and shared shards", "without_vote", followers)
	}
	return err
}

// planFollowers chooses the same voters for both shards, and reports whether any have changed.
func (st *state) planFollowers(h health) (changed bool) {
	var both []*Shard
	for i := range st.shards {
		if s := &st.shards[i]; everywhere(st.shards, i) {
			if len(s.Has) == 0 { // the cluster is being founded
				return false
			}
			both = append(both, s)
		}
	}
	zones, inZone := zonesOf(st.nodes), make(map[string]int)
	// rank orders the nodes for the next vote, the best first.
	rank := func(n ident.NodeID) []int {
		chosen := both[0].has(n) && !both[0].isFollower(n)
		complete := !slices.ContainsFunc(both, func(s *Shard) bool { return !s.has(n) })
		usable := chosen && !h.dead(n) || complete && h.answers(n)
		leads := slices.ContainsFunc(both, func(s *Shard) bool { return s.Leader == n })
		return []int{last(!usable), last(!usable || !leads), inZone[zones[n]], last(!chosen)}
	}
	rest := slices.Clone(both[0].Wanted)
	for range min(maxVoters, len(rest)) {
		voter := slices.MinFunc(rest, func(a, b ident.NodeID) int {
			return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a, b))
		})
		rest = slices.DeleteFunc(rest, func(n ident.NodeID) bool { return n == voter })
		if zones[voter] != "" {
			inZone[zones[voter]]++
		}
	}
	slices.Sort(rest)
	for _, s := range both {
		if !slices.Equal(s.Followers, rest) {
			s.Followers, changed = rest, true
		}
		// Otherwise a dead leader would take a vote from another node as soon as it returns.
		if now := h.leader(s.ID); s.isFollower(s.Leader) && s.wants(now) && !s.isFollower(now) {
			s.Leader, changed = now, true
		}
	}
	return changed
}

// last is a rank that puts the nodes with a flaw after the others.
func last(flaw bool) int {
	if flaw {
		return 1
	}
	return 0
}

// keepVotingLeader returns the wanted leader after a new plan. In a large cluster, leading must not
// be what moves a vote, because the node that loses it may have to copy the shard again.
func (s *Shard) keepVotingLeader(planned ident.NodeID) ident.NodeID {
	if len(s.Wanted) <= maxVoters {
		return planned
	}
	for _, n := range slices.Concat([]ident.NodeID{planned, s.Leader}, s.Wanted) {
		if s.wants(n) && s.mayHave(n) && !s.isFollower(n) {
			return n
		}
	}
	return planned
}

// completeFollowers returns the nodes without a vote that have caught up with a shard that is on
// every node. One that is losing its vote keeps its data, also while it is no member.
func (s *Shard) completeFollowers(m replica.Membership) (list []ident.NodeID) {
	for _, n := range slices.Concat(s.Has, s.Ready) {
		switch id := m.Replica(n); {
		case m.Voting[id] != "", slices.Contains(list, n):
		case s.has(n) && (id != 0 || s.wants(n)),
			s.isFollower(n) && id != 0 && s.Replicas[n] == uint64(id):
			list = append(list, n)
		}
	}
	slices.Sort(list)
	return list
}

// moveVote gives or takes one vote, and reports whether it has tried to. A silent voter goes first,
// which never shrinks the number of failures that the group survives. One that responds goes only
// after its successor has a vote.
func (a *Agent) moveVote(ctx context.Context, nodes []Node, s *Shard, m replica.Membership) (
	tried bool, err error,
) {
	var silent, successors, surplus []Node
	responding := 0
	for _, n := range nodes {
		id := m.Replica(n.ID)
		votes, answers := m.Voting[id] != "", a.answers(n.ID)
		if votes && answers {
			responding++
		}
		switch {
		case !s.wants(n.ID) || !s.has(n.ID) || id == 0 || votes != s.isFollower(n.ID):
		case !votes && answers:
			successors = append(successors, n)
		case !votes, n.ID == a.Groups.Node(): // the wanted leader takes over first
		case answers:
			surplus = append(surplus, n)
		default:
			silent = append(silent, n)
		}
	}
	switch {
	case len(silent) > 0:
		return true, a.demote(ctx, nodes, s, silent[0].ID)
	case len(successors) > 0:
		_, err := a.Groups.AddReplica(ctx, s.ID, successors[0].ID, successors[0].Raft)
		return true, err
	case len(surplus) > 0 && len(m.Voting) > maxVoters && 2*(responding-1) > len(m.Voting)-1:
		return true, a.demote(ctx, nodes, s, surplus[0].ID)
	}
	return false, nil
}

// demote replaces a node's replica by one without a vote; see raft.Log.Rejoin.
func (a *Agent) demote(ctx context.Context, nodes []Node, s *Shard, n ident.NodeID) error {
	if err := a.removeReplica(ctx, s.ID, n); err != nil {
		return err
	}
	return a.add(ctx, nodes, s, n, 0)
}

// rejoiner is a Log whose replicas can give up their votes; see raft.Log.
type rejoiner interface {
	Rejoin(context.Context, ident.ShardID, replica.ReplicaID) error
}

// isDemoted reports whether the group has given a node another replica than the one that it runs.
// The log finds that out by itself for the system shard.
func (s *Shard) isDemoted(n ident.NodeID, running replica.ReplicaID) bool {
	return s.ID != ident.SystemShard && s.has(n) && running != 0 && s.Replicas[n] > uint64(running)
}

func (a *Agent) rejoin(ctx context.Context, s *Shard) error {
	groups, ok := a.Groups.(rejoiner)
	if !ok {
		return fault.New(fault.Unsupported, "this node cannot give up its vote in shard %d", s.ID)
	}
	return groups.Rejoin(ctx, s.ID, replica.ReplicaID(s.Replicas[a.Groups.Node()]))
}
