package raft

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

type proposal struct {
	c     *command.Command
	state atomic.Int32
	done  chan struct{}
	out   apply.Outcome
	err   error
}

// States of a proposal. proposeLoop and a caller that gives up race to change it from waiting.
const (
	waiting   int32 = iota
	taken           // packed into an entry, so it may commit
	withdrawn       // the caller gave up first, so it will never be proposed
)

// Propose implements replica.Log. It waits up to Options.Timeout for c to enter a
// Raft entry, and as long again for this node to apply that; see proposeUntilApplied.
// It then fails with NO_QUORUM, whose message says whether c may still commit.
func (r *Log) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	r.totals.proposals.Add(1)
	out, err := r.propose(ctx, c)
	return out, r.totals.countNoQuorum(err)
}

func (r *Log) propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	g := r.group(c.Shard)
	if g == nil || !g.held.Load() {
		return apply.Outcome{}, replica.NotHere(c.Shard)
	}
	if err := r.machine.CommandVersion().Allow(c); err != nil {
		return apply.Outcome{}, err
	}
	if g.awaitsGap() && !c.Gap {
		return apply.Outcome{}, nothingWritten(c.Shard)
	}
	if r.opts.FromSnapshot && !c.Gap && !g.skippedLost.Load() {
		if err := g.skipLostSeqs(ctx); err != nil {
			return apply.Outcome{}, err
		}
	}
	p := &proposal{c: c, done: make(chan struct{})}
	late := time.NewTimer(r.opts.Timeout)
	defer late.Stop()
	if err := g.enqueue(ctx, p, late.C); err != nil {
		return apply.Outcome{}, err
	}
	var err error
	select {
	case <-p.done:
	case <-ctx.Done():
		err = fault.From(ctx.Err())
	case <-late.C:
		err = nothingWritten(c.Shard)
	}
	if err != nil && p.state.CompareAndSwap(waiting, withdrawn) {
		return apply.Outcome{}, err
	}
	<-p.done
	return p.out, p.err
}

// ProposeAll implements replica.Log by two-phase commit; see replica.Coordinator.
func (r *Log) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	if len(cs) == 1 {
		out, err := r.Propose(ctx, cs[0])
		if err != nil {
			return nil, err
		}
		return []apply.Outcome{out}, nil
	}
	return r.coordinator.Commit(ctx, cs)
}

func (g *group) enqueue(ctx context.Context, p *proposal, late <-chan time.Time) error {
	g.r.closeMu.RLock()
	defer g.r.closeMu.RUnlock()
	if g.r.closed {
		return replica.ErrClosing
	}
	select {
	case g.queue <- p:
		return nil
	default:
	}
	select {
	case g.queue <- p:
		return nil
	case <-g.r.refusing:
		return replica.ErrClosing
	case <-ctx.Done():
		return fault.From(ctx.Err())
	case <-late:
		return nothingWritten(g.shard)
	}
}

func nothingWritten(s ident.ShardID) error {
	return fault.New(fault.NoQuorum,
		"this node did not reach the leader or a majority of shard %d in time; "+
			"nothing was written, so retry the statement later", s)
}

func maybeWritten(s ident.ShardID) error {
	return fault.New(fault.NoQuorum,
		"this node did not reach the leader or a majority of shard %d in time; the write "+
			"may still commit, so retry with the same request_id or check whether it did", s)
}

// inflightEntry is an entry that this node is proposing and has not yet applied.
type inflightEntry struct {
	g         *group
	entry     entry
	bytes     []byte
	proposals []*proposal // one for each command
	done      chan struct{}
	once      sync.Once

	// Only proposeUntilApplied and its helpers use these fields.
	deadline   *time.Timer
	extensions int // how often the deadline may still be extended
}

