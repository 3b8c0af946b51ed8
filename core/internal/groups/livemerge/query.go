package livemerge

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
)

// Env holds the dependencies of a Query.
type Env struct {
	// Life is the parent context of the query's background work.
	Life context.Context
	// Go runs f on a goroutine that the caller owns. It fails once the node is
	// shutting down.
	Go func(f func()) error
	// Joined returns the groups that may have u as a member, with the join times.
	Joined func(u ident.UserID) (map[ident.GroupID]time.Time, error)
	// Layout returns the current mapping of owners to shards.
	Layout func() keyspace.Layout
	// Subscribe opens the live query of one group, on any node that has its shard.
	Subscribe func(context.Context, exec.Subscription) (*live.Subscription, error)
	// Settled is live.Subscription.Settled for a result of Subscribe. It also
	// returns false if another node serves the subscription.
	Settled func(*live.Subscription) (clock.Seq, bool)

	MaxGroups int              // limit on the groups in one query (live.groups)
	Inbox     *inbox.Inspector // ranks the groups above that limit; nil prefers the oldest
	Memory    *memory.Budget   // is charged for buffered rows; may be nil
	Payer     memory.Payer     // the subscriber, who pays for that memory
	Logger    *slog.Logger     // must not be nil
}

// Query is a live query over all groups of a user; see the package comment.
type Query struct {
	env  Env
	sub  exec.Subscription
	user ident.UserID
	// anchor is the subscription that follows no group; see live.Spec.
	anchor *live.Subscription
	ctx    context.Context // of opening parts
	cancel context.CancelFunc

	mu      sync.Mutex
	parts   map[ident.GroupID]*followed
	due     []*followed     // that may have something to tell, each once
	gone    []ident.GroupID // that were left while the live query was not open
	opening bool            // a goroutine opens parts
	opened  bool            // those of all groups that there were at first
	again   bool            // the list of groups has changed meanwhile
	failed  error           // of opening them
	waiting bool            // for NextBatch

	unread int // parts of which the snapshot is not taken
	known  live.Known

	omitted      int                         // groups of the user that are not followed
	failedGroups map[ident.GroupID]time.Time // omitted by omitFailed, with the times of joining

	// Of who polls.
	first     []live.Message // what comes first
	snapshot  bool           // is told, until all groups have been read that there were
	batch     int            // most rows of one
	number    int            // of the next batch
	rows      [][]value.Value
	size      int         // of rows, in bytes
	held      []*followed // that are due behind the snapshot
	amid      *followed   // is in the middle of a commit, which is told first
	regrouped bool        // the cursor is to be told, of other groups than before

	window *readahead.Window // see withReadAhead
	memory memory.Account    // of the rows that wait for a later Poll

	reportedOmitted int  // the last value of omitted that the subscriber was sent
	cursorDue       bool // see needsCursor
}

var _ live.Follower = (*Query)(nil)

// followed is what is followed in one group.
type followed struct {
	group  ident.GroupID
	since  time.Time // the user has belonged to it
	queued bool      // is in due
	source *live.Subscription

	untrusted bool // when it was opened; see exec.Subscription

	// Of who polls.
	msgs   []live.Message // polled, and not taken yet
	known  live.Known     // of what was taken
	loaded bool           // all of its snapshot was taken, or it resumed
	shown  bool           // the subscriber may have rows of it
	held   bool           // it is in Query.held
	last   *live.Event    // of the rows that enter, until it is known whether there are more
	// entering says that rows of the group enter, of which some may have been told.
	entering bool
}

// Open starts a merged query. anchor is the result of subscribing to sub on this
// node; Open takes ownership of it, even on an error. ctx only bounds the call.
func Open(ctx context.Context, env Env, sub exec.Subscription, anchor *live.Subscription) (
	*Query, error,
) {
	id, _ := anchor.Info().User.Group()
	g := &Query{env: env, sub: sub, user: ident.UserID(id), anchor: anchor,
		parts: make(map[ident.GroupID]*followed), snapshot: true, opening: true,
		batch:        cmp.Or(sub.Options.BatchSize, defaultBatch),
		failedGroups: make(map[ident.GroupID]time.Time)}
	g.memory.Open(env.Memory, env.Payer)
	if sub.Known != nil {
		g.known = *sub.Known
	}
	chosen, err := g.selectGroups(ctx)
	if err == nil {
		var from *place
		if from, err = g.begin(ctx, chosen.joined); err == nil {
			g.ctx, g.cancel = context.WithCancel(env.Life)
			if err = env.Go(func() { g.open(chosen, from) }); err == nil {
				return g, nil
			}
			g.cancel()
		}
	}
	anchor.Close(live.Unsubscribed)
	return nil, err
}

// begin finds out whether the live query goes on behind a cursor, and says what comes first. from
// is nil where it begins with a snapshot.
func (g *Query) begin(ctx context.Context, joined map[ident.GroupID]time.Time) (
	from *place, err error,
) {
	had, cursor := g.known.Version, g.sub.Options.Groups
	if had != 0 {
		cursor = g.known.Groups
	}
	var end *live.Ended
	if g.first, end, err = g.pollAnchor(ctx); err != nil || end != nil {
		return nil, err // the next Poll meets the end again
	}
	why := live.StateNotKept
	if changed := len(g.first) > 0 && had != 0; changed {
		why = live.RowsChanged
	} else if p, ok := readPlace(cursor); ok && !g.known.Part && p.holds(joined) {
		g.snapshot = false
		return &p, nil
	}
	if cursor != "" || g.sub.Options.From != nil || had != 0 && g.known.Part {
		g.first = append(g.first, live.Resync{Reason: why})
	}
	return nil, nil
}

