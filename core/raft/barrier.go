package raft

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// readers are those who wait for a barrier of a group. One round is on the way; who
// comes meanwhile waits for the next, which begins after they came.
type readers struct {
	mu      sync.Mutex
	next    *round // nil when nobody waits for it
	running bool
	asked   time.Time // when the last round that was answered began
}

type round struct {
	done chan struct{}
	err  error
}

func (r *Log) barrier(ctx context.Context, shards []ident.ShardID) error {
	rounds := make([]*round, len(shards))
	for i, s := range shards {
		if !r.Holds(s) {
			return replica.NotHere(s)
		}
		if rounds[i] = r.groups[s].join(); rounds[i] == nil {
			return replica.ErrClosing
		}
	}
	for _, w := range rounds {
		select {
		case <-w.done:
			if w.err != nil {
				return w.err
			}
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
	return nil
}

// Fresh implements replica.Log by the last barrier. Where that is older than half of age,
// another one is begun, so that a reader who comes again finds a fresh one.
func (r *Log) Fresh(s ident.ShardID, age time.Duration) bool {
	if !r.Holds(s) {
		return false
	}
	g := r.groups[s]
	g.readers.mu.Lock()
	since := time.Since(g.readers.asked)
	g.readers.mu.Unlock()
	if since > age/2 {
		g.join()
	}
	return since <= age
}

// join returns the round that begins next, nil once the log is closed.
func (g *group) join() *round {
	g.readers.mu.Lock()
	defer g.readers.mu.Unlock()
	if g.readers.next == nil {
		g.readers.next = &round{done: make(chan struct{})}
	}
	w := g.readers.next
	if !g.readers.running {
		if !g.r.begin(g.runRounds) {
			g.readers.next = nil
			return nil
		}
		g.readers.running = true
	}
	return w
}

func (g *group) runRounds() {
	for {
		g.readers.mu.Lock()
		w := g.readers.next
		if g.readers.next = nil; w == nil {
			g.readers.running = false
			g.readers.mu.Unlock()
			return
		}
		g.readers.mu.Unlock()
		w.err = g.readIndex()
		close(w.done)
	}
}

// An answer is waited for before another one is asked for, since one may be lost; those to
// earlier asks count as well, for as long as readLife. A node that catches up with a long log
// may need that.
const (
	readAttempt = time.Second
	readLife    = time.Minute
)

// readIndex returns once readers here see what the group had answered when it was
// called.
func (g *group) readIndex() error {
	deadline := time.Now().Add(g.r.opts.Timeout)
	late := make(chan struct{}, 1) // has a value when an earlier ask was answered
	for {
		changed := g.changed()
		began := time.Now()
		rs, err := g.askReadIndex()
		var result <-chan dragonboat.RequestResult
		again := time.NewTimer(readAttempt)
		switch {
		case err == nil:
			result = rs.AppliedC()
		case errors.Is(err, dragonboat.ErrShardNotFound):
			g.held.Store(false)
			return replica.NotHere(g.shard)
		default:
			again.Reset(retryPause)
		}
		waits := result != nil
		select {
		case res := <-result:
			if g.answered(rs, res, began) {
				return nil
			}
			waits = false
			again.Reset(retryPause)
			<-again.C
		case <-late:
			return nil
		case <-changed:
		case <-again.C:
		case <-g.r.closing:
			return replica.ErrClosing
		}
		if waits {
			g.r.begin(func() { g.awaitLate(rs, began, late) })
		}
		if time.Now().After(deadline) {
			return fault.New(fault.NoQuorum,
				"cannot read shard %d because a majority of its nodes is not responding; try "+
					"again later, or start the nodes that are down", g.shard)
		}
	}
}

// askReadIndex holds reads back during a recovery. If one is pending when the last other voter is
// removed, the library never confirms it, and from then on sends no heartbeats to new replicas.
func (g *group) askReadIndex() (*dragonboat.RequestState, error) {
	if g.recovering() {
		return nil, dragonboat.ErrShardNotReady
	}
	return g.r.host.ReadIndex(raftShard(g.shard), readLife)
}

// awaitLate waits for an answer beside the next ask.
func (g *group) awaitLate(rs *dragonboat.RequestState, began time.Time, told chan<- struct{}) {
	select {
	case res := <-rs.AppliedC():
		if g.answered(rs, res, began) {
			select {
			case told <- struct{}{}:
			default:
			}
		}
	case <-g.r.closing:
	}
}

// answered notes the answer to an ask that began at a time, and reports whether it is one.
func (g *group) answered(
	rs *dragonboat.RequestState, res dragonboat.RequestResult, began time.Time,
) bool {
	if !res.Completed() {
		return false
	}
	rs.Release()
	g.readers.mu.Lock()
	defer g.readers.mu.Unlock()
	if began.After(g.readers.asked) {
		g.readers.asked = began
	}
	return true
}
