package live

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// checkContextEvery is the number of stored entries read between two checks for cancellation.
const checkContextEvery = 256

// replay reads the next changes from history, until it has built most events, has
// reached a limit on reading, or is at the end of the view. If it has then read
// everything that was published, the subscription becomes live.
//
// If it fails or ctx ends, the position is unchanged and the call can be repeated.
func (r *storeRead) replay(ctx context.Context, most int) error {
	s := r.sub
	s.shard.mu.Lock()
	p := r.newProgress(s.pos)
	p.builder.held = s.held
	s.shard.mu.Unlock()
	if err := r.checkHistory(p.pos); err != nil {
		return err
	}
	var err error
	if p.expired, err = r.expiredAfter(p.pos); err != nil {
		return err
	}
	if err := r.replayChanges(ctx, p, most); err != nil {
		return err
	}
	for _, e := range p.events {
		s.emit(e)
	}
	s.held = p.builder.held
	if s.visible.needsResync() {
		s.restart(StateNotKept)
		return nil
	}
	if p.caughtUp {
		s.endCommit(p.pos)
	}
	s.advanceReplay(p.pos, p.caughtUp)
	return nil
}

// replayProgress is the state of one call of replay. It is copied to the
// subscription only if the call succeeds.
type replayProgress struct {
	builder  eventBuilder
	events   []*Event
	pos      clock.Seq    // the history up to this seq has been turned into events
	caughtUp bool         // all history in the store view has been read
	visible  *visibleSet  // the matching rows that the subscriber has; nil for all
	expired  []expiredRow // the STREAM rows that were removed or replaced after pos
}

func (r *storeRead) newProgress(pos clock.Seq) *replayProgress {
	builder := eventBuilder{query: r.query, needsRowKeys: r.sub.visible != nil}
	return &replayProgress{builder: builder, pos: pos, visible: r.sub.visible}
}

// replayChanges passes the changes after p.pos to p.builder, until it has built
// most events or reached a limit on reading.
func (r *storeRead) replayChanges(ctx context.Context, p *replayProgress, most int) (err error) {
	opts := &r.hub.opts
	im := r.images()
	changes := r.rows.Changes(ctx, r.view, r.user, p.pos)
	defer func() { err = cmp.Or(err, changes.Close()) }()
	bytes := 0
	for n := 1; changes.Next(); n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return ctx.Err()
		}
		seq := changes.Entry().Seq
		if r.query.Table.TTL > 0 && seq > r.applied {
			break
		}
		r.rowsRead++
		before := len(p.events)
		if err := p.addExpired(&im, seq); err != nil {
			return err
		}
		if err := p.addChange(changes, &im); err != nil {
			return err
		}
		if im.hasRedactedAuthor(r.query.Table) {
			return errTrimmed
		}
		for _, e := range p.events[before:] {
			bytes += e.size
		}
		if n >= opts.ScanRows || len(p.events) >= most || bytes >= opts.TakeBytes ||
			r.work.hasLargeRows() {
			return nil
		}
	}
	if err := changes.Err(); err != nil {
		return err
	}
	if err := p.addExpired(&im, clock.MaxSeq); err != nil {
		return err
	}
	p.events = p.builder.flush(p.events)
	p.pos, p.caughtUp = max(p.pos, r.applied), true
	return nil
}

func (p *replayProgress) addChange(changes *table.Changes, im *images) error {
	e := changes.Entry()
	before, after, err := changes.Images()
	if err != nil {
		return err
	}
	// History marks an expired row as deleted once another has replaced it, although
	// it existed at the time of this change.
	if before != nil {
		before.Deleted = false
	}
	if after.Deleted = e.Op == row.Delete; after.Deleted {
		after = nil
	}
	expired := false
	if v := p.visible; v != nil {
		// If this insert replaced an expired row that the subscriber still has, send an update.
		if len(p.expired) > 0 && p.expired[0].seq == e.Seq {
			x := &p.expired[0]
			if p.expired = p.expired[1:]; v.has(x) {
				before, expired = &x.old, true
			}
		}
		if before != nil && v.lacks(before.Seq) {
			before = nil
		}
		if after != nil && v.lacks(e.Seq) {
			after = nil
		}
	}
	im.set(e.Seq, before, after)
	im.pk, im.expired = e.PK, expired
	p.events, err = p.builder.add(p.events, im, e.Last)
	p.pos = e.Seq
	return err
}

