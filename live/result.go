package live

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A change of a row is a change of a row query's result, and is told as it
// comes. In all other queries it may change what is shown of other rows, so
// what the subscriber has must be known: their results are kept.
//
// A result is shared by the subscriptions of one query and owner. Its versions
// are immutable, and each subscription holds the one that it was told. When a
// change touches a table that the query follows, Publish only notes that and
// wakes the subscriptions. The first that is polled brings the result to the
// present view, the others find it there, and each is told the difference
// between the version it has and the present one. That difference is made and
// encoded once for all who had the version before. So a slow subscriber costs
// a version, never a queue, and what came and went in between is not told:
// results are conflating by nature, whatever the policy.

// version is a result at one moment. It is immutable.
type version struct {
	seq     clock.Seq
	entries []*entry
	more    bool // rows stand behind the last entry of a window
	rebuilt bool // from history; see result_resume.go
}

// entry is a row of a result. It is immutable, and shared by versions.
type entry struct {
	id   string        // tells it from the others of its version
	sort string        // sort key, in a window or an incremental result
	row  []value.Value // projected
	key  []value.Value // of differ.key
	seq  clock.Seq     // of the stored row; 0 when it is not one
	text value.Value   // of row, that its last change appended to; NULL for none

	// Used only in incremental results.
	routeKeys []value.Value // the encoded key for each route
	repeat    int           // number of earlier entries with the same identity

	sweep uint64 // the last keptResult.sweep that counted it; guarded by keptResult.turn
}

func (e *entry) same(o *entry) bool { return e == o || e.id == o.id && equal(e.row, o.row) }

// unlimited is a size without a bound.
const unlimited = math.MaxInt

// shown returns the entries that a subscription of size rows is shown.
func (v *version) shown(skip, size int) []*entry {
	from := min(skip, len(v.entries))
	return v.entries[from : from+min(size, len(v.entries)-from)]
}

// maintainer is how the result of one kind of query is kept up to date. It is used
// by one goroutine at a time.
type maintainer interface {
	// maintain returns the entries of the result in g's view, up to most of them,
	// and whether there are others behind. since is the seq of the view of the
	// call before; 0 for none, and after a call that failed. The slice is not
	// changed afterwards.
	maintain(ctx context.Context, rr *resultRead, since clock.Seq, most int) (
		entries []*entry, more bool, err error)
}

// materializedResult is the result of one query over the rows of one user or group.
type materializedResult struct {
	hub   *Hub
	shard *shard
	group *queryGroup
	query *predicate.Query
	user  ident.UserID
	diff  differ
	skip  int // entries before those that are shown
	size  int // entries that are shown to those who did not ask for more

	family *family // nil unless the query has bounds; set once

	memory memory.Account // see memory_result.go; closed when the last subscription ends

	// updateLock is held by who brings the result up to date, and guards these.
	updateLock chan struct{}
	maintainer maintainer
	rerun      *predicate.Rerun // of the subscriber who holds turn, or of query
	since      clock.Seq        // of the keeper
	maxEntries int              // entries that were asked for
	prev       *version
	cur        *version
	updatedAt  time.Time // when cur was found to be the result at pos
	lastDiff   []*Event  // from prev to cur, nil until somebody asks
	sweep      uint64    // number of calls of retainedSize

	hasAppends bool // see result_append.go; guarded by turn

	// For a query over ns.@members.t; see member_tables.go. shard.mu guards members, turn the others.
	members       memberChanges
	ownSeq        clock.Seq // of the last update
	touchedBefore clock.Seq // touched, when the last update began

	// Guarded by shard.mu.
	pos        clock.Seq // cur is the result at it; 0 for no cur
	touched    clock.Seq // of the last commit that changed a followed table
	paused     bool      // it was run a moment ago
	pauseTimer *time.Timer
}

