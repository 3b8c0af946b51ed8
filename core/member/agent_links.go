package member

import "github.com/kalamdb/kalamdb-go/commons/ident"

// A replica gets a shard's changes only over its own link to the leader. While links are broken,
// the best connected voter therefore leads in place of the wanted one. Nothing is stored, so the
// leaders return once the links work.

// brokenLinkLooks is the number of looks for which links must be broken before leaders move. Nodes
// also disagree for a moment whenever one of them stops or starts.
const brokenLinkLooks = 10

// takeOverLooks is the number of looks for which a node must be the best choice for a shard. Nodes
// learn of healed links one greeting at a time, and one with old news must not take a shard back.
const takeOverLooks = 5

type brokenLinks struct {
	byNode map[ident.NodeID]int
	looks  int // consecutive ones that have found any

	// For how many looks in a row this node was the best choice, at this look and the one before.
	bestFor, wasBestFor map[ident.ShardID]int
}

func (a *Agent) checkLinks() {
	if a.routes == nil {
		return
	}
	a.broken.byNode = a.routes.BrokenLinks()
	a.broken.bestFor, a.broken.wasBestFor = make(map[ident.ShardID]int), a.broken.bestFor
	if a.broken.looks++; len(a.broken.byNode) == 0 {
		a.broken.looks = 0
	}
}

// shouldLead reports whether this node should take over a shard from its current leader.
func (a *Agent) shouldLead(s *Shard) bool {
	me, broken := a.Groups.Node(), a.broken.byNode
	if len(broken) == 0 {
		return s.Leader == me
	}
	leader, _ := a.Groups.Leader(s.ID)
	if s.Leader == me {
		return broken[me] <= broken[leader]
	}
	best := leader
	for _, n := range s.Has {
		if s.votes(n) && s.wants(n) && a.routes.Answers(n) && broken[n] < broken[best] {
			best = n
		}
	}
	if best == me {
		a.broken.bestFor[s.ID] = a.broken.wasBestFor[s.ID] + 1
	}
	return a.broken.bestFor[s.ID] >= takeOverLooks && a.broken.looks >= brokenLinkLooks
}
