package raft

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// A read lease lets a replica pass a barrier without a message. dragonboat has no
// leases, so they are built on the messages that it sends and receives, which are
// only ever dropped, delayed, or made to acknowledge less. Raft is safe under all
// three. A tick is Options.RTT. See docs/adr/0076-read-leases.md.
//
//  1. While a group is being read, its leader stamps each heartbeat with its clock. A
//     node that sends or receives a stamp promises to send no vote, and no request for
//     one, for promiseTicks. A restarted replica assumes that it has just promised.
//  2. Followers echo the stamp. Once a majority has echoed one, no other leader can be elected
//     until promiseTicks after it, so the leader holds a lease until leaseTicks after it.
//  3. A follower that is being read asks for a lease with a stamp of its own. The
//     leader grants one that ends no later than its own. Until then, it hides from
//     dragonboat every acknowledgement of an entry that this follower lacks, so the
//     follower's log has all committed entries.
//  4. A holder passes a barrier once it has applied all that may be committed: on the
//     leader, up to the highest commit index that it has sent; on a follower, its whole log.
//  5. No lease spans a change of members. The leader's ends when it sends the
//     change, and the change can't commit until those of the followers have ended.
//
// A transfer of the leadership gets no exception from the promises, because its messages may be
// delayed without limit. The leader stops stamping, and begins when the promises have ended.
//
// Each duration is measured on one clock, so clocks need not agree. The tick between
// a lease's end and the promise's end covers clocks whose rates differ by up to 5%.

// Durations of leases, in units of Options.RTT.
const (
	leaseTicks   = 5
	promiseTicks = 6 // how long a node refuses to vote; below electionRTT, to delay no election
	// demandTicks is how long a replica wants a lease after two barriers in quick succession.
	demandTicks = 50
	// pauseTicks is how long leases stay off for a leader transfer or a membership change.
	pauseTicks = 30
	// barTicks is how long a follower gets no lease after it has lagged by more than a tick.
	barTicks = 30
)

// instant is a reading of the monotonic leaseClock. Zero is earlier than any reading.
type instant = time.Duration

// leaseClock returns the monotonic time, and how far the wall clock has moved ahead of it.
type leaseClock func() (now instant, skew time.Duration)

// newLeaseClock returns a clock with a random origin, so times from before a restart look invalid.
func newLeaseClock() leaseClock {
	start, origin := time.Now(), 1<<60+rand.N[instant](1<<62)
	return func() (instant, time.Duration) {
		now := time.Now()
		elapsed := now.Sub(start)
		return origin + elapsed, now.Round(0).Sub(start) - elapsed
	}
}

// leases is this node's state in the read lease protocol of one group, which the
// top of this file describes. It is safe for concurrent use.
type leases struct {
	tick  time.Duration
	clock leaseClock
	// enabled reports whether leases may be held and granted. Promises not to vote hold anyway.
	enabled func() bool

	mu          sync.Mutex
	replica     uint64
	restarted   instant       // end of the no-vote promise that is assumed after a restart
	promised    instant       // end of the latest promise not to vote
	pausedUntil instant       // no leases are requested or granted before this time
	lastRead    instant       // time of the last barrier
	wantedUntil instant       // leases are requested until then, because of recent reads
	skew        time.Duration // wall time minus monotonic time; a jump reveals a suspend
	awakeSince  instant       // last resume from a suspend; earlier timestamps are invalid
	visible     uint64        // Raft index of the last command that readers see
	termLeases
}

// termLeases is the lease state of the latest term in which the replica has sent a message.
type termLeases struct {
	term      uint64
	heldUntil instant // end of this replica's lease
	commit    uint64  // highest commit index sent or received in this term
	// settled is an index that a ReadIndex round has shown to be applied. It can
	// exceed leases.visible, because membership changes and a leader's first entry
	// never reach the state machine.
	settled uint64

	echo       instant // on a follower, the heartbeat timestamp to send back; 0 for none
	grantIndex uint64  // index that a follower must apply before it uses its lease

	leader *leaderLeases // nil unless the replica has led in this term
}

// nowLocked reads the clock. The monotonic clock stops while a machine is suspended, but the wall
// clock does not, so a jump of the wall clock ends this replica's lease. Promises not to vote, and
// leases granted to others, merely last longer, which is safe.
func (l *leases) nowLocked() instant {
	now, skew := l.clock()
	if skew-l.skew > l.tick/4 {
		l.awakeSince, l.heldUntil = now, 0
	}
	l.skew = skew
	return now
}

// isRecentLocked reports whether a timestamp from this node's clock can still support a lease.
func (l *leases) isRecentLocked(stamp, now instant) bool {
	return stamp > l.awakeSince && stamp <= now && now-stamp < 2*leaseTicks*l.tick
}

func (l *leases) inUseLocked(now instant) bool {
	return now < l.wantedUntil && now >= l.pausedUntil && l.enabled()
}

// start resets the state for a replica that is starting. If it ranBefore, it may
// have promised not to vote, so start renews that promise.
func (l *leases) start(replica uint64, ranBefore bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.replica, l.visible, l.termLeases = replica, 0, termLeases{}
	if ranBefore {
		l.restarted = l.nowLocked() + promiseTicks*l.tick
	}
}

// readIndex records a barrier as demand for a lease. If the replica holds one, it returns the
// index that the barrier must wait for. lastIndex returns the end of the replica's durable log.
func (l *leases) readIndex(lastIndex func() uint64) (index uint64, held bool) {
	l.mu.Lock()
	now := l.nowLocked()
	if now-l.lastRead < leaseTicks*l.tick {
		l.wantedUntil = now + demandTicks*l.tick
	}
	l.lastRead = now
	held, index = now < l.heldUntil, max(l.commit, l.grantIndex)
	follows := l.leader == nil
	l.mu.Unlock()
	if held && follows {
		index = max(index, lastIndex())
	}
	return index, held
}

