package flows

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const (
	clockEvery = 200 * time.Millisecond
	// grace is how late a time may be found without counting as missed: a quick restart or another
	// leader loses no run.
	grace = 30 * time.Second
	// rescanEvery is the longest time for which the schedules are not checked.
	rescanEvery = time.Hour
)

// timed is a flow with a schedule.
type timed struct {
	of    *Flow
	times schedule.Times
	from  time.Time // times up to here are dealt with
	due   time.Time // zero for never
	ahead time.Time // see flowrun.LastTime
}

// clock starts the runs of flows with schedules, on the leader of the system tables.
func (s *Service) clock(ctx context.Context) {
	select {
	case <-s.needed:
	case <-ctx.Done():
	}
	known := make(map[int]*timed)
	var seen *definitions
	var soonest time.Time
	for retry.Sleep(ctx, clockEvery) == nil {
		if !s.Leads(ident.SystemShard) {
			clear(known)
			seen = nil
			continue
		}
		now, defs := s.Now().Round(0), s.defs.Load() // without a monotonic reading, so steps show
		var flows []*Flow                            // whose times may have come or changed
		if seen != nil {
			for _, id := range defs.changedSince(seen) {
				if f := defs.flow(id); f == nil {
					delete(known, id)
				} else if f.Cron != "" {
					flows = append(flows, f)
				}
			}
		}
		if seen == nil || !now.Before(soonest) || soonest.Sub(now) > rescanEvery {
			flows, soonest = slices.Collect(defs.find(indexKey{kind: bySchedule})), now.Add(rescanEvery)
		}
		seen = defs
		for _, f := range flows {
			if known[f.ID] == nil {
				known[f.ID] = new(timed)
			}
			t := known[f.ID]
			next := now.Add(time.Second)
			if err := s.startDue(ctx, t, f, now); err == nil {
				next = t.due
			} else if ctx.Err() == nil {
				s.Logger.Warn("failed to start a scheduled flow; will retry",
					"flow", f.FullName(), "error", err)
			}
			if !next.IsZero() && next.Before(soonest) {
				soonest = next
			}
		}
	}
}

// startDue starts the run of a flow whose time has come. Of several such times it takes the last.
func (s *Service) startDue(ctx context.Context, t *timed, f *Flow, now time.Time) error {
	if t.of != f || futuretime.IsFarAhead(t.from, now) {
		if err := s.plan(ctx, t, f, now); err != nil {
			return err
		}
	}
	if !t.due.IsZero() && t.skipRepeats(now) {
		t.due = t.times.Next(t.from)
	}
	if t.due.IsZero() || t.due.After(now) {
		return nil
	}
	t.due = t.lastDue(now)
	later, err := s.startAt(ctx, f, t.due)
	if err == nil && !later {
		t.from, t.due = t.due, t.times.Next(t.due)
	}
	return err
}

// lastDue returns the last time up to now. It does not visit every time since t.due, of which a
// step of the clock can leave millions. REQUIRES: t.due is not after now.
func (t *timed) lastDue(now time.Time) time.Time {
	if t.times.Zone() == "" {
		return t.skipTo(now)
	}
	at := t.due
	for back := time.Minute; now.Add(-back).After(at); back *= 2 {
		if next := t.times.Next(now.Add(-back)); !next.After(now) {
			at = next
		}
	}
	for next := t.times.Next(at); !next.After(now); next = t.times.Next(next) {
		at = next
	}
	return at
}

// plan finds when a flow is due that is new to this node or has changed, or after a clock's step.
func (s *Service) plan(ctx context.Context, t *timed, f *Flow, now time.Time) (err error) {
	if t.times, err = f.times(); err != nil {
		return err
	}
	var last flowrun.LastTime
	seq, err := s.Get(catalog.KeptCursors, flowrun.LastTimeName(f.ID), &last)
	if err != nil {
		return err
	}
	t.continueFrom(f, &last, now)
	if !f.Paused && futuretime.IsFarAhead(t.from, now) {
		last = startOver(f, last, t.from, now)
		if err := s.Put(ctx, catalog.KeptCursors, flowrun.LastTimeName(f.ID), last, seq); err != nil {
			return err
		}
		s.Logger.Warn("the clock was set back by more than three hours; a schedule continues from "+
			"the present", "flow", f.FullName(), "had_reached", t.from)
		t.from = time.Time{}
		t.continueFrom(f, &last, now)
	}
	if since := now.Add(-grace); t.of == nil && !f.CatchUp && t.times.Next(t.from).Before(since) {
		t.from = t.skipTo(since)
	}
	if t.of, t.due = f, t.times.Next(t.from); f.Paused {
		t.due = time.Time{}
	}
	return nil
}

// continueFrom advances t to the last run, or to the moment when the schedule was set or resumed.
func (t *timed) continueFrom(f *Flow, last *flowrun.LastTime, now time.Time) {
	if last.At.After(t.from) {
		t.from = last.At
	}
	if f.Scheduled.After(t.from) && !f.Scheduled.Equal(last.IgnoredStart) {
		t.from = f.Scheduled
	}
	t.ahead = last.Ahead
	t.skipRepeats(now)
}

