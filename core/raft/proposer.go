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

// proposal is a command that waits for its outcome.
type proposal struct {
	c     *command.Command
	state atomic.Int32
	done  chan struct{}
	out   apply.Outcome
	err   error
}

// states of a proposal.
const (
	waiting int32 = iota
	taken         // into an entry
	withdrawn
)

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
	if p.err != nil {
		return apply.Outcome{}, p.err
	}
	return p.out, nil
}

// ProposeAll implements replica.Log by two phases.
func (r *Log) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	if len(cs) == 1 {
		out, err := r.Propose(ctx, cs[0])
		if err != nil {
			return nil, err
		}
		return []apply.Outcome{out}, nil
	}
	return r.several.Commit(ctx, cs)
}

func (g *group) enqueue(ctx context.Context, p *proposal, late <-chan time.Time) error {
	g.r.using.RLock()
	defer g.r.using.RUnlock()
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

// carriage is an entry on its way from the proposer to its application here.
type carriage struct {
	g     *group
	entry entry
	bytes []byte
	group []*proposal // one for each command
	done  chan struct{}
	once  sync.Once

	// Only carry uses these.
	gone       bool // this node has no replica any more
	deadline   *time.Timer
	extensions int // how often the deadline may still be extended
}

// proposeLoop packs what waits into entries until the log is closed and nothing
// waits.
func (g *group) proposeLoop() {
	var held *proposal
	for {
		first := held
		if held = nil; first == nil {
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
		g.room <- struct{}{} // entries on the way end within their timeouts
		var c *carriage
		if c, held = g.pack(first); c == nil {
			<-g.room
			continue
		}
		g.r.wg.Go(c.carry)
	}
}

// pack makes an entry of the first proposal and those that wait behind it, within
// the bounds. A command that is applied in a batch of its own is an entry of its own:
// one that is met behind others is returned. c is nil when all were withdrawn.
func (g *group) pack(first *proposal) (c *carriage, next *proposal) {
	c = &carriage{g: g, done: make(chan struct{})}
	size := 0
	for p := first; p != nil; {
		if p.c.Alone() && len(c.group) > 0 {
			next = p
			break
		}
		if p.state.CompareAndSwap(waiting, taken) {
			c.group = append(c.group, p)
			c.entry.commands = append(c.entry.commands, p.c)
			size += p.c.Size()
		}
		if p.c.Alone() || len(c.group) >= g.r.opts.EntryCommands || size >= g.r.opts.EntryBytes {
			break
		}
		select {
		case p = <-g.queue:
		default:
			p = nil
		}
	}
	if len(c.group) == 0 {
		return nil, next
	}
	g.send(c, size)
	return c, next
}

// mostApart is how far apart the numbers of entries on the way are at most; a shard
// recognises twice as many.
const mostApart = 512

// send numbers and encodes an entry. It waits while one is on the way that the window
// would lose sight of.
func (g *group) send(c *carriage, size int) {
	g.number++
	c.entry.Ticket = apply.Ticket{Node: g.r.opts.Node, Run: g.r.run, Number: g.number}
	c.bytes = c.entry.append(make([]byte, 0, size+64))
	for {
		g.mu.Lock()
		var late *carriage
		for n, other := range g.onWay {
			if n+mostApart <= g.number {
				late = other
			}
		}
		if late == nil {
			g.onWay[g.number] = c
			g.mu.Unlock()
			return
		}
		g.mu.Unlock()
		<-late.done
	}
}

// answer ends the way of an entry. outs are in the order of its commands.
func (c *carriage) answer(outs []apply.Outcome, err error) {
	c.once.Do(func() {
		c.g.mu.Lock()
		delete(c.g.onWay, c.entry.Number)
		c.g.mu.Unlock()
		for i, p := range c.group {
			if p.err = err; err == nil {
				p.out = outs[i]
			}
			close(p.done)
		}
		close(c.done)
	})
}

// Attempts to propose an entry: for how long its answer is waited for before it is
// proposed again. Its answer may have been lost with a leader.
const (
	firstAttempt = time.Second
	mostAttempts = 4 * time.Second
	// bytesPerAttempt is how much of an entry adds the time of a first attempt to its own. On a
	// slow link, a copy sent too early delays the entries behind it.
	bytesPerAttempt = 200 << 10
)

// bytesPerExtension is how much of an entry gives it another Options.Timeout, and its attempts
// another mostAttempts. Sending, storing and applying a large entry takes seconds on busy nodes,
// and a copy only adds to their work.
const bytesPerExtension = 16 << 20

func attemptBackoff(first time.Duration) retry.Backoff {
	return retry.Backoff{Min: first, Max: mostAttempts}
}

// carry proposes an entry until it is applied here, or its time is over.
func (c *carriage) carry() {
	defer func() { <-c.g.room }()
	c.deadline, c.extensions = time.NewTimer(c.g.r.opts.Timeout), len(c.bytes)/bytesPerExtension
	defer c.deadline.Stop()
	backoff := attemptBackoff(c.g.r.opts.Again * time.Duration(1+len(c.bytes)/bytesPerAttempt))
	backoff.Max *= time.Duration(1 + c.extensions)
	timeouts, sent := 0, false
	for {
		wait := backoff.Delay(timeouts + 1)
		began, changed := time.Now(), c.g.changed()
		given, ended := c.attempt(changed, wait)
		sent = sent || given
		switch {
		case c.gone && !sent:
			c.answer(nil, replica.NotHere(c.g.shard))
			return
		case !ended && !c.gone:
		case sent:
			c.answer(nil, maybeWritten(c.g.shard))
			return
		default:
			c.answer(nil, nothingWritten(c.g.shard))
			return
		}
		select {
		case <-c.done:
			return
		default:
		}
		if time.Since(began) < wait { // it was refused, or another node leads: nobody is slow
			timeouts = 0
		} else {
			timeouts++
		}
	}
}

// attempt proposes the entry once and waits for what comes of it. given is false when
// it is sure that the group has not got it, ended is true when its time is over.
func (c *carriage) attempt(changed <-chan struct{}, wait time.Duration) (given, ended bool) {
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
		result, given = rs.AppliedC(), true
	case errors.Is(err, dragonboat.ErrPayloadTooBig):
		c.answer(nil, fault.New(fault.PayloadTooLarge,
			"the write is too large for the Raft log; split it into smaller writes"))
		return false, false
	case errors.Is(err, dragonboat.ErrShardNotFound):
		c.g.replicaStopped(id)
		c.gone = true
		return false, false
	default:
		again.Reset(retryPause)
	}
	for {
		select {
		case <-c.done:
			return given, false
		case res := <-result:
			result = nil
			if res.Completed() {
				// It was applied here just before, or by a snapshot that has its outcome not.
				c.answer(nil, maybeWritten(c.g.shard))
				return given, false
			}
			if res.Dropped() {
				given = false
			}
			again.Reset(retryPause)
		case <-changed:
			changed = nil
			again.Reset(retryPause)
		case <-again.C:
			return given, false
		case <-c.deadline.C:
			if !c.extend() {
				return given, true
			}
		}
	}
}

// extend sets a new deadline, unless the entry has had all its time or the log is closing.
func (c *carriage) extend() bool {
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
