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

	mu            sync.Mutex
	parts         map[ident.GroupID]*part
	due           []*part         // that may have something to tell, each once
	lostGroups    []ident.GroupID // that were left while the live query was not open
	opening       bool            // a goroutine opens parts
	opened        bool            // those of all groups that there were at first
	groupsChanged bool            // the list of groups has changed meanwhile
	failed        error           // of opening them
	awaitsNext    bool            // for NextBatch

	loading int // parts of which the snapshot is not taken
	known   live.Known

	omitted      int                         // groups of the user that are not followed
	failedGroups map[ident.GroupID]time.Time // omitted by omitFailed, with the times of joining

	// Of who polls.
	preamble   []live.Message // what comes first
	inSnapshot bool           // is told, until all groups have been read that there were
	batchSize  int            // most rows of one
	batchNum   int            // of the next batch
	rows       [][]value.Value
	size       int     // of rows, in bytes
	held       []*part // that are due behind the snapshot
	midCommit  *part   // is in the middle of a commit, which is told first
	regrouped  bool    // the cursor is to be told, of other groups than before

	window *readahead.Window // see withReadAhead
	memory memory.Account    // of the rows that wait for a later Poll

	reportedOmitted int  // the last value of omitted that the subscriber was sent
	cursorDue       bool // see needsCursor
}

var _ live.Follower = (*Query)(nil)

// followed is what is followed in one group.
type part struct {
	group  ident.GroupID
	since  time.Time // the user has belonged to it
	queued bool      // is in due
	source *live.Subscription

	untrusted bool // when it was opened; see exec.Subscription

	// Of who polls.
	msgs         []live.Message // polled, and not taken yet
	known        live.Known     // of what was taken
	loaded       bool           // all of its snapshot was taken, or it resumed
	hasSentRows  bool           // the subscriber may have rows of it
	held         bool           // it is in Query.held
	lastEntering *live.Event    // of the rows that enter, until it is known whether there are more
	// entering says that rows of the group enter, of which some may have been told.
	entering bool
}

// Open starts a merged query. anchor is the result of subscribing to sub on this
// node; Open takes ownership of it, even on an error. ctx only bounds the call.
func Open(ctx context.Context, env Env, sub exec.Subscription, anchor *live.Subscription) (
	*Query, error,
) {
	id, _ := anchor.Info().User.Group()
	q := &Query{env: env, sub: sub, user: ident.UserID(id), anchor: anchor,
		parts: make(map[ident.GroupID]*part), inSnapshot: true, opening: true,
		batchSize:    cmp.Or(sub.Options.BatchSize, defaultBatch),
		failedGroups: make(map[ident.GroupID]time.Time)}
	q.memory.Open(env.Memory, env.Payer)
	if sub.Known != nil {
		q.known = *sub.Known
	}
	chosen, err := q.selectGroups(ctx)
	if err == nil {
		var from *mergedCursor
		if from, err = q.resumePoint(ctx, chosen.joined); err == nil {
			q.ctx, q.cancel = context.WithCancel(env.Life)
			if err = env.Go(func() { q.openParts(chosen, from) }); err == nil {
				return q, nil
			}
			q.cancel()
		}
	}
	anchor.Close(live.Unsubscribed)
	return nil, err
}

// begin finds out whether the live query goes on behind a cursor, and says what comes first. from
// is nil where it begins with a snapshot.
func (q *Query) resumePoint(ctx context.Context, joined map[ident.GroupID]time.Time) (
	from *mergedCursor, err error,
) {
	had, cursor := q.known.Version, q.sub.Options.Groups
	if had != 0 {
		cursor = q.known.Groups
	}
	var end *live.Ended
	if q.preamble, end, err = q.pollAnchor(ctx); err != nil || end != nil {
		return nil, err // the next Poll meets the end again
	}
	why := live.StateNotKept
	if changed := len(q.preamble) > 0 && had != 0; changed {
		why = live.RowsChanged
	} else if p, ok := parseCursor(cursor); ok && !q.known.Part && p.matches(joined) {
		q.inSnapshot = false
		return &p, nil
	}
	if cursor != "" || q.sub.Options.From != nil || had != 0 && q.known.Part {
		q.preamble = append(q.preamble, live.Resync{Reason: why})
	}
	return nil, nil
}

// joinTime is how long who is being added to a group is waited for to be a member: the list of
// the user has the group a moment earlier.
const joinGrace = 10 * time.Second

// retryPause is the pause between attempts to open a part.
const retryPause = 100 * time.Millisecond

