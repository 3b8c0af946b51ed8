package flows

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/schedule"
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
)

// timed is a flow with a schedule.
type timed struct {
	of    *Flow
	times schedule.Times
	from  time.Time // times up to here are dealt with
	due   time.Time // zero for never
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
		now, defs := s.Now(), s.defs.Load()
		var flows []*Flow // whose times may have come or changed
		if seen != nil {
			for _, id := range defs.changedSince(seen) {
				if f := defs.flow(id); f == nil {
					delete(known, id)
				} else if f.Cron != "" {
					flows = append(flows, f)
				}
			}
		}
		if seen == nil || !now.Before(soonest) {
			flows, soonest = slices.Collect(defs.find(indexKey{kind: bySchedule})), now.Add(time.Hour)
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
	if t.of != f {
		if err := s.plan(t, f, now); err != nil {
			return err
		}
	}
	if t.due.IsZero() || t.due.After(now) {
		return nil
	}
	for next := t.times.Next(t.due); !next.IsZero() && !next.After(now); next = t.times.Next(next) {
		t.due = next
	}
	later, err := s.startAt(ctx, f, t.due)
	if err == nil && !later {
		t.from, t.due = t.due, t.times.Next(t.due)
	}
	return err
}

// plan finds when a flow is due that is new to this node, or has changed.
func (s *Service) plan(t *timed, f *Flow, now time.Time) (err error) {
	if t.times, err = f.times(); err != nil {
		return err
	}
	var last flowrun.LastTime
	if _, err := s.Get(catalog.KeptCursors, flowrun.LastTimeName(f.ID), &last); err != nil {
		return err
	}
	for _, at := range []time.Time{last.At, f.Scheduled} {
		if at.After(t.from) {
			t.from = at
		}
	}
	if since := now.Add(-grace); t.of == nil && !f.CatchUp && t.times.Next(t.from).Before(since) {
		t.from = t.skipTo(since)
	}
	if t.of, t.due = f, t.times.Next(t.from); f.Paused {
		t.due = time.Time{}
	}
	return nil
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
	e := event{Seq: clock.SeqAt(at), Action: scheduleAction, Time: at.UTC()}
	r := f.run(runID(f, ident.SystemShard, e.Seq), e)
	if last.RestoredFrom != 0 && e.Seq < f.Begun && f.Each == nil { // the old server may have run it
		r.Restored = &flowrun.Restored{ID: runID(&Flow{ID: last.RestoredFrom}, ident.SystemShard, e.Seq)}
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
	last = flowrun.LastTime{At: at, Run: r.ID}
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
	now := s.Now()
	if times.Zone() != "" {
		return times.Next(now), nil
	}
	// An interval counts from its last run, or from when it was set.
	var last flowrun.LastTime
	if _, err := s.Get(catalog.KeptCursors, flowrun.LastTimeName(f.ID), &last); err != nil {
		return time.Time{}, err
	}
	from := f.Scheduled
	if last.At.After(from) {
		from = last.At
	}
	interval := times.Next(from).Sub(from)
	return times.Next(from.Add(max(now.Sub(from), 0).Truncate(interval))), nil
}
