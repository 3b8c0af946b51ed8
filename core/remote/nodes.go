// Package remote has the nodes of a cluster run functions for each other. A function
// about a shard runs on the node that leads the shard, which has all of its rows: on
// this node it is simply called, on another one it is called over the network, and what
// it emits comes back while it runs. When that node dies or another one comes to lead,
// the function begins anew there, so it does what is left, or only reads.
//
// What a function writes for work in the background carries the term of the node that
// asked, see NewInTerm: once a later leader of the system group has begun, shards refuse it.
//
// The package knows neither what the functions do nor how calls travel.
package remote

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// Call asks a node for a function.
type Call struct {
	Func string `json:"func"`
	// Shards are those that it is about, one after another. The node is to lead them.
	// For none it is about the node.
	Shards []ident.ShardID `json:"shards,omitempty"`
	Term   uint64          `json:"term,omitempty"` // see NewInTerm
	Args   json.RawMessage `json:"args,omitempty"`
	Data   []byte          `json:"-"` // goes beside Args as it is; see Handle
	// Lasting says that the answer goes on for as long as the caller likes, with long silences.
	Lasting bool `json:"-"`
	// Repeatable, if not nil, reports whether the caller can send it to another node instead. It is
	// called only if this one falls silent, on another goroutine, before the call returns.
	Repeatable func() bool `json:"-"`
}

// Step is a part of the answer to a Call: the function begins for a shard, when nothing
// else is set, has emitted a value, or is done.
type Step struct {
	Shard ident.ShardID   `json:"shard"`
	Value json.RawMessage `json:"value,omitempty"`
	Done  bool            `json:"done,omitempty"`
	Error *wire.Error     `json:"error,omitempty"` // of the function, which ends the answer
	Data  []byte          `json:"-"`               // goes beside Value as it is
}

// Wire sends calls to other nodes. server/peer.Clients is one.
type Wire interface {
	// Call gives take the steps of the answer as they come. It returns an error when the
	// node can't be reached, goes away, falls silent or does not answer to the end, and
	// that of take. A *Untouched says that the node has done nothing.
	Call(ctx context.Context, to cluster.Node, c *Call, take func(*Step) error) error
}

// Untouched is the error of a call that its node did not get, or has refused as a whole.
type Untouched struct{ Err error }

// Error implements error.
func (u *Untouched) Error() string { return u.Err.Error() }

// Unwrap returns why.
func (u *Untouched) Unwrap() error { return u.Err }

// Log is what is asked of a replica.Log.
type Log interface {
	Node() ident.NodeID
	Leader(s ident.ShardID) (node ident.NodeID, term uint64)
	Holds(s ident.ShardID) bool
	Barrier(ctx context.Context, shards ...ident.ShardID) error
}

// Options are what Nodes work with. A server alone needs Log only.
type Options struct {
	Log  Log
	Wire Wire
	// Holders returns the nodes that have a replica of a shard; all have system tables.
	Holders func(ident.ShardID) []cluster.Node
	// Candidates returns those of the Holders that are worth trying, the likely leader first. The
	// default is Holders.
	Candidates func(ident.ShardID) []cluster.Node
	// Term returns the term in which this node works in the background; nil for none.
	Term func() uint64
	// CatchUp has this node know what the system tables say, before it answers.
	CatchUp func(context.Context) error
	// Patience is how long a shard without a leader, or whose leader does not answer, is
	// waited for; 10 seconds.
	Patience time.Duration
	Logger   *slog.Logger // nil discards
}

// Nodes are the nodes of a cluster, or a server alone, as functions see them. Their
// methods are safe for concurrent use, once all functions are made.
//
// Nodes own the goroutines of calls that go on; each ends before its Func's method
// returns.
type Nodes struct {
	opts  Options
	funcs map[string]handler
	whole map[string]Handler // see Handle

	work sync.WaitGroup // for other nodes

	mu    sync.Mutex
	done  bool // nothing is added to work any more
	calls int
	ends  map[int]context.CancelFunc // of the calls that are worked for
}

