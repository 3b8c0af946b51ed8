package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Func is a function that nodes run for each other. A is what it is told and R what it
// emits, which both go as JSON.
type Func[A, R any] struct {
	nodes    *Nodes
	name     string
	run      RunInTerm[A, R]
	patience time.Duration // see Options
	readOnly bool          // see NewRead
}

// Run does the work for one shard on this node, which leads it. It may run again for
// the same shard, on another node too, after it was cut off. It ends soon after ctx does.
// emit is not called by two goroutines at once; its error ends the work.
type Run[A, R any] func(ctx context.Context, s ident.ShardID, args A, emit func(R) error) error

// RunInTerm is a Run that works in the background. term is that of the node that asked, for
// replica.As.
type RunInTerm[A, R any] func(
	ctx context.Context, term uint64, s ident.ShardID, args A, emit func(R) error,
) error

// New makes a function under a name that all nodes know it by. REQUIRES: n answers no
// calls yet.
func New[A, R any](n *Nodes, name string, run Run[A, R]) *Func[A, R] {
	return NewInTerm(n, name, func(
		ctx context.Context, _ uint64, s ident.ShardID, args A, emit func(R) error,
	) error {
		return run(ctx, s, args, emit)
	})
}

// NewInTerm is New for work in the background.
func NewInTerm[A, R any](n *Nodes, name string, run RunInTerm[A, R]) *Func[A, R] {
	f := &Func[A, R]{nodes: n, name: name, run: run, patience: n.opts.Patience}
	n.funcs[name] = func(ctx context.Context, term uint64, s ident.ShardID, raw json.RawMessage,
		emit func(json.RawMessage) error,
	) error {
		var args A
		if err := json.Unmarshal(raw, &args); err != nil {
			return fault.New(fault.MalformedRequest, "cannot decode the arguments of %s: %v",
				name, err)
		}
		return f.guarded(ctx, term, s, args, func(r R) error {
			v, err := json.Marshal(r)
			if err != nil {
				return fault.Wrap(fault.Internal, err, "encode the output of %s", name)
			}
			return emit(v)
		})
	}
	return f
}

// Within returns f with another Options.Patience.
func (f *Func[A, R]) Within(patience time.Duration) *Func[A, R] {
	other := *f
	other.patience = patience
	return &other
}

// guarded runs f. A panic is an error like another.
func (f *Func[A, R]) guarded(
	ctx context.Context, term uint64, s ident.ShardID, args A, emit func(R) error,
) (err error) {
	defer func() {
		if p := recover(); p != nil {
			f.nodes.opts.Logger.Error("a shard task panicked", "function", f.name, "shard", s,
				"panic", p, "stack", string(debug.Stack()))
			err = fault.New(fault.Internal,
				"%s failed with an internal error; see the server log for details",
				f.name)
		}
	}()
	return f.run(ctx, term, s, args, emit)
}

// Each runs f for shards: on several nodes at once, on each for one shard after another.
// take gets what it emits, one value at a time. The first error ends all; but where only
// a leader is missing, NO_QUORUM, the other shards are finished first.
func (f *Func[A, R]) Each(
	ctx context.Context, shards []ident.ShardID, args A, take func(ident.ShardID, R) error,
) error {
	return f.each(ctx, shards, args, func(e event[R]) error {
		if e.value == nil {
			return nil
		}
		return take(e.shard, *e.value)
	})
}

// List runs f as Each does, and returns what it has emitted for each shard. With an error
// these are the shards for which it is whole.
func (f *Func[A, R]) List(ctx context.Context, shards []ident.ShardID, args A) (
	map[ident.ShardID][]R, error,
) {
	whole, parts := make(map[ident.ShardID][]R), make(map[ident.ShardID][]R)
	err := f.each(ctx, shards, args, func(e event[R]) error {
		switch {
		case e.value != nil:
			parts[e.shard] = append(parts[e.shard], *e.value)
		case e.done:
			whole[e.shard] = parts[e.shard]
		default:
			delete(parts, e.shard)
		}
		return nil
	})
	return whole, err
}

// On runs f on one node, which need not lead anything, and returns what it has emitted.
// It does not try again.
func (f *Func[A, R]) On(ctx context.Context, node ident.NodeID, args A) (list []R, err error) {
	take := func(e event[R]) error {
		if e.value != nil {
			list = append(list, *e.value)
		}
		return nil
	}
	if node == f.nodes.opts.Log.Node() {
		err = anyway(ctx, ident.SystemShard, func(ctx context.Context) error {
			return f.here(ctx, ident.SystemShard, args, take)
		})
	} else {
		_, err = f.call(ctx, node, false, nil, args, take)
	}
	var lost *lostError
	if errors.As(err, &lost) {
		err = fault.New(fault.ForwardFailed, "%v; send it again", lost.err)
	}
	return list, err
}

// event is what a caller hears of a shard: the function begins, perhaps anew, has
// emitted a value, or is done.
type event[R any] struct {
	shard ident.ShardID
	value *R
	done  bool
}