// open opens the parts of groups that have none, until the list of groups does not change and is
// within the limit. from is where the first of them go on, nil for nowhere.
func (q *Query) openParts(chosen selection, from *mergedCursor) {
	for {
		late := false
		q.closeOmitted(chosen)
		trusted := q.trustedAmongNew(chosen)
		unavailable := make(map[ident.ShardID]error) // is waited for once, not for each group
		for id, since := range chosen.joined {
			shard := q.env.Layout().Of(id.Owner())
			err := unavailable[shard]
			if err == nil {
				err = q.openPart(id, since, from, trusted[id])
			}
			omit := !trusted[id] && fault.Is(err, fault.SubscriptionLimit)
			if omit {
				q.omit(id, since)
			}
			switch {
			case err == nil:
				continue
			case omit, fault.Is(err, fault.GroupNotFound):
				// The next selection counts the group as omitted.
				late = late || omit || time.Since(since) < joinGrace
			case fault.CodeOf(err).Info().Retryable && !fault.Is(err, fault.SubscriptionLimit) &&
				q.ctx.Err() == nil:
				late, unavailable[shard] = true, err
			default:
				q.fail(err)
				return
			}
			if from != nil { // the subscriber may have rows of it, which a later part sends again
				q.mu.Lock()
				q.lostGroups = append(q.lostGroups, id)
				q.mu.Unlock()
			}
		}
		q.mu.Lock()
		goOn := (late || q.groupsChanged || chosen.pause > 0) && q.ctx.Err() == nil
		q.opened, q.opening, q.groupsChanged = true, goOn, false
		q.mu.Unlock()
		q.notify()
		if !goOn {
			return
		}
		if late || chosen.pause > 0 {
			_ = retry.Sleep(q.ctx, max(retryPause, chosen.pause)) // closing only ends the wait early
		}
		var ok bool
		if chosen, ok = q.reselect(); !ok {
			return
		}
		from = nil
	}
}

// reselect selects the groups again, and retries while a shard is unavailable. The open parts go on
// meanwhile. It returns false if the live query has failed or was closed.
func (q *Query) reselect() (selection, bool) {
	for {
		chosen, err := q.selectGroups(q.ctx)
		if err == nil {
			return chosen, true
		}
		if !fault.CodeOf(err).Info().Retryable || retry.Sleep(q.ctx, minChoicePause) != nil {
			q.fail(err)
			return selection{}, false
		}
	}
}

// join opens the part of a group, unless there is one.
func (q *Query) openPart(
	id ident.GroupID, since time.Time, from *mergedCursor, trusted bool,
) error {
	q.mu.Lock()
	known := q.parts[id] != nil
	q.mu.Unlock()
	if known || q.ctx.Err() != nil {
		return nil
	}
	p := &part{group: id, since: since, untrusted: !trusted}
	sub := q.sub
	sub.Untrusted = p.untrusted
	sub.Of, sub.ID, sub.After, sub.Known, sub.Options.Groups = id, "", nil, nil, ""
	sub.Options.From, sub.GoesOn, sub.Notify = nil, true, func() { q.wake(p) }
	if from != nil {
		seq, ok := from.seqOf(id, since, from.shardOf(id, q.env.Layout()))
		if ok {
			sub.Options.From, p.loaded, p.known.Cursor = &seq, true, seq
		} else { // a part of it may have been told
			p.msgs = []live.Message{live.Resync{}}
		}
		p.hasSentRows = true
	}
	source, err := q.env.Subscribe(q.ctx, sub)
	if err != nil {
		return err
	}
	q.mu.Lock()
	p.source, q.parts[id] = source, p
	if !p.loaded {
		q.loading++
	}
	closed := q.ctx.Err() != nil
	q.mu.Unlock()
	if closed {
		source.Close(live.Unsubscribed)
	}
	q.wake(p)
	return nil
}

// regroup opens the parts of groups that were joined.
func (q *Query) openNewParts() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.groupsChanged = q.opening; q.groupsChanged {
		return
	}
	err := q.env.Go(func() {
		if chosen, ok := q.reselect(); ok {
			q.openParts(chosen, nil)
		}
	})
	q.opening = err == nil // on shutdown, the anchor ends the query
}

func (q *Query) notify() {
	if q.sub.Notify != nil {
		q.sub.Notify()
	}
}

func (q *Query) fail(err error) {
	q.mu.Lock()
	q.failed, q.opening = errors.Join(q.failed, err), false
	q.mu.Unlock()
	q.notify()
}

// wake notes that a part may have something to tell.
func (q *Query) wake(p *part) {
	q.mu.Lock()
	first := !p.queued && p.source != nil
	if first {
		p.queued, q.due = true, append(q.due, p)
	}
	q.mu.Unlock()
	if first {
		q.notify()
	}
}

// next takes the part out of due that is to tell now, nil for none.
func (q *Query) nextDue() *part {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := 0
	if q.midCommit != nil {
		at = slices.Index(q.due, q.midCommit)
	}
	if at < 0 || len(q.due) == 0 {
		return nil
	}
	p := q.due[at]
	q.due, p.queued = slices.Delete(q.due, at, at+1), false
	return p
}

// more reports whether next would return a part.
func (q *Query) hasDue() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.due) > 0 && (q.midCommit == nil || q.midCommit.queued)
}