func newResult(h *Hub, sh *shard, g *queryGroup) *materializedResult {
	r := &materializedResult{hub: h, shard: sh, group: g, query: g.query, user: g.key.feed.user,
		size: unlimited, updateLock: make(chan struct{}, 1), diff: newDiffer(g.query)}
	r.maintainer = r.newMaintainer()
	if w := g.query.Window; w != nil {
		r.skip, r.size = w.Offset, w.Limit
	} else if m, ok := r.maintainer.(*incremental); ok {
		r.skip, r.size = m.skip, m.limit
	}
	r.memory.OpenLive(h.opts.Memory, memory.Payer{})
	r.maxEntries = r.entriesFor(r.size)
	return r
}

func (r *materializedResult) newMaintainer() maintainer {
	switch r.query.Kind() {
	case predicate.WindowRows:
		return &window{}
	case predicate.Aggregates:
		if r.query.Groups.Extremes != nil {
			return &extremes{}
		}
		return &aggregates{}
	}
	if incrementalPlan(r.query) != nil {
		return newIncremental(r.query, &r.hub.opts)
	}
	return &rerun{}
}

// entriesFor returns the entries that are needed to show size of them.
func (r *materializedResult) entriesFor(size int) int { return addSaturating(r.skip, size) }

// resultDelta is what a subscription is given of a result.
type resultDelta struct {
	version   *version
	pos       clock.Seq // version is the result at it
	events    []*Event  // from what the subscription had to version
	updatedAt time.Time // when the result was brought to pos
}

// deltaFor brings the result up to date and tells the difference to what a
// subscription of size rows has, nil for nothing. most is how many rows it
// wants to be kept from now on.
func (r *materializedResult) deltaFor(
	ctx context.Context, s *Subscription, base *version, size, most int,
) (resultDelta, error) {
	// A member's first version must not have rows that were deleted before they joined.
	first := base == nil && s.sharesGroupResult()
	most = r.entriesFor(most)
	outdated := func() bool { return most > r.maxEntries || first || !r.canSkipUpdate() }
	slot, err := r.lockForUpdate(ctx, s, outdated)
	if err != nil {
		return resultDelta{}, err
	}
	defer func() { <-r.updateLock }()
	defer slot.Release()
	if slot.Held() {
		r.memory.Transfer(s.payer)
		r.rerun = cmp.Or(s.resultSub.ownRerun, r.query.Rerun)
		err := r.refresh(ctx, s, max(most, r.maxEntries), first)
		if err != nil && most < r.maxEntries && ctx.Err() == nil && !fault.Is(err, fault.QueryKilled) &&
			!errors.Is(err, errLargeRow) {
			// The cause may lie in the rows that another subscriber has added to the window.
			err = r.refresh(ctx, s, most, first)
		}
		if err != nil {
			return resultDelta{}, err
		}
		if err := r.memory.CheckUntrusted(s.payer); err != nil {
			return resultDelta{}, err
		}
	}
	d := resultDelta{version: r.cur, updatedAt: r.updatedAt}
	r.shard.mu.Lock()
	d.pos = r.pos
	baseSeq := s.resultSub.pos
	r.shard.mu.Unlock()
	d.events, err = r.changes(ctx, base, baseSeq, size)
	return d, err
}

// lockForUpdate takes r.turn and, if the result is outdated then, one of the subscriber's slots for
// computing it. It does not hold the turn while it waits for the slot, or else one member's slow
// queries would delay a result for everybody who shares it.
func (r *materializedResult) lockForUpdate(
	ctx context.Context, s *Subscription, outdated func() bool,
) (slot fair.Slot, err error) {
	for {
		select {
		case r.updateLock <- struct{}{}:
		case <-ctx.Done():
			slot.Release()
			return slot, ctx.Err()
		}
		if !outdated() {
			slot.Release()
			return slot, nil
		}
		if !slot.Held() {
			slot, _ = r.hub.computing.TryAcquire(s.claim())
		}
		if slot.Held() {
			return slot, nil
		}
		<-r.updateLock
		if slot, err = r.hub.computing.Acquire(ctx, s.claim()); err != nil {
			return slot, err
		}
	}
}

// canSkipUpdate reports whether the present version is to be told as it is: nothing
// has happened since, or it is too early to look again.
func (r *materializedResult) canSkipUpdate() bool {
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	return r.cur != nil && (r.paused || r.touched <= r.pos)
}

