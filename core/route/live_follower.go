package route

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/livemerge"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// follower is a live query that goes on by itself when what serves it ends: at the node that
// has its shard then, and over what its tables are then, exactly behind what its subscriber was
// told. It is a live.Follower.
//
// While it looks for another source it has a goroutine, which the Router waits for.
type follower struct {
	r         *Router
	id        session.Identity
	sub       exec.Subscription
	localOnly bool // it ends where this node has the shard no more

	memory memory.Account // of sub

	mu          sync.Mutex
	source      live.Follower   // a subscription of the hub or a *stream; the last one
	columns     []result.Column // of what was told last
	reopening   bool            // for another source
	end         *live.Ended     // to be told in place of what source tells
	closeReason live.EndReason  // it was closed for
	ctx         context.Context // of its goroutines; nil before the first
	cancel      context.CancelFunc
}

var _ live.Follower = (*follower)(nil)

// Subscribe opens a live query, here or at a node that has its shard, and returns when it is
// open; see exec.Executor.Subscribe. In a cluster it goes on by itself, also where sub does not
// ask for that.
func (r *Router) Subscribe(ctx context.Context, id session.Identity, sub exec.Subscription) (
	*live.Subscription, error,
) {
	if r.opts.Wire == nil && !sub.GoesOn {
		s, err := r.opts.Here.Subscribe(ctx, id, sub)
		if err != nil || !s.OfGroups() {
			return s, err
		}
		s.Close(live.Unsubscribed)
	}
	return r.follow(ctx, id, sub, false)
}

