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
	needed := []ident.ShardID{user, shared, ident.SystemShard}
	return t.findVoter(user, func(p *peer) bool {
		isCutOff := func(s ident.ShardID) bool { return !t.peers[p.leaders[s].node].answers() }
		isLeaderless := func(s ident.ShardID) bool { return p.leaders[s].node == 0 }
		return slices.ContainsFunc(needed, isCutOff) && !slices.ContainsFunc(needed, isLeaderless)
	})
}

// Relay returns a voter that is in contact with a shard's leader while this node is not, or 0.
func (w watchedWire) Relay(s ident.ShardID) ident.NodeID {
	t := w.table
	if leader, _ := t.Leader(s); leader != 0 && t.Answers(leader) {
		return 0
	}
	lost := t.lostLeader(s)
	return t.findVoter(s, func(p *peer) bool {
		leader := p.leaders[s].node
		if leader == 0 || leader == t.opts.Self {
			return false
		}
		_, silent := p.report.Silent[leader]
		return !silent && (lost || !t.peers[leader].answers())
	})
}

// findVoter returns another voter of a shard that responds and matches, or 0. It calls matches with
// t.mu held for reading.
func (t *Table) findVoter(s ident.ShardID, matches func(*peer) bool) ident.NodeID {
	voters := t.voters(s)
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, n := range voters {
		if p := t.peers[n.ID]; p != nil && n.ID != t.opts.Self && p.answers() && matches(p) {
			return n.ID
		}
	}
	return 0
}