// addExpired builds the Delete events for the expired rows that were removed
// before seq, apart from those that the subscriber never had.
func (p *replayProgress) addExpired(im *images, seq clock.Seq) (err error) {
	for ; err == nil && len(p.expired) > 0 && p.expired[0].seq < seq; p.expired = p.expired[1:] {
		x := &p.expired[0]
		p.pos = x.seq
		old := &x.old
		if !x.removed || !p.visible.has(x) {
			old, p.visible.skippedRemoval = nil, true
		}
		im.set(x.seq, old, nil)
		im.pk, im.expired = x.pk, true
		p.events, err = p.builder.add(p.events, im, x.last)
	}
	return err
}

func unlessDeleted(r *row.Record) *row.Record {
	if r == nil || r.Deleted {
		return nil
	}
	return r
}

// advanceReplay records that history has been read up to pos. If whole is true,
// pos is the end of the view; the subscription then becomes live unless something
// newer was published. No change can be missed, because Publish holds the same
// lock while it advances shard.published and collects the live subscriptions.
func (s *Subscription) advanceReplay(pos clock.Seq, whole bool) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.state == ended {
		return
	}
	s.state, s.pos = lagging, pos
	if whole && pos >= s.shard.published {
		s.liveAfter = pos
		if s.visible != nil {
			s.visible.pages, s.visible.pageBytes = nil, 0
		}
		s.group.makeLive(s)
	}
}

func (r *storeRead) resume(ctx context.Context) error {
	s := r.sub
	from := *s.opts.From
	// After an interrupted commit, continue from the last event received, which is past the cursor.
	start := max(from, s.known.Last)
	if start > r.applied {
		return errUnknownCursor
	}
	err := s.hub.opts.Source.Covered(r.query.Table, s.shard.id, r.user, from)
	if fault.Is(err, fault.CursorTooOld) {
		return errUnknownCursor
	}
	if err != nil {
		return err
	}
	if err := r.checkHistory(from); err != nil {
		return err
	}
	if err := r.checkExpiriesKnown(from); err != nil {
		return err
	}
	if ok, err := s.allowsCursor(from); !ok {
		return cmp.Or(err, errUnknownCursor)
	}
	if start == from {
		if start, err = r.commitStart(ctx, from); err != nil {
			return err
		}
	}
	s.snap = nil
	// Record which rows the subscriber may lack, unless an earlier subscription passed that on.
	if s.visible != nil && s.visible.expiredBelow == 0 {
		s.visible.resumeSeq, s.visible.expiredBelow = start, r.expiredBelow
		if r.query.Table.TTL > 0 {
			r.recordResume(from)
			if err := r.hideExpired(from); err != nil {
				return err
			}
		}
	}
	if !s.silentResume {
		s.out = append(s.out, Batch{Status: Ready, LastSeq: start})
	}
	s.setState(lagging, start)
	return nil
}

// commitStart returns the seq after which to resume for the cursor from. That is from
// itself, unless it is inside a commit that has more events for the query. Then it is
// the seq before that commit, which is delivered again as far as history still has it.
func (r *storeRead) commitStart(ctx context.Context, from clock.Seq) (start clock.Seq, err error) {
	it := r.view.Scan(r.rows.Part, store.Range{
		Lo: row.ChangeKey(r.user, 0), Hi: row.ChangeKey(r.user, from+1), Reverse: true,
	})
	defer func() { err = cmp.Or(err, it.Close()) }()
	inside := false
	for n := 1; it.Next(); n++ {
		if n%checkContextEvery == 0 && ctx.Err() != nil {
			return 0, ctx.Err()
		}
		seq, last, err := splitChange(it)
		switch {
		case err != nil:
			return 0, err
		case last && !inside:
			return from, nil
		case last:
			return seq, nil
		case !inside:
			more, err := r.commitHasMoreEvents(ctx, from)
			if err != nil || !more {
				return from, err
			}
			inside = true
		}
	}
	if !inside || it.Err() != nil {
		return from, it.Err()
	}
	return r.rows.Trimmed(r.view)
}

func splitChange(it store.Iterator) (seq clock.Seq, last bool, err error) {
	if _, seq, err = row.SplitChangeKey(it.Key()); err != nil {
		return 0, false, err
	}
	c, err := row.ParseChange(it.Value())
	return seq, c.Last, err
}

func (r *storeRead) commitHasMoreEvents(ctx context.Context, seq clock.Seq) (more bool, err error) {
	p := r.newProgress(seq)
	im := r.images()
	changes := r.rows.Changes(ctx, r.view, r.user, seq)
	defer func() { err = cmp.Or(err, changes.Close()) }()
	for n := 1; changes.Next(); n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		if err := p.addChange(changes, &im); err != nil {
			return false, err
		}
		if p.builder.held != nil || len(p.events) > 0 {
			return true, nil
		}
		if changes.Entry().Last {
			return false, nil
		}
	}
	return false, changes.Err()
}
