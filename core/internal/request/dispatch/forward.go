package dispatch

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// In a cluster, each statement runs where its rows are. A node runs a request's statements for as
// long as it is the right place, and then hands the request back with a sessionwire.Progress, so
// that the usual request costs one call however many statements it has.
//
// Invariants:
//
//  1. A statement that returns replica.Elsewhere has done nothing, so each one runs once.
//  2. Every node gets the whole request. Statements therefore have the same numbers everywhere, and
//     a retry finds their records however it is split.
//  3. A transaction stays on the node where it began. Only a statement that takes no part in it,
//     such as one that starts a job, is sent to another node meanwhile.

// Router connects sessions to the other nodes of a cluster; see exec.SessionRouter.
type Router interface {
	Run(ctx context.Context, id session.Identity, req Request, sink Sink) error
	Replicas(shard ident.ShardID) []ident.NodeID
	OpenSession(ctx context.Context, node ident.NodeID) (RemoteSession, error)
}

// placement is the part of a call that exists only in a cluster.
type placement struct {
	first  int  // the index of the statement that this node was asked to begin with
	splits bool // the statements may run on different nodes
	leased bool // they depend on a lease, which only this node checks; see readset.WithLease

	// Parsing moves some parameters into the text, so these are kept as they were sent.
	params []value.Value
	batch  []Query
}

// resume prepares a call in a cluster, and returns the range of statements to run.
func (c *call) resume(ctx context.Context, sent *Request) (first, end int) {
	p := c.Progress
	c.cluster = &placement{params: sent.Params, batch: sent.Batch,
		leased: readset.LeaseOf(ctx) != nil,
		splits: c.m.Reader.Remote.Enabled() && (p != nil || c.isClients())}
	if p == nil {
		return 0, len(c.stmts)
	}
	c.session.state.Load(p)
	if c.cluster.first = p.Next; p.Next > 0 {
		c.Namespace = p.Namespace
	}
	return p.Next, cmp.Or(p.End, len(c.stmts))
}

// report returns the session's state to the node that sent the request.
func (c *call) report() {
	if p := c.Progress; p != nil {
		c.session.state.Save(p)
		p.Namespace, p.Updated = c.Namespace, true
	}
}

// isClients reports whether the session is that of a connection to this node.
func (c *call) isClients() bool {
	return c.Session != nil && !c.Session.isHost && c.m.Router != nil
}

// route runs the statement at index i, and maybe later ones, on this node or another. It returns
// the index after the last one that it tried.
func (c *call) route(ctx context.Context, i int) (next int, err error) {
	s := c.session
	if s.host != nil {
		return c.continueOnHost(ctx, i)
	}
	shard, err := c.place(i)
	if err == nil {
		err = c.runHere(ctx, i, shard)
	}
	e, ok := errors.AsType[*replica.Elsewhere](err)
	if !ok {
		return i + 1, err
	}
	c.task.Pause()
	for _, lock := range c.m.Reader.Catalog.Snapshot().MigrationLocks() {
		if !lock.LeftBehind(c.m.Transactions.Now()) { // the statement may wait on the other node
			fair.Unshare(ctx)
		}
	}
	switch {
	case c.Hosted != nil:
	case s.state.Tx != nil, c.Bind:
		if c.cluster.splits && c.m.Router != nil && c.m.hasFixedNode(&c.stmts[i]) {
			return c.forward(ctx, i, i+1, e)
		}
	case c.isClients() && (c.cluster.splits || i == 0):
		return c.leave(ctx, i, e)
	case c.cluster.splits:
		c.Progress.Next = i
		return i, e
	}
	if i == 0 {
		return i, e
	}
	err = reading.Apart(e)
	c.m.Board.Refuse(fault.CodeOf(err))
	return i + 1, c.locate(i, err)
}

// leave runs the statement at i of a client's session on another node. A transaction that may
// outlast the request gets a host, and the statements before it need no session.
func (c *call) leave(ctx context.Context, i int, e *replica.Elsewhere) (next int, err error) {
	end := len(c.stmts)
	switch {
	case c.isEnclosed():
	case c.cluster.splits:
		isBegin := func(st dialect.Statement) bool { return st.Kind == dialect.Begin }
		if n := slices.IndexFunc(c.stmts[i:], isBegin); n >= 0 {
			end = i + n
		}
	case needsReplica(e) && leavesTransactionOpen(c.stmts):
		end = i
	}
	if end == i {
		return c.beginOnHost(ctx, i, e.Shard)
	}
	return c.forward(ctx, i, end, e)
}

// forward runs the statements from i up to end on other nodes, outside the session.
func (c *call) forward(ctx context.Context, i, end int, e *replica.Elsewhere) (int, error) {
	req, sink := c.part(i), c.sink
	req.Session, req.Bind, req.Progress.Elsewhere = nil, false, e
	if end < len(c.stmts) {
		req.Progress.End = end
	}
	if c.session.state.Tx != nil {
		sink = c.sinkOf(i)
	}
	err := c.m.Router.Run(ctx, c.id, req, sink)
	c.takeOver(req.Progress, c.stmts[i:end])
	return end, err
}

// part returns the request that runs the statements from index i on another node.
func (c *call) part(i int) Request {
	req := c.Request
	req.Params, req.Batch, req.Shard = c.cluster.params, c.cluster.batch, 0
	req.Progress = &sessionwire.Progress{Next: i, Namespace: c.Namespace}
	c.session.state.Save(req.Progress)
	return req
}

// takeOver updates the session after statements were sent to another node.
func (c *call) takeOver(p *sessionwire.Progress, sent []dialect.Statement) {
	isInsert := func(st dialect.Statement) bool { return st.Kind == dialect.Insert }
	if !p.Updated && slices.ContainsFunc(sent, isInsert) {
		p.InsertID = transaction.UnknownInsertID
	}
	c.session.state.Load(p)
	c.Namespace = p.Namespace
}
