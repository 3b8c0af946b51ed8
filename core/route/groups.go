package route

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/live"
)

// groupsOf is a live query over ns.groups.t, the rows of all groups of a user. It is made of one
// live query for each group, which others share who follow the same there, and tells them as one:
//
//   - The snapshots come as one, in batches of the size that was asked for.
//   - Each row of a group that the user has joined since is an Insert with reason Enter.
//   - A group that the user has left is told by one Delete with reason Leave, which names the group
//     and no more: all of its rows are meant. So is a group that begins anew.
//   - Past Options.Groups it omits groups, which count as left; see groups_limit.go.
//   - The cursor is a text; see place. It comes once all is told that was waiting.
//
// It is served where the shard of its user is, which has the list of groups. It is the source of
// a follower.
type groupsOf struct {
	f    *follower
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

var _ live.Follower = (*groupsOf)(nil)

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
	held   bool           // it is in groupsOf.held
	last   *live.Event    // of the rows that enter, until it is known whether there are more
	// entering says that rows of the group enter, of which some may have been told.
	entering bool
}

// ofGroups returns the live query over all groups of which anchor is the subscription.
func (f *follower) ofGroups(
	ctx context.Context, sub exec.Subscription, anchor *live.Subscription,
) (*groupsOf, error) {
	id, _ := anchor.Info().User.Group()
	g := &groupsOf{f: f, sub: sub, user: ident.UserID(id), anchor: anchor,
		parts: make(map[ident.GroupID]*followed), snapshot: true, opening: true,
		batch:        cmp.Or(sub.Options.BatchSize, defaultBatch),
		failedGroups: make(map[ident.GroupID]time.Time)}
	g.memory.Open(f.r.opts.Memory, payerOf(f.id))
	if sub.Known != nil {
		g.known = *sub.Known
	}
	chosen, err := g.selectGroups(ctx)
	if err == nil {
		var from *place
		if from, err = g.begin(ctx, chosen.joined); err == nil {
			g.ctx, g.cancel = context.WithCancel(f.life())
			if f.r.begin(func() { g.open(chosen, from) }) {
				return g, nil
			}
			g.cancel()
			err = errStopping
		}
	}
	anchor.Close(live.Unsubscribed)
	return nil, err
}

// begin finds out whether the live query goes on behind a cursor, and says what comes first. from
// is nil where it begins with a snapshot.
func (g *groupsOf) begin(ctx context.Context, joined map[ident.GroupID]time.Time) (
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

// open opens the parts of groups that have none, until the list of groups does not change and is
// within the limit. from is where the first of them go on, nil for nowhere.
func (g *groupsOf) open(chosen selection, from *place) {
	for {
		late := false
		g.closeOmitted(chosen)
		trusted := g.trustedAmongNew(chosen)
		unavailable := make(map[ident.ShardID]error) // is waited for once, not for each group
		for id, since := range chosen.joined {
			shard := g.f.r.layout().Of(id.Owner())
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
		g.f.notify()
		if !goOn {
			return
		}
		if late || chosen.pause > 0 {
			_ = retry.Sleep(g.ctx, max(seekStep, chosen.pause)) // closing only ends the wait early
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
func (g *groupsOf) reselect() (selection, bool) {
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
func (g *groupsOf) join(id ident.GroupID, since time.Time, from *place, trusted bool) error {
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
		seq, ok := from.of(id, since, from.shardOf(id, g.f.r.layout()))
		if ok {
			sub.Options.From, p.loaded, p.known.Cursor = &seq, true, seq
		} else { // a part of it may have been told
			p.msgs = []live.Message{live.Resync{}}
		}
		p.shown = true
	}
	source, err := g.f.r.follow(g.ctx, g.f.id, sub, false)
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
func (g *groupsOf) regroup() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.again = g.opening; g.again {
		return
	}
	g.opening = g.f.r.begin(func() {
		if chosen, ok := g.reselect(); ok {
			g.open(chosen, nil)
		}
	})
}

func (g *groupsOf) fail(err error) {
	g.mu.Lock()
	g.failed, g.opening = errors.Join(g.failed, err), false
	g.mu.Unlock()
	g.f.notify()
}

// wake notes that a part may have something to tell.
func (g *groupsOf) wake(p *followed) {
	g.mu.Lock()
	first := !p.queued && p.source != nil
	if first {
		p.queued, g.due = true, append(g.due, p)
	}
	g.mu.Unlock()
	if first {
		g.f.notify()
	}
}

// next takes the part out of due that is to tell now, nil for none.
func (g *groupsOf) next() *followed {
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
func (g *groupsOf) more() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.due) > 0 && (g.amid == nil || g.amid.queued)
}
