// Package route runs requests and live queries on a node that has their rows.
// Embedded engines, HTTP and WebSockets all go through it.
//
// Work that this node can do is a plain function call. Other work is forwarded with
// the identity that this node has verified, and results stream back as fast as the
// caller reads them. [Router.Run] has the rules for retries, write.go explains a
// whole write, and docs/format/route.md has the wire format.
//
// A Router owns the goroutines of remote sessions, and of live queries that are
// remote, merged or being reopened. Close waits for them.
package route

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Here runs requests on this node. core/exec.Executor implements it.
type Here interface {
	Run(ctx context.Context, id session.Identity, req exec.Request, sink exec.Sink) error
	Subscribe(ctx context.Context, id session.Identity, sub exec.Subscription) (
		*live.Subscription, error)
	// Joined returns the groups that may have u as a member, with the join times.
	Joined(u ident.UserID) (map[ident.GroupID]time.Time, error)
}

// refusalCounter is an optional interface of Options.Here, which counts requests that no node ran.
type refusalCounter interface{ Refuse(fault.Code) }

var _ refusalCounter = (*exec.Executor)(nil)

// Places reports which nodes have a shard. core/engine.Engine implements it.
type Places interface {
	// NodeID returns the id of this node.
	NodeID() ident.NodeID
	// Leader returns a shard's leader, or 0 if it is unknown, and the Raft term.
	Leader(s ident.ShardID) (ident.NodeID, uint64)
	// Holders returns the nodes with a replica of s, in the order to try them.
	Holders(s ident.ShardID) []cluster.Node
}

// Former is the client for nodes of release 0.1, which lack this package's calls.
type Former interface {
	// Run sends a request to a node. If answered is true, the node responded and err
	// is the request's result. Otherwise err is why the call failed, and a
	// *remote.Untouched if nothing ran.
	Run(ctx context.Context, to cluster.Node, id session.Identity, req exec.Request,
		sink exec.Sink) (answered bool, err error)
	// Follow opens a live query on a node, and passes its messages to l until the
	// query or ctx ends.
	Follow(ctx context.Context, to cluster.Node, id session.Identity, sub exec.Subscription,
		l Listener) error
}

// Options configure a Router. A standalone server needs only Here.
type Options struct {
	Here   Here
	Places Places
	Nodes  *remote.Nodes // receives the calls of other nodes; nil accepts none
	Wire   remote.Wire   // sends calls to other nodes; nil on a standalone server
	Former Former        // client for nodes of release 0.1; the server leaves it nil
	Shards int           // number of user shards; used only if DB is nil
	Groups int           // most groups that one live query may span; default 1000
	// DB supplies the current mapping of owners to shards. store.DB implements it.
	DB interface{ Layout() keyspace.Layout }
	// Inbox picks a live query's groups if its user has more than Groups; nil picks the oldest.
	Inbox *inbox.Inspector
	// Timeout is how long to look for a node that accepts a request; default 10s.
	Timeout time.Duration
	// AtOnce limits concurrent requests from other nodes; default 512.
	AtOnce int
	Total  *live.Budget // counts the bytes queued for all subscribers; nil for no limit
	// Memory is charged for the requests of live queries, and for their messages between nodes. It
	// may be nil.
	Memory *memory.Budget
	Logger *slog.Logger // nil discards
}

// Router runs requests on a node that has their rows. It is safe for concurrent use.
type Router struct {
	opts  Options
	slots *fair.Slots // limits concurrent requests from other nodes

	sent, failed atomic.Int64
	changes      sharedChanges // cache of changes decoded from other nodes

	ctx     context.Context // parent of remote live queries and sessions; ends with Close
	cancel  context.CancelFunc
	serving context.Context // parent of live queries served to other nodes; ends with Leave
	leave   context.CancelFunc
	served  sync.Map // ident.LiveID to *live.Subscription, served to other nodes

	hosted      sync.Map // session id to *hostedSession
	hostedCount atomic.Int64

	wg     sync.WaitGroup
	mu     sync.Mutex
	closed bool // Close was called, so spawn starts no more goroutines
}