// handler runs a function with encoded arguments and values.
type handler func(ctx context.Context, term uint64, s ident.ShardID, args json.RawMessage,
	emit func(json.RawMessage) error,
) error

// NewNodes returns Nodes without functions.
func NewNodes(o Options) *Nodes {
	if o.Patience == 0 {
		o.Patience = 10 * time.Second
	}
	if o.Holders == nil {
		o.Holders = func(ident.ShardID) []cluster.Node { return nil }
	}
	if o.Candidates == nil {
		o.Candidates = o.Holders
	}
	if o.Term == nil {
		o.Term = func() uint64 { return 0 }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	n := &Nodes{
		opts: o, funcs: make(map[string]handler), whole: make(map[string]Handler),
		ends: make(map[int]context.CancelFunc),
	}
	n.Handle(funcRelay, n.serveRelay)
	return n
}

// Close ends the functions that run for other nodes, which go on elsewhere, and returns
// when they have ended. It may be called twice.
func (n *Nodes) Close() {
	n.mu.Lock()
	n.done = true
	for _, end := range n.ends {
		end()
	}
	n.mu.Unlock()
	n.work.Wait()
}

// enter begins to work for another node, until ctx ends or this node closes. leave ends it.
func (n *Nodes) enter(ctx context.Context) (_ context.Context, leave func(), err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.done {
		return nil, nil, fault.New(fault.ShuttingDown, "the node is shutting down")
	}
	n.work.Add(1)
	n.calls++
	call := n.calls
	ctx, n.ends[call] = context.WithCancel(ctx)
	return ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.ends[call]()
		delete(n.ends, call)
		n.work.Done()
	}, nil
}

// Handler answers a call by itself, as Nodes.Answer does. ctx ends when the node closes.
type Handler func(ctx context.Context, c *Call, send func(*Step) error) error

// Handle has calls of a name answered by h, which is about no shard, knows by itself how new
// the system tables have to be, and may take and send Data. REQUIRES: as of New.
func (n *Nodes) Handle(name string, h Handler) { n.whole[name] = h }

// Answer runs a function for another node, which send tells of each step. An error means
// that the answer is not whole: the other node asks again, here or elsewhere.
func (n *Nodes) Answer(ctx context.Context, c *Call, send func(*Step) error) error {
	if h, ok := n.whole[c.Func]; ok {
		ctx, leave, err := n.enter(ctx)
		if err != nil {
			return err
		}
		defer leave()
		return h(ctx, c, send)
	}
	run, ok := n.funcs[c.Func]
	if !ok {
		return send(&Step{Error: detail.Encode(fault.New(fault.Unsupported,
			"node %d does not support the function %.100q; upgrade it",
			n.opts.Log.Node(), c.Func))})
	}
	ctx, leave, err := n.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := n.opts.CatchUp(ctx); err != nil {
		return err
	}
	shards, within := c.Shards, n.whileLed
	if len(shards) == 0 {
		shards, within = []ident.ShardID{ident.SystemShard}, anyway
	}
	for _, s := range shards {
		failed := within(ctx, s, func(ctx context.Context) error {
			if err := send(&Step{Shard: s}); err != nil {
				return err
			}
			return run(ctx, c.Term, s, c.Args, func(v json.RawMessage) error {
				return send(&Step{Shard: s, Value: v})
			})
		})
		var lost *lostError
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.As(failed, &lost):
			return lost.err
		case fault.CodeOf(failed) == fault.Internal: // the caller does not get its cause
			n.opts.Logger.Error("a shard task failed", "function", c.Func, "shard", s, "error", failed)
		}
		err := send(&Step{Shard: s, Done: failed == nil, Error: detail.Encode(failed)})
		if err != nil || failed != nil {
			return err
		}
	}
	return nil
}

// anyway is Nodes.whileLed for what is about no shard.
func anyway(ctx context.Context, _ ident.ShardID, work func(context.Context) error) error {
	err := work(ctx)
	if replica.IsElsewhere(err) { // a replica left the node during the work
		return &lostError{err}
	}
	return err
}
