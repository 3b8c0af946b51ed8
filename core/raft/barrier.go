package raft

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// readers are those who wait for a barrier of a group. One round is on the way; who
// comes meanwhile waits for the next, which begins after they came.
type readers struct {
	mu      sync.Mutex
	next    *round // nil when nobody waits for it
	running bool
	asked   time.Time // when the last barrier that succeeded began
}

type round struct {
	done chan struct{}
	err  error
}

// pendingBarrier is a barrier on one group. It waits for a round, or under a lease for an index.
type pendingBarrier struct {
	g     *group
	round *round
	index uint64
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
			if p.round = p.g.join(); p.round == nil {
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
			p.g.readers.passed(began)
			return nil
		}
		if p.round = p.g.join(); p.round == nil {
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

// usesLeases waits for the barrier, because the log is open before a start has raised it, and until
// then a node could go back to a release that does not keep its promise.
func (r *Log) usesLeases() bool {
	return !r.opts.NoReadLeases && r.machine.CommandVersion() >= command.Release04
}

// lastIndex returns the end of the replica's durable log, which has all that it has acknowledged.
func (g *group) lastIndex() uint64 {
	log := g.durable.Load()
	if log == nil {
		return math.MaxUint64
	}
	_, last := log.GetRange()
	return last
}

// awaitIndex reports whether readers see the log up to an index soon. It does not wait long,
// because the entry may never commit, or be one that the state machine does not get.
func (g *group) awaitIndex(ctx context.Context, index uint64) bool {
	if g.leases.shows(index) {
		return true
	}
	late := time.NewTimer(g.r.opts.RTT / 2)
	defer late.Stop()
	for {
		progress := g.progress.Wait()
		if g.leases.shows(index) {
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

// passed records that a barrier which began at a time has succeeded.
func (r *readers) passed(began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if began.After(r.asked) {
		r.asked = began
	}
}

// Fresh implements replica.Log by the last barrier. Where that is older than half of age,
// another one is begun, so that a reader who comes again finds a fresh one.
func (r *Log) Fresh(s ident.ShardID, age time.Duration) bool {
	if !r.Holds(s) {
		return false
	}
	g := r.group(s)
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

// readStart is the state before an ask.
type readStart struct {
	at     time.Time
	leases roundStart
}

// readIndex returns once readers here see what the group had answered when it was
// called.
func (g *group) readIndex() error {
	deadline := time.Now().Add(g.r.opts.Timeout)
	late := make(chan struct{}, 1) // has a value when an earlier ask was answered
	for {
		changed, id := g.changed(), g.replica.Load()
		began := readStart{time.Now(), g.leases.beginRound()}
		rs, err := g.askReadIndex()
		var result <-chan dragonboat.RequestResult
		again := time.NewTimer(readAttempt)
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

// askReadIndex holds reads back during a recovery. If one is pending when the last other voter is
// removed, the library never confirms it, and from then on sends no heartbeats to new replicas.
func (g *group) askReadIndex() (*dragonboat.RequestState, error) {
	if g.recovering() {
		return nil, dragonboat.ErrShardNotReady
	}
	return g.r.host.ReadIndex(raftShard(g.shard), readLife)
}

// awaitLate waits for an answer beside the next ask.
func (g *group) awaitLate(rs *dragonboat.RequestState, began readStart, told chan<- struct{}) {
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
	rs *dragonboat.RequestState, res dragonboat.RequestResult, began readStart,
) bool {
	if !res.Completed() {
		return false
	}
	rs.Release()
	g.readers.passed(began.at)
	var voters []uint64
	if began.leases.needsVoters {
		for id := range g.members() {
			voters = append(voters, uint64(id))
		}
	}
	g.leases.endRound(began.leases, voters)
	return true
}