func (r *Router) follow(
	ctx context.Context, id session.Identity, sub exec.Subscription, localOnly bool,
) (*live.Subscription, error) {
	var columns []result.Column
	if sub.After != nil {
		columns = sub.After.Columns()
	}
	if sub.After != nil && sub.After.Via() != nil { // no hub here knows it
		known := sub.After.Known()
		sub.After, sub.Known = nil, &known
	}
	id.ExpiresAt = time.Time{} // who has the live query ends it by then
	f := &follower{r: r, id: id, sub: sub, localOnly: localOnly, columns: columns}
	f.sub.After, f.sub.Known = nil, nil
	if err := f.chargeRequest(&sub); err != nil {
		return nil, err
	}
	source, err := f.open(ctx, sub, time.Now().Add(r.opts.Timeout))
	if err != nil {
		f.release()
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source, f.columns = source, source.Columns()
	return live.Via(f), nil
}

// Pauses between the tries to open a live query, which grow by a step each.
const (
	openPause = 100 * time.Millisecond
	maxPauses = 10
)

// open opens the live query where its shard is, which it looks for until some time. Without
// one it tries as long as it may succeed.
func (f *follower) open(ctx context.Context, sub exec.Subscription, until time.Time) (
	live.Follower, error,
) {
	for tries := 0; ; tries++ {
		source, isRemote, err := f.tryOpen(ctx, sub, tries)
		if err == nil {
			return source, nil
		}
		code := fault.CodeOf(err)
		first := !until.IsZero()
		if !code.Info().Retryable || f.r.ctx.Err() != nil ||
			first && (!isRemote || code == fault.SubscriptionLimit || time.Now().After(until)) {
			return nil, err
		}
		if err := retry.Sleep(ctx, time.Duration(min(tries+1, maxPauses))*openPause); err != nil {
			return nil, fault.From(err)
		}
	}
}

// place opens the live query here or, where that can't be, at one of the nodes that may have its
// shard. away says that it is not here.
func (f *follower) tryOpen(ctx context.Context, sub exec.Subscription, tries int) (
	source live.Follower, isRemote bool, err error,
) {
	id, err := f.identity()
	if err != nil {
		return nil, false, err
	}
	if l, ok := f.r.opts.Places.(liveness); ok {
		if err := l.CutOff(); err != nil {
			return nil, false, err
		}
	}
	if shard := f.likelyShard(id); !f.localOnly && f.r.stalled(shard) { // a local open would time out
		source, err = f.relay(ctx, &replica.Elsewhere{Shard: shard}, id, sub, tries)
		if !fault.Is(err, fault.NotLeader) { // else it may need another shard
			return source, true, err
		}
	}
	here, err := f.r.opts.Here.Subscribe(ctx, id, sub)
	if err == nil && f.r.stalled(here.Shard()) {
		here.Close(live.Moved)
		err = replica.NotHere(here.Shard())
	}
	e := elsewhere(err)
	switch {
	case err == nil && here.OfGroups():
		source, err = livemerge.Open(ctx, f.mergeEnv(), sub, here)
		return source, false, err
	case err == nil:
		return here, false, nil
	case e == nil, f.localOnly, f.r.opts.Wire == nil:
		return nil, false, err
	}
	source, err = f.relay(ctx, e, id, sub, tries)
	return source, true, err
}

// mergeEnv returns the dependencies of a query over all groups. Each group gets
// its own follower, and so moves between nodes independently of the others.
func (f *follower) mergeEnv() livemerge.Env {
	r := f.r
	return livemerge.Env{
		Life: f.lifetime(), Go: r.spawn, Joined: r.opts.Here.Joined, Layout: r.layout,
		Subscribe: func(ctx context.Context, sub exec.Subscription) (*live.Subscription, error) {
			return r.follow(ctx, f.id, sub, false)
		},
		Settled: settled, MaxGroups: r.opts.Groups, Inbox: r.opts.Inbox,
		Memory: r.opts.Memory, Payer: payerOf(f.id), Logger: r.opts.Logger,
	}
}

// settled returns up to which seq all was told of a part, and false while there may be more or
// another node has it.
func settled(s *live.Subscription) (clock.Seq, bool) {
	if f, ok := s.Via().(*follower); ok {
		if here, ok := f.currentSource().(*live.Subscription); ok {
			return here.Settled()
		}
	}
	return 0, false
}

// liveness is a Places that knows which replicas miss changes. core/engine.Engine is one.
type liveness interface {
	CutOff() error
	Stalled(ident.NodeID, ident.ShardID) bool
}

func (r *Router) stalled(s ident.ShardID) bool {
	l, ok := r.opts.Places.(liveness)
	return ok && r.opts.Wire != nil && l.Stalled(r.opts.Places.NodeID(), s)
}

// likelyShard guesses the shard of the live query without compiling it.
func (f *follower) likelyShard(id session.Identity) ident.ShardID {
	switch last := f.lastSource(); {
	case last != nil:
		return last.Shard()
	case f.r.opts.DB == nil:
		return ident.SystemShard
	case f.sub.Of != "":
		return f.r.layout().Of(f.sub.Of.Owner())
	}
	return f.r.layout().Of(id.Owner())
}

// relay opens the live query on another node. Each try picks the next one.
func (f *follower) relay(
	ctx context.Context, e *replica.Elsewhere, id session.Identity, sub exec.Subscription, tries int,
) (live.Follower, error) {
	nodes, timeout := Candidates(f.r.opts.Places, e), f.r.opts.Timeout
	if len(nodes) == 0 {
		return nil, GaveUp(f.r.opts.Places, timeout, e, nil)
	}
	s, err := f.stream(ctx, nodes[tries%len(nodes)], id, sub)
	var remoteErr *fault.Error
	switch {
	case err == nil:
		return s, nil
	case !errors.As(err, &remoteErr): // the node was not reached
		err = GaveUp(f.r.opts.Places, timeout, e, err)
	}
	return nil, err
}

// identity returns who follows now.
func (f *follower) identity() (session.Identity, error) {
	if f.sub.Who == nil {
		return f.id, nil
	}
	id, err := f.sub.Who()
	id.ExpiresAt = time.Time{}
	return id, err
}

// life returns the context of what goes on beside the calls of who follows.
func (f *follower) lifetime() context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ctx == nil {
		f.ctx, f.cancel = context.WithCancel(f.r.ctx)
		if f.closeReason != "" {
			f.cancel()
		}
	}
	return f.ctx
}

func (f *follower) release() {
	f.memory.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancel != nil {
		f.cancel()
	}
}

// Poll implements live.Follower.
func (f *follower) Poll(ctx context.Context, most int) ([]live.Message, bool, error) {
	f.mu.Lock()
	source, reopening, end := f.source, f.reopening, f.end
	f.end = nil
	f.mu.Unlock()
	switch {
	case end != nil:
		f.release()
		return []live.Message{*end}, false, nil
	case reopening && ctx.Err() == nil:
		return nil, false, nil
	case reopening:
		return nil, false, fault.From(ctx.Err())
	}
	msgs, more, err := source.Poll(ctx, most)
	f.mu.Lock()
	f.columns = source.Columns()
	f.mu.Unlock()
	last := len(msgs) - 1
	if last < 0 {
		return msgs, more, err
	}
	if e, ok := msgs[last].(live.Ended); ok {
		msgs, more = msgs[:last:last], false
		if e, ends := f.handleEnd(source, e); ends {
			f.release()
			msgs = append(msgs, e)
		}
	}
	return msgs, more, err
}

// ended looks for another source where one has ended in a way that allows it. Else it returns
// what is to be told of the end.
func (f *follower) handleEnd(source live.Follower, e live.Ended) (live.Ended, bool) {
	changed := e.Reason == live.SchemaChanged || e.Reason == live.TableTruncated
	if e.Err != nil || !changed && (e.Reason != live.Moved || f.localOnly) {
		return e, true
	}
	f.lifetime()
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.closeReason != "":
		e.Reason = f.closeReason
		return e, true
	case f.r.spawn(func() { f.replaceSource(source, e.Reason) }) != nil:
		e.Reason = live.ShuttingDown
		return e, true
	}
	f.reopening = true
	return e, false
}

