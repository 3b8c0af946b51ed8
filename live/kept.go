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

// kept is what a subscription to a kept result has beside others. Such a one is
// resuming, loading, waiting or following, never live or lagging.
type kept struct {
	result *keptResult // set before the subscription is seen by others
	// ownRerun is nil unless Spec.RunOwnQuery is set.
	ownRerun *predicate.Rerun

	runOverlaid overlaidRun // see Spec

	// Of the goroutine that polls.
	told *version // what the subscriber has, or is being given
	at   int      // rows of told that it was given, while it is loading
	num  int      // of the next batch
	// nameBytes is the size of the column names in the last events, whose encodings repeat them and
	// stay with the result. Its account covers only their values.
	nameBytes int

	// Guarded by shard.mu.
	pos    clock.Seq // told is the result at it
	seen   *version  // told, for Trace
	made   time.Time // when the result was brought to seen
	log    evaluationLog
	behind bool // there is something newer
	size   int  // rows of a window that it is shown
	older  int  // rows that it asked for beyond

	roleChanged bool // since the last page of the snapshot
}

// step does one piece of work when there is nothing left to hand out.
func (k *kept) step(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	now := s.state
	due := now == resuming || now == loading
	switch {
	case now == ended:
		k.told = nil
		s.tellEndLocked()
	case now == following && len(s.out) == 0:
		due = k.behind || k.older > 0
		k.behind = false // what comes from here on is in a later view
	}
	s.shard.mu.Unlock()
	if !due || len(s.out) > 0 || !s.hub.enter() {
		return nil
	}
	defer s.hub.reads.Done()
	err := s.withLargeRows(ctx, func() error { return k.work(ctx, s, now) })
	if err != nil && ctx.Err() != nil {
		k.settle(s, now, 0, true)
	}
	return s.failed(ctx, err)
}

func (k *kept) work(ctx context.Context, s *Subscription, now state) error {
	switch now {
	case resuming:
		return k.resume(ctx, s)
	case loading:
		return k.load(ctx, s)
	}
	return k.follow(ctx, s)
}

// follow tells the difference to the present version, and the rows behind a
// window that were asked for.
func (k *kept) follow(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	size, older := k.size, k.older
	s.shard.mu.Unlock()
	a, err := k.result.next(ctx, s, k.told, size, grown(size, older))
	if err != nil {
		return err
	}
	if len(a.events) > 0 {
		k.nameBytes = 0
	}
	for _, e := range a.events {
		s.out, k.nameBytes = append(s.out, Changed{e}), k.nameBytes+e.nameBytes()
	}
	k.told = a.version
	k.note(s, a)
	if older > 0 {
		k.hand(s, a, size, older)
	}
	k.settle(s, following, a.pos, false)
	return nil
}

func grown(size, by int) int {
	if size == all {
		return all
	}
	return size + by
}

// hand tells the rows that stand behind a window, which are followed from now
// on.
func (k *kept) hand(s *Subscription, a answer, size, older int) {
	rows := a.version.shown(k.result.skip, size+older)
	beyond := len(a.version.shown(k.result.skip, all)) > len(rows) || a.version.more
	b := Batch{Num: k.num, Status: Ready, HasMore: beyond, LastSeq: a.pos}
	for _, e := range rows[min(size, len(rows)):] {
		b.Rows = append(b.Rows, e.row)
	}
	k.num++
	s.out = append(s.out, b)
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	k.size, k.older = size+older, k.older-older
}

// load hands out a page of the version that was found first.
func (k *kept) load(ctx context.Context, s *Subscription) error {
	s.shard.mu.Lock()
	size, pos, roleChanged := k.size, k.pos, k.roleChanged
	k.roleChanged = false
	s.shard.mu.Unlock()
	if roleChanged && k.told != nil {
		s.out, k.told = append(s.out, Resync{Reason: StateNotKept}), nil
	}
	if k.told == nil {
		a, err := k.result.next(ctx, s, nil, size, size)
		if err != nil {
			return err
		}
		k.told, k.at, k.num, pos = a.version, 0, 0, a.pos
		k.note(s, a)
	}
	rest := k.told.shown(k.result.skip, size)[k.at:]
	b := Batch{Num: k.num, Status: LoadingBatch, Rows: make([][]value.Value, 0, len(rest))}
	for bytes := 0; len(b.Rows) < min(len(rest), s.opts.BatchSize) &&
		bytes < s.hub.opts.BatchBytes; {
		row := rest[len(b.Rows)].row
		b.Rows, bytes = append(b.Rows, row), bytes+rowSize(row)
	}
	next := waiting
	switch b.HasMore = len(b.Rows) < len(rest); {
	case !b.HasMore:
		b.Status, b.LastSeq, next = Ready, pos, following
	case b.Num == 0:
		b.Status = Loading
	}
	k.at, k.num = k.at+len(b.Rows), k.num+1
	s.out = append(s.out, b)
	k.settle(s, next, pos, false)
	return nil
}

// settle moves on to another state, unless the subscription has ended. again
// says that its work was not done.
func (k *kept) settle(s *Subscription, next state, pos clock.Seq, again bool) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.state == ended {
		return
	}
	k.pos = max(k.pos, pos)
	if next == following && s.state != following {
		s.base = k.pos
	}
	s.state = next
	r := k.result
	if next == following && (again || !r.resting && r.touched > k.pos) {
		k.behind = true
	}
}

