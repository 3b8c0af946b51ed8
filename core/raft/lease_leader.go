package raft

import (
	"math"
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// leaderLeases is the lease state that only a leader has, for one term; see lease.go.
type leaderLeases struct {
	followers map[uint64]*followerLease // by replica, with or without a vote
	// voters are the voting replicas, as of log index votersAt or later.
	voters   []uint64
	votersAt uint64
	changeAt uint64 // index of the last membership change that was sent
	released uint64 // highest acknowledged index passed on to dragonboat
}

type followerLease struct {
	beatAt   instant // when the follower was last sent a heartbeat
	stamp    instant // latest heartbeat timestamp that the follower has sent back
	acked    uint64  // highest index that the follower has acknowledged
	released uint64  // the part of acked that has been passed on to dragonboat

	ask     instant // pending request for a lease, by the follower's clock; 0 for none
	askedAt instant // when that request arrived, by the leader's clock
	// Until its lease ends at leaseEnd, no entry above max(acked, grantIndex) may commit.
	leaseEnd   instant
	grantIndex uint64

	// owed is a log index that another follower has acknowledged, and that this one has lacked
	// since owedSince. If that lasts over a tick, this follower gets no lease until barredUntil.
	owed        uint64
	owedSince   instant
	barredUntil instant
}

func (ll *leaderLeases) knowsVoters() bool { return ll.voters != nil && ll.changeAt <= ll.votersAt }

func (ll *leaderLeases) follower(id uint64) *followerLease {
	f := ll.followers[id]
	if f == nil {
		f = new(followerLease)
		ll.followers[id] = f
	}
	return f
}

// lacksHeartbeat reports whether this leader has skipped a heartbeat to a follower.
func (l *leases) lacksHeartbeat(to uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.nowLocked()-l.leader.follower(to).beatAt > (heartbeatRTT+1)*l.tick
}

func (l *leases) sendAsLeaderLocked(m *raftpb.Message) {
	if l.leader == nil {
		l.leader = &leaderLeases{followers: make(map[uint64]*followerLease)}
	}
	ll := l.leader
	l.commit = max(l.commit, m.Commit)
	for i := range m.Entries {
		if e := &m.Entries[i]; e.Type == raftpb.ConfigChangeEntry {
			ll.changeAt = max(ll.changeAt, e.Index)
		}
	}
	if !ll.knowsVoters() {
		l.heldUntil = 0
	}
	if m.Type == raftpb.Heartbeat {
		l.stampLocked(m)
	}
}

// stampLocked adds the leader's time to a heartbeat, and a lease if the follower has asked for one.
func (l *leases) stampLocked(m *raftpb.Message) {
	now, f := l.nowLocked(), l.leader.follower(m.To)
	if f.beatAt = now; !l.inUseLocked(now) {
		return
	}
	l.promised = now + promiseTicks*l.tick
	note := leaseNote{tick: l.tick, stamp: now}
	if f.ask != 0 {
		if now < l.heldUntil && now >= f.barredUntil && l.isRecentLocked(f.askedAt, now) {
			// The follower counts its lease from when it sent the request, which was before
			// askedAt, so that lease ends before the leader's.
			f.leaseEnd = max(f.leaseEnd, l.heldUntil+l.tick/2)
			// Include visible, because a sole voter commits without acknowledgements to release.
			f.grantIndex = max(l.leader.released, l.visible)
			note.ask, note.grant, note.index = f.ask, l.heldUntil-f.askedAt, f.grantIndex
		}
		f.ask = 0 // one grant per request, so that an unreachable follower's lease expires
	}
	note.attach(m)
}

func (l *leases) receiveAsLeaderLocked(m *raftpb.Message, note leaseNote, effects *leaseEffects) {
	ll, now := l.leader, l.nowLocked()
	f := ll.follower(m.From)
	isAck := m.Type == raftpb.ReplicateResp && !m.Reject
	if isAck {
		f.acked = max(f.acked, m.LogIndex)
	}
	if note.ask != 0 {
		f.ask, f.askedAt = note.ask, now
		l.wantedUntil = max(l.wantedUntil, now+leaseTicks*l.tick)
	}
	if l.isRecentLocked(note.stamp, now) {
		f.stamp = max(f.stamp, note.stamp)
		l.renewLocked()
		// A ReadIndex round refreshes the list of voters. Before the membership change
		// commits, the round would be useless, and its heartbeats would only trigger another.
		if !ll.knowsVoters() && l.commit >= ll.changeAt {
			effects.needsRound = true
		}
	}
	limit := l.commitLimitLocked(now)
	if isAck {
		// Acknowledge only what the leases allow to commit. The follower has those entries too.
		m.LogIndex = min(m.LogIndex, limit)
		ll.release(f, m.LogIndex)
	}
	for id, other := range ll.followers {
		if index := min(other.acked, limit); index > other.released {
			ll.release(other, index)
			effects.acks = append(effects.acks, raftpb.Message{
				Type: raftpb.ReplicateResp, ShardID: m.ShardID, From: id, To: m.To, Term: m.Term,
				LogIndex: index,
			})
		}
	}
}

func (ll *leaderLeases) release(f *followerLease, index uint64) {
	f.released, ll.released = max(f.released, index), max(ll.released, index)
}

// renewLocked extends the leader's lease from the latest heartbeat time that a majority has sent
// back. A sole voter gets no lease, because it commits without any message that could be delayed.
func (l *leases) renewLocked() {
	ll := l.leader
	if !ll.knowsVoters() || len(ll.voters) < 2 || !slices.Contains(ll.voters, l.replica) {
		return
	}
	stamps := make([]instant, 0, 8)
	for _, id := range ll.voters {
		if f := ll.followers[id]; f != nil && f.stamp > l.awakeSince {
			stamps = append(stamps, f.stamp)
		}
	}
	if needed := len(ll.voters) / 2; len(stamps) >= needed { // a majority, together with the leader
		slices.Sort(stamps)
		l.heldUntil = stamps[len(stamps)-needed] + leaseTicks*l.tick
	}
}

// commitLimitLocked returns the highest index that the followers' leases allow to
// commit. It also denies new leases to followers that lag, so that a slow one holds
// up writes only until its current lease ends.
func (l *leases) commitLimitLocked(now instant) uint64 {
	ll := l.leader
	limit, highest := uint64(math.MaxUint64), uint64(0)
	for _, f := range ll.followers {
		highest = max(highest, f.acked)
	}
	for _, f := range ll.followers {
		if f.owed != 0 && now-f.owedSince > l.tick {
			f.barredUntil = now + barTicks*l.tick
		}
		switch {
		case f.acked >= highest:
			f.owed = 0
		case f.acked >= f.owed:
			f.owed, f.owedSince = highest, now
		}
		if now >= f.leaseEnd {
			continue
		}
		if limit = min(limit, max(f.acked, f.grantIndex)); !ll.knowsVoters() {
			limit = min(limit, ll.released)
		}
	}
	return limit
}
