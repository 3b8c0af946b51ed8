package member

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Reading a group's members takes a round of messages, which is too much for every idle shard at
// every look. Only the leader's agent changes the members, so once they match the document, it
// rarely reads them until the document or the term changes.

const (
	// steadyLooks is how often in a row they must match. A change that timed out may yet commit.
	steadyLooks  = 3
	recheckLooks = 30
)

// steadyGroup counts the looks for which a group has had exactly its wanted voters.
type steadyGroup struct {
	term   uint64
	voters []ident.NodeID
	looks  int
}

// skipsSteady counts a look at a group that this node leads, and reports whether it can be skipped.
func (a *Agent) skipsSteady(s *Shard) bool {
	_, term := a.Groups.Leader(s.ID)
	g := a.steady[s.ID]
	if g == nil || g.term != term || !slices.Equal(g.voters, s.Has) || !s.isSettled() ||
		len(s.Followers)+len(s.NonVoting) > 0 {
		if a.steady == nil {
			a.steady = make(map[ident.ShardID]*steadyGroup)
		}
		a.steady[s.ID] = &steadyGroup{term: term, voters: s.Has}
		return false
	}
	g.looks++
	return g.looks > steadyLooks && (g.looks+int(s.ID))%recheckLooks != 0
}

// checkSteady restarts the count unless the members match the document. m is empty after an error.
func (a *Agent) checkSteady(s *Shard, m replica.Membership) {
	if len(m.NonVoting) > 0 || len(m.Voting) != len(s.Has) ||
		slices.ContainsFunc(s.Has, func(n ident.NodeID) bool { return m.Replica(n) == 0 }) {
		delete(a.steady, s.ID)
	}
}
