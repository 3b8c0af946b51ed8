package routing

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Detour returns a node that should run requests in place of this one, or 0. The requests need a
// user shard, and may need the shared and system shards. There is a detour if this node can't reach
// the leader of one of these, while another voter of the user shard follows all three.
func (w watchedWire) Detour(user, shared ident.ShardID) ident.NodeID {
	t := w.table
	voters, needed := t.voters(user), []ident.ShardID{user, shared, ident.SystemShard}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, n := range voters {
		p := t.peers[n.ID]
		if p == nil || n.ID == t.opts.Self || !p.answers() {
			continue
		}
		isCutOff := func(s ident.ShardID) bool { return !t.peers[p.leaders[s].node].answers() }
		isLeaderless := func(s ident.ShardID) bool { return p.leaders[s].node == 0 }
		if slices.ContainsFunc(needed, isCutOff) && !slices.ContainsFunc(needed, isLeaderless) {
			return n.ID
		}
	}
	return 0
}

// Relay returns a voter that is in contact with a shard's leader while this node is not, or 0.
func (w watchedWire) Relay(s ident.ShardID) ident.NodeID {
	t := w.table
	if leader, _ := t.Leader(s); leader != 0 && t.Answers(leader) {
		return 0
	}
	voters, lost := t.voters(s), t.lostLeader(s)
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, n := range voters {
		p := t.peers[n.ID]
		if p == nil || n.ID == t.opts.Self || !p.answers() {
			continue
		}
		leader := p.leaders[s].node
		if leader == 0 || leader == t.opts.Self {
			continue
		}
		if _, silent := p.report.Silent[leader]; !silent && (lost || !t.peers[leader].answers()) {
			return n.ID
		}
	}
	return 0
}