// New returns a Router, which the caller must close. Its live queries end with ctx.
func New(ctx context.Context, o Options) *Router {
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	o.AtOnce, o.Groups = cmp.Or(o.AtOnce, 512), cmp.Or(o.Groups, 1000)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Router{opts: o, slots: fair.NewSlots(fair.Limits{
		Shared: o.AtOnce, Reserved: reservedSlots, Wait: slotWait, ErrShared: errBusy,
	})}
	r.ctx, r.cancel = context.WithCancel(ctx)
	r.serving, r.leave = context.WithCancel(ctx)
	if o.Nodes != nil {
		o.Nodes.Handle(funcRequest, r.serveRequest)
		o.Nodes.Handle(funcSubscribe, r.serveSubscribe)
		o.Nodes.Handle(funcMore, r.serveMore)
		o.Nodes.Handle(funcSession, r.hostSession)
		o.Nodes.Handle(funcRunInSession, r.runInSession)
		o.Nodes.Handle(funcRunPartInSession, r.runInSession)
		o.Nodes.Handle(funcInterrupt, r.interruptInSession)
	}
	return r
}

func (r *Router) layout() keyspace.Layout {
	if r.opts.DB == nil {
		return keyspace.Layout{Initial: r.opts.Shards, Count: r.opts.Shards}
	}
	return r.opts.DB.Layout()
}

// Leave ends the live queries and sessions that this node serves for other nodes,
// and refuses new ones. Those nodes reopen the queries elsewhere. It is idempotent.
func (r *Router) Leave() { r.leave() }

// Close ends all live queries except those served directly by this node's hub, and
// waits for the Router's goroutines.
func (r *Router) Close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.leave()
	r.cancel()
	r.wg.Wait()
}

var errStopping = fault.New(fault.ShuttingDown, "the node is shutting down")

// spawn runs f on a goroutine that Close waits for. After Close it returns errStopping.
func (r *Router) spawn(f func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return errStopping
	}
	r.wg.Go(f)
	return nil
}

// Sent returns the numbers of calls forwarded and failed since New.
func (r *Router) Sent() cluster.Sent {
	return cluster.Sent{Forwarded: r.sent.Load(), Failed: r.failed.Load()}
}

// Run runs a request and passes each result to sink; see exec.Executor.Run.
//
// It tries this node first, unless runAroundBrokenLink applies. A *replica.Elsewhere
// means that the next statement has not run and needs another node. Run then retries in
// rounds, roundPause apart: each candidate node, and then this node again, which may
// have become the leader. A retry is safe in three cases:
//
//   - Nothing ran, because the node declined, was overloaded or was not reached.
//   - The node handed back the rest of a script. Request.Progress makes the next
//     node skip the statements that have run.
//   - The node was lost, but the request only reads, or has a request id under which
//     its writes are deduplicated. Any other lost request fails at once, with an
//     error saying that it may have taken effect.
//
// Run never retries an error that a node returned as the request's result, or a response that sink
// has begun to receive. It gives up after Options.Timeout, which does not interrupt a running call.
// That time restarts when a script makes progress, or when a round takes over half of it and is
// then declined. A request for one particular node gets a single attempt.
func (r *Router) Run(
	ctx context.Context, id session.Identity, req exec.Request, sink exec.Sink,
) error {
	if r.opts.Wire == nil {
		return r.opts.Here.Run(ctx, id, req, sink)
	}
	var err error
	if p := req.Progress; p != nil && p.Elsewhere != nil {
		// The caller's session has already tried this node, and found that it needs another one.
		err, p.Elsewhere = p.Elsewhere, nil
	} else if p == nil && req.Session == nil { // not in a session, which does its own forwarding
		req.Progress = new(sessionwire.Progress)
		err = r.runAroundBrokenLink(ctx, id, &req, sink)
	} else {
		err = r.opts.Here.Run(ctx, id, req, sink)
	}
	e := elsewhere(err)
	if e == nil {
		return err
	}
	switch lease := readset.LeaseOf(ctx); {
	case lease != nil && lease.Shard == e.Shard:
		// The shard with the caller's lease row has left this node, so the lease is lost.
		return r.unanswered(readset.ErrLeaseLost)
	case req.Bind || req.Session != nil && req.Session.InTransaction():
		return r.unanswered(fault.New(fault.ForwardFailed, "%v, and a statement in a transaction "+
			"or with bound rows cannot be forwarded; send it outside the transaction and without "+
			"binding rows", e))
	}
	fw := &forwarder{r: r, id: id, req: req, sink: sink}
	for e != nil {
		err = fw.run(ctx, e)
		e = elsewhere(err)
	}
	if err != nil && fw.resultsBefore() > 0 && fault.From(err).Statement == 0 {
		// The earlier statements have run, so attribute the error to the first one that has not.
		return fault.From(err).At(fw.resultsBefore()+1, 0)
	}
	return err
}

