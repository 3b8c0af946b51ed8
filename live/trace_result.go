package live

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// loggedEvent summarizes one event of a materialized result, so that [Hub.Trace] can report it.
type loggedEvent struct {
	id     uint64 // hash of the result row's id, which itself may be as large as the row
	change ChangeType
	reason MatchReason
}

const maxEventsPerUpdate = 100

const maxLoggedEvents = 2 * maxEventsPerUpdate

var idSeed = maphash.MakeSeed()

func hashID(id string) uint64 { return maphash.String(idSeed, id) }

// evaluation records one update of a subscription to a newer version of its materialized result, so
// that [Hub.Trace] can report when a change was delivered.
type evaluation struct {
	pos       clock.Seq // the new version is the result at this seq
	updatedAt time.Time // when the result was updated to pos
	at        time.Time // when Poll returned the last event; zero until then
	events    int
	logged    []loggedEvent // the first maxEventsPerUpdate events
}

// evaluationLog records a subscription's latest updates to newer result versions, oldest first.
type evaluationLog struct {
	entries   []evaluation
	truncated bool // older evaluations have been dropped
	events    int  // total number of logged events in entries
}

func (l *evaluationLog) add(d resultDelta, q *predicate.Query) {
	e := evaluation{pos: d.pos, updatedAt: d.updatedAt, events: len(d.events)}
	// Log no events of a re-evaluated query: Hub.Trace can't match its result rows to table rows.
	if q.Rerun == nil {
		for _, m := range d.events[:min(len(d.events), maxEventsPerUpdate)] {
			e.logged = append(e.logged, loggedEvent{hashID(m.id), m.Type, m.Reason})
		}
	}
	for l.events += len(e.logged); len(l.entries) == maxLogEntries || l.events > maxLoggedEvents; {
		l.events -= len(l.entries[0].logged)
		l.entries, l.truncated = slices.Delete(l.entries, 0, 1), true
	}
	l.entries = append(l.entries, e)
}

// markDelivered logs when Poll returned the last event of the latest result update. rs may be nil.
func (rs *resultSubscriber) markDelivered(at time.Time) {
	if rs != nil && len(rs.log.entries) > 0 {
		rs.log.entries[len(rs.log.entries)-1].at = at
	}
}

// find returns the first logged result update that includes the change with this seq, or nil.
func (l *evaluationLog) find(seq clock.Seq) *evaluation {
	i, _ := slices.BinarySearchFunc(l.entries, seq, func(e evaluation, seq clock.Seq) int {
		return cmp.Compare(e.pos, seq)
	})
	if i == len(l.entries) || i == 0 && l.truncated {
		return nil
	}
	return &l.entries[i]
}

// outcome returns the delivery status of the evaluation's changes to the entries
// with these ids, and the first logged event for any of them.
func (e *evaluation) outcome(ids []string) (Outcome, loggedEvent) {
	event := loggedEvent{}
	i := slices.IndexFunc(e.logged, func(t loggedEvent) bool {
		return slices.ContainsFunc(ids, func(id string) bool { return hashID(id) == t.id })
	})
	switch {
	case i >= 0:
		event = e.logged[i]
	case e.events == len(e.logged) && (ids != nil || e.events == 0):
		return Unchanged, event
	}
	if e.at.IsZero() {
		return Queued, event
	}
	return Delivered, event
}

// recordForTrace logs that the subscriber is receiving the update d, for [Hub.Trace] to report.
func (rs *resultSubscriber) recordForTrace(s *Subscription, d resultDelta) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	rs.sharedVersion, rs.updatedAt = d.version, d.updatedAt
	if s.state == liveResult && d.pos > rs.pos {
		rs.log.add(d, rs.result.query)
	}
}