// resume continues after a cursor. If the result has changed since and the version at the cursor
// can't be rebuilt, the subscriber starts again with a snapshot.
func (k *kept) resume(ctx context.Context, s *Subscription) error {
	a, err := k.result.next(ctx, s, nil, k.size, k.size)
	if err != nil {
		return err
	}
	from := *s.opts.From
	why := CursorUnknown
	ok, err := s.allowsCursor(from)
	if ok { // otherwise an error of the filter could quote a past row
		why, err = k.result.unchanged(ctx, s, from, a.pos)
	}
	if err != nil {
		return err
	}
	// A result that pauses after a whole run may be older than the cursor.
	missed := why == StateNotKept && 0 < from && from < a.pos && k.canRebuild()
	if missed {
		if a.version, err = k.versionAt(ctx, s, from); err != nil {
			return err
		} else if a.version != nil {
			a.pos, why = from, ""
		}
	}
	if why != "" {
		s.out = append(s.out, Resync{Reason: why})
		k.told, s.opts.From = nil, nil
		k.settle(s, loading, 0, false)
		return nil
	}
	pos := max(from, a.pos)
	k.told, k.num = a.version, 1
	k.note(s, a)
	if !s.quiet {
		s.out = append(s.out, Batch{Status: Ready, LastSeq: pos})
	}
	k.settle(s, following, pos, missed)
	return nil
}

// alterTime is how long a change of a schema may take, so that nobody follows
// the former one any more.
const alterTime = time.Minute

// unchanged returns why the result at a cursor may differ from that at pos, ""
// when it does not.
func (r *keptResult) unchanged(ctx context.Context, s *Subscription, cursor, pos clock.Seq) (
	why ResyncReason, err error,
) {
	if readsMembers(r.query) {
		return StateNotKept, nil
	}
	slot, err := s.hub.reading.Acquire(ctx, s.claim())
	if err != nil {
		return "", err
	}
	defer slot.Release()
	err = s.compute(ctx, func(ctx context.Context, _ *cost.Usage) error {
		g, err := r.openFor(ctx, s)
		if err != nil {
			return err
		}
		defer g.close()
		for _, t := range r.query.Follows() {
			var rows table.Table
			if rows, why, err = g.historySince(t, cursor); why == "" && err == nil {
				why, err = g.unchanged(ctx, t, rows, min(cursor, pos), max(cursor, pos))
			}
			if why != "" || err != nil {
				return err
			}
		}
		return nil
	})
	return why, err
}

// unchanged looks for a change of a table after lo, up to hi, that concerns the
// query.
func (g *glance) unchanged(
	ctx context.Context, t *ddl.Table, rows table.Table, lo, hi clock.Seq,
) (why ResyncReason, err error) {
	if floor, err := rows.HistoryFloor(g.view, g.user); err != nil || lo < floor {
		return HistoryTrimmed, err
	}
	if t.TTL > 0 { // what has expired since is not told by changes
		return StateNotKept, nil
	}
	changes := rows.Changes(ctx, g.view, g.user, lo)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := g.images()
	for n := 1; changes.Next() && changes.Entry().Seq <= hi; n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return "", ctx.Err()
		}
		concerns, err := g.concerns(changes, t, &im)
		if err != nil || concerns || n >= g.hub.opts.ScanRows {
			return StateNotKept, err
		}
	}
	return "", changes.Err()
}

// concerns reports whether the current change of t's history may have changed the result.
func (g *glance) concerns(changes *table.Changes, t *ddl.Table, im *images) (bool, error) {
	// Any change makes a query pick up the changes to the SHARED tables that it reads.
	if r := g.query.Rerun; r != nil && (r.Incremental == nil || len(r.Reads) > 0) {
		return true, nil
	}
	if err := im.loadChange(changes, t); err != nil {
		return false, err
	}
	if im.mayBeRedacted() {
		return true, nil
	}
	if plan := incrementalPlan(g.query); plan != nil {
		_, affects := relevance(plan, t, im)
		return affects, nil
	}
	was, err := matches(g.query, im.old, im.before)
	if was || err != nil {
		return was, err
	}
	return matches(g.query, im.new, im.after)
}

// progress is Subscription.Progress.
func (k *kept) progress(s *Subscription) (Progress, bool) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	seq := max(k.pos, s.shard.told)
	if !k.idleLocked(s) || seq <= s.known.Cursor {
		return Progress{Seq: seq}, false
	}
	s.known.Cursor = seq
	return Progress{Seq: seq}, true
}

// idleLocked reports whether there is nothing to be told.
func (k *kept) idleLocked(s *Subscription) bool {
	return s.state == following && len(s.out) == 0 && !k.behind && k.older == 0 &&
		k.result.touched <= k.pos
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

// LoadOlder extends the window of a query with ORDER BY and LIMIT by the next count
// rows, and calls Notify. The rows arrive as a [Batch], and their changes are delivered
// from then on. It returns LIVE_UNSUPPORTED_QUERY if the query has no window, and
// INVALID_PARAMETER if count is less than 1 or the window would exceed
// Options.WindowRows.
func (s *Subscription) LoadOlder(count int) error {
	if s.via != nil {
		return s.via.LoadOlder(count)
	}
	k := s.kept
	offset, windowed := 0, false
	if k != nil {
		offset, windowed = windowOffset(k.result.query)
	}
	if !windowed {
		return fault.New(fault.LiveUnsupportedQuery,
			"load_older needs a live query with ORDER BY and LIMIT")
	}
	s.shard.mu.Lock()
	most := s.hub.opts.WindowRows
	room := most - min(addSaturating(offset, k.size), most) - k.older
	ok := count >= 1 && count <= room
	if ok {
		k.older += count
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
