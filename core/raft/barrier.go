package raft

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// barrierQueue lets the barriers of a group share ReadIndex rounds. One round runs
// at a time. A barrier that arrives meanwhile waits for the next round, because the
// running one may miss writes that were acknowledged after it began.
type barrierQueue struct {
	mu          sync.Mutex
	next        *readRound // the round that has not begun yet; nil if no barrier waits for one
	running     bool
	lastSuccess time.Time // when the latest successful barrier began
}

type readRound struct {
	done chan struct{}
	err  error
}

// pendingBarrier is a barrier on one group. It waits for a ReadIndex round, or, if
// round is nil because the replica holds a lease, until index is applied.
type pendingBarrier struct {
	g     *group
	round *readRound
	index uint64
}

// Barrier implements replica.Log with a read lease, or else a ReadIndex round.
func (r *Log) Barrier(ctx context.Context, shards ...ident.ShardID) error {
	return r.totals.countNoQuorum(r.barrier(ctx, shards))
}

func (r *Log) barrier(ctx context.Context, shards []ident.ShardID) error {
	select {
	case <-r.closing:
		return replica.ErrClosing
	default:
	}
	began := time.Now()
	pending := make([]pendingBarrier, 0, 8)
	for _, s := range shards {
		if !r.Holds(s) {
			return replica.NotHere(s)
		}
		p, leased := pendingBarrier{g: r.group(s)}, false
		if p.index, leased = p.g.leases.readIndex(p.g.lastIndex); !leased || p.g.recovering() {
			if p.round = p.g.joinNextRound(); p.round == nil {
				return replica.ErrClosing
			}
		}
		pending = append(pending, p)
	}
	for _, p := range pending {
		if err := p.wait(ctx, began); err != nil {
			return err
		}
	}
	return nil
}

