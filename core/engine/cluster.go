package engine

import (
	"context"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/flowpause"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/split"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
)

// clusterServices connect this node to the others.
type clusterServices struct {
	self     *member.Self
	nodes    *remote.Nodes
	splitter *split.Splitter
	follower *system.Follower                   // nil on a single server
	remote   atomic.Pointer[remoteshard.Shards] // likewise, and at first
}

// openSelf finds out who this server is, in a cluster by meeting the others.
func (e *Engine) openSelf(ctx context.Context) error {
	e.self = &member.Self{Config: e.opts.node(), DB: e.db, Guard: e.guard}
	if !e.InCluster() {
		return nil
	}
	return e.self.Meet(ctx)
}

// openNodes makes what has work on a shard done by the node that leads it, and what writes to
// all of them.
func (e *Engine) openNodes(context.Context) error {
	o := remote.Options{Log: e.log, Logger: e.opts.Logger}
	if c := e.opts.Cluster; c != nil {
		routes := e.self.Watch.Routes
		c.Calls = routes.Wire(c.Calls) // c is the engine's own copy
		o.Wire, o.Patience, o.Term = c.Calls, c.QuorumTimeout, e.self.Duty.Term
		o.Holders, o.Candidates = routes.Holders, routes.Candidates
		o.CatchUp = func(ctx context.Context) error { return e.exec.Reader.CatchUp(ctx) }
	}
	e.nodes = remote.NewNodes(o)
	e.closers = append(e.closers, e.nodes.Close)
	if e.InCluster() {
		e.flowPauses = flowpause.New(e.nodes, e.log)
	}
	e.askFlows = remote.New(e.nodes, "flows", e.serveFlows)
	e.askTopics = remote.New(e.nodes, "topics", e.serveTopics)
	e.tables.Log = replica.Roomy(e.log, e.room.Admit)
	if e.InCluster() {
		e.tables.Log = remote.Fencing(e.nodes, e.tables.Log, e.log)
	}
	floor := e.clock.Now()
	e.gen = clock.NewGenerator(e.idTime(floor), uint16(e.self.Node), floor)
	e.audit = audit.New(audit.Parts{
		Tables: e.tables, Nodes: e.nodes, Gen: e.gen, Now: e.opts.Now, Logger: e.opts.Logger,
	})
	return e.audit.Resume(func(owner ident.UserID) (clock.Seq, error) {
		last, err := e.erasures.Last(owner)
		if last == nil || err != nil {
			return 0, err
		}
		return last.UpTo(), nil // includes an erasure in progress
	})
}

// openRemoteShards lets statements use the shards that this node does not hold.
func (e *Engine) openRemoteShards(ctx context.Context) error {
	c := e.opts.Cluster
	if c == nil || c.Calls == nil {
		return nil
	}
	e.remote.Store(remoteshard.New(ctx, remoteshard.Options{
		DB: e.db, Machine: e.machine, Clock: e.clock, Log: e.log, Coordinator: e.self.Log.Coordinator(),
		Cold: e.cold, Nodes: e.nodes, Wire: c.Calls, Admit: e.room.Admit,
		Candidates: e.self.Watch.Routes.Candidates, HasMajority: e.self.Watch.Routes.HasMajority,
		Patience: c.QuorumTimeout, Memory: e.memory, Stalled: e.Stalled,
	}))
	e.closers = append(e.closers, e.remote.Load().Close)
	return nil
}

// Leads reports whether this node currently considers itself the leader of a shard. A
// standalone engine leads every shard. Background work that must run on only one node
// belongs on the leader of the system shard.
func (e *Engine) Leads(s ident.ShardID) bool { return replica.Leads(e.log, s) }

// OnLeader registers a function that is called whenever a shard's leader changes, until
// cancel is called. f must not block.
func (e *Engine) OnLeader(f func(s ident.ShardID, node ident.NodeID, term uint64)) (
	cancel func(),
) {
	return e.self.OnLeader(f)
}

// InCluster reports whether the engine is a node of a cluster.
func (e *Engine) InCluster() bool { return e.opts.Cluster != nil }

// ClusterID returns the cluster's id, or "" for a standalone engine.
func (e *Engine) ClusterID() string { return e.self.ID() }

// NodeID returns this node's id.
func (e *Engine) NodeID() ident.NodeID { return e.log.Node() }

// Leader returns a shard's leader and its term. The node is 0 if the leader is unknown.
// For a shard that this node does not hold, it is the leader that the replicas last reported.
func (e *Engine) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	if !e.InCluster() {
		return e.log.Leader(s)
	}
	return e.self.Watch.Routes.Leader(s)
}

// LeaderFor returns the node that runs an identity's requests at the lowest cost, and its
// Cluster.AdvertiseURL. That node leads the shard of the identity's group, or else of its user. It
// is 0 for a standalone engine, and if the leader is unknown or does not respond.
//
// This is only a hint: any node gives the same results.
func (e *Engine) LeaderFor(id Identity) (node ident.NodeID, url string) {
	if !e.InCluster() {
		return 0, ""
	}
	return e.self.Watch.Routes.Hint(e.db.Layout().Of(id.Owner()))
}

// Holds reports whether this node has a replica of a shard.
func (e *Engine) Holds(s ident.ShardID) bool { return e.log.Holds(s) }

// Holders returns the nodes that have a replica of a shard: the leader first, and those that don't
// respond last.
func (e *Engine) Holders(s ident.ShardID) []cluster.Node { return e.self.Holders(s) }

// LastShard returns the highest shard id. Until the first split, that is the shard of shared
// tables. The lowest is ident.SystemShard.
func (e *Engine) LastShard() ident.ShardID { return e.db.Layout().Last() }

// InitialShards returns the number of user shards that the database was created with.
func (e *Engine) InitialShards() int { return e.db.Shards() }

// CaughtUp reports whether this node is in contact with the leader of the system shard,
// and has caught up with the leaders of its shards, either now or within the last
// Cluster.QuorumTimeout. It queries the leaders and waits up to one second. A
// standalone engine is always caught up.
func (e *Engine) CaughtUp(ctx context.Context) bool { return e.self.CaughtUp(ctx) }

// Answers reports whether another node is responding to this one. A node that has not
// been contacted yet counts as responding.
func (e *Engine) Answers(n ident.NodeID) bool { return e.self.Answers(n) }

// Leave ends the live queries that this node serves for other nodes, which resume them
// elsewhere, and the snapshots that their transactions read. During shutdown, call it before
// closing the connections to other nodes.
func (e *Engine) Leave() {
	if shards := e.remote.Load(); shards != nil {
		shards.Leave()
	}
	e.route.Leave()
	e.members.Leave()
}

// Answer handles a call from another node and passes each step of the response to send.
// See remote.Nodes.
func (e *Engine) Answer(
	ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	return e.nodes.Answer(ctx, c, send)
}
