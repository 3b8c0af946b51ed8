package flows

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// runCounters counts what has happened to the runs of a set of flows on this node.
type runCounters struct {
	completed, failed, cancelled, retries atomic.Int64
	pushSent, pushRemoved, pushFailed     atomic.Int64
}

// countersOf returns the counters that a run adds to.
func (s *Service) countersOf(r *run) *runCounters {
	if f := s.flow(r.Flow); f != nil && f.Own {
		return &s.userCounters
	}
	return &s.appCounters
}

// countOutcome counts a run that was stored, if it has ended.
func (s *Service) countOutcome(r *run) {
	if r.discarded {
		return
	}
	switch r.State {
	case flowrun.Completed:
		s.countersOf(r).completed.Add(1)
	case flowrun.Failed:
		s.countersOf(r).failed.Add(1)
	case flowrun.Cancelled:
		s.countersOf(r).cancelled.Add(1)
	}
}

func (c *runCounters) stats() flows.Stats {
	return flows.Stats{Completed: c.completed.Load(), Failed: c.failed.Load(),
		Cancelled: c.cancelled.Load(), Retries: c.retries.Load(), PushSent: c.pushSent.Load(),
		PushRemoved: c.pushRemoved.Load(), PushFailed: c.pushFailed.Load()}
}

var _ flows.StatsSource = (*Service)(nil)

// FlowStats returns the metrics of the shards that this node leads. It is called by the engine.
func (s *Service) FlowStats() (app, users flows.Stats) {
	app, users = s.appCounters.stats(), s.userCounters.stats()
	statsOf := func(f *Flow) *flows.Stats {
		if f.Own {
			return &users
		}
		return &app
	}
	defs := s.defs.Load()
	s.mu.Lock()
	shards := slices.Collect(maps.Values(s.shards))
	s.mu.Unlock()
	for _, sh := range shards {
		sh.mu.Lock()
		streams, deadLetters := maps.Clone(sh.streams), maps.Clone(sh.deadLetters)
		sh.mu.Unlock()
		for id, t := range streams {
			if f := defs.flow(id); f != nil {
				t.addStats(statsOf(f), f.Paused)
			}
		}
		for id, n := range deadLetters {
			if f := defs.flow(id); f != nil {
				statsOf(f).DeadLetters += n
			}
		}
	}
	if s.Leads(ident.SystemShard) {
		for _, f := range defs.all() {
			// A flow whose creator can't be read does not run either.
			if _, stopped, err := s.obstacle(f); stopped || err != nil {
				statsOf(f).Stopped++
			}
		}
	}
	return app, users
}

func (t *stream) addStats(to *flows.Stats, paused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	to.Active += int64(t.used.runs)
	to.Waiting += int64(t.used.waiting)
	if !paused {
		to.Lag = max(to.Lag, t.lag())
	}
}

// lag returns how long the oldest change or due run has waited to start. REQUIRES: t.mu is held.
func (t *stream) lag() (lag time.Duration) {
	now, seqNow := t.Now(), t.Clock.Time()
	overdue := func(due time.Time) {
		if !due.IsZero() {
			lag = max(lag, now.Sub(due))
		}
	}
	// The cursor of a stream that was idle is old, but only until its next turn.
	if t.read < t.target && (t.used.runs > 0 || t.trouble != nil || t.overloaded()) {
		lag = seqNow.Sub(t.read.Time())
	}
	for _, s := range t.lagging {
		if s.behind {
			lag = max(lag, seqNow.Sub(s.cursor.Time()))
		}
		if len(s.due) > 0 {
			overdue(s.due[0].at)
		}
	}
	if a := t.waiting.first(); a != nil {
		overdue(a.at)
	}
	for _, r := range t.runs {
		if r.State != flowrun.Queued {
			continue
		}
		if overdue(r.Next); r.kept == 0 {
			lag = max(lag, seqNow.Sub(r.Event.Seq.Time()))
		}
	}
	return lag
}

// A shard counts its dead letters when it reads the stored runs at its start, and then follows
// their changes. Counting them for each scrape would read every waiting run.

func (sh *shard) addDeadLetters(flow int, n int64) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.deadLetters == nil {
		sh.deadLetters = make(map[int]int64)
	}
	if sh.deadLetters[flow] += n; sh.deadLetters[flow] <= 0 {
		delete(sh.deadLetters, flow)
	}
}

// failedMark is in the document of a dead letter only, since quotes in values are escaped.
var failedMark = []byte(`"state":"` + flowrun.Failed + `"`)

// countDeadLetters updates the count for a change of catalog.KeptOpenRuns.
func (sh *shard) countDeadLetters(c *feed.Change) {
	failed := func(rec *row.Record) bool {
		return rec != nil && bytes.Contains(rec.Payload, failedMark)
	}
	was, is := failed(c.Old), failed(c.New)
	if was == is {
		return
	}
	name, _, err := value.CutKey(c.PK, value.Text)
	if err != nil { // not the name of a run
		return
	}
	if flow := flowrun.FlowOf(name.Str()); is {
		sh.addDeadLetters(flow, 1)
	} else {
		sh.addDeadLetters(flow, -1)
	}
}