func (p pendingBarrier) wait(ctx context.Context, began time.Time) error {
	if p.round == nil {
		if p.g.awaitIndex(ctx, p.index) {
			p.g.barriers.recordSuccess(began)
			return nil
		}
		if p.round = p.g.joinNextRound(); p.round == nil {
			return replica.ErrClosing
		}
	}
	select {
	case <-p.round.done:
		return p.round.err
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
}

// usesLeases reports whether this node may hold and grant read leases. That requires the cluster's
// command version to have reached release 0.4. Until then, a node could be downgraded to a release
// that votes in elections while a lease forbids it.
func (r *Log) usesLeases() bool {
	return !r.opts.NoReadLeases && r.machine.CommandVersion() >= command.Release04
}

// lastIndex returns the last index of the replica's durable log, which includes every
// entry that the replica has acknowledged. Without a log, it returns math.MaxUint64.
func (g *group) lastIndex() uint64 {
	log := g.durable.Load()
	if log == nil {
		return math.MaxUint64
	}
	_, last := log.GetRange()
	return last
}

// awaitIndex waits until readers see the log up to index, and reports false if that
// takes over half a tick. The wait is short because the entry may never commit, or
// may be of a kind that never reaches the state machine.
func (g *group) awaitIndex(ctx context.Context, index uint64) bool {
	if g.leases.isVisible(index) {
		return true
	}
	late := time.NewTimer(g.r.opts.RTT / 2)
	defer late.Stop()
	for {
		progress := g.progress.Wait()
		if g.leases.isVisible(index) {
			return true
		}
		select {
		case <-progress:
		case <-late.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (r *barrierQueue) recordSuccess(began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if began.After(r.lastSuccess) {
		r.lastSuccess = began
	}
}

// Fresh reports whether a successful Barrier on s began within age. If the latest is older than
// half of age, it starts another in the background, so that a frequent reader keeps getting true.
func (r *Log) Fresh(s ident.ShardID, age time.Duration) bool {
	if !r.Holds(s) {
		return false
	}
	g := r.group(s)
	g.barriers.mu.Lock()
	since := time.Since(g.barriers.lastSuccess)
	g.barriers.mu.Unlock()
	if since > age/2 {
		g.joinNextRound()
	}
	return since <= age
}

// joinNextRound returns the ReadIndex round that begins next, and makes sure that
// it will run. It returns nil if the Log is closing.
func (g *group) joinNextRound() *readRound {
	g.barriers.mu.Lock()
	defer g.barriers.mu.Unlock()
	if g.barriers.next == nil {
		g.barriers.next = &readRound{done: make(chan struct{})}
	}
	w := g.barriers.next
	if !g.barriers.running {
		if !g.r.goUnlessClosed(g.runRounds) {
			g.barriers.next = nil
			return nil
		}
		g.barriers.running = true
	}
	return w
}

func (g *group) runRounds() {
	for {
		g.barriers.mu.Lock()
		w := g.barriers.next
		if g.barriers.next = nil; w == nil {
			g.barriers.running = false
			g.barriers.mu.Unlock()
			return
		}
		g.barriers.mu.Unlock()
		w.err = g.readIndex()
		close(w.done)
	}
}

// A ReadIndex request or its response may be lost, so the request is repeated after
// readRetryAfter. Responses to earlier requests still count for readIndexTimeout,
// because a node that is catching up on a long log may take that long.
const (
	readRetryAfter   = time.Second
	readIndexTimeout = time.Minute
)

type readStart struct {
	at     time.Time
	leases roundStart
}

// readIndex runs one ReadIndex round. It returns once readers on this node see every
// write that the group acknowledged before the call, or fails after Options.Timeout.
func (g *group) readIndex() error {
	deadline := time.Now().Add(g.r.opts.Timeout)
	late := make(chan struct{}, 1) // signalled when a request from an earlier iteration succeeds
	for {
		changed, id := g.leaderChanged(), g.replica.Load()
		began := readStart{time.Now(), g.leases.beginRound()}
		rs, err := g.askReadIndex()
		var result <-chan dragonboat.RequestResult
		again := time.NewTimer(readRetryAfter)
		switch {
		case err == nil:
			result = rs.AppliedC()
		case errors.Is(err, dragonboat.ErrShardNotFound):
			g.replicaStopped(id)
			return replica.NotHere(g.shard)
		default:
			again.Reset(retryPause)
		}
		waits := result != nil
		select {
		case res := <-result:
			if g.recordResponse(rs, res, began) {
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
			g.r.goUnlessClosed(func() { g.awaitLate(rs, began, late) })
		}
		if stalled := g.r.opts.Stalled; stalled != nil && stalled(g.shard) {
			return fault.New(fault.NoQuorum, "cannot read shard %d because this node has lost "+
				"contact with its leader; use another node, or try again later", g.shard)
		}
		if time.Now().After(deadline) {
			return fault.New(fault.NoQuorum,
				"cannot read shard %d because this node can't reach its leader or a majority; "+
					"try again later or on another node, and run kalam doctor", g.shard)
		}
	}
}

// askReadIndex sends a ReadIndex request, except during a recovery. If a request is
// pending when the last other voter is removed, dragonboat never confirms it, and
// from then on sends no heartbeats to new replicas.
func (g *group) askReadIndex() (*dragonboat.RequestState, error) {
	if g.recovering() {
		return nil, dragonboat.ErrShardNotReady
	}
	return g.r.host.ReadIndex(raftShard(g.shard), readIndexTimeout)
}

// awaitLate signals succeeded if a ReadIndex request that was given up on completes after all.
func (g *group) awaitLate(rs *dragonboat.RequestState, began readStart, succeeded chan<- struct{}) {
	select {
	case res := <-rs.AppliedC():
		if g.recordResponse(rs, res, began) {
			select {
			case succeeded <- struct{}{}:
			default:
			}
		}
	case <-g.r.closing:
	}
}

// recordResponse reports whether a ReadIndex request succeeded. If so, it updates
// the time of the last barrier and the lease state.
func (g *group) recordResponse(
	rs *dragonboat.RequestState, res dragonboat.RequestResult, began readStart,
) bool {
	if !res.Completed() {
		return false
	}
	rs.Release()
	g.barriers.recordSuccess(began.at)
	var voters []uint64
	if began.leases.needsVoters {
		voters = slices.Collect(maps.Keys(g.info().Replicas))
	}
	g.leases.endRound(began.leases, voters)
	return true
}
