package live

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// resultSubscriber is the additional state of a subscription to a materialized result. Such a
// subscription is never in the states live or lagging; after its snapshot it is in liveResult.
type resultSubscriber struct {
	result *materializedResult // the result that it subscribes to; set once, by shard.add
	// ownRerun runs the shared query as this subscriber. It is nil unless Spec.RunOwnQuery is set.
	ownRerun *predicate.Rerun

	runOverlaid overlaidRun // runs the query on past rows, to resume from a cursor

	// Only the polling goroutine uses these fields.
	version  *version // the version that the subscriber has, or is loading
	rowsSent int      // rows of version delivered so far, while loading
	batchNum int      // number of the next batch
	// nameBytes is the size of the column names in the latest events. Their cached
	// encodings repeat the names, but the result's account covers only the values,
	// so the subscription is charged for them.
	nameBytes int

	// Guarded by shard.mu.
	pos           clock.Seq // the subscriber has the result as of this seq
	sharedVersion *version  // a copy of version that other goroutines may read
	updatedAt     time.Time // when the result was updated to sharedVersion
	log           evaluationLog
	outdated      bool // the result may have changed, so Poll must check it
	size          int  // rows of the window that the subscriber sees
	olderWanted   int  // rows requested by LoadOlder and not yet delivered

	roleChanged bool // the member's role changed since the last snapshot page
}

// fillOutput adds messages to s.out if it is empty and work is pending: it
// resumes from a cursor, loads a page, or delivers the result's changes.
func (rs *resultSubscriber) fillOutput(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	current := s.state
	due := current == resuming || current == loading
	switch {
	case current == ended:
		rs.version = nil
		s.emitEndLocked()
	case current == liveResult && len(s.out) == 0:
		due = rs.outdated || rs.olderWanted > 0
		rs.outdated = false // cleared before the update, so that a change during it is not lost
	}
	s.shard.mu.Unlock()
	if !due || len(s.out) > 0 || !s.hub.beginRead() {
		return nil
	}
	defer s.hub.reads.Done()
	err := s.withLargeRows(ctx, func() error { return rs.work(ctx, s, current) })
	if err != nil && ctx.Err() != nil {
		s.recheck.Store(s.call != nil) // the interrupted update may have cleared it
		rs.setState(s, current, 0, true)
	}
	return s.handleReadResult(ctx, err)
}

func (rs *resultSubscriber) work(ctx context.Context, s *Subscription, current state) error {
	switch current {
	case resuming:
		return rs.resume(ctx, s)
	case loading:
		return rs.load(ctx, s)
	}
	return rs.emitChanges(ctx, s)
}

func (rs *resultSubscriber) emitChanges(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	size, older := rs.size, rs.olderWanted
	s.shard.mu.Unlock()
	d, err := rs.result.deltaFor(ctx, s, rs.version, size, addSaturating(size, older))
	if err != nil {
		return err
	}
	if s.needsSnapshot(d) {
		s.out, rs.version = append(s.out, Resync{Reason: StateNotKept}), nil
		rs.setState(s, loading, 0, false)
		return nil
	}
	if len(d.events) > 0 {
		rs.nameBytes = 0
	}
	for _, e := range d.events {
		s.out, rs.nameBytes = append(s.out, Changed{e}), rs.nameBytes+e.nameBytes()
	}
	rs.version = d.version
	rs.recordForTrace(s, d)
	if older > 0 {
		rs.emitOlderRows(s, d, size, older)
	}
	rs.setState(s, liveResult, d.pos, false)
	return nil
}

// emitOlderRows emits a Batch of up to older rows that follow the subscriber's
// window of size rows, and extends the window to include them.
func (rs *resultSubscriber) emitOlderRows(s *Subscription, d resultDelta, size, older int) {
	rows := d.version.shown(rs.result.skip, size+older)
	beyond := len(d.version.shown(rs.result.skip, unlimited)) > len(rows) || d.version.more
	b := Batch{Num: rs.batchNum, Status: Ready, HasMore: beyond, LastSeq: d.pos}
	for _, e := range rows[min(size, len(rows)):] {
		b.Rows = append(b.Rows, e.row)
	}
	rs.batchNum++
	s.out = append(s.out, b)
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	rs.size, rs.olderWanted = size+older, rs.olderWanted-older
}