// affectedEntries returns the ids of the entries that the change in t.im affects,
// with the new row's first, and whether the change concerns the query at all. For
// a re-evaluated query the entries are unknown, so it returns nil and true.
func (t *tracer) affectedEntries() (ids []string, concerns bool, err error) {
	r := t.sub.resultSub.result
	if r.query.Rerun != nil {
		return nil, true, nil
	}
	if t.was, t.is, err = t.im.matches(r.query); err != nil {
		return nil, false, err
	}
	if t.is {
		ids = append(ids, r.entryOf(t.pk, t.im.after))
	}
	if t.was {
		if id := r.entryOf(t.pk, t.im.before); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, t.was || t.is, nil
}

func (r *materializedResult) entryOf(pk []byte, vals []value.Value) string {
	if r.query.Groups == nil {
		return string(pk)
	}
	var id []byte
	for _, c := range r.query.Groups.Keys {
		id = value.AppendKey(id, vals[c])
	}
	return string(id)
}

// traceResultChange fills in the outcome of the change in t.im for a materialized
// result. next is the seq of the row's next change, or 0 if there is none.
func (t *tracer) traceResultChange(step *Step, next clock.Seq) error {
	rs := t.sub.resultSub
	if plan := incrementalPlan(t.query); plan != nil {
		if err := t.im.load(t.query.Table); err != nil {
			return err
		}
		switch matches, affects := relevance(plan, t.query.Table, &t.im); {
		case !matches || !wakes(t.query, t.query.Table, &t.im):
			step.Outcome = Filtered
			return nil
		case !affects:
			step.Outcome = Unchanged
			return nil
		}
	}
	ids, concerns, err := t.affectedEntries()
	if err != nil || !concerns {
		step.Outcome = Filtered
		return err
	}
	t.sub.shard.mu.Lock()
	defer t.sub.shard.mu.Unlock()
	if step.Outcome = t.reachedLocked(step.Seq); step.Outcome != Evaluated {
		return nil
	}
	e := rs.log.find(step.Seq)
	if e == nil {
		return nil
	}
	step.Evaluated = e.updatedAt
	if rs.result.query.Window != nil && next > 0 && next <= e.pos {
		step.Outcome = Conflated
		return nil
	}
	var event loggedEvent
	step.Outcome, event = e.outcome(ids)
	step.Type, step.Reason = event.change, event.reason
	if step.Outcome == Delivered {
		step.At = e.at
	}
	if rs.result.query.Groups != nil && step.Type != "" {
		step.Reason = t.groupReason(ids)
	}
	return nil
}

// reachedLocked compares the subscriber's position with the change at seq. It
// returns Evaluated if the subscriber has an update that includes the change.
func (t *tracer) reachedLocked(seq clock.Seq) Outcome {
	s, rs := t.sub, t.sub.resultSub
	switch {
	case s.state != liveResult:
		return InLoading
	case seq <= s.base:
		return InSnapshot
	case seq > rs.result.pos:
		return Pending
	case seq > rs.pos:
		return Lagging
	}
	return Evaluated
}

// groupReason returns Enter if an update moved the row into a GROUP BY group, Leave
// if the row stopped matching, and otherwise "". ids is from affectedEntries.
func (t *tracer) groupReason(ids []string) MatchReason {
	switch {
	case t.im.old == nil || t.im.new == nil:
		return ""
	case len(ids) == 2, !t.was:
		return Enter
	case !t.is:
		return Leave
	}
	return ""
}

// finalStep returns the last item of a row's trace, which reports whether, and where, the row is in
// the subscriber's result. last is the row's current version, or nil. known is false while the
// snapshot is loading, and for a re-evaluated query.
func (t *tracer) finalStep(last *row.Record) (step Step, known bool, err error) {
	s, rs := t.sub, t.sub.resultSub
	var id string
	if rs.result.query.Window != nil {
		id = string(t.pk)
	} else if last != nil && rs.result.query.Groups != nil {
		t.im.set(last.Seq, nil, unlessDeleted(last))
		ids, concerns, err := t.affectedEntries()
		if err != nil {
			return step, false, err
		}
		if concerns {
			id = ids[0]
		}
	}
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.state != liveResult || rs.result.query.Rerun != nil {
		return step, false, nil
	}
	step = Step{Seq: rs.pos, Outcome: Hidden, Evaluated: rs.updatedAt}
	shown := rs.sharedVersion.shown(rs.result.skip, rs.size)
	at := slices.IndexFunc(shown, func(e *entry) bool { return e.id == id })
	if at >= 0 {
		step.Outcome = Shown
		if rs.result.diff.ordered {
			step.Position = &at
		}
	}
	return step, true, nil
}
