package schedule

import "time"

// Change is what people have changed of an entry. The zero Change leaves it as it was made.
type Change struct {
	Schedule string `json:"schedule,omitempty"` // as Parse reads it; "" for the entry's own
	Paused   bool   `json:"paused,omitempty"`
	Runs     int    `json:"runs,omitempty"` // raised to have it run at once
}

// Follow has entries go by what was changed of them, by their names as flows, and all others as
// they were made. The Scheduler keeps the map. What was asked for before an entry was added is not
// done again.
func (s *Scheduler) Follow(changes map[string]Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes = changes
	for _, t := range s.tasks {
		t.mu.Lock()
		same := t.wanted == changes[t.Flow]
		t.wanted = changes[t.Flow]
		t.showLocked()
		t.mu.Unlock()
		if same {
			continue
		}
		select {
		case t.change <- struct{}{}:
		default:
		}
	}
}

// follow takes over what was changed.
func (t *task) follow() {
	t.mu.Lock()
	was := t.has
	t.has = t.wanted
	t.mu.Unlock()
	t.asked = t.asked || t.has.Runs > was.Runs
	if t.has.Schedule != was.Schedule {
		t.setTimes()
	}
	if t.has.Schedule != was.Schedule || t.has.Paused != was.Paused {
		now := t.now()
		t.plan(now, t.Times.Next(now))
	}
}

// setTimes sets when the entry is due.
func (t *task) setTimes() {
	times, err := t.timesOf(&t.has)
	if err != nil { // a newer release has written it
		t.opts.Logger.Warn("this release can't parse a stored schedule; using the default schedule",
			"name", t.Name,
			"schedule", t.has.Schedule, "error", err)
	}
	t.Times = times
	// Round drops the monotonic reading, with which comparisons would miss a step of the clock.
	t.now = func() time.Time { return t.opts.Now().Round(0) }
	if t.interval() && t.Times.every < byClock {
		t.now = time.Now // it knows how much time has passed, too
	}
}

// timesOf returns the times that a change gives the entry, its own where they don't read.
func (t *task) timesOf(c *Change) (Times, error) {
	if c.Schedule == "" {
		return t.own, nil
	}
	times, err := Parse(c.Schedule)
	if err != nil {
		return t.own, err
	}
	return times, nil
}

// showLocked has the state tell what is wanted, also while a run goes on.
func (t *task) showLocked() {
	times, _ := t.timesOf(&t.wanted) // setTimes tells of the error
	t.state.Schedule, t.state.Zone = times.Expression(), times.Zone()
	if t.state.Paused = t.wanted.Paused; t.state.Paused {
		t.state.Next = time.Time{}
	}
}

// Gap is the longest time between two runs of what is needed, an hour more than a day: clocks are
// set back in autumn.
const Gap = 25 * time.Hour

// Often reports whether something is due at least every Gap in the year behind a time.
func (t Times) Often(from time.Time) bool {
	for at := from; at.Before(from.AddDate(1, 0, 0)); at = at.Add(Gap) {
		if t.Next(at).Sub(at) > Gap {
			return false
		}
	}
	return true
}
