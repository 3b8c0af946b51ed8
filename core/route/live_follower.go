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

// follower is a live query that outlives its source, the subscription that supplies its messages.
// If the source ends because its shard has moved, or its table was altered or truncated, the
// follower opens a new one, here or on another node, and resumes exactly after the last message
// that the subscriber received. Reopening runs on a goroutine of the Router.
type follower struct {
	r         *Router
	id        session.Identity
	sub       exec.Subscription
	localOnly bool // end, rather than go remote, if this node lacks the shard

	memory memory.Account // charged for the SQL text and parameters in sub

	mu          sync.Mutex
	source      live.Follower   // supplies the messages: a local, remote or merged subscription
	columns     []result.Column // describes the rows that Poll returned last
	reopening   bool            // source has ended, and replaceSource is running
	end         *live.Ended     // if set, Poll returns it instead of polling source
	closeReason live.EndReason  // the argument of the first Close, or ""
	ctx         context.Context // for background work; nil until lifetime is called
	cancel      context.CancelFunc
}

var _ live.Follower = (*follower)(nil)

// Subscribe opens a live query on this node, or on another that has its shard. The query is
// reopened automatically after its shard moves or its table is altered or truncated. A standalone
// server does that only if sub.GoesOn is set, or the query spans all of a user's groups.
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
	if sub.After != nil && sub.After.Via() != nil {
		// The hub can take over state only from its own subscriptions. If the predecessor is
		// another kind, resume from the record of the messages that it has delivered.
		known := sub.After.Known()
		sub.After, sub.Known = nil, &known
	}
	id.ExpiresAt = time.Time{} // the subscriber enforces the expiry, as it may renew its token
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

// The pause between attempts to open a live query grows by openPause each time, up
// to maxPauses times that.
const (
	openPause = 100 * time.Millisecond
	maxPauses = 10
)

// open opens the underlying subscription, and retries after retryable errors. The first open passes
// a deadline in until, and retries only attempts on other nodes. A reopen passes the zero time, and
// retries until ctx ends.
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

// tryOpen makes one attempt to open the underlying subscription, on this node if possible. isRemote
// reports that the attempt went to another node.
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
	// If the local replica has stopped receiving changes, opening the query here would time out.
	if shard := f.likelyShard(id); !f.localOnly && f.r.stalled(shard) {
		source, err = f.relay(ctx, &replica.Elsewhere{Shard: shard}, id, sub, tries)
		if !fault.Is(err, fault.NotLeader) { // else the guessed shard may be wrong, so try here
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

// mergeEnv returns the dependencies of a live query that merges the rows of all of a user's groups.
// Each group gets its own follower, and so moves between nodes independently of the others.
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

// settled calls Subscription.Settled on the local subscription that supplies s's messages. It
// returns false if another node serves s, or s is being reopened.
func settled(s *live.Subscription) (clock.Seq, bool) {
	if f, ok := s.Via().(*follower); ok {
		if here, ok := f.currentSource().(*live.Subscription); ok {
			return here.Settled()
		}
	}
	return 0, false
}

// liveness is an optional interface of Options.Places. It detects that this node is cut off from
// the cluster, or that a replica has stopped receiving changes. core/engine.Engine implements it.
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

// relay opens the live query on another node. tries rotates through the candidates.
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

// identity returns the subscriber's current identity, which a new token can change.
func (f *follower) identity() (session.Identity, error) {
	if f.sub.Who == nil {
		return f.id, nil
	}
	id, err := f.sub.Who()
	id.ExpiresAt = time.Time{}
	return id, err
}

// lifetime returns the context for background work, which ends with the follower.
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

// Poll returns the underlying subscription's messages. If that ends and can be reopened, Poll
// starts the reopening and omits the Ended message.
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

// handleEnd starts to reopen the live query after source has ended with e, if e's reason allows
// that. Otherwise it returns the subscriber's last message and true.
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

// replaceSource opens a subscription that resumes where old ended, and stores it in f.source. On
// failure it sets f.end, so that the next Poll ends the live query.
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
	case closed != "": // closed during the reopen; Close has already set the final message
	case err == nil:
		f.source, f.reopening = source, false
	default:
		f.reopening = false
		f.end = &live.Ended{Reason: why, Err: err, Cursor: known.Cursor, Groups: known.Groups}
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

// electionWait is enough for a shard to elect a leader and for other nodes to notice.
const electionWait = 4 * time.Second

// reopen opens the successor of old. Most queries wait for as long as their shard is down, because
// their rows can't change meanwhile. A query over all of a user's groups would silently miss
// changes on other shards, so it fails with a retryable error instead.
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

func (f *follower) Close(why live.EndReason) {
	f.mu.Lock()
	source, wasReopening := f.source, f.reopening && f.closeReason == ""
	f.closeReason = cmp.Or(f.closeReason, why)
	if wasReopening {
		known := source.Known()
		f.reopening = false
		f.end = &live.Ended{Reason: why, Cursor: known.Cursor, Groups: known.Groups}
	}
	f.mu.Unlock()
	source.Close(why)
	f.release()
	if wasReopening {
		f.notify()
	}
}

// currentSource returns the underlying subscription, or nil while it is being reopened.
func (f *follower) currentSource() live.Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reopening {
		return nil
	}
	return f.source
}

// lastSource returns the latest underlying subscription, even if it has ended.
func (f *follower) lastSource() live.Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.source
}

func (f *follower) Progress() (live.Progress, bool) {
	if s := f.currentSource(); s != nil {
		return s.Progress()
	}
	return live.Progress{}, false
}

// NextBatch requests the snapshot's next batch, except during a reopen, which restarts it.
func (f *follower) NextBatch() {
	if s := f.currentSource(); s != nil {
		s.NextBatch()
	}
}

func (f *follower) LoadOlder(count int) error {
	if s := f.currentSource(); s != nil {
		return s.LoadOlder(count)
	}
	return fault.New(fault.ForwardFailed,
		"the live query is moving to another node; send load_older again")
}

func (f *follower) ID() ident.LiveID { return f.lastSource().ID() }

func (f *follower) Shard() ident.ShardID { return f.lastSource().Shard() }

func (f *follower) Info() live.Info { return f.lastSource().Info() }

func (f *follower) Known() live.Known { return f.lastSource().Known() }

func (f *follower) Columns() []result.Column {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.columns
}
