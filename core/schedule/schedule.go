// Package schedule runs work at its times: maintenance, and whatever else is due by an
// interval or a cron expression. What is to be done is a function; the package knows nothing
// of tables and jobs.
//
// Guarantees:
//
//  1. Runs of one entry don't overlap; entries don't wait for each other.
//  2. Close returns when all runs have ended.
//  3. An interval below an hour goes by the time that passes, whatever is done to the clock.
//     All else goes by the clock, also while the machine sleeps. When that jumps over the time
//     of a cron expression this was missed, and when it is set back by less than three hours
//     nothing runs a second time. After a larger step back, the plan and a last run that is
//     still in the future no longer count.
package schedule

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Place says which node of a cluster runs an entry. A server alone runs all.
type Place string

// The places.
const (
	EveryNode    Place = "every node"
	SystemLeader Place = "leader of the system tables"
	ShardLeaders Place = "leaders of shards" // each does what is to be done for its own
)

// Rule says what happens to times that passed while an entry could not run.
type Rule int

// The rules.
const (
	LeaveOut Rule = iota // the next time counts
	CatchUp              // it runs once, as soon as it can
)

// Entry is work and its times.
type Entry struct {
	Name  string // what it does, as logs and system.schedules say it
	Times Times
	Place Place // "" is EveryNode

	// Flow is its name among the flows of the namespace system, under which people change its
	// times; "" is for what keeps those that it has.
	Flow string
	// Needed says why it can't be paused, and runs once a day at least; "" is for what can wait.
	Needed string

	// First is the wait before the first run in place of the first time; AtOnce is none.
	First time.Duration
	// Retry is the wait after a run that failed, if the next time is not earlier; 0 waits for
	// that.
	Retry time.Duration
	// Overlap is about the times at which the run before still went on.
	Overlap Rule
	// Missed is about times of a cron expression at which no server ran, none led, or that the
	// clock jumped over. An interval that is over is always caught up with.
	Missed Rule
	// Last returns when the entry was begun last on any node, as it is stored, or when it was
	// made. CatchUp goes by it; nil is for what happens while this process runs.
	Last func(context.Context) (time.Time, error)

	// Run does it. Its error is logged and shown.
	Run func(context.Context) error
}

// AtOnce is Entry.First for work that does not wait.
const AtOnce time.Duration = -1

// Options configure a Scheduler. Zero fields mean the defaults.
type Options struct {
	// Now is the clock; nil means time.Now. It may jump, so it is looked at so often; a minute.
	Now  func() time.Time
	Look time.Duration
	// Duty calls run if what belongs to a place is this node's to do now, and returns its
	// error. The context of run ends when it is that no more. Nil is a server alone.
	Duty func(_ context.Context, _ Place, run func(context.Context) error) error

	Logger *slog.Logger // nil discards
}

// Scheduler runs entries. It is safe for concurrent use, and owns a goroutine for each entry.
type Scheduler struct {
	opts Options
	life context.Context // of all runs
	stop context.CancelFunc

	mu      sync.Mutex
	closed  bool
	tasks   []*task
	changes map[string]Change
	wg      sync.WaitGroup
}

// New returns a Scheduler whose entries run until ctx ends or Close.
func New(ctx context.Context, o Options) *Scheduler {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Look == 0 {
		o.Look = time.Minute
	}
	if o.Duty == nil {
		o.Duty = func(ctx context.Context, _ Place, run func(context.Context) error) error {
			return run(ctx)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	life, stop := context.WithCancel(ctx)
	return &Scheduler{opts: o, life: life, stop: stop}
}

// Add has entries run from now on. After Close it does nothing.
func (s *Scheduler) Add(entries ...Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	for _, e := range entries {
		t := newTask(&s.opts, e, s.changes[e.Flow])
		s.tasks = append(s.tasks, t)
		s.wg.Go(func() { t.serve(s.life) })
	}
}

// Close ends the runs and returns when they have ended. It may be called twice.
func (s *Scheduler) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
	s.wg.Wait()
}

// State is what is known of an entry on this node.
type State struct {
	Name     string    `json:"name"`
	Schedule string    `json:"schedule"`
	Zone     string    `json:"zone,omitempty"`
	Place    Place     `json:"place"`
	Last     time.Time `json:"last,omitzero"`   // when it was begun last
	Next     time.Time `json:"next"`            // zero while it is paused
	Error    string    `json:"error,omitempty"` // of the last run
	Flow     string    `json:"flow,omitempty"`
	Needed   string    `json:"-"` // every node knows it
	Paused   bool      `json:"paused,omitempty"`
}

// List returns the entries in the order in which they were added.
func (s *Scheduler) List() []State {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]State, len(s.tasks))
	for i, t := range s.tasks {
		t.mu.Lock()
		all[i] = t.state
		t.mu.Unlock()
	}
	return all
}