func (f *Func[A, R]) each(
	ctx context.Context, shards []ident.ShardID, args A, take func(event[R]) error,
) error {
	if f.readOnly {
		var err error
		if shards, err = f.readHeld(ctx, shards, args, take); err != nil || len(shards) == 0 {
			return err
		}
	}
	groups := f.nodes.byLeader(shards)
	if len(groups) == 1 {
		return f.group(ctx, groups[0], args, take)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events, ends := make(chan event[R]), make(chan error)
	for _, g := range groups {
		go func() { // each is waited for below
			ends <- f.group(ctx, g, args, func(e event[R]) error {
				select {
				case events <- e:
					return nil
				case <-ctx.Done():
					return ctx.Err()
				}
			})
		}()
	}
	var absent, failed error
	for running := len(groups); running > 0; {
		var err error
		select {
		case e := <-events:
			if failed == nil {
				err = take(e)
			}
		case err = <-ends:
			running--
		}
		switch {
		case fault.Is(err, fault.NoQuorum):
			absent = err
		case err != nil && failed == nil:
			failed = err
			cancel()
		}
	}
	return cmp.Or(failed, absent)
}

// again is the pause before shards are tried again, and mostCuts how often work that had
// begun may be cut off for one: it may be what ends the other nodes.
const (
	again    = 50 * time.Millisecond
	mostCuts = 3
)

// group runs f for shards one after another, each where it is led now.
func (f *Func[A, R]) group(
	ctx context.Context, left []ident.ShardID, args A, take func(event[R]) error,
) (absent error) {
	heard, cuts := time.Now(), 0 // of a node that works
	vain := 0                    // tries, since something was done or waited for
	missed := misses{}
	for len(left) > 0 {
		node, batch, others := f.nodes.next(left, missed)
		began := false
		done, err := f.on(ctx, node, batch, args, func(e event[R]) error {
			began = true
			return take(e)
		})
		if done > 0 {
			cuts, vain = 0, 0
		}
		if left = append(others, batch[done:]...); err == nil {
			continue
		}
		var lost *lostError
		switch {
		case !errors.As(err, &lost):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case began:
			heard = time.Now()
			cuts++
		}
		failed := batch[done]
		missed[failed]++
		left = slices.DeleteFunc(left, func(s ident.ShardID) bool { return s == failed })
		if cuts > mostCuts || time.Since(heard) > f.patience {
			absent = fault.New(fault.NoQuorum,
				"shard %d has no reachable leader (%v); check the nodes and network",
				failed, lost.err)
			continue
		}
		left = append(left, failed) // behind the others, which it does not hold up
		if vain++; vain >= len(left) {
			vain = 0
			_ = retry.Sleep(ctx, again) // the next call fails if ctx has ended
		}
	}
	return absent
}

// lostError says that a node did not do what it was asked for to the end. Another one
// may.
type lostError struct{ err error }

func (e *lostError) Error() string { return e.err.Error() }

// on runs f for shards on the node that leads them, and returns for how many it is done.
func (f *Func[A, R]) on(ctx context.Context, node ident.NodeID, shards []ident.ShardID, args A,
	take func(event[R]) error,
) (done int, err error) {
	if relay := f.nodes.relayFor(shards[0]); relay != 0 {
		return f.call(ctx, relay, true, shards[:1], args, take)
	}
	switch node {
	case 0:
		return 0, &lostError{errors.New("no leader is known")}
	case f.nodes.opts.Log.Node():
	default:
		return f.call(ctx, node, false, shards, args, take)
	}
	for _, s := range shards {
		err := f.nodes.whileLed(ctx, s, func(ctx context.Context) error {
			return f.here(ctx, s, args, take)
		})
		if err == nil {
			err = take(event[R]{shard: s, done: true})
		}
		if err != nil {
			return done, err
		}
		done++
	}
	return done, nil
}

// here runs f on this node.
func (f *Func[A, R]) here(
	ctx context.Context, s ident.ShardID, args A, take func(event[R]) error,
) error {
	if err := take(event[R]{shard: s}); err != nil {
		return err
	}
	return f.guarded(ctx, f.nodes.opts.Term(), s, args, func(r R) error {
		return take(event[R]{shard: s, value: &r})
	})
}

// call runs f on another node, or through it if it is a relay.
func (f *Func[A, R]) call(ctx context.Context, node ident.NodeID, isRelay bool,
	shards []ident.ShardID, args A, take func(event[R]) error,
) (done int, err error) {
	to, err := f.nodes.find(node)
	if err != nil {
		return 0, &lostError{err}
	}
	raw, err := json.Marshal(args)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, err, "encode the arguments of %s", f.name)
	}
	var failed error // of f, or of take
	whole := false
	c := &Call{Func: f.name, Shards: shards, Term: f.nodes.opts.Term(), Args: raw}
	c.Repeatable = func() bool { return len(shards) > 0 }
	send := f.nodes.opts.Wire.Call
	if isRelay {
		send = f.nodes.callThrough
	}
	err = send(ctx, to, c, func(s *Step) error {
		if s.Error != nil {
			failed = detail.Decode(s.Error)
			return failed
		}
		e := event[R]{shard: s.Shard, done: s.Done}
		if s.Value != nil {
			failed = json.Unmarshal(s.Value, &e.value)
		}
		if s.Done {
			done++
			whole = done >= len(shards)
		}
		if failed == nil {
			failed = take(e)
		}
		return failed
	})
	switch {
	case failed != nil:
		return done, failed
	case !whole:
		return done, &lostError{fmt.Errorf("node %d: %w", node, cmp.Or(err, errCut))}
	}
	return done, nil
}

var errCut = errors.New("the response was truncated")
