package member

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// maxRebuilds is the number of shards being copied at which no further rebuild begins.
const maxRebuilds = 2

// health is the state of the cluster by which rebuilds and votes are planned.
type health struct {
	answers func(ident.NodeID) bool
	dead    func(ident.NodeID) bool
	leader  func(ident.ShardID) ident.NodeID
}

func (a *Agent) health(deadAfter time.Duration) health {
	return health{
		answers: a.routes.Answers,
		dead:    func(n ident.NodeID) bool { return a.routes.Dead(n, deadAfter) },
		leader: func(s ident.ShardID) ident.NodeID {
			leader, _ := a.routes.Leader(s)
			return leader
		},
	}
}

// rebuild moves the replicas of dead nodes to others. It only changes where shards are wanted; the
// move itself is an ordinary one. A dead node stays a member, so it can return at any time.
func (a *Agent) rebuild(ctx context.Context, nodes []Node) error {
	if a.replaceAfter == 0 {
		return nil
	}
	h := a.health(a.replaceAfter)
	if !slices.ContainsFunc(nodes, func(n Node) bool { return h.dead(n.ID) }) {
		return nil
	}
	var begun []rebuild
	err := a.change(ctx, func(st *state) error {
		begun = st.planRebuilds(h)
		return nil
	})
	if err != nil {
		return err
	}
	for _, r := range begun {
		a.Logger.Warn("rebuilding the replica of a dead node on another node",
			"shard", r.shard, "dead", r.from, "node", r.to)
	}
	return nil
}

// rebuild is the move of one replica away from a dead node.
type rebuild struct {
	shard    ident.ShardID
	from, to ident.NodeID
}

// planRebuilds changes the wanted nodes of as many shards as may begin a rebuild now.
func (st *state) planRebuilds(h health) (begun []rebuild) {
	if len(st.shards) == 0 {
		return nil
	}
	var targets []ident.NodeID
	for _, n := range st.nodes {
		if n.State == Present && h.answers(n.ID) && st.shards[0].has(n.ID) {
			targets = append(targets, n.ID)
		}
	}
	// A move that can't proceed copies nothing, and must not hold up the others.
	var idle []*Shard
	copying := 0
	for i := range st.shards {
		switch s := &st.shards[i]; {
		case everywhere(st.shards, i):
		case !s.canMove(h):
		case s.isBeingCopied(h):
			copying++
		default:
			idle = append(idle, s)
		}
	}
	for _, s := range idle {
		if copying+len(begun) >= maxRebuilds {
			break
		}
		if r, ok := st.planRebuild(s, targets, h); ok {
			begun = append(begun, r)
		}
	}
	return begun
}

// canMove reports whether the shard has a leader and a responding majority.
func (s *Shard) canMove(h health) bool {
	answering := 0
	for _, n := range s.Has {
		if h.answers(n) {
			answering++
		}
	}
	return s.RecoverOn == 0 && 2*answering > len(s.Has) && h.leader(s.ID) != 0
}

func (s *Shard) isBeingCopied(h health) bool {
	return slices.ContainsFunc(s.Wanted, func(n ident.NodeID) bool {
		return !s.has(n) && h.answers(n)
	})
}

// planRebuild replaces one dead node among those that a shard wants.
func (st *state) planRebuild(s *Shard, targets []ident.NodeID, h health) (rebuild, bool) {
	at := slices.IndexFunc(s.Wanted, h.dead)
	if at < 0 {
		return rebuild{}, false
	}
	dead, rest := s.Wanted[at], slices.Delete(slices.Clone(s.Wanted), at, at+1)
	// If the shard was moving to the dead node, it stays where it is.
	retiring := func(n ident.NodeID) bool { return s.has(n) && !s.wants(n) }
	if i := slices.IndexFunc(targets, retiring); i >= 0 {
		targets = targets[i : i+1]
	}
	to, ok := zonesOf(st.nodes).Pick(targets, rest, wantedPlacement(st.shards))
	if !ok {
		return rebuild{}, false
	}
	s.Wanted = append(rest, to)
	slices.Sort(s.Wanted)
	if s.Leader == dead {
		s.Leader = to
	}
	return rebuild{s.ID, dead, to}, true
}
