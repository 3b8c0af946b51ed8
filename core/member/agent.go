package member

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Groups are the Raft groups as a node sees and changes them; see raft.Log.
type Groups interface {
	Node() ident.NodeID
	Holds(s ident.ShardID) bool
	Leader(s ident.ShardID) (ident.NodeID, uint64)
	Barrier(ctx context.Context, shards ...ident.ShardID) error
	Members(ctx context.Context, s ident.ShardID) (replica.Membership, error)
	AddReplica(ctx context.Context, s ident.ShardID, n ident.NodeID, addr string) (
		replica.ReplicaID, error)
	AddNonVoting(ctx context.Context, s ident.ShardID, n ident.NodeID, addr string) (
		replica.ReplicaID, error)
	RemoveReplica(ctx context.Context, s ident.ShardID, n ident.NodeID) error
	TransferLeader(ctx context.Context, s ident.ShardID, n ident.NodeID) error
	StartGroup(s ident.ShardID, id replica.ReplicaID, votes bool) error
	StopGroup(ctx context.Context, s ident.ShardID) error
	Figures(s ident.ShardID) replica.GroupFigures
}

// Agent has the groups of its node come to be as the documents say. Its fields are
// required, but for Begin, and for Founders where the cluster has been founded.
type Agent struct {
	*Book
	Groups   Groups
	Founders []Node
	// Begin is called before the founders are stored, maybe more than once.
	Begin  func(context.Context) error
	Every  time.Duration // how often it looks; 0 means 1 second
	Logger *slog.Logger
	// Files makes moves wait for the files of a shard. If it is nil, they wait only for the log.
	Files replicaFiles

	// Self.Begin sets these. Without them, the Agent ignores zones, dead nodes and recoveries.
	routes       *routing.Table
	replaceAfter time.Duration
	recoverShard func(context.Context, ident.ShardID) error
	repairShard  func(context.Context, ident.ShardID) (skipped []ident.ShardID, err error)

	// These may be nil.
	askForSystemShard func(context.Context) error
	drain             func(context.Context, ident.ShardID, ident.NodeID) error

	tasks   map[ident.ShardID]*fileTask
	running sync.WaitGroup              // the tasks
	moved   map[ident.ShardID]time.Time // when it last asked to lead

	skipped  map[ident.ShardID][]ident.ShardID // by the last repair of each Unrepaired shard
	steady   map[ident.ShardID]*steadyGroup
	balancer leaderBalancer
	broken   brokenLinks
}

// Pace of an Agent.
const (
	lookEvery = time.Second
	// transferLooks is the number of looks after which a node asks again to lead a group.
	transferLooks = 10
)

func (a *Agent) interval() time.Duration { return cmp.Or(a.Every, lookEvery) }