// detourFinder is an optional interface of Options.Wire. If this node can't reach the leaders of
// the given shards, Detour returns a node that can. Otherwise it returns 0.
type detourFinder interface {
	Detour(user, shared ident.ShardID) ident.NodeID
}

// runAroundBrokenLink runs a request on this node. But if this node can't reach the leader of a
// shard that the request may need, it first offers the request once to a node that can.
func (r *Router) runAroundBrokenLink(
	ctx context.Context, id session.Identity, req *exec.Request, sink exec.Sink,
) error {
	startsHere := len(req.Attached) > 0 || req.Bind || req.OneStatement || req.SkipForeignKeys ||
		req.LongKeys
	finder, ok := r.opts.Wire.(detourFinder)
	if !ok || id.Acting() == "" && id.Group == "" || startsHere {
		return r.opts.Here.Run(ctx, id, *req, sink)
	}
	layout := r.layout()
	if node := finder.Detour(layout.Of(id.Owner()), layout.Shared()); node != 0 {
		fw := &forwarder{r: r, id: id, req: *req, sink: sink}
		if result, err := fw.tryAll(ctx, &replica.Elsewhere{Node: node}); result == finished {
			return err
		}
		*req = fw.req
	}
	return r.opts.Here.Run(ctx, id, *req, sink)
}

// nextStatement returns the index of a request's first statement that has not run.
func nextStatement(req *exec.Request) int {
	if req.Progress == nil {
		return 0
	}
	return req.Progress.Next
}

// unanswered counts err in the metrics and returns it. It is for requests that no
// node answered; the others are counted by the node that runs them.
func (r *Router) unanswered(err error) error {
	if here, ok := r.opts.Here.(refusalCounter); ok {
		here.Refuse(fault.CodeOf(err))
	}
	return err
}

func elsewhere(err error) *replica.Elsewhere {
	var e *replica.Elsewhere
	errors.As(err, &e)
	return e
}

// roundPause is the pause before a request that no node accepted is offered to all of them again.
const roundPause = 100 * time.Millisecond

// outcome is the result of offering a request to another node. It gives the
// meaning of the error that is returned with it.
type outcome int

const (
	finished   outcome = iota // the request is over; the error, or nil, is its result
	handedBack                // some statements ran; the error says where the rest must run
	declined                  // nothing ran: the node refused, e.g. as it no longer leads
	overloaded                // nothing ran: the node is at its limit of concurrent requests
	unreached                 // nothing ran: the request did not arrive
	lost                      // the node stopped responding, and may have run the request
)

// outcomeOf classifies a call's error. answered means that the node ran at
// least a part of the request and responded.
func outcomeOf(answered bool, err error) outcome {
	untouched, notRun := errors.AsType[*remote.Untouched](err)
	switch {
	case answered && elsewhere(err) != nil:
		return handedBack
	case answered:
		return finished
	case !notRun:
		return lost
	case !errors.As(untouched.Err, new(*fault.Error)):
		return unreached
	case fault.Is(err, fault.RateLimitExceeded):
		return overloaded
	}
	return declined
}

// forwarder sends one request to other nodes until one of them runs it.
type forwarder struct {
	r    *Router
	id   session.Identity
	req  exec.Request
	sink exec.Sink

	delivered int   // number of results passed to sink, on all nodes so far
	sinkErr   error // returned by sink; it ends the request
	// neededShard is the shard that the request really needs, according to a node that refused it
	// because fw.req.Shard named another. It is 0 if no node has reported one.
	neededShard ident.ShardID
}

