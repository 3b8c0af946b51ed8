package live

import "time"

// Publish runs on the commit path, and evaluates each query of an owner for each of that owner's
// changes. With many or slow queries and a large write, that would delay everybody's writes. So
// Publish gives up on a feed that costs too much, and its subscriptions read these changes from
// history, as slow subscribers do. That work takes turns with other users' work.
const (
	publishTime    = 10 * time.Millisecond // for the queries of one feed
	publishMatches = 1 << 17               // pairs of a change and a query found by value
	clockEvery     = 8                     // evaluations between two readings of the clock
)

// publishTimer measures the time that Publish spends on one feed.
type publishTimer struct {
	evaluations    int
	last           time.Time
	spent, longest time.Duration
}

// expired counts one evaluation, and reports whether the feed has used up its time. The longest
// interval does not count, since the process may not have been running then.
func (t *publishTimer) expired() bool {
	if t.evaluations++; t.evaluations%clockEvery != 0 {
		return false
	}
	now := time.Now()
	if !t.last.IsZero() {
		took := now.Sub(t.last)
		t.spent, t.longest = t.spent+took, max(t.longest, took)
	}
	t.last = now
	return t.spent-t.longest > publishTime
}

// postponeLocked makes the live subscriptions of a job read its changes from history, and
// appends them to wake.
func (j *job) postponeLocked(wake []*Subscription) []*Subscription {
	for _, gj := range j.groups {
		for g := gj.group; g.live > 0; {
			s, first := g.subs[0], j.changes[0].Seq
			if s.at.event != nil {
				first = s.at.event.Seq
			}
			g.leave(s)
			s.state, s.pos = lagging, max(first-1, s.from)
			wake = append(wake, s)
		}
	}
	return wake
}
