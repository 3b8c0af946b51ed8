package member

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Leaders are spread by the rate of requests for their shards. That rate is counted where requests
// arrive, so it does not depend on who leads, and a move can't cause the next one.
//
// A move must be justified by each of the last balanceSamples samples: the node is overloaded, and
// the other one ends up below that load by a margin. So a burst moves nothing, the same loads never
// move a leader back, and a single hot shard stays where it is while its node's other leaders
// leave. See docs/adr/0075-hints-and-load.md.
const (
	balanceLooks   = 10 // between two samples
	balanceSamples = 6
	// minOverload is the requests per second below which a node is never overloaded.
	minOverload = 50

	// These are multiples of the mean load of the nodes.
	overloadFactor = 1.2
	marginFactor   = 0.1
	minShardFactor = 0.01 // a shard with less load is not worth a move
)

// leaderBalancer has the recent loads, from a time without changes of members or leaders.
type leaderBalancer struct {
	looks   int
	samples []map[ident.ShardID]float64 // requests per second; the latest is last
}

// leaderMove is a change of a shard's wanted leader.
type leaderMove struct {
	shard    ident.ShardID
	from, to ident.NodeID
}

// balanceLeaders takes leaders from overloaded nodes, if this node leads the system shard. It moves
// no replicas, so they stay in their zones.
func (a *Agent) balanceLeaders(ctx context.Context, nodes []Node, shards []Shard) error {
	b := &a.balancer
	if b.looks++; a.routes == nil || b.looks%balanceLooks != 0 {
		return nil
	}
	if !a.leads(ident.SystemShard) || !a.isSettled(nodes, shards) {
		b.samples = nil
		return nil
	}
	b.addSample(a.routes.Loads())
	moves := b.plan(nodes, shards)
	if len(moves) == 0 {
		return nil
	}
	err := a.change(ctx, func(st *state) error {
		moves = b.plan(st.nodes, st.shards) // an operator may have changed them
		for _, m := range moves {
			at := slices.IndexFunc(st.shards, func(s Shard) bool { return s.ID == m.shard })
			st.shards[at].Leader, st.shards[at].Pinned = m.to, 0
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, m := range moves {
		a.Logger.Info("moving the leader of a shard to a node with less load",
			"shard", m.shard, "from", m.from, "node", m.to)
	}
	return nil
}

// isSettled reports whether all members respond, and all shards have their wanted replicas and
// leaders.
func (a *Agent) isSettled(nodes []Node, shards []Shard) bool {
	return !slices.ContainsFunc(nodes, func(n Node) bool {
		return n.State != Gone && !a.routes.Answers(n.ID)
	}) && !slices.ContainsFunc(shards, func(s Shard) bool {
		leader, _ := a.routes.Leader(s.ID)
		return leader != s.Leader || !s.isSettled()
	})
}

func (b *leaderBalancer) addSample(loads map[ident.ShardID]float64) {
	if b.samples = append(b.samples, loads); len(b.samples) > balanceSamples {
		b.samples = slices.Delete(b.samples, 0, 1)
	}
}

// nodeLoads is one sample, summed up by the wanted leaders.
type nodeLoads struct {
	ofShard map[ident.ShardID]float64
	ofNode  map[ident.NodeID]float64
	mean    float64
}

// plan returns at most one move for each node.
func (b *leaderBalancer) plan(nodes []Node, shards []Shard) (moves []leaderMove) {
	if len(b.samples) < balanceSamples {
		return nil
	}
	members := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.State != Present })
	samples := make([]nodeLoads, len(b.samples))
	for i, loads := range b.samples {
		l := nodeLoads{ofShard: loads, ofNode: make(map[ident.NodeID]float64)}
		for _, s := range shards {
			l.ofNode[s.Leader] += loads[s.ID]
			l.mean += loads[s.ID] / float64(len(members))
		}
		samples[i] = l
	}
	for _, n := range members {
		m, ok := bestLeaderMove(n.ID, shards, samples)
		if !ok {
			continue
		}
		moves = append(moves, m)
		for _, l := range samples {
			l.ofNode[m.from] -= l.ofShard[m.shard]
			l.ofNode[m.to] += l.ofShard[m.shard]
		}
	}
	return moves
}

// bestLeaderMove returns the justified move from a node that leaves the busier of the two nodes
// with the least load.
func bestLeaderMove(from ident.NodeID, shards []Shard, samples []nodeLoads) (
	best leaderMove, found bool,
) {
	var least float64
	for _, s := range shards {
		if s.Leader != from || s.Pinned == from {
			continue
		}
		for _, to := range s.Wanted {
			m := leaderMove{s.ID, from, to}
			if peak, ok := m.evaluate(samples); ok && !s.isFollower(to) && (!found || peak < least) {
				best, least, found = m, peak, true
			}
		}
	}
	return best, found
}

// evaluate reports whether all samples justify the move. peak is the load of the busier of its two
// nodes afterwards, summed over the samples.
func (m leaderMove) evaluate(samples []nodeLoads) (peak float64, ok bool) {
	for _, l := range samples {
		moved, from, to := l.ofShard[m.shard], l.ofNode[m.from], l.ofNode[m.to]
		if from < minOverload || from <= overloadFactor*l.mean || moved < minShardFactor*l.mean ||
			to+moved > from-marginFactor*l.mean {
			return 0, false
		}
		peak += max(from-moved, to+moved)
	}
	return peak, true
}
