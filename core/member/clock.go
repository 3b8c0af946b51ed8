package member

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
)

// This file lets the nodes vote on the time with their greetings; see internal/timeguard.

// countClocks makes the answer to each greeting a vote.
func (s *Self) countClocks() {
	if s.Guard == nil {
		return
	}
	var peers []ident.NodeID
	for _, n := range s.Nodes {
		if n.ID != s.Node {
			peers = append(peers, n.ID)
		}
	}
	if len(peers) > 0 { // otherwise the stored members may be more
		s.Guard.SetPeers(peers)
	}
	greet := s.Greet
	s.Greet = func(ctx context.Context, to cluster.Node, mine cluster.Greeting) (
		theirs cluster.Greeting, err error,
	) {
		err = s.Guard.Vote(to.ID, func() (time.Time, error) {
			theirs, err = greet(ctx, to, mine)
			return theirs.Clock, err
		})
		if err == nil && theirs.Leads != nil {
			s.Guard.Inherit(*theirs.Leads)
		}
		return theirs, err
	}
}

// wallClock returns the clock for this node's greetings, which must not depend on others' votes.
func (s *Self) wallClock() func() time.Time {
	if s.Guard == nil {
		return s.Now
	}
	return s.Guard.Wall
}

// setVoters is Watch.onMembers.
func (s *Self) setVoters(others []Node) {
	if s.Guard == nil {
		return
	}
	peers := make([]ident.NodeID, len(others))
	for i, n := range others {
		peers[i] = n.ID
	}
	s.Guard.SetPeers(peers)
}

// outvoted returns an error while the majority disagrees with this node's clock.
func (s *Self) outvoted() error {
	if s.Guard == nil {
		return nil
	}
	return s.Guard.Outvoted()
}

// decideTime ends the start of the guarded clock. The nodes that have elected a leader may have
// started after this one's last greetings, so it greets them if it has heard none.
func (s *Self) decideTime(ctx context.Context) error {
	if s.Guard == nil {
		return nil
	}
	if !s.Guard.HasDecided() {
		if _, err := s.startupWatch().look(ctx); err != nil { // a new cluster has stored no members
			s.Logger.Debug("could not compare the clock with the other nodes'", "error", err)
		}
	}
	return s.Guard.EndStart()
}
