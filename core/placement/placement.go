// Package placement decides which nodes of a cluster have which shards, and which of
// them is to lead each. It is a pure function of what there is.
package placement

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Shard is where a shard is, or is to be.
type Shard struct {
	ID ident.ShardID
	// Everywhere asks for a replica on each node: of the system tables and of shared
	// ones.
	Everywhere bool
	Replicas   []ident.NodeID // sorted
	Leader     ident.NodeID   // one of them; 0 for none
}

// Plan places shards on nodes, each on as many as replicas says or on all when there
// are fewer. What can stay where it is stays: replicas move only from nodes that
// are none of these, or that have two more than another; the same holds of leaders.
// The answer is the same for the same input, in the order of shards.
func Plan(nodes []ident.NodeID, replicas int, shards []Shard) []Shard {
	return Zones(nil).Plan(nodes, replicas, shards)
}

// Zones has the zone of each node. A node with the zone "" shares it with no other node.
type Zones map[ident.NodeID]string

// Plan is the function Plan, but it also spreads each shard's replicas evenly over the zones. That
// comes before an even load.
func (z Zones) Plan(nodes []ident.NodeID, replicas int, shards []Shard) []Shard {
	p := &plan{nodes: slices.Sorted(slices.Values(nodes)), zones: z, out: make([]Shard, len(shards))}
	if len(p.nodes) == 0 {
		return slices.Clone(shards)
	}
	p.replicas = min(max(replicas, 1), len(p.nodes))
	for i, s := range shards {
		s.Replicas = slices.DeleteFunc(slices.Clone(s.Replicas), func(n ident.NodeID) bool {
			return !slices.Contains(p.nodes, n)
		})
		if s.Everywhere {
			s.Replicas = slices.Clone(p.nodes)
		}
		p.out[i] = s
	}
	p.fill()
	p.level()
	p.lead()
	for i := range p.out {
		slices.Sort(p.out[i].Replicas)
	}
	return p.out
}

// Pick returns the best of some nodes for one more replica beside others, given the placement of
// all shards. It returns false if all of the nodes are among the others.
func (z Zones) Pick(nodes, others []ident.NodeID, shards []Shard) (ident.NodeID, bool) {
	p := &plan{nodes: slices.Sorted(slices.Values(nodes)), zones: z, out: shards}
	return p.pick(others, p.loads())
}

// sharing counts the other replicas that are in the zone of node n.
func (z Zones) sharing(n ident.NodeID, replicas []ident.NodeID) (count int) {
	for _, other := range replicas {
		if other != n && z[n] != "" && z[other] == z[n] {
			count++
		}
	}
	return count
}

type plan struct {
	nodes    []ident.NodeID
	zones    Zones
	replicas int
	out      []Shard
}

// loads counts the replicas of each node, of shards that are not everywhere.
func (p *plan) loads() map[ident.NodeID]int {
	loads := make(map[ident.NodeID]int)
	for i := range p.out {
		if !p.out[i].Everywhere {
			for _, n := range p.out[i].Replicas {
				loads[n]++
			}
		}
	}
	return loads
}

// fill gives each shard as many replicas as it is to have.
func (p *plan) fill() {
	loads := p.loads()
	for i := range p.out {
		s := &p.out[i]
		for !s.Everywhere && len(s.Replicas) > p.replicas {
			n := slices.MaxFunc(s.Replicas, func(a, b ident.NodeID) int {
				return cmp.Or(cmp.Compare(p.zones.sharing(a, s.Replicas), p.zones.sharing(b, s.Replicas)),
					compareDonors(s, loads, a, b))
			})
			s.Replicas = without(s.Replicas, n)
			loads[n]--
		}
		for !s.Everywhere && len(s.Replicas) < p.replicas {
			n, _ := p.pick(s.Replicas, loads)
			s.Replicas = append(s.Replicas, n)
			loads[n]++
		}
	}
}

