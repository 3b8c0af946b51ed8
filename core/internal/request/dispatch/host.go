package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// A transaction runs on a node that has its rows, which need not be the node that its client is
// connected to. A host is the session that has the transaction, on this node or another.

// RemoteSession is a session on another node; see exec.RemoteSession.
type RemoteSession interface {
	Run(ctx context.Context, id session.Identity, req Request, sink Sink) (sessionwire.State, error)
	Close()
}

// AsHost makes a new session one that runs the requests of another session, and returns it.
func (s *Session) AsHost() *Session {
	s.isHost = true
	return s
}

// HostState describes a host to the session that uses it.
func (s *Session) HostState() sessionwire.State {
	s.state.Lock()
	defer s.state.Unlock()
	return s.state.HostState()
}

type host struct {
	node   ident.NodeID
	local  *Session // nil if remote is set
	remote RemoteSession
	state  sessionwire.State // after its last request
}

func (m *Manager) openHost(ctx context.Context, node ident.NodeID) (*host, error) {
	if node == m.Reader.Log.Node() {
		return &host{node: node, local: m.NewSession().AsHost()}, nil
	}
	remote, err := m.Router.OpenSession(ctx, node)
	if err != nil {
		return nil, err
	}
	return &host{node: node, remote: remote}, nil
}

func (h *host) run(ctx context.Context, id session.Identity, req Request, sink Sink) (err error) {
	if req.Session = h.local; h.local == nil {
		h.state, err = h.remote.Run(ctx, id, req, sink)
		return err
	}
	err = h.local.m.Run(ctx, id, req, sink)
	h.state = h.local.HostState()
	return err
}

func (h *host) close() {
	if h.local != nil {
		h.local.Close()
	} else {
		h.remote.Close()
	}
}

const (
	hostSearchTime  = 10 * time.Second // long enough for an election
	hostSearchPause = 100 * time.Millisecond
)

// tryReplicas calls try with the nodes that have a shard, until one accepts the work.
func (m *Manager) tryReplicas(
	ctx context.Context, shard ident.ShardID, try func(ident.NodeID) (accepted bool, err error),
) error {
	var last error = fault.New(fault.NoQuorum, "it has no replicas")
	for deadline := time.Now().Add(hostSearchTime); time.Now().Before(deadline); {
		for _, node := range m.Router.Replicas(shard) {
			accepted, err := try(node)
			if accepted {
				return err
			}
			last = err
		}
		if err := retry.Sleep(ctx, hostSearchPause); err != nil {
			return err
		}
	}
	return fault.New(fault.NoQuorum, "no node that has shard %d accepted the statement within %s "+
		"(%v); check the nodes and network, and send it again", shard, hostSearchTime, last)
}

// lostHost is the error of a session whose host is gone.
func lostHost(h *host, cause error) *fault.Error {
	if h.state.NotRun {
		return fault.New(fault.TransactionConflict, "node %d, which had this session's transaction "+
			"or locks, is not responding (%v); run the transaction again", h.node, cause)
	}
	return fault.New(fault.ForwardFailed, "the response of node %d was incomplete (%v); the "+
		"session's locks are released, and its transaction is rolled back unless this request "+
		"committed it", h.node, cause)
}

// leavesTransactionOpen reports whether statements begin a transaction that they don't end.
func leavesTransactionOpen(stmts []dialect.Statement) bool {
	for _, st := range slices.Backward(stmts) {
		switch st.Kind {
		case dialect.Begin:
			return true
		case dialect.Commit, dialect.Rollback:
			return false
		}
	}
	return false
}

// beginOnHost runs the statements from index i, which begin a transaction, on a node that has the
// shard. The session keeps that host until the transaction ends.
func (c *call) beginOnHost(ctx context.Context, i int, shard ident.ShardID) (next int, err error) {
	err = c.m.tryReplicas(ctx, shard, func(node ident.NodeID) (accepted bool, err error) {
		h, err := c.m.openHost(ctx, node)
		if err != nil {
			return false, err
		}
		if next, err = c.runOnHost(ctx, h, i); h.state.NotRun || replica.IsElsewhere(err) {
			h.close()
			return false, err
		}
		c.session.host = h
		return true, c.session.afterHostedRequest(err)
	})
	return next, c.locateUnnumbered(i, err)
}

// continueOnHost runs the statements from index i in the session's transaction on another node.
func (c *call) continueOnHost(ctx context.Context, i int) (next int, err error) {
	c.task.Pause()
	next, err = c.runOnHost(ctx, c.session.host, i)
	return next, c.locateUnnumbered(i, c.session.afterHostedRequest(err))
}

// runOnHost returns the index of the first statement that is left. The host hands back the rest of
// a request if that needs another node after the transaction.
func (c *call) runOnHost(ctx context.Context, h *host, i int) (next int, err error) {
	req := c.part(i)
	if err = h.run(ctx, c.id, req, c.sink); h.state.NotRun {
		return i, err
	}
	c.takeOver(req.Progress, c.stmts[i:])
	if replica.IsElsewhere(err) && req.Progress.Next > i {
		return req.Progress.Next, nil
	}
	return len(c.stmts), err
}

// locateUnnumbered numbers an error of the host itself, so that the client knows that the
// statements before index i have run.
func (c *call) locateUnnumbered(i int, err error) error {
	if err == nil || i == 0 || fault.From(err).Statement != 0 {
		return err
	}
	return c.locate(i, err)
}

func (s *Session) afterHostedRequest(err error) error {
	h := s.host
	if !h.state.InTransaction {
		h.close()
		s.host = nil
	}
	switch {
	case h.state.Lost:
		return lostHost(h, err)
	case replica.IsElsewhere(err):
		return notInTransaction(err)
	}
	return err
}

// notInTransaction is the error of a statement that needs another node than its transaction.
func notInTransaction(elsewhere error) error {
	return fault.New(fault.CrossShardTransaction, "the statement cannot run on the node that has "+
		"this transaction: %v; send it outside the transaction, or choose the user or group before "+
		"the transaction's first statement", elsewhere)
}
