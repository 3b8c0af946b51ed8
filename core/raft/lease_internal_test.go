package raft

import (
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

const testTick = 100 * time.Millisecond

// leaseWorld is the leases of replicas 1 to 4 on a manual clock. Replica 1 leads in term 2, and
// replica 4 has no vote.
type leaseWorld struct {
	t       *testing.T
	now     time.Duration
	skew    time.Duration
	off     bool
	nodes   [5]*leases
	lastAck map[uint64]uint64 // that the leader's library has got from each follower
	rounds  int               // that the leader was told to run
}

func newLeaseWorld(t *testing.T) *leaseWorld {
	w := &leaseWorld{t: t, lastAck: make(map[uint64]uint64)}
	for id := uint64(1); id <= 4; id++ {
		w.boot(id, time.Duration(id)*time.Hour, false)
	}
	w.heartbeat(2, 3, 4)
	w.nodes[1].endRound(w.nodes[1].beginRound(), []uint64{1, 2, 3})
	return w
}

func (w *leaseWorld) boot(id uint64, origin time.Duration, ranBefore bool) {
	w.nodes[id] = &leases{tick: testTick, enabled: func() bool { return !w.off },
		clock: func() (instant, time.Duration) { return origin + w.now, w.skew }}
	w.nodes[id].start(id, ranBefore)
}

// pass sends a message, and reports whether the receiver's library gets it.
func (w *leaseWorld) pass(m raftpb.Message) bool {
	if m.Term == 0 && m.Type != raftpb.LeaderTransfer {
		m.Term = 2
	}
	var effects leaseEffects
	if !w.nodes[m.From].send(&m) || !w.nodes[m.To].receive(&m, &effects) {
		return false
	}
	if effects.needsRound {
		w.rounds++
	}
	for _, m := range append(effects.acks, m) {
		if m.Type == raftpb.ReplicateResp {
			w.lastAck[m.From] = max(w.lastAck[m.From], m.LogIndex)
		}
	}
	return true
}

func (w *leaseWorld) heartbeat(to ...uint64) {
	for _, id := range to {
		w.pass(raftpb.Message{Type: raftpb.Heartbeat, From: 1, To: id})
		w.pass(raftpb.Message{Type: raftpb.HeartbeatResp, From: id, To: 1})
	}
}

func (w *leaseWorld) ack(from, index uint64) {
	w.pass(raftpb.Message{Type: raftpb.ReplicateResp, From: from, To: 1, LogIndex: index})
}

func (w *leaseWorld) holds(id uint64) bool {
	_, held := w.nodes[id].readIndex(func() uint64 { return 0 })
	return held
}

// read has replicas read for long enough to get a lease, while others respond to heartbeats.
func (w *leaseWorld) read(readers []uint64, responding ...uint64) {
	for range 4 {
		w.now += testTick
		for _, id := range readers {
			w.holds(id)
		}
		w.heartbeat(responding...)
	}
}

func (w *leaseWorld) want(what string, got, want bool) {
	w.t.Helper()
	if got != want {
		w.t.Errorf("%s: %t, want %t", what, got, want)
	}
}

func (w *leaseWorld) votes(from uint64) bool {
	return w.pass(raftpb.Message{Type: raftpb.RequestVoteResp, From: from, To: 3, Term: 3})
}

func TestLeases_rules(t *testing.T) {
	all := []uint64{1, 2, 3, 4}
	for name, run := range map[string]func(*leaseWorld){
		"an idle group has no promises": func(w *leaseWorld) {
			w.read(nil, 2, 3, 4)
			w.want("a vote is sent", w.votes(2), true)
		},
		"there are none before the upgrade": func(w *leaseWorld) {
			w.off = true
			w.read(all, 2, 3, 4)
			w.want("a lease is held", w.holds(1) || w.holds(2), false)
		},
		"a replica without a vote is no majority": func(w *leaseWorld) {
			w.read(all, 4)
			w.want("a lease is held", w.holds(1) || w.holds(4), false)
		},
		"all leases end before anyone votes": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			w.want("all hold leases", w.holds(1) && w.holds(2) && w.holds(4), true)
			w.now += leaseTicks * testTick
			w.want("a lease is held", w.holds(1) || w.holds(2) || w.holds(4), false)
			w.want("a vote is sent", w.votes(1) || w.votes(2), false)
			w.want("a vote is asked for",
				w.pass(raftpb.Message{Type: raftpb.RequestVote, From: 3, To: 2, Term: 3, Hint: 3}), false)
			w.now += testTick
			w.want("the votes are sent", w.votes(1) && w.votes(2), true)
		},
		"a heartbeat that was queued before a vote gives no lease": func(w *leaseWorld) {
			w.want("a vote is sent", w.votes(1), true)
			w.read(all, 2, 4)
			w.want("a lease is held", w.holds(1) || w.holds(2), false)
		},
		"a restarted voter keeps its promise, and has no lease": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			w.boot(2, time.Minute, true)
			w.pass(raftpb.Message{Type: raftpb.NoOP, From: 2, To: 1})
			w.heartbeat(2) // with a grant for the previous run
			w.want("it holds a lease", w.holds(2), false)
			w.boot(2, time.Minute, true)
			w.want("it votes", w.votes(2), false)
		},
		"a suspended machine loses its leases": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			delayed := raftpb.Message{Type: raftpb.HeartbeatResp, From: 2, To: 1, Term: 2}
			w.pass(raftpb.Message{Type: raftpb.Heartbeat, From: 1, To: 2})
			w.nodes[2].send(&delayed)
			w.skew += time.Second
			w.nodes[1].receive(&delayed, new(leaseEffects))
			w.want("a lease is held", w.holds(1) || w.holds(2) || w.holds(4), false)
		},
		"an entry commits once each holder has it": func(w *leaseWorld) {
			w.read([]uint64{4}, 2, 3, 4)
			w.ack(2, 7)
			w.want("the entry commits without the holder", w.lastAck[2] > 0, false)
			w.ack(4, 5)
			w.want("the holder's entries commit", w.lastAck[2] == 5, true)
			w.read(nil, 2, 3)
			w.read(nil, 2, 3)
			w.want("the rest commits after the lease", w.lastAck[2] == 7 && !w.holds(4), true)
		},
		"a slow follower loses its lease": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			w.ack(2, 7)
			w.ack(3, 7)
			w.read(all, 2, 3, 4)
			w.read(all, 2, 3, 4)
			w.want("it holds one", w.holds(4), false)
			w.want("the others do, and write", w.holds(2) && w.lastAck[2] == 7, true)
		},
		"no lease spans a change of members": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			w.pass(raftpb.Message{Type: raftpb.Replicate, From: 1, To: 2,
				Entries: []raftpb.Entry{{Type: raftpb.ConfigChangeEntry, Index: 1}}})
			for _, id := range all[1:] {
				w.ack(id, 1)
			}
			w.want("the leader holds one, or the change commits", w.holds(1) || w.lastAck[2] > 0, false)
			w.read(all, 2, 3, 4)
			w.read(all, 2, 3, 4)
			w.want("the change commits after the leases", w.lastAck[2] == 1 && !w.holds(2), true)
		},
		"the leader asks for its voters only after a change has committed": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			w.pass(raftpb.Message{Type: raftpb.Replicate, From: 1, To: 2,
				Entries: []raftpb.Entry{{Type: raftpb.ConfigChangeEntry, Index: 1}}})
			w.read(all, 2, 3, 4)
			w.want("a round runs before the commit", w.rounds > 0, false)
			w.pass(raftpb.Message{Type: raftpb.Replicate, From: 1, To: 2, Commit: 1})
			w.heartbeat(2)
			w.want("a round runs after it", w.rounds > 0, true)
			w.nodes[1].endRound(w.nodes[1].beginRound(), []uint64{1, 2, 3})
			w.read(all, 2, 3, 4)
			w.want("leases are held again", w.holds(1) && w.holds(2), true)
		},
		"a transfer waits for the promises": func(w *leaseWorld) {
			w.read(all, 2, 3, 4)
			transfer := raftpb.Message{Type: raftpb.LeaderTransfer, From: 3, To: 1}
			w.want("it begins at once", w.pass(transfer), false)
			w.read(all, 2, 3, 4)
			w.read(all, 2, 3, 4)
			w.want("it begins later, and gets votes", w.pass(transfer) && w.votes(1) && w.votes(2), true)
		},
	} {
		t.Run(name, func(t *testing.T) { run(newLeaseWorld(t)) })
	}
}

func TestLastAck_dropsOneRepetition(t *testing.T) {
	var last lastAck
	for i, tt := range []struct {
		index   uint64
		dropped bool
	}{{1, false}, {1, true}, {1, false}, {2, false}, {2, true}} {
		m := raftpb.Message{Type: raftpb.ReplicateResp, Term: 1, LogIndex: tt.index}
		if got := last.repeats(&m, time.Hour); got != tt.dropped {
			t.Errorf("acknowledgement %d is dropped: %t", i, got)
		}
	}
}
