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
)

// If a query only filters and projects rows, each changed row maps directly to an
// event. In any other query, a change can affect other rows of the result, so the
// hub materializes the result and sends the differences.
//
// All subscriptions with the same query and owner share one materializedResult. Its
// versions are immutable, and each subscription references the last one that it received.
// When a commit changes rows that the query may read, Publish only marks the result as
// outdated and notifies the subscriptions. The first one to be polled updates the result
// from the current view. Each then receives the difference between its own version and the
// current one, which is built and encoded once for all that had the previous version.
//
// A slow subscriber therefore retains one version instead of a queue, and skips
// intermediate states. In effect, these results are always conflated, whatever the policy.

// version is an immutable state of a materialized result.
type version struct {
	seq     clock.Seq
	entries []*entry
	more    bool // the query has more rows beyond the LIMIT than entries holds
	rebuilt bool // reconstructed from history, for a subscriber that resumes from a cursor
}

// entry is a row of a materialized result. It is immutable, and shared by versions.
type entry struct {
	id   string        // identifies the row; unique within a version of the result
	sort string        // encoded ORDER BY key, in a window or an incremental result
	row  []value.Value // the projected values
	key  []value.Value // the values of the columns that identify the row
	seq  clock.Seq     // seq of the stored row; 0 for a computed row
	text value.Value   // the value in row that text was last appended to, or NULL

	// Used only in results that are updated by recomputing the rows that a change affects.
	routeKeys []value.Value // encoded keys; a change with one of them recomputes this row
	repeat    int           // number of earlier duplicates of this row, which makes id unique

	// sweep is the number of the last call of retainedSize that counted this entry, so that a
	// shared entry counts once. materializedResult.updateLock guards it.
	sweep uint64
}

func (e *entry) same(o *entry) bool { return e == o || e.id == o.id && slices.Equal(e.row, o.row) }

const unlimited = math.MaxInt

func (v *version) shown(skip, size int) []*entry {
	from := min(skip, len(v.entries))
	return v.entries[from : from+min(size, len(v.entries)-from)]
}

// maintainer keeps the materialized result of one kind of query up to date. It is
// used by one goroutine at a time.
type maintainer interface {
	// maintain returns up to most entries of the result in rr's view, and whether
	// more follow. since is a seq at which the previous call's result was still current, or 0
	// in the first call and after a failure. The returned slice is never modified later.
	maintain(ctx context.Context, rr *resultRead, since clock.Seq, most int) (
		entries []*entry, more bool, err error)
}

// materializedResult is the result of one query over one owner's rows, held in
// memory and shared by the query's subscriptions.
type materializedResult struct {
	hub   *Hub
	shard *shard
	group *queryGroup
	query *predicate.Query
	diff  differ
	skip  int // leading entries hidden by OFFSET
	size  int // entries that a subscriber sees before any LoadOlder

	family *family // shares updates with queries that differ only in bounds; may be nil; set once

	byValue bool // only some changes wake it; see result_wake.go; set once

	memory memory.Account // charged for the result's rows; closed when the last subscription ends

	// updateLock is held while the result is updated, and guards the fields below.
	// It is a channel so that waiting can be cancelled.
	updateLock chan struct{}
	maintainer maintainer
	rerun      *predicate.Rerun // runs the statement for the subscriber that holds the lock
	since      clock.Seq        // seq of the view that the maintainer last read
	skipped    quietRange       // the commits that the last update skipped
	maxEntries int              // the limit on rows that the last update used
	prev       *version
	cur        *version
	updatedAt  time.Time // time of the last update
	lastDiff   []*Event  // cached events from prev to cur; nil until needed
	sweep      uint64    // counts the calls of retainedSize, which marks entries with it

	wholeRunRows int // rows that the last whole computation read; guarded by updateLock

	hasAppends bool   // text was appended to one of the tables; guarded by updateLock
	callState  string // what liveCall.BeginUpdate last returned; guarded by updateLock

	// members has the group members whose rows changed since the last update, for a query over
	// ns.@members.t. shard.mu guards it, and updateLock guards the next two fields.
	members       memberChanges
	ownSeq        clock.Seq // seq of the last update, which may be ahead of the shard's
	touchedBefore clock.Seq // the value of touched when the last update began

	// Guarded by shard.mu.
	pos        clock.Seq // cur is the result at this seq; 0 before the first update
	touched    clock.Seq // seq of the last commit that may have changed the result
	paused     bool      // updates wait until Options.RerunInterval after the last full run
	pauseTimer *time.Timer
	// sleptBeforeTouch has the commits before the one that made the result outdated.
	sleptBeforeTouch quietRange
}

