package routing

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
)

// peer is the table's entry for another node.
type peer struct {
	silentSince time.Time       // zero while it responds
	responding  context.Context // ends when it stops responding
	stop        context.CancelFunc

	report     *cluster.Report // its latest; nil for release 0.3
	leaders    map[ident.ShardID]leadership
	reportedAt time.Time
}

type leadership struct {
	node ident.NodeID
	term uint64
	// leaderlessFor is the time that the consecutive reports without a leader span.
	leaderlessFor time.Duration
}

// answers is true for a node that has not been greeted yet, whose entry is nil.
func (p *peer) answers() bool { return p == nil || p.silentSince.IsZero() }

func (t *Table) peerLocked(n ident.NodeID) *peer {
	p := t.peers[n]
	if p == nil {
		p = new(peer)
		p.responding, p.stop = context.WithCancel(t.root)
		t.peers[n] = p
	}
	return p
}

// SetAnswers records whether a node has responded to a greeting.
func (t *Table) SetAnswers(n ident.NodeID, answers bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch p := t.peerLocked(n); {
	case answers == p.answers():
	case answers:
		p.silentSince = time.Time{}
		p.responding, p.stop = context.WithCancel(t.root)
	default:
		p.silentSince = time.Now()
		p.stop()
	}
}

// Forget removes a node that has left the cluster.
func (t *Table) Forget(n ident.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.peers, n)
}

// Answers reports whether a node responded to its last greeting, or has not been greeted yet.
func (t *Table) Answers(n ident.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[n].answers()
}

// Zone returns the zone that a node has reported since this one started, which may be "".
func (t *Table) Zone(n ident.NodeID) (zone string, reported bool) {
	if n == t.opts.Self {
		return t.opts.Zone, true
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[n]; p != nil && p.report != nil {
		return p.report.Zone, true
	}
	return "", false
}

// Dead reports whether the cluster agrees that a node has been silent for d: a majority of the
// members has not heard from it for that long, and no member that this node can reach hears it now.
func (t *Table) Dead(n ident.NodeID, d time.Duration) bool {
	members := t.voters(ident.SystemShard)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.peers[n].answers() {
		return false
	}
	witnesses := 0
	for _, m := range members {
		var silence time.Duration
		switch p := t.peers[m.ID]; {
		case m.ID == t.opts.Self:
			silence = time.Since(t.peers[n].silentSince)
		case p == nil || p.report == nil || !p.answers():
			continue
		default:
			ms, silent := p.report.Silent[n]
			if !silent {
				return false
			}
			silence = time.Duration(ms) * time.Millisecond
		}
		if silence >= max(d, t.opts.MaxClockOffset) {
			witnesses++
		}
	}
	return 2*witnesses > len(members)
}

// Report returns this node's part of a greeting.
func (t *Table) Report() *cluster.Report {
	r := &cluster.Report{
		Zone: t.opts.Zone, Silent: make(map[ident.NodeID]int64), URL: t.opts.URL,
		Requests: t.meter.report(t.opts.LoadWindow),
	}
	log := t.log.Load()
	for s := ident.SystemShard; log != nil && s <= t.opts.LastShard(); s++ {
		if leader, term := (*log).Leader(s); term > 0 {
			for _, field := range []uint64{uint64(s), uint64(leader), term} {
				r.Leaders = binary.AppendUvarint(r.Leaders, field)
			}
		}
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for n, p := range t.peers {
		if !p.answers() {
			r.Silent[n] = time.Since(p.silentSince).Milliseconds()
		}
	}
	return r
}

// Observe records the report in a node's greeting, which is nil if it had none.
func (t *Table) Observe(n ident.NodeID, r *cluster.Report) {
	var leaders map[ident.ShardID]leadership
	if r != nil {
		leaders = parseLeaders(r.Leaders)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peerLocked(n)
	for s, now := range leaders {
		if before, ok := p.leaders[s]; ok && now.node == 0 && before.node == 0 {
			now.leaderlessFor = before.leaderlessFor + time.Since(p.reportedAt)
			leaders[s] = now
		}
	}
	p.report, p.leaders, p.reportedAt = r, leaders, time.Now()
}

// parseLeaders decodes Report.Leaders. They are only hints, so it skips a malformed rest.
func parseLeaders(b []byte) map[ident.ShardID]leadership {
	leaders := make(map[ident.ShardID]leadership)
	for {
		var fields [3]uint64
		if b = cutUvarints(b, fields[:]); b == nil {
			return leaders
		}
		leaders[ident.ShardID(fields[0])] = leadership{node: ident.NodeID(fields[1]), term: fields[2]}
	}
}