// refresh makes the version of the present view, with up to most entries. The subscriber s is
// charged for the time. Unless first is set, another view that has all published changes will do.
func (r *materializedResult) refresh(
	ctx context.Context, s *Subscription, most int, first bool,
) error {
	return s.compute(ctx, func(ctx context.Context, usage *cost.Usage) error {
		return r.update(ctx, s, most, first, usage)
	})
}

// update does the work of refresh.
func (r *materializedResult) update(
	ctx context.Context, s *Subscription, most int, first bool, usage *cost.Usage,
) error {
	if m, ok := r.maintainer.(*incremental); ok {
		m.shared.advance(r.hub.opts.Source, r.query.Rerun.Reads)
	}
	members := r.takeMemberChanges()
	r.shard.mu.Lock()
	needed, endsPause := r.touched, r.paused && r.touched > r.pos
	r.shard.mu.Unlock()
	rr, err := r.openFor(ctx, s)
	if err != nil {
		return err
	}
	defer rr.close()
	if m, ok := r.maintainer.(*incremental); ok {
		m.plan = rr.work.plan(r.rerun.Incremental)
	}
	rr.rerun = r.rerun
	rr.members = members
	if !first {
		rr.family, rr.needed = r.family, needed
	}
	entries, more, err := r.maintainer.maintain(ctx, rr, r.since, most)
	usage.RowsRead += rr.rowsRead
	usage.RowsReturned = min(int64(len(entries)), usage.RowsRead) // the others were already there
	if err != nil {
		r.maintainer, r.since = r.newMaintainer(), 0
		if m, ok := r.maintainer.(*incremental); ok && r.cur != nil && m.plan.Total == nil {
			m.rows = r.cur.entries // for reuse, so that the next subscriber is not charged twice
		}
		r.memory.Set(r.retainedSize())
		return err
	}
	r.since, r.maxEntries, r.updatedAt = rr.applied, most, r.hub.opts.Now()
	r.setVersion(r.nextSeq(rr), entries, more)
	r.memory.Set(r.retainedSize())
	if endsPause { // wakeUp will find nothing left to do
		r.notifyAll()
	}
	return nil
}

// notifyAll makes all subscriptions poll for a new version.
func (r *materializedResult) notifyAll() {
	r.shard.mu.Lock()
	wake := r.markSubscribersLocked(nil)
	r.shard.mu.Unlock()
	for _, s := range wake {
		s.notify()
	}
}

func (r *materializedResult) setVersion(seq clock.Seq, entries []*entry, more bool) {
	if r.cur == nil || r.cur.more != more ||
		!slices.EqualFunc(r.cur.entries, entries, (*entry).same) {
		r.prev, r.lastDiff = r.cur, nil
		r.cur = &version{seq: seq, entries: entries, more: more}
	}
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	r.pos = seq
	r.keepTouchedLocked()
	if r.ranWhole() && r.hub.opts.RerunInterval > 0 && len(r.group.subs) > 0 {
		if r.pauseTimer != nil { // LoadOlder does not wait for the previous rest to end
			r.pauseTimer.Stop()
		}
		r.paused = true
		r.pauseTimer = time.AfterFunc(r.hub.opts.RerunInterval, r.endPause)
	}
}

// ranWhole reports whether the last refresh ran the whole statement of a re-evaluated query.
func (r *materializedResult) ranWhole() bool {
	if m, ok := r.maintainer.(*incremental); ok {
		return m.ranWhole
	}
	return r.query.Rerun != nil
}

// endPause ends the rest after a run. What happened meanwhile is told now.
func (r *materializedResult) endPause() {
	if !r.hub.beginRead() {
		return
	}
	defer r.hub.reads.Done()
	r.shard.mu.Lock()
	r.paused = false
	outdated := r.touched > r.pos
	r.shard.mu.Unlock()
	if outdated {
		r.notifyAll()
	}
}