// pick returns the node for one more replica: one in the least used zone, with the least load.
func (p *plan) pick(replicas []ident.NodeID, loads map[ident.NodeID]int) (
	best ident.NodeID, ok bool,
) {
	for _, n := range p.nodes {
		if slices.Contains(replicas, n) {
			continue
		}
		if !ok || cmp.Or(cmp.Compare(p.zones.sharing(n, replicas), p.zones.sharing(best, replicas)),
			cmp.Compare(loads[n], loads[best])) < 0 {
			best, ok = n, true
		}
	}
	return best, ok
}

// compareDonors orders a shard's nodes so that the greatest is the first to give up its replica.
func compareDonors(s *Shard, loads map[ident.NodeID]int, a, b ident.NodeID) int {
	return cmp.Or(cmp.Compare(loads[a], loads[b]), cmp.Compare(side(s, b), side(s, a)),
		cmp.Compare(a, b))
}

// side is 1 for the shard's leader, which is the last to lose its replica.
func side(s *Shard, n ident.NodeID) int {
	if s.Leader == n {
		return 1
	}
	return 0
}

// level moves replicas out of shared zones, and from nodes with many to nodes with few. It ends,
// because each move lowers the number of pairs that share a zone, or keeps it and evens the load.
func (p *plan) level() {
	loads := p.loads()
	for moved := true; moved; {
		moved = false
		for i := range p.out {
			s := &p.out[i]
			if m, ok := p.bestMove(s, loads); ok {
				s.Replicas = append(without(s.Replicas, m.from), m.to)
				loads[m.from]--
				loads[m.to]++
				moved = true
			}
		}
	}
}

// move takes a shard's replica from one node to another.
type move struct {
	from, to ident.NodeID
	gain     int // by how many pairs fewer share a zone afterwards
}

// bestMove returns the most useful move of one of a shard's replicas, if there is any.
func (p *plan) bestMove(s *Shard, loads map[ident.NodeID]int) (best move, ok bool) {
	for _, from := range s.Replicas {
		rest := without(slices.Clone(s.Replicas), from)
		for _, to := range p.nodes {
			m := move{from, to, p.zones.sharing(from, rest) - p.zones.sharing(to, rest)}
			if p.zones[to] == "" {
				m.gain = 0 // it may only have its zone yet to report, and must not attract all shards
			}
			if slices.Contains(s.Replicas, to) || m.gain < 0 || m.gain == 0 && loads[from] < loads[to]+2 {
				continue
			}
			if !ok || cmp.Or(cmp.Compare(best.gain, m.gain), cmp.Compare(loads[to], loads[best.to]),
				cmp.Compare(to, best.to), compareDonors(s, loads, best.from, from)) < 0 {
				best, ok = m, true
			}
		}
	}
	return best, ok
}

// lead gives each shard a leader, so that nodes lead about as many.
func (p *plan) lead() {
	leads := make(map[ident.NodeID]int)
	for i := range p.out {
		s := &p.out[i]
		if !slices.Contains(s.Replicas, s.Leader) {
			s.Leader = 0
			continue
		}
		leads[s.Leader]++
	}
	for i := range p.out {
		if s := &p.out[i]; s.Leader == 0 {
			s.Leader, _ = least(s.Replicas, leads)
			leads[s.Leader]++
		}
	}
	for moved := true; moved; {
		moved = false
		for i := range p.out {
			s := &p.out[i]
			if to, ok := least(s.Replicas, leads); ok && leads[s.Leader] >= leads[to]+2 {
				leads[s.Leader]--
				leads[to]++
				s.Leader, moved = to, true
			}
		}
	}
}

// least returns the node with the least load.
func least(nodes []ident.NodeID, loads map[ident.NodeID]int) (best ident.NodeID, ok bool) {
	for _, n := range nodes {
		if !ok || loads[n] < loads[best] || loads[n] == loads[best] && n < best {
			best, ok = n, true
		}
	}
	return best, ok
}

func without(list []ident.NodeID, n ident.NodeID) []ident.NodeID {
	return slices.DeleteFunc(list, func(o ident.NodeID) bool { return o == n })
}
