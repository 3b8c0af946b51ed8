package flush

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Env is what a Scheduler works with.
type Env struct {
	// Tables returns the tables that are ready and may have cold rows.
	Tables func() []*ddl.Table
	// Hot returns how many rows of tables are hot, at least about. With an error those
	// of some shards are missing.
	Hot func(context.Context, []*ddl.Table) (map[ident.TableID]int64, error)
	// Start asks for a job, and Job returns one.
	Start func(context.Context, job.Request) (job.Record, error)
	Job   func(ident.JobID) (job.Record, error)
	// Due returns the kinds of jobs that the segments of a table ask for, and
	// Idle whether none of the jobs that write or rewrite them is there.
	Due  func(context.Context, *ddl.Table) ([]string, error)
	Idle func(ident.TableID) bool

	Every time.Duration // between two calls of Look; 5 seconds
	Now   func() time.Time
}

// Scheduler asks for flushes as the policies of tables say, and for what their segments need
// then. Its methods are called from time to time; see package maintenance.
type Scheduler struct {
	env    Env
	policy Policy
	tables map[ident.TableID]*looked // used by Look only
	all    atomic.Bool               // see FlushAll
}

// looked is what a Scheduler remembers of a table.
type looked struct {
	last ident.JobID // the present or last flush
	at   time.Time   // when it ended, or the table was seen first
	left int64       // rows that were hot then
	idle int         // flushes one after another that moved nothing
	look time.Time   // when its segments are looked at next
	due  bool        // its time has come, by Policy.Times
}

// NewScheduler returns a Scheduler.
func NewScheduler(env Env, policy Policy) *Scheduler {
	if env.Every == 0 {
		env.Every = 5 * time.Second
	}
	return &Scheduler{
		env: env, policy: policy.withDefaults(), tables: make(map[ident.TableID]*looked),
	}
}

// Look asks for the flushes that are due now. Where there is no room for another job the
// tables that are left are looked at the next time. Calls don't overlap.
func (s *Scheduler) Look(ctx context.Context) error {
	tables := s.env.Tables()
	hot, err := s.env.Hot(ctx, tables)
	if err != nil && !fault.Is(err, fault.NoQuorum) { // what has a leader goes on
		return err
	}
	if s.all.Swap(false) {
		for _, t := range tables {
			s.looked(t).due = !s.policy.of(t).Times.IsZero()
		}
	}
	seen := make(map[ident.TableID]bool)
	for _, t := range tables {
		seen[t.ID] = true
		if err := s.table(ctx, t, hot[t.ID]); err != nil {
			return err
		}
	}
	for id := range s.tables {
		if !seen[id] {
			delete(s.tables, id)
		}
	}
	return nil
}

// FlushAll has the next Look ask for flushes of all tables that go by Policy.Times. It is called
// at these.
func (s *Scheduler) FlushAll(context.Context) error {
	s.all.Store(true)
	return nil
}

func (s *Scheduler) looked(t *ddl.Table) *looked {
	at, now := s.tables[t.ID], s.env.Now()
	if at == nil {
		at = &looked{at: now, look: now}
		s.tables[t.ID] = at
	}
	// A clock that was ahead must not put off flushes and maintenance.
	if futuretime.IsAhead(at.at, now) {
		at.at = now
	}
	if at.look.Sub(now) > maintainLooks*s.env.Every {
		at.look = now
	}
	return at
}

func (s *Scheduler) table(ctx context.Context, t *ddl.Table, hot int64) error {
	at := s.looked(t)
	if busy, err := s.follow(at, hot); err != nil || busy {
		return err
	}
	at.left = min(at.left, hot) // which may have been counted before the flush ended
	if err := s.maintain(ctx, t, at); err != nil {
		return err
	}
	policy := s.policy.of(t)
	byRows := policy.Rows > 0 && hot-at.left >= policy.Rows
	if hot == 0 || !byRows && !at.due && !at.waited(policy, s.env.Now()) {
		at.due = false
		return nil
	}
	rec, err := s.env.Start(ctx, byPolicy(t, job.Flush))
	switch {
	case fault.Is(err, fault.RateLimitExceeded):
		return nil
	case err == nil:
		at.last, at.due = rec.ID, false
	}
	return err
}

func byPolicy(t *ddl.Table, kind string) job.Request {
	return job.Request{
		Kind: kind, Namespace: t.Namespace, Table: t.Name, TableID: t.ID,
		Params: map[string]string{job.ByPolicy: "true"},
	}
}

// maintainLooks is at every how manieth look the segments of a table are looked
// at: once a minute.
const maintainLooks = 12

// maintain asks for what the segments of a table need. They are let alone while
// a job writes some.
func (s *Scheduler) maintain(ctx context.Context, t *ddl.Table, at *looked) error {
	if s.env.Now().Before(at.look) || !s.env.Idle(t.ID) {
		return nil
	}
	kinds, err := s.env.Due(ctx, t)
	if err != nil && !fault.Is(err, fault.NoQuorum) { // of some shards
		return err
	}
	at.look = s.env.Now().Add(maintainLooks * s.env.Every)
	for _, kind := range kinds {
		_, err := s.env.Start(ctx, byPolicy(t, kind))
		if err != nil && !fault.Is(err, fault.RateLimitExceeded) {
			return err
		}
	}
	return nil
}

// maxIdleWait is well below the default history retention, so that the journal still has the
// changes since the last flush.
const maxIdleWait = 4 * time.Hour

// waited reports whether the interval is over. One that moved nothing, because all
// users have few rows, makes the next wait longer.
func (at *looked) waited(p Policy, now time.Time) bool {
	if p.Interval == 0 {
		return false
	}
	longest := max(p.Interval, min(p.scanPeriod(), maxIdleWait))
	wait := retry.Backoff{Min: p.Interval, Max: longest}.Delay(at.idle + 1)
	return now.Sub(at.at) >= wait
}

// follow looks after the last flush, and reports whether it still goes on.
func (s *Scheduler) follow(at *looked, hot int64) (busy bool, err error) {
	if at.last == "" {
		return false, nil
	}
	rec, err := s.env.Job(at.last)
	switch {
	case fault.Is(err, fault.NotFound): // it is forgotten
		at.last = ""
		return false, nil
	case err != nil || !rec.State.Ended():
		return true, err
	}
	at.last, at.at, at.left = "", s.env.Now(), hot
	at.idle++
	if rec.Rows > 0 {
		at.idle = 0
	}
	return false, nil
}