// Serve looks again and again until ctx ends.
func (a *Agent) Serve(ctx context.Context) {
	tick := time.NewTicker(a.interval())
	defer tick.Stop()
	defer a.running.Wait()
	for {
		if err := a.Look(ctx); err != nil && ctx.Err() == nil {
			a.Logger.Debug("failed to update shard replicas or leaders; will retry", "error", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Look does the next steps, as far as they can be done now, and returns the first
// error. It is not for concurrent use.
func (a *Agent) Look(ctx context.Context) (first error) {
	defer a.endUnwantedTasks()
	me := a.Groups.Node()
	if !a.Groups.Holds(ident.SystemShard) && a.Groups.Figures(ident.SystemShard).Replica == 0 {
		return a.Groups.StartGroup(ident.SystemShard, replica.FirstReplica(me), false)
	}
	nodes, err := a.Nodes()
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		if !a.leads(ident.SystemShard) || len(a.Founders) == 0 {
			return nil
		}
		if a.Begin != nil {
			if err := a.Begin(ctx); err != nil {
				return err
			}
		}
		founders := slices.Clone(a.Founders)
		a.updateZones(founders)
		return a.Found(ctx, founders, me)
	}
	shards, err := a.Shards()
	if err != nil {
		return err
	}
	keep := func(err error) {
		if first == nil {
			first = err
		}
	}
	a.checkLinks()
	for i := range shards {
		s := &shards[i]
		switch {
		case s.RecoverOn != 0: // the other nodes keep their replicas until it has succeeded
			keep(a.recover(ctx, s))
		case s.awaitsFounder(me) && a.Groups.Figures(s.ID).Replica == 0:
			keep(a.found(nodes, s))
		case a.leads(s.ID):
			keep(a.direct(ctx, nodes, shards, s))
			keep(a.finishRepair(ctx, shards, s))
		case s.left(me, a.Groups.Figures(s.ID).Replica):
			keep(a.Groups.StopGroup(ctx, s.ID))
		case s.isDemoted(me, a.Groups.Figures(s.ID).Replica):
			keep(a.rejoin(ctx, s))
		case s.wants(me) && s.has(me):
			keep(a.lead(ctx, s))
		case s.wants(me):
			keep(a.catchUp(ctx, s, shards[0].has(me)))
		}
	}
	if a.leads(ident.SystemShard) {
		keep(a.retire(ctx, nodes, shards))
		keep(a.storeZones(ctx, nodes))
		keep(a.rebuild(ctx, nodes))
		keep(a.storeFollowers(ctx, nodes, shards))
	}
	keep(a.balanceLeaders(ctx, nodes, shards))
	return first
}

func (a *Agent) leads(s ident.ShardID) bool {
	node, _ := a.Groups.Leader(s)
	return node == a.Groups.Node()
}

// direct is the next step of who leads a group.
func (a *Agent) direct(ctx context.Context, nodes []Node, shards []Shard, s *Shard) error {
	if a.skipsSteady(s) {
		return nil
	}
	m, err := a.Groups.Members(ctx, s.ID)
	a.checkSteady(s, m)
	if err != nil {
		return err
	}
	var followers []ident.NodeID
	if everywhere(shards, int(s.ID)) {
		followers = s.completeFollowers(m)
	}
	if err := a.note(ctx, s, m, followers); err != nil {
		return err
	}
	if len(followers) > 0 || len(s.Followers) > 0 {
		if tried, err := a.moveVote(ctx, nodes, s, m); tried {
			return err
		}
	}
	complete := true
	for _, n := range s.Wanted {
		id := m.Replica(n)
		if m.Voting[id] != "" || slices.Contains(followers, n) && id != 0 && s.Replicas[n] == uint64(id) {
			continue
		}
		complete = false
		if err := a.add(ctx, nodes, s, n, id); err != nil {
			return err
		}
	}
	if !complete {
		return nil
	}
	return a.remove(ctx, shards, s, m)
}

// note stores who has the shard now: the voters, and some followers.
func (a *Agent) note(
	ctx context.Context, s *Shard, m replica.Membership, followers []ident.NodeID,
) error {
	has := slices.Clone(followers)
	for id := range m.Voting {
		has = append(has, id.Node())
	}
	slices.Sort(has)
	removed := func(n ident.NodeID) bool { return !s.wants(n) && m.Replica(n) == 0 }
	if slices.Equal(has, s.Has) && slices.Equal(followers, s.NonVoting) &&
		!slices.ContainsFunc(s.Ready, removed) {
		return nil
	}
	return a.edit(ctx, s.ID, func(d *Shard) {
		if d.ID != ident.SystemShard && a.Files != nil &&
			slices.ContainsFunc(has, func(n ident.NodeID) bool { return !d.mayHave(n) }) {
			d.Unconfirmed = true
		}
		d.Has, d.NonVoting = has, followers
		// A node that was not ready has lost a vote, and may not know of its new replica yet.
		d.Replicas = maps.Clone(d.Replicas)
		maps.DeleteFunc(d.Replicas, func(n ident.NodeID, _ uint64) bool {
			return d.votes(n) && slices.Contains(d.Ready, n)
		})
		d.Ready = slices.DeleteFunc(slices.DeleteFunc(slices.Clone(d.Ready), d.has), removed)
	})
}

// add takes a node up without a vote, and gives it one once it has caught up.
func (a *Agent) add(
	ctx context.Context, nodes []Node, s *Shard, n ident.NodeID, id replica.ReplicaID,
) error {
	at := slices.IndexFunc(nodes, func(o Node) bool { return o.ID == n })
	if at < 0 {
		return fault.New(fault.Internal, "shard %d is assigned to unknown node %d", s.ID, n)
	}
	if id != 0 && s.Replicas[n] == uint64(id) && slices.Contains(s.Ready, n) {
		_, err := a.Groups.AddReplica(ctx, s.ID, n, nodes[at].Raft)
		return err
	}
	if id == 0 {
		var err error
		if id, err = a.Groups.AddNonVoting(ctx, s.ID, n, nodes[at].Raft); err != nil {
			return err
		}
	}
	if s.Replicas[n] == uint64(id) {
		return nil // it catches up
	}
	return a.edit(ctx, s.ID, func(d *Shard) {
		if d.Replicas = maps.Clone(d.Replicas); d.Replicas == nil {
			d.Replicas = make(map[ident.NodeID]uint64)
		}
		d.Replicas[n] = uint64(id)
		// An earlier replica of the node may have been ready when its move was called off.
		d.Ready = slices.DeleteFunc(slices.Clone(d.Ready), func(o ident.NodeID) bool { return o == n })
	})
}

// remove ends the membership of nodes that are not wanted, one at a time. A complete replica
// stays until the others have the files.
func (a *Agent) remove(
	ctx context.Context, shards []Shard, s *Shard, m replica.Membership,
) error {
	me := a.Groups.Node()
	unwanted := func(members map[replica.ReplicaID]string) (list []ident.NodeID) {
		for id := range members {
			n := id.Node()
			if s.wants(n) || n == me || s.ID == ident.SystemShard && holdsOther(shards, n) {
				continue
			}
			list = append(list, n)
		}
		slices.Sort(list)
		return list
	}
	list := unwanted(m.NonVoting)
	if at := slices.IndexFunc(list, func(n ident.NodeID) bool { return !s.has(n) }); at >= 0 {
		return a.Groups.RemoveReplica(ctx, s.ID, list[at])
	}
	list = append(list, unwanted(m.Voting)...)
	if len(list) == 0 {
		return a.confirmNewVoters(ctx, shards, s)
	}
	if !a.mayRetire(ctx, shards, s, list) {
		return nil
	}
	return a.removeReplica(ctx, s.ID, list[0])
}

// removeReplica removes a replica that may be in use, once its node has finished its writes.
func (a *Agent) removeReplica(ctx context.Context, s ident.ShardID, n ident.NodeID) error {
	if a.drain != nil && a.routes.Answers(n) {
		// A node that is slow must not hold up the move.
		if err := a.drain(ctx, s, n); err != nil {
			a.Logger.Debug("failed to drain a replica", "shard", s, "node", n, "error", err)
		}
	}
	return a.Groups.RemoveReplica(ctx, s, n)
}

// lead has this node lead a group where it is to. It asks for that itself, when it has all
// that the group had answered: the group writes nothing while it waits for the next leader,
// which may not be there.
func (a *Agent) lead(ctx context.Context, s *Shard) error {
	me := a.Groups.Node()
	now := a.Now()
	if !a.shouldLead(s) || !s.votes(me) || now.Sub(a.moved[s.ID]) < transferLooks*a.interval() {
		return nil
	}
	if err := a.Groups.Barrier(ctx, s.ID); err != nil {
		return err
	}
	if a.moved == nil {
		a.moved = make(map[ident.ShardID]time.Time)
	}
	a.moved[s.ID] = now
	// If the leader is busy for too long, the move takes place anyway.
	if s.ID == ident.SystemShard && a.askForSystemShard != nil && a.askForSystemShard(ctx) == nil {
		return nil
	}
	return a.Groups.TransferLeader(ctx, s.ID, me)
}

// holdsOther reports whether a node has a shard beside the system tables, by which it
// knows what it is to do with it. A node that is ready may already have a vote that Has lacks.
func holdsOther(shards []Shard, n ident.NodeID) bool {
	return slices.ContainsFunc(shards, func(s Shard) bool {
		return s.ID != ident.SystemShard && (s.mayHave(n) || slices.Contains(s.Ready, n))
	})
}

// catchUp starts the replica that the group has given to this node, and says when it
// has all that the group had answered, and the shard's files. These wait until the node has joined
// the system shard, because only then do the others send it new files and deletions.
func (a *Agent) catchUp(ctx context.Context, s *Shard, joined bool) error {
	me := a.Groups.Node()
	if slices.Contains(s.Ready, me) {
		return nil
	}
	if a.Groups.Figures(s.ID).Replica == 0 {
		id := replica.ReplicaID(s.Replicas[me])
		if id == 0 {
			return nil // not taken up yet
		}
		return a.Groups.StartGroup(s.ID, id, false)
	}
	if s.ID != ident.SystemShard && (!joined || !a.hasFiles(ctx, s.ID)) {
		return nil
	}
	if err := a.Groups.Barrier(ctx, s.ID); err != nil {
		return err
	}
	return a.edit(ctx, s.ID, func(d *Shard) { d.Ready = append(slices.Clone(d.Ready), me) })
}

// retire notes the nodes that have left all groups.
func (a *Agent) retire(ctx context.Context, nodes []Node, shards []Shard) error {
	for _, n := range nodes {
		left := n.State == Leaving && !slices.ContainsFunc(shards, func(s Shard) bool {
			return s.mayHave(n.ID) || s.wants(n.ID) || s.awaitsSuccessor(n, nodes)
		})
		if !left || holdsOther(shards, n.ID) {
			continue
		}
		// The document does not show a vote that the node got just before it was told to leave.
		m, err := a.Groups.Members(ctx, ident.SystemShard)
		if err != nil {
			return err
		}
		if m.Voting[m.Replica(n.ID)] != "" {
			continue
		}
		err = a.change(ctx, func(st *state) error {
			d, err := st.node(n.ID)
			if err == nil {
				d.State, d.Since = Gone, a.Now().UTC()
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
