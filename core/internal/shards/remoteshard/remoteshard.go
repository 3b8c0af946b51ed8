// Package remoteshard lets a statement read and write shards that its node does not hold.
//
// A node that holds such a shard keeps a view of it open for as long as the statement or
// transaction lasts. That [Snapshot] is joined to the local store.View, so the query engine and
// the commit path treat all shards alike. Commands are sent to a node that can propose them. See
// docs/adr/0069-remote-shards.md, and docs/format/remote-shards.md for the calls.
//
// Rights are decided by the node that runs the statement. [Shards] owns one goroutine for each
// open snapshot, and waits for them in Close.
package remoteshard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// The names of the calls.
const (
	callOpen     = "open shard"
	callRead     = "read shard"
	callFetch    = "fetch cold rows"
	callPropose  = "propose"
	callValidate = "validate reads"
)

// Options are the dependencies of Shards. All but Patience and Memory are required.
type Options struct {
	DB          *store.DB
	Machine     *apply.Machine
	Clock       *clock.Clock
	Log         replica.Log
	Coordinator *replica.Coordinator
	Cold        table.Cold
	Nodes       *remote.Nodes
	Wire        remote.Wire
	// Memory is charged for snapshots and their cached pages.
	Memory *memory.Budget
	// Admit refuses commands while the disk is full; see replica.Roomy.
	Admit func(adds bool) error
	// Candidates returns the nodes to try for a shard, the likely leader first.
	Candidates func(ident.ShardID) []cluster.Node
	// HasMajority reports whether most voters of a shard respond.
	HasMajority func(ident.ShardID) bool
	// Stalled is routing.Table.Stalled, or nil.
	Stalled func(ident.NodeID, ident.ShardID) bool
	// Patience is how long a shard is waited for when none of its nodes accepts a call. The
	// default is 10 seconds.
	Patience time.Duration
}

// Shards uses the shards of other nodes, and serves those of this one to them. It is safe for
// concurrent use. A nil *Shards is not enabled.
type Shards struct {
	opts   Options
	served servedViews
	losses []atomic.Uint64 // how often each shard has left this node or was replaced

	life context.Context // of the snapshots
	stop context.CancelFunc
	mu   sync.Mutex // keeps wg from growing after Close
	wg   sync.WaitGroup
}

// New returns Shards, which the caller must close. REQUIRES: o.Nodes answers no calls yet, and
// o.Coordinator is not in use yet.
func New(ctx context.Context, o Options) *Shards {
	o.Patience = cmp.Or(o.Patience, 10*time.Second)
	s := &Shards{opts: o, losses: make([]atomic.Uint64, store.MaxShards+2)}
	s.life, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	o.Nodes.Handle(callOpen, handle(s.serveOpen))
	o.Nodes.Handle(callRead, handle(s.serveRead))
	o.Nodes.Handle(callFetch, handle(s.serveFetch))
	o.Nodes.Handle(callPropose, handle(s.servePropose))
	o.Nodes.Handle(callValidate, handle(s.serveValidate))
	o.Coordinator.UseRemote(s)
	return s
}

// Enabled reports whether the shards of other nodes can be used.
func (s *Shards) Enabled() bool { return s != nil }

// Close ends all snapshots that this node has opened.
func (s *Shards) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.wg.Wait()
}

// start runs f in a goroutine that Close waits for. It returns false after Close.
func (s *Shards) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() == nil {
		s.wg.Go(f)
	}
	return s.life.Err() == nil
}

// response is the one step that answers a call.
type response[R any] struct {
	Result R `json:"result"`
	// NotHere means that the node does not hold the shard, and has done nothing.
	NotHere bool `json:"not_here,omitempty"`
}

// handle decodes a call for serve, and encodes what that passes to respond, or else its error.
func handle[A, R any](
	serve func(ctx context.Context, args A, data []byte, respond func(R, []byte) error) error,
) remote.Handler {
	return func(ctx context.Context, c *remote.Call, send func(*remote.Step) error) error {
		var args A
		if err := json.Unmarshal(c.Args, &args); err != nil {
			return fault.New(fault.MalformedRequest, "cannot decode the arguments of %s: %v", c.Func, err)
		}
		responded := false
		sendResponse := func(r response[R], data []byte) error {
			value, err := json.Marshal(r)
			if responded = true; err != nil {
				return err
			}
			return send(&remote.Step{Value: value, Data: data, Done: true})
		}
		err := serve(ctx, args, c.Data, func(r R, data []byte) error {
			return sendResponse(response[R]{Result: r}, data)
		})
		switch {
		case responded:
			return err
		case replica.IsElsewhere(err):
			return sendResponse(response[R]{NotHere: true}, nil)
		}
		return send(&remote.Step{Error: detail.Encode(err)})
	}
}

// noResponse is the error of a call whose effect is unknown.
type noResponse struct{ error }

var errNotHere = errors.New("it does not hold the shard")

// call sends a call, and passes its response to take before the call ends. The error is a
// *remote.Untouched if the node has done nothing, a noResponse if that is unknown, or the node's.
func call[R any](ctx context.Context, w remote.Wire, to cluster.Node, c remote.Call, args any,
	take func(R, []byte),
) (err error) {
	if c.Args, err = json.Marshal(args); err != nil {
		return err
	}
	responded := false
	var failure error
	err = w.Call(ctx, to, &c, func(step *remote.Step) error {
		var r response[R]
		if step.Error != nil {
			failure = detail.Decode(step.Error)
		} else if err := json.Unmarshal(step.Value, &r); err != nil {
			return err
		} else if r.NotHere {
			failure = &remote.Untouched{Err: errNotHere}
		} else {
			take(r.Result, step.Data)
		}
		responded = true
		return nil
	})
	_, untouched := errors.AsType[*remote.Untouched](err)
	switch {
	case responded:
		return failure
	case untouched:
		return err
	case err == nil:
		err = errors.New("its response was truncated")
	}
	return noResponse{err}
}

// retryPause is the pause before all nodes of a shard are tried again.
const retryPause = 50 * time.Millisecond

// onHolder calls try with the nodes that hold a shard, until it returns nil or an error for which
// mayRetry is false.
func (s *Shards) onHolder(ctx context.Context, shard ident.ShardID, mayRetry func(error) bool,
	try func(cluster.Node) error,
) error {
	last := errors.New("it has no replicas")
	for deadline := time.Now().Add(s.opts.Patience); ; {
		for _, node := range s.opts.Candidates(shard) {
			if last = try(node); last == nil || !mayRetry(last) {
				return last
			}
			if ctx.Err() != nil || time.Now().After(deadline) {
				break
			}
		}
		if time.Now().After(deadline) {
			return fault.New(fault.NoQuorum, "no node that has shard %d responded within %s (%v); "+
				"check the nodes and network, and run the statement again", shard, s.opts.Patience, last)
		}
		if err := retry.Sleep(ctx, retryPause); err != nil {
			return fault.From(err)
		}
	}
}

// always is remote.Call.Repeatable for a call without effects.
func always() bool { return true }

func isUntouched(err error) bool {
	_, ok := errors.AsType[*remote.Untouched](err)
	return ok
}

// isTransient reports whether a call without effects may succeed on another node, or later.
func isTransient(err error) bool {
	_, lost := errors.AsType[noResponse](err)
	return lost || isUntouched(err) || fault.CodeOf(err).Info().Retryable
}

// Stalled reports whether this node's replica of a user shard misses changes that others have.
func (s *Shards) Stalled(shard ident.ShardID) bool {
	return s.canOpen(shard) && s.opts.Stalled != nil && s.opts.Stalled(s.opts.Log.Node(), shard)
}
