package timeguard_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

const (
	hold = time.Hour
	day  = 24 * time.Hour
)

// machine is a simulated server with a guard and a commit clock.
type machine struct {
	*timeguard.Guard
	t       *testing.T
	truth   time.Time
	offset  time.Duration // of the wall clock
	running time.Duration
	opts    timeguard.Options
	commits *clock.Clock
}

func newMachine(t *testing.T, opts timeguard.Options) *machine {
	t.Helper()
	m := &machine{t: t, truth: time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC), opts: opts}
	m.opts.Hold = hold
	m.opts.Read = func() (time.Time, time.Duration) { return m.truth.Add(m.offset), m.running }
	m.start(0)
	return m
}

func (m *machine) start(floor clock.Seq) {
	m.t.Helper()
	var err error
	if m.Guard, err = timeguard.New(m.opts); err != nil {
		m.t.Fatal(err)
	}
	m.commits = clock.New(m.Now, floor)
	m.commits.PaceBy(m.Monotonic)
	if !m.opts.InCluster {
		m.TrackCommits(m.commitTime)
	}
}

func (m *machine) commitTime() time.Time {
	now, last := m.commits.Time(), m.commits.Last().Time()
	if last.After(now) {
		return last
	}
	return now
}

// run lets time pass, with checks as the engine makes them.
func (m *machine) run(d time.Duration) {
	for ; d > 0; d -= 10 * time.Second {
		m.Check()
		m.truth, m.running = m.truth.Add(min(d, 10*time.Second)), m.running+min(d, 10*time.Second)
	}
	m.Check()
}

// restart stops the machine for some time. Its clock is then off by offset.
func (m *machine) restart(downtime, offset time.Duration) {
	m.t.Helper()
	floor := m.commits.Now()
	m.Check()
	var err error
	if m.opts.Stored, err = m.Encode(); err != nil {
		m.t.Fatal(err)
	}
	m.truth, m.offset, m.running = m.truth.Add(downtime), offset, 0
	m.start(floor)
}

func (m *machine) wantAlarms(codes ...string) {
	m.t.Helper()
	var got []string
	for _, a := range m.Alarms() {
		got = append(got, a.Code)
	}
	if !slices.Equal(got, codes) {
		m.t.Fatalf("the alarms are %v, want %v", m.Alarms(), codes)
	}
}

func (m *machine) wantNear(what string, got time.Time, offset time.Duration) {
	m.t.Helper()
	if off := got.Sub(m.truth); (off - offset).Abs() > 500*time.Millisecond {
		m.t.Fatalf("%s is off by %s, want %s", what, off, offset)
	}
}