func (l *leases) isVisible(index uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.visible, l.settled) >= index
}

// applied records that the command at a Raft index is now visible to readers.
func (l *leases) applied(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.visible = index
}

// roundStart is the state of a group's leases before a ReadIndex round.
type roundStart struct {
	replica, term, commit uint64
	needsVoters           bool
}

func (l *leases) beginRound() roundStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	return roundStart{l.replica, l.term, l.commit, l.leader != nil && !l.leader.knowsVoters()}
}

// endRound records a successful ReadIndex round: the replica has applied all that
// was committed before the round, and, on a leader, the first entry of its term. If
// start.needsVoters is set, voters are the voting replicas, read after the round.
func (l *leases) endRound(start roundStart, voters []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if start.replica != l.replica || start.term != l.term {
		return
	}
	l.settled = max(l.settled, start.commit)
	if start.needsVoters && start.commit >= l.leader.votersAt {
		l.leader.voters, l.leader.votersAt = voters, start.commit
	}
}

// pause suspends a leader's leases for a leader transfer or a membership change. It
// returns how long the caller should wait for the promises not to vote to expire.
func (l *leases) pause() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pauseLocked(l.nowLocked())
}

func (l *leases) pauseLocked(now instant) time.Duration {
	if l.leader == nil {
		// A follower waits only for the promise not to vote that it assumed at its restart. Its
		// other promises end when the leader stops renewing them.
		return max(l.restarted-now, 0)
	}
	l.pausedUntil = now + pauseTicks*l.tick
	// Add a tick, because the followers' promises not to vote began later than the leader's.
	return max(l.promised+l.tick-now, 0)
}

// retire stops the use of leases before a shutdown, and returns how long to wait for them to end.
// Otherwise a stopped follower's lease would delay writes, and a stopped leader's the election.
func (l *leases) retire() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.nowLocked()
	if l.leader != nil {
		return l.pauseLocked(now)
	}
	asking := l.inUseLocked(now)
	l.pausedUntil = now + pauseTicks*l.tick
	if asking || now < l.heldUntil {
		return promiseTicks * l.tick
	}
	return 0
}

// send runs the lease protocol on an outgoing message, which it may modify. It returns
// false if the message must be dropped, because it would break a promise not to vote.
func (l *leases) send(m *raftpb.Message) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	preVote := m.Type == raftpb.RequestPreVote || m.Type == raftpb.RequestPreVoteResp
	// A new term resets the lease state. Pre-votes don't count: their term has not begun yet.
	if m.From == l.replica && m.Term > l.term && !preVote {
		l.termLeases = termLeases{term: m.Term}
	}
	current := m.From == l.replica && m.Term == l.term
	switch m.Type {
	case raftpb.RequestVote, raftpb.RequestVoteResp, raftpb.RequestPreVoteResp:
		return m.Reject || l.nowLocked() >= max(l.promised, l.restarted)
	case raftpb.Heartbeat, raftpb.Replicate:
		if current {
			l.sendAsLeaderLocked(m)
		}
	case raftpb.HeartbeatResp:
		if current {
			l.answerHeartbeatLocked(m)
		}
	}
	return true
}

func (l *leases) answerHeartbeatLocked(m *raftpb.Message) {
	note := leaseNote{tick: l.tick, stamp: l.echo}
	if now := l.nowLocked(); l.inUseLocked(now) {
		note.ask = now
	}
	if l.echo = 0; note.stamp != 0 || note.ask != 0 {
		note.attach(m)
	}
}

// leaseEffects collects the follow-up work that leases.receive leaves to its caller.
type leaseEffects struct {
	acks       []raftpb.Message // delayed acknowledgements that dragonboat may now receive
	needsRound bool             // a ReadIndex round has to run before the leader can use leases
}

// receive runs the lease protocol on an incoming message, which it may modify. It
// reports whether to pass the message on to dragonboat.
func (l *leases) receive(m *raftpb.Message, effects *leaseEffects) bool {
	note := detachLeaseNote(m, l.tick)
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.To != l.replica {
		return true
	}
	switch m.Type {
	case raftpb.Heartbeat, raftpb.Replicate:
		l.receiveAsFollowerLocked(m, note)
	case raftpb.HeartbeatResp, raftpb.ReplicateResp:
		if m.Term == l.term && l.leader != nil {
			l.receiveAsLeaderLocked(m, note, effects)
		}
	// Drop a transfer request while promises not to vote would block it. Its sender repeats it.
	case raftpb.LeaderTransfer:
		return l.leader == nil || l.pauseLocked(l.nowLocked()) == 0
	}
	return true
}

func (l *leases) receiveAsFollowerLocked(m *raftpb.Message, note leaseNote) {
	if m.Term > l.term {
		l.heldUntil = 0 // a new term ends the lease, even if a faulty clock has not expired it
	}
	if m.Term != l.term {
		return
	}
	if l.commit = max(l.commit, m.Commit); note.stamp == 0 {
		return
	}
	now := l.nowLocked()
	l.echo, l.promised = note.stamp, now+promiseTicks*l.tick
	if l.isRecentLocked(note.ask, now) {
		l.heldUntil = max(l.heldUntil, note.ask+note.grant)
		l.grantIndex = max(l.grantIndex, note.index)
	}
}