// proposeLoop packs queued proposals into entries, and starts a goroutine to
// propose each. It returns once the Log is closing and the queue is empty.
func (g *group) proposeLoop() {
	var deferred *proposal
	for {
		first := deferred
		if deferred = nil; first == nil {
			select {
			case first = <-g.queue:
			case <-g.r.closing:
				select {
				case first = <-g.queue:
				default:
					return
				}
			}
		}
		g.inflightSlots <- struct{}{} // can't block for ever: entries in flight time out
		var c *inflightEntry
		if c, deferred = g.pack(first); c == nil {
			<-g.inflightSlots
			continue
		}
		g.r.wg.Go(c.proposeUntilApplied)
	}
}

// pack builds and registers an entry from first and the proposals queued after it, up to
// Options.EntryCommands and EntryBytes. c is nil if all were withdrawn. A command that needs its
// own batch also needs its own entry. If pack dequeues one after others, it returns it as next.
func (g *group) pack(first *proposal) (c *inflightEntry, next *proposal) {
	c = &inflightEntry{g: g, done: make(chan struct{})}
	size := 0
	for p := first; p != nil; {
		if p.c.Alone() && len(c.proposals) > 0 {
			next = p
			break
		}
		if p.state.CompareAndSwap(waiting, taken) {
			c.proposals = append(c.proposals, p)
			c.entry.commands = append(c.entry.commands, p.c)
			size += p.c.Size()
		}
		if p.c.Alone() || len(c.proposals) >= g.r.opts.EntryCommands || size >= g.r.opts.EntryBytes {
			break
		}
		select {
		case p = <-g.queue:
		default:
			p = nil
		}
	}
	if len(c.proposals) == 0 {
		return nil, next
	}
	g.register(c, size)
	return c, next
}

// maxTicketSpread bounds the difference between the sequence numbers of this node's unapplied
// entries. A shard remembers twice as many numbers, to detect an entry that was proposed twice.
const maxTicketSpread = 512

// register gives an entry its ticket (a unique id), encodes it and adds it to g.inflight. It first
// waits for any entry in flight that is maxTicketSpread numbers older, which could otherwise drop
// out of the shard's window for detecting duplicates.
func (g *group) register(c *inflightEntry, size int) {
	g.number++
	c.entry.Ticket = apply.Ticket{Node: g.r.opts.Node, Run: g.r.run, Number: g.number}
	c.bytes = c.entry.append(make([]byte, 0, size+64))
	for {
		g.mu.Lock()
		var late *inflightEntry
		for n, other := range g.inflight {
			if n+maxTicketSpread <= g.number {
				late = other
			}
		}
		if late == nil {
			g.inflight[g.number] = c
			g.mu.Unlock()
			return
		}
		g.mu.Unlock()
		<-late.done
	}
}

// finish completes the entry's proposals with err, or else with outs, which has one
// outcome for each command. Only the first call has an effect.
func (c *inflightEntry) finish(outs []apply.Outcome, err error) {
	c.once.Do(func() {
		c.g.mu.Lock()
		delete(c.g.inflight, c.entry.Number)
		c.g.mu.Unlock()
		for i, p := range c.proposals {
			if p.err = err; err == nil {
				p.out = outs[i]
			}
			close(p.done)
		}
		close(c.done)
	})
}

// An entry may be lost with its leader, so it is proposed again if it is not applied in time.
// The wait grows from firstAttemptWait, the default of Options.Again, to maxAttemptWait.
const (
	firstAttemptWait = time.Second
	maxAttemptWait   = 4 * time.Second
	// bytesPerAttempt scales the first wait with the entry's size: each such amount
	// adds Options.Again. On a slow link, a copy sent too early delays later entries.
	bytesPerAttempt = 200 << 10
)

// bytesPerExtension scales the time limits with an entry's size: each such amount adds
// Options.Timeout to its deadline, and maxAttemptWait to its longest wait. Sending, storing
// and applying a large entry takes seconds on busy nodes, and a copy only adds work.
const bytesPerExtension = 16 << 20

func attemptBackoff(first time.Duration) retry.Backoff {
	return retry.Backoff{Min: first, Max: maxAttemptWait}
}