// joinTime is how long who is being added to a group is waited for to be a member: the list of
// the user has the group a moment earlier.
const joinTime = 10 * time.Second

// retryPause is the pause between attempts to open a part.
const retryPause = 100 * time.Millisecond

// open opens the parts of groups that have none, until the list of groups does not change and is
// within the limit. from is where the first of them go on, nil for nowhere.
func (g *Query) open(chosen selection, from *place) {
	for {
		late := false
		g.closeOmitted(chosen)
		trusted := g.trustedAmongNew(chosen)
		unavailable := make(map[ident.ShardID]error) // is waited for once, not for each group
		for id, since := range chosen.joined {
			shard := g.env.Layout().Of(id.Owner())
			err := unavailable[shard]
			if err == nil {
				err = g.join(id, since, from, trusted[id])
			}
			omit := !trusted[id] && fault.Is(err, fault.SubscriptionLimit)
			if omit {
				g.omit(id, since)
			}
			switch {
			case err == nil:
				continue
			case omit, fault.Is(err, fault.GroupNotFound):
				// The next selection counts the group as omitted.
				late = late || omit || time.Since(since) < joinTime
			case fault.CodeOf(err).Info().Retryable && !fault.Is(err, fault.SubscriptionLimit) &&
				g.ctx.Err() == nil:
				late, unavailable[shard] = true, err
			default:
				g.fail(err)
				return
			}
			if from != nil { // the subscriber may have rows of it, which a later part sends again
				g.mu.Lock()
				g.gone = append(g.gone, id)
				g.mu.Unlock()
			}
		}
		g.mu.Lock()
		goOn := (late || g.again || chosen.pause > 0) && g.ctx.Err() == nil
		g.opened, g.opening, g.again = true, goOn, false
		g.mu.Unlock()
		g.notify()
		if !goOn {
			return
		}
		if late || chosen.pause > 0 {
			_ = retry.Sleep(g.ctx, max(retryPause, chosen.pause)) // closing only ends the wait early
		}
		var ok bool
		if chosen, ok = g.reselect(); !ok {
			return
		}
		from = nil
	}
}

// reselect selects the groups again, and retries while a shard is unavailable. The open parts go on
// meanwhile. It returns false if the live query has failed or was closed.
func (g *Query) reselect() (selection, bool) {
	for {
		chosen, err := g.selectGroups(g.ctx)
		if err == nil {
			return chosen, true
		}
		if !fault.CodeOf(err).Info().Retryable || retry.Sleep(g.ctx, minChoicePause) != nil {
			g.fail(err)
			return selection{}, false
		}
	}
}

// join opens the part of a group, unless there is one.
func (g *Query) join(id ident.GroupID, since time.Time, from *place, trusted bool) error {
	g.mu.Lock()
	known := g.parts[id] != nil
	g.mu.Unlock()
	if known || g.ctx.Err() != nil {
		return nil
	}
	p := &followed{group: id, since: since, untrusted: !trusted}
	sub := g.sub
	sub.Untrusted = p.untrusted
	sub.Of, sub.ID, sub.After, sub.Known, sub.Options.Groups = id, "", nil, nil, ""
	sub.Options.From, sub.GoesOn, sub.Notify = nil, true, func() { g.wake(p) }
	if from != nil {
		seq, ok := from.of(id, since, from.shardOf(id, g.env.Layout()))
		if ok {
			sub.Options.From, p.loaded, p.known.Cursor = &seq, true, seq
		} else { // a part of it may have been told
			p.msgs = []live.Message{live.Resync{}}
		}
		p.shown = true
	}
	source, err := g.env.Subscribe(g.ctx, sub)
	if err != nil {
		return err
	}
	g.mu.Lock()
	p.source, g.parts[id] = source, p
	if !p.loaded {
		g.unread++
	}
	closed := g.ctx.Err() != nil
	g.mu.Unlock()
	if closed {
		source.Close(live.Unsubscribed)
	}
	g.wake(p)
	return nil
}

// regroup opens the parts of groups that were joined.
func (g *Query) regroup() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.again = g.opening; g.again {
		return
	}
	err := g.env.Go(func() {
		if chosen, ok := g.reselect(); ok {
			g.open(chosen, nil)
		}
	})
	g.opening = err == nil // on shutdown, the anchor ends the query
}

func (g *Query) notify() {
	if g.sub.Notify != nil {
		g.sub.Notify()
	}
}

func (g *Query) fail(err error) {
	g.mu.Lock()
	g.failed, g.opening = errors.Join(g.failed, err), false
	g.mu.Unlock()
	g.notify()
}

// wake notes that a part may have something to tell.
func (g *Query) wake(p *followed) {
	g.mu.Lock()
	first := !p.queued && p.source != nil
	if first {
		p.queued, g.due = true, append(g.due, p)
	}
	g.mu.Unlock()
	if first {
		g.notify()
	}
}

// next takes the part out of due that is to tell now, nil for none.
func (g *Query) next() *followed {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := 0
	if g.amid != nil {
		at = slices.Index(g.due, g.amid)
	}
	if at < 0 || len(g.due) == 0 {
		return nil
	}
	p := g.due[at]
	g.due, p.queued = slices.Delete(g.due, at, at+1), false
	return p
}

// more reports whether next would return a part.
func (g *Query) more() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.due) > 0 && (g.amid == nil || g.amid.queued)
}