func newResult(h *Hub, sh *shard, g *queryGroup) *materializedResult {
	r := &materializedResult{hub: h, shard: sh, group: g, query: g.query, size: unlimited,
		updateLock: make(chan struct{}, 1), diff: newDiffer(g.query)}
	r.maintainer = r.newMaintainer()
	r.hasAppends = g.query.Sharing.Call // history would tell a live call about hidden rows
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

// entriesFor returns the number of entries needed to show size rows after the OFFSET.
func (r *materializedResult) entriesFor(size int) int { return addSaturating(r.skip, size) }

// resultDelta takes one subscription to the current version of a materialized result.
type resultDelta struct {
	version   *version
	pos       clock.Seq // version is the result at this seq
	events    []*Event  // the difference from the subscription's previous version
	updatedAt time.Time // when the result was updated to pos
}

// deltaFor updates the result if necessary, and returns the difference from base,
// the version that s has, within the first size rows. If base is nil, there are
// no events. most is the number of rows that s needs from now on.
func (r *materializedResult) deltaFor(
	ctx context.Context, s *Subscription, base *version, size, most int,
) (resultDelta, error) {
	// A new subscriber to a result that a group shares forces an update. An older version could
	// show rows that were deleted before the member joined. For a live call, see call.go.
	first := s.recheck.Swap(false) || base == nil && (s.sharesGroupResult() || s.call != nil)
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
			// The error may come from rows that another subscriber added with LoadOlder,
			// so retry without them.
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
	if base == nil { // a new subscriber gets a recent cursor, even if the result has long slept
		d.pos = r.sleptLocked().advance(d.pos)
	} else if !base.rebuilt {
		baseSeq = r.skipped.advance(baseSeq)
	}
	r.shard.mu.Unlock()
	d.events, err = r.changes(ctx, base, baseSeq, size)
	return d, err
}

// lockForUpdate acquires r.updateLock. If outdated then returns true, it also acquires and returns
// a slot of the semaphore that limits concurrent computations. It releases the lock while it waits
// for a slot; otherwise one member's slow queries would delay the result for everybody who shares
// it. After an error, it holds neither.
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

// canSkipUpdate reports whether the current version can be delivered as it is, because no table has
// changed or the whole statement ran less than Options.RerunInterval ago.
func (r *materializedResult) canSkipUpdate() bool {
	r.shard.mu.Lock()
	defer r.shard.mu.Unlock()
	return r.cur != nil && (r.paused || r.touched <= r.pos)
}

// refresh computes a new version with up to most entries, and charges s for the time. If first is
// set, the version reflects the current store view. Otherwise it may reuse an older update of a
// similar query, provided that it includes all published changes.
func (r *materializedResult) refresh(
	ctx context.Context, s *Subscription, most int, first bool,
) error {
	return s.compute(ctx, func(ctx context.Context, usage *cost.Usage) error {
		return r.update(ctx, s, most, first, usage)
	})
}

func (r *materializedResult) update(
	ctx context.Context, s *Subscription, most int, first bool, usage *cost.Usage,
) error {
	if m, ok := r.maintainer.(*incremental); ok {
		m.shared.advance(r.hub.opts.Source, r.query.Rerun.Reads)
	}
	members := r.takeMemberChanges()
	r.shard.mu.Lock()
	needed, othersNotified := r.touched, !r.paused && r.touched > r.pos
	endsPause := r.paused && r.touched > r.pos
	slept, sinceTouched := r.sleptLocked(), r.sinceTouchedLocked()
	r.shard.mu.Unlock()
	rr, err := r.openFor(ctx, s)
	if err != nil {
		return err
	}
	defer rr.close()
	if err := r.beginCallUpdate(ctx, s, rr.view); err != nil {
		return err
	}
	if m, ok := r.maintainer.(*incremental); ok {
		m.plan = planWithExpressions(r.rerun.Incremental, rr.work.bound)
	}
	rr.rerun, rr.usage = r.rerun, usage
	rr.members, rr.historyEnd = members, sinceTouched.end(rr.applied)
	if !first {
		rr.family, rr.needed = r.family, needed
	}
	entries, more, err := r.maintainer.maintain(ctx, rr, slept.advance(r.since), most)
	usage.RowsRead += rr.rowsRead
	// Rows that were reused from the previous version do not count as returned.
	usage.RowsReturned = min(int64(len(entries)), usage.RowsRead)
	if err != nil {
		r.maintainer, r.since = r.newMaintainer(), 0
		if m, ok := r.maintainer.(*incremental); ok && r.cur != nil && m.plan.Total == nil {
			// The update failed. Let the next one reuse the current rows, so that their memory is
			// not charged twice.
			m.rows = r.cur.entries
		}
		r.memory.Set(r.retainedSize())
		return err
	}
	r.since, r.maxEntries, r.updatedAt = rr.applied, most, r.hub.opts.Now()
	r.skipped = slept
	before := r.cur
	r.setVersion(r.nextSeq(rr), entries, more)
	r.memory.Set(r.retainedSize())
	// This update may have included changes that were waiting for Options.RerunInterval to pass, or
	// that will be published during the pause that it starts. The timer will find nothing new, so
	// notify the other subscribers now.
	if endsPause || !othersNotified && r.cur != before && r.ranWhole() {
		r.notifyAll()
	}
	return nil
}

func (r *materializedResult) notifyAll() {
	r.shard.mu.Lock()
	wake := r.markSubscribersLocked(nil)
	r.shard.mu.Unlock()
	notifyEach(wake)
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
		// LoadOlder can rerun the statement while the previous timer is still pending.
		if r.pauseTimer != nil {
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

// endPause runs Options.RerunInterval after a run of the whole statement. It allows updates again,
// and notifies the subscriptions if a table has changed in the meantime.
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

// markSubscribersLocked marks the subscriptions in the state liveResult as
// outdated. It appends the newly marked ones to wake.
func (r *materializedResult) markSubscribersLocked(wake []*Subscription) []*Subscription {
	for _, s := range r.group.subs {
		if s.state == liveResult && !s.resultSub.outdated {
			s.resultSub.outdated = true
			wake = append(wake, s)
		}
	}
	return wake
}

// changes returns the events that turn base, the result at baseSeq, into the
// current version, within the first size rows.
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
		// Events carry r.pos, since a row can expire from cur before the commit that removes it.
		events = append(events, r.diff.event(&moves[i], r.pos, reason))
	}
	events[len(events)-1].Commit = true
	r.shareEvents(moves, before, events)
	return events, nil
}

// resultRead is one read of the store for a materialized result. It holds a view until closed.
type resultRead struct {
	tableRead
	result *materializedResult
	shard  ident.ShardID
	group  *queryGroup
	memory *memory.Account // charged for new entries

	rerun   *predicate.Rerun // runs the whole statement of a re-evaluated query
	members memberChanges    // group members whose rows changed since the previous update

	historyEnd clock.Seq   // later changes in the view don't concern the result; set for an update
	usage      *cost.Usage // counts the rows that the query engine reads; set for an update

	// family, if not nil, links similar queries. The maintainer may reuse an update of theirs that
	// reaches at least the seq needed, and then sets applied to that update's seq.
	family *family
	needed clock.Seq

	// located and locations cache the last argument and result of the method locate.
	located   *dirtyKeys
	locations []liveshare.Location
}

// openFor starts a read that can decode rows and evaluate the query, charging s
// for the memory. The caller must close it.
func (r *materializedResult) openFor(ctx context.Context, s *Subscription) (*resultRead, error) {
	rr, err := r.open()
	if err == nil {
		rr.query = rr.work.open(ctx, s, r.query)
	}
	return rr, err
}

func (r *materializedResult) open() (*resultRead, error) {
	rr := &resultRead{result: r, shard: r.shard.id, group: r.group, memory: &r.memory}
	if err := rr.openView(r.hub, r.shard.id, r.group); err != nil {
		return nil, err
	}
	return rr, nil
}

func (rr *resultRead) hasHistory(seq clock.Seq) (bool, error) {
	floor, err := rr.rows.HistoryFloor(rr.view, rr.user)
	return err == nil && seq >= floor, err
}
