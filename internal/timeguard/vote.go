package timeguard

import (
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// vote is a reading of a node's wall clock. It is kept relative to this node's monotonic clock, so
// it stays valid when this node's wall clock steps.
type vote struct {
	time    time.Time
	running time.Duration
	margin  time.Duration // half of the round trip
}

func (v vote) at(running time.Duration) time.Time { return v.time.Add(running - v.running) }

// SetPeers sets the other members of the cluster.
func (g *Guard) SetPeers(peers []ident.NodeID) {
	g.update(func() {
		g.nodes = len(peers) + 1
		maps.DeleteFunc(g.votes, func(n ident.NodeID, _ vote) bool { return !slices.Contains(peers, n) })
	})
}

// Vote calls ask for the wall clock of another node. Its result counts until the next call. A node
// for which ask fails has no vote.
func (g *Guard) Vote(node ident.NodeID, ask func() (time.Time, error)) error {
	_, before := g.opts.Read()
	theirs, err := ask()
	_, after := g.opts.Read()
	g.update(func() {
		delete(g.votes, node)
		if margin := (after - before).Abs() / 2; err == nil {
			g.votes[node] = vote{theirs.Round(0), min(before, after) + margin, margin}
		}
	})
	g.checkCommitTime()
	return err
}

// HasDecided reports whether a starting node has heard enough to choose a time.
func (g *Guard) HasDecided() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.started
}

// EndStart makes a node that has heard no other one use its own clock. It returns an error if the
// node is outvoted, and so must not start.
func (g *Guard) EndStart() error {
	g.update(func() {
		if !g.started {
			wall, _ := g.opts.Read()
			g.record.setTime(wall.Round(0), false)
			g.started = true
		}
	})
	return g.Outvoted()
}

// Outvoted returns an error while a majority of the nodes disagrees with this one's wall clock.
func (g *Guard) Outvoted() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.verdict != outvoted {
		return nil
	}
	return fault.New(fault.InvalidParameter, "the clock of this node is %s the majority of the "+
		"cluster, and cluster.max_clock_offset is %s; synchronize it, for example with NTP",
		g.current.Load().offset(), g.opts.MaxOffset)
}

// count returns the time of a node of a cluster. REQUIRES: g.mu.
//
// Without a majority, it is that of the earliest clock that has not gone back. A time that is too
// early deletes nothing, and does not push the commit times ahead.
func (g *Guard) count(wall time.Time, running time.Duration) (time.Time, verdict) {
	own, expected := vote{wall, running, 0}, vote{g.record.Time, running, 0}
	clocks := append(slices.Collect(maps.Values(g.votes)), own)
	slices.SortFunc(clocks, func(a, b vote) int { return a.at(running).Compare(b.at(running)) })
	within := func(a, b vote, offset time.Duration) bool {
		return a.at(running).Sub(b.at(running)).Abs() <= offset+a.margin+b.margin
	}
	support := func(v vote) (n int) {
		for _, other := range clocks {
			if within(v, other, g.opts.MaxOffset) {
				n++
			}
		}
		return n
	}
	hasMajority := func(v vote) bool { return g.nodes > 0 && 2*support(v) > g.nodes }
	follow := func(v vote) time.Time {
		if within(v, expected, g.opts.MaxOffset/2) { // don't move with each round trip
			return expected.time
		}
		return v.at(running)
	}

	if len(clocks) == 1 && !g.started {
		if expected.time.IsZero() {
			return wall, undecided
		}
		return expected.time, undecided
	}
	if hasMajority(own) {
		return wall, trusted
	}
	if i := slices.IndexFunc(clocks, hasMajority); i >= 0 {
		return follow(clocks[i]), outvoted
	}
	i := slices.IndexFunc(clocks, func(v vote) bool {
		return v.at(running).After(expected.time) || within(v, expected, g.opts.MaxOffset)
	})
	switch {
	case i < 0, len(clocks) == 1 && !within(own, expected, g.opts.MaxOffset):
		return expected.time, disputed
	case !within(own, clocks[i], g.opts.MaxOffset):
		return follow(clocks[i]), disputed
	case support(own) < len(clocks):
		return wall, disputed
	}
	return wall, trusted
}