// load emits the next page of the snapshot. All pages come from the version that
// was current at the first.
func (rs *resultSubscriber) load(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	size, pos, roleChanged := rs.size, rs.pos, rs.roleChanged
	rs.roleChanged = false
	s.shard.mu.Unlock()
	if roleChanged && rs.version != nil {
		s.out, rs.version = append(s.out, Resync{Reason: StateNotKept}), nil
	}
	if rs.version == nil {
		d, err := rs.result.deltaFor(ctx, s, nil, size, size)
		if err != nil {
			return err
		}
		rs.version, rs.rowsSent, rs.batchNum, pos = d.version, 0, 0, d.pos
		rs.recordForTrace(s, d)
	}
	rest := rs.version.shown(rs.result.skip, size)[rs.rowsSent:]
	b := Batch{Num: rs.batchNum, Status: LoadingBatch, Rows: make([][]value.Value, 0, len(rest))}
	for bytes := 0; len(b.Rows) < min(len(rest), s.opts.BatchSize) &&
		bytes < s.hub.opts.BatchBytes; {
		row := rest[len(b.Rows)].row
		b.Rows, bytes = append(b.Rows, row), bytes+rowSize(row)
	}
	next := waiting
	switch b.HasMore = len(b.Rows) < len(rest); {
	case !b.HasMore:
		b.Status, b.LastSeq, next = Ready, pos, liveResult
	case b.Num == 0:
		b.Status = Loading
	}
	rs.rowsSent, rs.batchNum = rs.rowsSent+len(b.Rows), rs.batchNum+1
	s.out = append(s.out, b)
	rs.setState(s, next, pos, false)
	return nil
}

// setState sets the subscription's state and advances its position to pos, unless it has
// ended. If again is true, the next Poll checks the result even if no new change is reported.
func (rs *resultSubscriber) setState(s *Subscription, next state, pos clock.Seq, again bool) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.state == ended {
		return
	}
	rs.pos = max(rs.pos, pos)
	if next == liveResult && s.state != liveResult {
		s.base = rs.pos
	}
	s.state = next
	r := rs.result
	if next == liveResult && (again || s.recheck.Load() || !r.paused && r.touched > rs.pos) {
		rs.outdated = true
	}
}

// resume continues after a cursor. If the result has changed since and the version at the cursor
// can't be rebuilt, the subscriber starts again with a snapshot.
func (rs *resultSubscriber) resume(ctx context.Context, s *Subscription) error {
	d, err := rs.result.deltaFor(ctx, s, nil, rs.size, rs.size)
	if err != nil {
		return err
	}
	from := *s.opts.From
	why := CursorUnknown
	ok, err := s.allowsCursor(from)
	// Read history only if the subscriber may resume from this cursor. Otherwise an error from the
	// query's filter could reveal a past row.
	if ok {
		why, err = rs.result.resyncReason(ctx, s, from, d.pos)
	}
	if err != nil {
		return err
	}
	// Rebuild the result at the cursor if the subscriber has missed changes. The cursor may also be
	// ahead of the result, whose updates wait for Options.RerunInterval.
	missed := why == StateNotKept && 0 < from && from < d.pos && rs.canRebuild()
	if missed {
		if d.version, err = rs.versionAt(ctx, s, from); err != nil {
			return err
		} else if d.version != nil {
			d.pos, why = from, ""
		}
	}
	if why != "" {
		s.out = append(s.out, Resync{Reason: why})
		rs.version, s.opts.From = nil, nil
		rs.setState(s, loading, 0, false)
		return nil
	}
	pos := max(from, d.pos)
	rs.version, rs.batchNum = d.version, 1
	rs.recordForTrace(s, d)
	if !s.silentResume {
		s.out = append(s.out, Batch{Status: Ready, LastSeq: pos})
	}
	rs.setState(s, liveResult, pos, missed)
	return nil
}

// maxAlterDelay is the longest expected time from a schema change until all
// subscriptions to the previous schema have ended.
const maxAlterDelay = time.Minute

// resyncReason returns "" if the result is certainly the same at cursor and at
// pos. Otherwise it returns the reason to give in a Resync.
func (r *materializedResult) resyncReason(
	ctx context.Context, s *Subscription, cursor, pos clock.Seq,
) (why ResyncReason, err error) {
	if readsMembers(r.query) {
		return StateNotKept, nil
	}
	slot, err := s.hub.reading.Acquire(ctx, s.claim())
	if err != nil {
		return "", err
	}
	defer slot.Release()
	err = s.compute(ctx, func(ctx context.Context, _ *cost.Usage) error {
		rr, err := r.openFor(ctx, s)
		if err != nil {
			return err
		}
		defer rr.close()
		for _, t := range r.query.Follows() {
			var rows table.Table
			if rows, why, err = rr.historySince(t, cursor); why == "" && err == nil {
				why, err = rr.resyncReason(ctx, t, rows, min(cursor, pos), max(cursor, pos))
			}
			if why != "" || err != nil {
				return err
			}
		}
		return nil
	})
	return why, err
}

