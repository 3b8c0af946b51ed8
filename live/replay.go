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

// checkContextEvery is the number of stored entries between two looks at the context.
const checkContextEvery = 256

// replay reads the next changes from history, until it has composed most
// events or read enough, or has reached the end of its view. Where that is all
// that was published, the subscription becomes live.
//
// When it fails, or ctx ends, nothing has changed and it is done again.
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

// replayProgress is how far a replay has come.
type replayProgress struct {
	builder  eventBuilder
	events   []*Event
	pos      clock.Seq    // every change up to it was given to composer
	caughtUp bool         // that is all the view has
	visible  *visibleSet  // of the subscriber
	expired  []expiredRow // after pos
}

func (r *storeRead) newProgress(pos clock.Seq) *replayProgress {
	builder := eventBuilder{query: r.query, needsRowKeys: r.sub.visible != nil}
	return &replayProgress{builder: builder, pos: pos, visible: r.sub.visible}
}

// replayChanges gives the changes after p.pos to p.composer.
func (r *storeRead) replayChanges(ctx context.Context, p *replayProgress, most int) (err error) {
	opts := &r.sub.hub.opts
	im := r.images()
	changes := r.rows.Changes(ctx, r.view, r.user, p.pos)
	defer func() {
		if closed := changes.Close(); err == nil {
			err = closed
		}
	}()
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
	// What had expired when another took its place is kept as deleted.
	if before != nil {
		before.Deleted = false
	}
	if after.Deleted = e.Op == row.Delete; after.Deleted {
		after = nil
	}
	expired := false
	if v := p.visible; v != nil {
		if len(p.expired) > 0 && p.expired[0].seq == e.Seq { // a row had expired that it replaces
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

// addExpired tells of the rows that had expired and were removed before seq.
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

// unlessDeleted returns r unless it is a tombstone.
func unlessDeleted(r *row.Record) *row.Record {
	if r == nil || r.Deleted {
		return nil
	}
	return r
}

// advanceReplay notes that history was read up to pos. When that was the whole of a
// view and nothing newer was published since, Publish takes over: it has the
// same lock when it looks for whom to tell.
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

// resume checks the cursor that the subscriber brought and goes on behind it.
func (r *storeRead) resume(ctx context.Context) error {
	s := r.sub
	from := *s.opts.From
	start := max(from, s.known.Last) // beyond the cursor in the middle of a commit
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
	if s.visible != nil && s.visible.expiredBelow == 0 { // else it goes on after another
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

// commitStart returns where to go on after a cursor: at the cursor, or, when
// the query has more to tell of the commit that the cursor is in, before that
// commit. What history still has of the commit is told again then.
func (r *storeRead) commitStart(ctx context.Context, from clock.Seq) (start clock.Seq, err error) {
	it := r.view.Scan(r.rows.Part, store.Range{
		Lo: row.ChangeKey(r.user, 0), Hi: row.ChangeKey(r.user, from+1), Reverse: true,
	})
	defer func() {
		if closed := it.Close(); err == nil {
			err = closed
		}
	}()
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

// commitHasMoreEvents reports whether the rest of the commit after seq concerns the
// query.
func (r *storeRead) commitHasMoreEvents(ctx context.Context, seq clock.Seq) (more bool, err error) {
	p := r.newProgress(seq)
	im := r.images()
	changes := r.rows.Changes(ctx, r.view, r.user, seq)
	defer func() {
		if closed := changes.Close(); err == nil {
			err = closed
		}
	}()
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
