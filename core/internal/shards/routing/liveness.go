package routing

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
)

// Health, readiness and live queries all go by one fact: whether a replica is in contact with a
// leader. Log.Leader has it for this node, and the greetings for the others, so a check sends no
// messages. See docs/adr/0116-liveness.md.
//
//   - A replica is stalled if it has had no leader for longer than elections take, while another
//     replica has one. It misses changes.
//   - A shard is down if none of its replicas has a leader. Nobody misses a change, and no other
//     node could do better.
//   - A node is cut off if it has no leader for the system shard, and so may miss revocations; or
//     if it can't reach a shard that another node can.

const (
	// CheckEvery is how often the owner of a Table calls Check.
	CheckEvery = 500 * time.Millisecond
	// lostAfter is a number of checks and not a time, so that a pause of this process counts once.
	lostAfter = 10
	// reportedFor is how long another node must keep reporting that it has no leader.
	reportedFor = 3 * time.Second
)

// The message fits in a WebSocket's close frame.
var errCutOff = fault.New(fault.NoQuorum, "this node is cut off from its cluster; use another node")

// Check samples the state of all shards.
func (t *Table) Check() {
	var leaderless, stalled []ident.ShardID
	isolated := false
	for s := ident.SystemShard; s <= t.opts.LastShard(); s++ {
		if t.lacksLeader(s) {
			leaderless = append(leaderless, s)
			if t.isLed(s) {
				stalled = append(stalled, s)
			}
		}
		isolated = isolated || t.onlyOthersReach(s)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaderlessChecks = countCheck(t.leaderlessChecks, leaderless)
	t.stalledChecks = countCheck(t.stalledChecks, stalled)
	t.linkChecks = countCheck(t.linkChecks, t.failingLinksLocked())
	if t.isolatedChecks++; !isolated {
		t.isolatedChecks = 0
	}
}

// countCheck increments the counts of some keys, and drops the others.
func countCheck[K comparable](before map[K]int, keys []K) map[K]int {
	checks := make(map[K]int)
	for _, k := range keys {
		checks[k] = before[k] + 1
	}
	return checks
}

// StaysStalled is Stalled for this node, except for the first seconds after a partition has healed
// or a majority has returned, when the replica is about to find its leader.
func (t *Table) StaysStalled(s ident.ShardID) bool {
	t.mu.RLock()
	checks := t.stalledChecks[s]
	t.mu.RUnlock()
	return checks >= lostAfter && t.lacksLeader(s)
}

// replicaLeader returns the leader of this node's replica, if there is a replica.
func (t *Table) replicaLeader(s ident.ShardID) (leader ident.NodeID, held bool) {
	log := t.log.Load()
	if log == nil {
		return 0, false
	}
	leader, _ = (*log).Leader(s)
	return leader, (*log).Holds(s)
}

func (t *Table) lacksLeader(s ident.ShardID) bool {
	leader, held := t.replicaLeader(s)
	return held && leader == 0
}

func (t *Table) lostLeader(s ident.ShardID) bool {
	t.mu.RLock()
	checks := t.leaderlessChecks[s]
	t.mu.RUnlock()
	return checks >= lostAfter && t.lacksLeader(s)
}

// isLed reports whether a replica here or on a responding node has a leader.
func (t *Table) isLed(s ident.ShardID) bool {
	if leader, _ := t.replicaLeader(s); leader != 0 {
		return true
	}
	voters := t.voters(s)
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.ContainsFunc(voters, func(n cluster.Node) bool {
		p := t.peers[n.ID]
		return p != nil && p.answers() && p.leaders[s].node != 0 && p.leaders[s].node != t.opts.Self
	})
}

// onlyOthersReach reports whether this node reaches neither a working replica of a shard nor most
// of its voters, while another node does reach most.
func (t *Table) onlyOthersReach(s ident.ShardID) bool {
	if t.isLed(s) || t.HasMajority(s) {
		return false
	}
	voters := t.voters(s)
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		if !p.answers() || p.leaders[ident.SystemShard].node == 0 {
			continue
		}
		reached := 0
		for _, n := range voters {
			if _, silent := p.report.Silent[n.ID]; !silent && n.ID != t.opts.Self {
				reached++
			}
		}
		if 2*reached > len(voters) {
			return true
		}
	}
	return false
}

// CutOff returns a retryable error while clients should use another node.
func (t *Table) CutOff() error {
	t.mu.RLock()
	isolated := t.isolatedChecks >= lostAfter
	t.mu.RUnlock()
	if isolated || t.lostLeader(ident.SystemShard) {
		return errCutOff
	}
	return nil
}

// Down reports whether a shard has no majority, as far as this node can tell.
func (t *Table) Down(s ident.ShardID) bool {
	return !t.HasMajority(s) || t.lostLeader(s) && !t.isLed(s)
}

// Stalled reports whether a node responds, but its replica of a shard is stalled.
func (t *Table) Stalled(n ident.NodeID, s ident.ShardID) bool {
	if n == t.opts.Self {
		return t.lostLeader(s) && t.isLed(s)
	}
	t.mu.RLock()
	p := t.peers[n]
	lost := p.answers() && p.lostLeader(s)
	t.mu.RUnlock()
	return lost && t.isLed(s)
}

func (p *peer) lostLeader(s ident.ShardID) bool {
	return p != nil && p.leaders[s].leaderlessFor >= reportedFor
}