// startOver returns the record of a schedule that has reached a time far in the future. It is
// stored, so that all nodes agree, and so that the wrong times don't count again once near.
func startOver(f *Flow, last flowrun.LastTime, reached, now time.Time) flowrun.LastTime {
	if futuretime.IsFarAhead(f.Scheduled, now) {
		last.IgnoredStart = f.Scheduled
	}
	if last.At.Before(now) || futuretime.IsFarAhead(last.At, now) {
		last.At = now.UTC()
	}
	last.Ahead = reached.UTC()
	return last
}

// skipRepeats undoes startOver if the clock has jumped back to where it was, and reports whether it
// has. The step back was the error then, and the times up to t.ahead have had their runs.
func (t *timed) skipRepeats(now time.Time) bool {
	if !t.ahead.After(t.from) || now.Before(t.ahead) || now.Sub(t.times.Next(t.from)) <= grace {
		return false
	}
	t.from = t.ahead
	return true
}

// skipTo returns where the schedule goes on if the times up to since are left out. An interval
// keeps its rhythm, so that every node can tell the next time.
func (t *timed) skipTo(since time.Time) time.Time {
	if t.times.Zone() != "" {
		return since
	}
	return t.from.Add(since.Sub(t.from).Truncate(t.times.Next(t.from).Sub(t.from)))
}

// startAt queues the run of a time, unless the flow's condition or its rule for overlaps leaves
// the time out. later says that the run has to wait for the previous one.
func (s *Service) startAt(ctx context.Context, f *Flow, at time.Time) (later bool, err error) {
	var last flowrun.LastTime
	seq, err := s.Get(catalog.KeptCursors, flowrun.LastTimeName(f.ID), &last)
	if err != nil || !last.At.Before(at) { // another node was faster
		return false, err
	}
	if suspended, err := s.suspended(f); suspended || err != nil {
		return f.CatchUp, err
	}
	if f.Overlap != ast.OverlapAllow {
		var previous run
		open, err := s.Get(catalog.KeptOpenRuns, last.Run, &previous)
		if err != nil || open > 0 && previous.State != flowrun.Failed &&
			(f.Each == nil || !reachedAll(previous.Round)) {
			return f.Overlap == ast.OverlapQueue, err
		}
	}
	ownSeq := clock.SeqAt(at)
	e := event{Seq: ownSeq, Action: scheduleAction, Time: at.UTC()}
	// While commit times lead the clock, the time's own seq would precede groups that exist by now,
	// and could be that of a run from when the clock was wrong.
	if futuretime.IsAhead(s.Clock.Time(), s.Now().Round(0)) {
		e.Seq = s.Clock.Now()
	}
	r := f.run(runID(f, ident.SystemShard, e.Seq), e)
	if last.RestoredFrom != 0 && ownSeq < f.Begun && f.Each == nil { // the old server may have run it
		r.Restored = &flowrun.Restored{ID: runID(&Flow{ID: last.RestoredFrom}, ident.SystemShard, ownSeq)}
	}
	if f.When != "" && f.Each == nil { // a round evaluates it for each owner
		condition, err := f.conditionTable(&f.Version, nil)
		holds := false
		if err == nil {
			holds, err = s.holds(ctx, condition, &e, nil)
		}
		if err != nil {
			r.fail(s.Now(), errCondition(err))
		} else if !holds {
			return false, nil
		}
	}
	w, err := catalog.KeptOpenRuns.Put(r.ID, r, 0)
	if err != nil {
		return false, err
	}
	if last.At, last.Run, last.RestoredFrom = at, r.ID, 0; !at.Before(last.Ahead) {
		last.Ahead = time.Time{}
	}
	return false, s.Put(ctx, catalog.KeptCursors, flowrun.LastTimeName(f.ID), last, seq, w)
}

// checkSchedule refuses an ON SCHEDULE source that can't be run.
func (s *Service) checkSchedule(v *Version) error {
	if _, err := v.times(); err != nil || v.Each == nil {
		return err
	}
	_, err := s.ownerTables(v.Each)
	return err
}

// nextTime returns the first time of a flow's schedule after now, or zero if it has no schedule.
func (s *Service) nextTime(f *Flow) (time.Time, error) {
	if f.Cron == "" {
		return time.Time{}, nil
	}
	times, err := f.times()
	if err != nil {
		return time.Time{}, err
	}
	var last flowrun.LastTime
	if _, err := s.Get(catalog.KeptCursors, flowrun.LastTimeName(f.ID), &last); err != nil {
		return time.Time{}, err
	}
	now, t := s.Now(), timed{times: times}
	t.continueFrom(f, &last, now)
	switch {
	case futuretime.IsFarAhead(t.from, now):
		return times.Next(now), nil
	case t.from.After(now):
		return times.Next(t.from), nil
	}
	return times.Next(t.skipTo(now)), nil
}