// proposeUntilApplied proposes the entry until this node has applied it, its
// deadline has passed, or the replica is removed. It proposes again when the leader
// changes, or an attempt is refused or times out. That is safe because all copies
// have the same ticket, and a shard applies only the first; see apply.Machine.Once.
func (c *inflightEntry) proposeUntilApplied() {
	defer func() { <-c.g.inflightSlots }()
	c.deadline, c.extensions = time.NewTimer(c.g.r.opts.Timeout), len(c.bytes)/bytesPerExtension
	defer c.deadline.Stop()
	backoff := attemptBackoff(c.g.r.opts.Again * time.Duration(1+len(c.bytes)/bytesPerAttempt))
	backoff.Max *= time.Duration(1 + c.extensions)
	timeouts, inDoubt := 0, false
	for {
		wait := backoff.Delay(timeouts + 1)
		began, changed := time.Now(), c.g.leaderChanged()
		result, mayCommit := c.attempt(changed, wait)
		inDoubt = inDoubt || mayCommit
		switch {
		case result == entryFinished:
			return
		case result == proposeAgain:
		case inDoubt:
			c.finish(nil, maybeWritten(c.g.shard))
			return
		case result == replicaRemoved:
			c.finish(nil, replica.NotHere(c.g.shard))
			return
		default:
			c.finish(nil, nothingWritten(c.g.shard))
			return
		}
		select {
		case <-c.done:
			return
		default:
		}
		// An attempt that ended early was refused or saw a new leader. Only timeouts back off.
		if time.Since(began) < wait {
			timeouts = 0
		} else {
			timeouts++
		}
	}
}

type attemptResult int

const (
	entryFinished attemptResult = iota // the entry's proposals have outcomes or an error
	proposeAgain
	deadlinePassed
	replicaRemoved
)

// attempt proposes the entry once, and waits up to wait for it to be applied.
// mayCommit is false if the group certainly did not get this copy.
func (c *inflightEntry) attempt(changed <-chan struct{}, wait time.Duration) (
	_ attemptResult, mayCommit bool,
) {
	timeout := c.g.r.opts.Timeout * time.Duration(1+c.extensions)
	var rs *dragonboat.RequestState
	id := c.g.replica.Load()
	err := dragonboat.ErrShardNotReady
	if !c.g.awaitsGap() || c.entry.commands[0].Gap {
		rs, err = c.g.r.host.Propose(c.g.session, c.bytes, timeout)
	}
	again := time.NewTimer(wait)
	defer again.Stop()
	var result <-chan dragonboat.RequestResult
	switch {
	case err == nil:
		result, mayCommit = rs.AppliedC(), true
	case errors.Is(err, dragonboat.ErrPayloadTooBig):
		c.finish(nil, fault.New(fault.PayloadTooLarge,
			"the write is too large for the Raft log; split it into smaller writes"))
		return entryFinished, false
	case errors.Is(err, dragonboat.ErrShardNotFound):
		c.g.replicaStopped(id)
		return replicaRemoved, false
	default:
		again.Reset(retryPause)
	}
	for {
		select {
		case <-c.done:
			return entryFinished, mayCommit
		case res := <-result:
			result = nil
			if res.Completed() {
				// Normally the applier has just finished the entry, and this does nothing.
				// If it was applied as part of a snapshot, its outcomes are unknown.
				c.finish(nil, maybeWritten(c.g.shard))
				return entryFinished, mayCommit
			}
			if res.Dropped() {
				mayCommit = false
			}
			again.Reset(retryPause)
		case <-changed:
			changed = nil
			again.Reset(retryPause)
		case <-again.C:
			return proposeAgain, mayCommit
		case <-c.deadline.C:
			if !c.extend() {
				return deadlinePassed, mayCommit
			}
		}
	}
}

// extend moves the deadline by Options.Timeout. It returns false instead if the
// entry has no extensions left, or the Log is closing.
func (c *inflightEntry) extend() bool {
	select {
	case <-c.g.r.closing:
		return false
	default:
	}
	if c.extensions == 0 {
		return false
	}
	c.extensions--
	c.deadline.Reset(c.g.r.opts.Timeout)
	return true
}