// markSubscribersLocked marks the subscriptions that follow as behind, and appends those
// that were not.
func (r *materializedResult) markSubscribersLocked(wake []*Subscription) []*Subscription {
	for _, s := range r.group.subs {
		if s.state == liveResult && !s.resultSub.outdated {
			s.resultSub.outdated = true
			wake = append(wake, s)
		}
	}
	return wake
}

// changes returns the events from told, which was the result at toldAt, to the present version.
func (r *materializedResult) changes(
	ctx context.Context, base *version, baseSeq clock.Seq, size int,
) ([]*Event, error) {
	switch {
	case base == nil || base == r.cur:
		return nil, nil
	case base == r.prev && size == r.size && r.lastDiff != nil:
		return r.lastDiff, nil
	}
	events, err := r.makeEvents(ctx, base, baseSeq, size)
	if base == r.prev && size == r.size {
		r.lastDiff = events
	}
	return events, err
}

func (r *materializedResult) makeEvents(
	ctx context.Context, base *version, baseSeq clock.Seq, size int,
) ([]*Event, error) {
	moves := r.diff.moves(base.shown(r.skip, size), r.cur.shown(r.skip, size))
	events := make([]*Event, 0, len(moves))
	if len(moves) == 0 {
		return events, nil
	}
	if err := r.markAppends(ctx, moves, base, baseSeq); err != nil {
		return nil, err
	}
	before := max(base.seq, baseSeq)
	if shared := r.sharedEvents(moves, before); shared != nil {
		return shared, nil
	}
	reasons, err := r.reasons(ctx, moves, before)
	if err != nil {
		return nil, err
	}
	for i, reason := range reasons {
		// Rows may have expired from cur before the commit that tells of it.
		events = append(events, r.diff.event(&moves[i], r.pos, reason))
	}
	events[len(events)-1].Commit = true
	r.shareEvents(moves, before, events)
	return events, nil
}

// resultRead is one look at the store on behalf of a result. It holds a view.
type resultRead struct {
	hub          *Hub
	query        *predicate.Query
	user         ident.UserID
	shard        ident.ShardID
	rows         table.Table // of query.Table
	view         *store.View
	applied      clock.Seq       // what the view holds of the shard
	expiredBelow clock.Seq       // rows of query.Table with a lower seq have expired
	memory       *memory.Account // of the result
	work         workspace       // zero unless openFor has made the glance

	rowsRead int64 // apart from those that the query engine reads

	rerun   *predicate.Rerun // that computes a whole re-evaluated result
	members memberChanges    // since the previous update

	// The keeper may use an update of family that reaches needed. It then sets applied to its seq.
	family *family
	needed clock.Seq

	// The last argument and result of locate.
	located   *dirtyKeys
	locations []liveshare.Location
}

// openFor returns a glance that may decode rows and evaluate the query, at the cost of s. The
// caller must close it.
func (r *materializedResult) openFor(ctx context.Context, s *Subscription) (*resultRead, error) {
	rr, err := r.open()
	if err == nil {
		rr.query = rr.work.open(ctx, s, r.query)
	}
	return rr, err
}

func (rr *resultRead) images() images {
	return images{source: rr.hub.opts.Source, work: &rr.work, owner: rr.user}
}

func (rr *resultRead) close() {
	rr.work.close()
	rr.view.Release()
}

func (r *materializedResult) open() (*resultRead, error) {
	source, t := r.hub.opts.Source, r.query.Table
	part, ok := source.Partition(t, r.shard.id)
	if !ok {
		return nil, errTableDropped
	}
	rr := &resultRead{hub: r.hub, query: r.query, user: r.user, shard: r.shard.id, memory: &r.memory,
		rows: table.Table{Part: part, Cold: r.hub.opts.Cold}}
	rr.view, rr.applied = source.View(r.shard.id)
	rr.expiredBelow = clock.ExpiredBelow(r.hub.opts.Now(), t.TTL)
	return rr, nil
}

// hasHistory reports whether history has every change after seq.
func (rr *resultRead) hasHistory(seq clock.Seq) (bool, error) {
	floor, err := rr.rows.HistoryFloor(rr.view, rr.user)
	return err == nil && seq >= floor, err
}