// resyncReason returns "" if no change to t in (lo, hi] can have affected the
// result. Otherwise it returns the reason to give in a Resync.
func (rr *resultRead) resyncReason(
	ctx context.Context, t *ddl.Table, rows table.Table, lo, hi clock.Seq,
) (why ResyncReason, err error) {
	if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || lo < floor {
		return HistoryTrimmed, err
	}
	// Rows may have expired since the cursor, and history does not record that.
	if t.TTL > 0 {
		return StateNotKept, nil
	}
	changes := rows.Changes(ctx, rr.view, rr.user, lo)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := rr.images()
	for n := 1; changes.Next() && changes.Entry().Seq <= hi; n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return "", ctx.Err()
		}
		concerns, err := rr.concerns(changes, t, &im)
		if err != nil || concerns || n >= rr.hub.opts.ScanRows {
			return StateNotKept, err
		}
	}
	return "", changes.Err()
}

// concerns reports whether the current change of t's history may have changed the result.
func (rr *resultRead) concerns(changes *table.Changes, t *ddl.Table, im *images) (bool, error) {
	// Without an incremental plan, any change may matter. So may any change if the
	// query reads SHARED tables, since the update also picks up their changes.
	if r := rr.query.Rerun; r != nil && (r.Incremental == nil || len(r.Reads) > 0) {
		return true, nil
	}
	if err := im.loadChange(changes, t); err != nil {
		return false, err
	}
	if im.mayBeRedacted() {
		return true, nil
	}
	if plan := incrementalPlan(rr.query); plan != nil {
		_, affects := relevance(plan, t, im)
		return affects && wakes(rr.query, t, im), nil
	}
	was, err := matches(rr.query, im.old, im.before)
	if was || err != nil {
		return was, err
	}
	return matches(rr.query, im.new, im.after)
}

func (rs *resultSubscriber) progress(s *Subscription) (Progress, bool) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	seq := max(rs.pos, s.shard.queuedSeq)
	if !rs.idleLocked(s) || seq <= s.known.Cursor {
		return Progress{Seq: seq}, false
	}
	s.known.Cursor = seq
	return Progress{Seq: seq}, true
}

// idleLocked reports whether the subscriber is up to date, with no messages pending.
func (rs *resultSubscriber) idleLocked(s *Subscription) bool {
	return s.state == liveResult && len(s.out) == 0 && !rs.outdated && rs.olderWanted == 0 &&
		rs.result.touched <= rs.pos
}

// windowOffset returns the OFFSET of a query with ORDER BY and LIMIT, and false for other queries.
func windowOffset(q *predicate.Query) (offset int, windowed bool) {
	if q.Window != nil {
		return q.Window.Offset, true
	}
	if plan := incrementalPlan(q); plan != nil && plan.Windowed {
		return plan.Offset, true
	}
	return 0, false
}

// LoadOlder extends the window of a query with ORDER BY and LIMIT by the next count rows, and calls
// Notify. The rows arrive as a [Batch], and their changes are delivered from then on. It returns
// LIVE_UNSUPPORTED_QUERY if the query has no window, and INVALID_PARAMETER if count is less than 1
// or the window would exceed Options.WindowRows.
func (s *Subscription) LoadOlder(count int) error {
	if s.via != nil {
		return s.via.LoadOlder(count)
	}
	if s.call != nil {
		return fault.New(fault.LiveUnsupportedQuery, "load_older is not supported for a CALL; "+
			"give the procedure a parameter for the first or last row, and call it again")
	}
	rs := s.resultSub
	offset, windowed := 0, false
	if rs != nil {
		offset, windowed = windowOffset(rs.result.query)
	}
	if !windowed {
		return fault.New(fault.LiveUnsupportedQuery,
			"load_older needs a live query with ORDER BY and LIMIT")
	}
	s.shard.mu.Lock()
	most := s.hub.opts.WindowRows
	room := most - min(addSaturating(offset, rs.size), most) - rs.olderWanted
	ok := count >= 1 && count <= room
	if ok {
		rs.olderWanted += count
	}
	s.shard.mu.Unlock()
	if !ok {
		return fault.New(fault.InvalidParameter, "count %d is out of range: it must be at least 1, "+
			"and the window has room for %d more rows before it reaches the limit of %d",
			count, max(room, 0), most)
	}
	s.notify()
	return nil
}