// seek opens the live query behind a source that has ended, and makes that its source.
func (f *follower) replaceSource(old live.Follower, why live.EndReason) {
	known, sub := old.Known(), f.sub
	sub.Known = &known
	if why != live.Moved {
		sub.After, _ = old.(*live.Subscription)
	}
	source, err := f.reopen(old, sub)
	f.mu.Lock()
	closed := f.closeReason
	switch {
	case closed != "": // it was told
	case err == nil:
		f.source, f.reopening = source, false
	default:
		f.reopening, f.end = false, &live.Ended{Reason: why, Err: err, Cursor: known.Cursor}
		switch {
		case f.r.ctx.Err() != nil:
			f.end.Reason, f.end.Err = live.ShuttingDown, nil
		case elsewhere(err) != nil:
			f.end.Reason, f.end.Err = live.Moved, nil
		case why == live.Moved:
			f.end.Reason = live.Failed
		}
	}
	f.mu.Unlock()
	if closed != "" {
		if err == nil {
			source.Close(closed)
		}
		return
	}
	f.notify()
}

// electionPatience is enough for a shard to elect a leader, and for the other nodes to hear of it.
const electionWait = 4 * time.Second

// reopen opens a live query whose source has ended. Most wait for as long as their shard is down,
// because their rows can't change meanwhile. A query over all groups would silently fall behind the
// groups on other shards, so it fails with a retryable error.
func (f *follower) reopen(old live.Follower, sub exec.Subscription) (live.Follower, error) {
	if sub.Known.Groups == "" && old.Info().User != ident.GroupID(f.id.User()).Owner() ||
		f.r.opts.Wire == nil {
		return f.open(f.ctx, sub, time.Time{})
	}
	ctx, cancel := context.WithCancelCause(f.ctx)
	defer cancel(nil)
	shard := old.Shard()
	if err := f.r.spawn(func() {
		for retry.Sleep(ctx, electionWait) == nil {
			if leader, _ := f.r.opts.Places.Leader(shard); leader == 0 && !f.r.stalled(shard) {
				cancel(fault.New(fault.NoQuorum, "shard %d, which has the list of your groups, "+
					"has no reachable leader; subscribe again later, or to each group", shard))
			}
		}
	}); err != nil {
		return nil, err
	}
	source, err := f.open(ctx, sub, time.Time{})
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return nil, fault.From(cause)
	}
	return source, err
}

func (f *follower) notify() {
	if f.sub.Notify != nil {
		f.sub.Notify()
	}
}

// Close implements live.Follower.
func (f *follower) Close(why live.EndReason) {
	f.mu.Lock()
	source, wasReopening := f.source, f.reopening && f.closeReason == ""
	f.closeReason = cmp.Or(f.closeReason, why)
	if wasReopening {
		f.reopening, f.end = false, &live.Ended{Reason: why, Cursor: source.Known().Cursor}
	}
	f.mu.Unlock()
	source.Close(why)
	f.release()
	if wasReopening {
		f.notify()
	}
}

// now returns the present source, nil while there is none.
func (f *follower) currentSource() live.Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reopening {
		return nil
	}
	return f.source
}

// last returns the last source.
func (f *follower) lastSource() live.Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.source
}

// Progress implements live.Follower.
func (f *follower) Progress() (live.Progress, bool) {
	if s := f.currentSource(); s != nil {
		return s.Progress()
	}
	return live.Progress{}, false
}

// NextBatch implements live.Follower. While there is no source there is nothing to go on with:
// the snapshot begins again.
func (f *follower) NextBatch() {
	if s := f.currentSource(); s != nil {
		s.NextBatch()
	}
}

// LoadOlder implements live.Follower.
func (f *follower) LoadOlder(count int) error {
	if s := f.currentSource(); s != nil {
		return s.LoadOlder(count)
	}
	return fault.New(fault.ForwardFailed,
		"the live query is moving to another node; send load_older again")
}

// ID implements live.Follower.
func (f *follower) ID() ident.LiveID { return f.lastSource().ID() }

// Shard implements live.Follower.
func (f *follower) Shard() ident.ShardID { return f.lastSource().Shard() }

// Info implements live.Follower.
func (f *follower) Info() live.Info { return f.lastSource().Info() }

// Known implements live.Follower.
func (f *follower) Known() live.Known { return f.lastSource().Known() }

// Columns implements live.Follower.
func (f *follower) Columns() []result.Column {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.columns
}
