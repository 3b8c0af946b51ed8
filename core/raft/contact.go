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
	contactCheckTicks = 5 // interval between checks for contact with the leader, in Options.RTT
	probeAfterChecks  = 3 // checks without contact after which a ReadIndex round probes the leader
	lostAfterChecks   = 5 // checks without contact after which Log.Leader reports no leader
)

// noteResponses records contact with the leader for each group that has a response in sent.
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
			// The leader may be alive: while it has pending reads, it sends no heartbeats to
			// non-voting replicas. Probe it with a ReadIndex round.
			g.joinNextRound()
		}
	}
}
