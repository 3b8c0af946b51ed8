package raft

import (
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Log.Leader names a leader only while the replica is in contact with it. The library sees to that
// for a leader without a majority, and for a voter that gets no heartbeats. This file adds replicas
// without a vote, and those whose responses can't be sent. It counts checks instead of time, so a
// pause of this process is not taken for silence.
const (
	contactCheckTicks = 5 // in units of Options.RTT
	probeAfterChecks  = 3
	lostAfterChecks   = 5
)

// noteResponses records the contact of the followers that have sent these messages.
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
			g.join() // a leader with pending reads sends no heartbeats to replicas without a vote
		}
	}
}
