package raft

import (
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Log.Leader returns a leader only while the replica is in contact with it. dragonboat detects
// the loss of contact for a leader without a majority, and for a voter that gets no heartbeats.
// This file covers non-voting replicas, and those whose responses can't be sent. It counts
// checks instead of time, so that a pause of this process is not mistaken for silence.
const (
	contactCheckTicks = 5 // interval between checks, in units of Options.RTT
	probeAfterChecks  = 3 // silent checks after which a ReadIndex round probes the leader
	lostAfterChecks   = 5 // silent checks after which Log.Leader reports no leader
)

// noteResponses resets the count of silent checks for each group in which this node
// has just sent a response to the leader.
func (r *Log) noteResponses(sent []raftpb.Message) {
	for i := range sent {
		if m := &sent[i]; m.Type == raftpb.HeartbeatResp || m.Type == raftpb.ReplicateResp {
			if g := r.group(ident.ShardID(m.ShardID - 1)); g != nil {
				g.silentChecks.Store(0)
			}
		}
	}
}

func (r *Log) checkContacts() {
	for _, g := range r.allGroups() {
		g.leaderMu.Lock()
		follows := g.leader != 0 && g.leader != r.opts.Node
		quiet := follows && g.held.Load() && g.silentChecks.Add(1) >= probeAfterChecks
		g.leaderMu.Unlock()
		if quiet {
			g.joinNextRound() // a leader with pending reads sends no heartbeats to replicas without a vote
		}
	}
}