// run forwards the request to the location e, in rounds; Router.Run has the
// retry rules. If some statements have run and the next needs another node, it
// returns that location as a *replica.Elsewhere.
func (fw *forwarder) run(ctx context.Context, e *replica.Elsewhere) error {
	timeout := fw.r.opts.Timeout
	until, first := time.Now().Add(timeout), nextStatement(&fw.req)
	var last error
	for round := 0; ; round++ {
		began := time.Now()
		switch result, err := fw.tryAll(ctx, e); result {
		case finished:
			return err
		case handedBack: // the other node ran only some statements; try the rest here first
			fw.req.Shard = 0
			return fw.r.opts.Here.Run(ctx, fw.id, fw.req, fw.sink)
		case declined:
			if time.Since(began) > timeout/2 {
				// The other node held the request for long before refusing it, for example while it
				// waited for a job. That was not a search for a node, so restart the timeout.
				until = time.Now().Add(timeout)
			}
		case overloaded, unreached, lost:
			last = err
		}
		if e.Node != 0 && fault.Is(last, fault.RateLimitExceeded) {
			return fw.r.unanswered(last)
		}
		if e.Node != 0 {
			return fw.r.unanswered(fault.New(fault.ForwardFailed,
				"node %d, which must run this request, is not responding; its work may have "+
					"moved to another node", e.Node))
		}
		if round > 0 || fw.neededShard == 0 {
			if err := retry.Sleep(ctx, roundPause); err != nil {
				return fw.r.unanswered(fault.From(err))
			}
		}
		if time.Now().After(until) {
			return fw.r.unanswered(fw.gaveUp(e, last))
		}
		// The statement may need a shard other than its user's, which the nodes that refused it
		// lack. Nodes of release 0.3 don't report which. So every second round names the shard of
		// the SHARED tables, which makes this node plan the statement and find the needed shard.
		fw.req.Shard, fw.neededShard = fw.neededShard, 0
		if fw.req.Shard == 0 && round%2 == 0 && !e.Leader && onlyNamesRows(&fw.req) {
			fw.req.Shard = fw.r.layout().Shared()
		}
		err := fw.r.opts.Here.Run(ctx, fw.id, fw.req, fw.sink)
		if e = elsewhere(err); e == nil || nextStatement(&fw.req) > first {
			return err
		}
	}
}

// resultsBefore returns the number of results of the statements that have run.
func (fw *forwarder) resultsBefore() int {
	if fw.req.Atomic { // the implicit BEGIN is statement 0, and has no result
		return max(nextStatement(&fw.req)-1, 0)
	}
	return nextStatement(&fw.req)
}

// gaveUp returns the error for a request that no node accepted in time. If a node stopped
// responding and may have committed the write, the error says to reuse the request id.
func (fw *forwarder) gaveUp(e *replica.Elsewhere, last error) error {
	err := GaveUp(fw.r.opts.Places, fw.r.opts.Timeout, e, last)
	if !fw.req.Retry || fw.req.RequestID == "" {
		return err
	}
	f := fault.From(err)
	return fault.New(f.Code, "%s with the same request_id, since an earlier attempt may have "+
		"committed", f.Message)
}

// GaveUp returns the client's error when no node accepted a request in time. last
// is the error of the last failed attempt, or nil if there was none.
func GaveUp(p Places, timeout time.Duration, e *replica.Elsewhere, last error) error {
	leader, _ := p.Leader(e.Shard)
	switch {
	case leader == 0:
		return fault.New(fault.NoQuorum, "shard %d has no known leader after %s; check the nodes "+
			"and network, and send the request again", e.Shard, timeout)
	case fault.Is(last, fault.RateLimitExceeded):
		return fault.From(last)
	case last == nil:
		return fault.New(fault.NotLeader, "the leader of shard %d, node %d, did not accept the "+
			"request within %s; send it again", e.Shard, leader, timeout)
	}
	return fault.New(fault.ForwardFailed,
		"no node that has shard %d accepted the request within %s (%v); send it again",
		e.Shard, timeout, last)
}

// tryAll offers the request in turn to each node that may serve e. It returns the last node's
// outcome, or declined if there is no such node. If a node stops responding and the request is
// unsafe to repeat, it returns finished and an error.
func (fw *forwarder) tryAll(ctx context.Context, e *replica.Elsewhere) (result outcome, err error) {
	result = declined
	if readset.LeaseOf(ctx) != nil { // only this node can check the caller's lease row
		return result, nil
	}
	if fw.req.Shard = 0; !e.Leader && e.Node == 0 {
		fw.req.Shard = e.Shard
	}
	if fw.delivered = fw.resultsBefore(); fw.req.Progress != nil {
		fw.req.Progress.Updated = false
	}
	for _, n := range Candidates(fw.r.opts.Places, e) {
		fw.r.sent.Add(1)
		if result, err = fw.tryNode(ctx, n); result == unreached || result == lost {
			fw.r.failed.Add(1)
		}
		switch {
		case fw.sinkErr != nil:
			return finished, fw.sinkErr
		case result == finished, result == handedBack:
			return result, err
		case ctx.Err() != nil:
			return finished, fault.From(ctx.Err())
		case result == lost && !repeatable(&fw.req):
			return finished, fw.r.unanswered(fault.New(fault.ForwardFailed,
				"node %d stopped responding during the request (%v), which may have taken "+
					"effect; give writes a request_id so that they are safe to retry", n.ID, err))
		case result == lost:
			fw.req.Retry = true
		}
	}
	return result, err
}

// tryNode sends the request to n, and falls back to Options.Former if n does not
// support funcRequest.
func (fw *forwarder) tryNode(ctx context.Context, n cluster.Node) (outcome, error) {
	result, err := fw.call(ctx, n)
	switch {
	case result != declined || !errors.Is(err, errUnknownCall):
		return result, err
	case fw.req.Progress.IsPart(): // an old node would ignore Progress and run every statement
		return finished, err
	case fw.r.opts.Former == nil:
		return declined, err
	}
	answered, err := fw.r.opts.Former.Run(ctx, n, fw.id, fw.req, fw.deliver)
	return outcomeOf(answered, err), err
}

// isUnknownCall reports whether a node rejected a call as malformed, as release 0.1
// does with any call that has binary data.
func isUnknownCall(err error) bool {
	var untouched *remote.Untouched
	return errors.As(err, &untouched) && fault.Is(err, fault.MalformedRequest)
}

// deliver passes a result to the sink. Like package exec, it adds the statement's
// number to the sink's error.
func (fw *forwarder) deliver(res *exec.Result) error {
	fw.delivered++
	err := fw.sink(res)
	if err == nil {
		return nil
	}
	e, number := fault.From(err), fw.delivered
	if e.Statement == 0 {
		if fw.req.Atomic {
			number = min(number, len(fw.req.Batch))
		}
		e = e.At(number, 0)
	}
	fw.sinkErr = e
	return e
}

// Candidates returns the nodes that may run a request, the most likely first.
func Candidates(p Places, e *replica.Elsewhere) []cluster.Node {
	if e.Node != 0 {
		return slices.DeleteFunc(p.Holders(ident.SystemShard), func(n cluster.Node) bool {
			return n.ID != e.Node
		})
	}
	leader, _ := p.Leader(e.Shard)
	nodes := slices.Clone(p.Holders(e.Shard))
	// If this node has no replica, its record of the leader may be stale, so keep all replicas.
	_, holds := cluster.Find(nodes, p.NodeID())
	return slices.DeleteFunc(nodes, func(n cluster.Node) bool {
		return n.ID == p.NodeID() || e.Leader && holds && n.ID != leader
	})
}

// onlyNamesRows reports whether a request is a single query or write. Only planning
// such a statement shows which shards it needs.
func onlyNamesRows(req *exec.Request) bool {
	stmts, err := req.Statements()
	return err == nil && len(stmts) == 1 && stmts[0].Node == nil
}

// repeatable reports whether it is safe to run a request twice.
func repeatable(req *exec.Request) bool { return req.RequestID != "" || onlyReads(req) }

func onlyReads(req *exec.Request) bool {
	stmts, err := req.Statements()
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(stmts, func(st dialect.Statement) bool {
		return st.Kind.Info().Class != dialect.Read
	})
}
