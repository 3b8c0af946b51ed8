package timeguard

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
)

// Settled returns now, a result of Now, without the steps that are not accepted yet. Use it to
// decide on deleting data that has a time of the wall clock.
func (g *Guard) Settled(now time.Time) time.Time {
	if g == nil {
		return now
	}
	s := g.current.Load()
	if len(s.Steps) > 0 && !g.isUrgent() {
		now = now.Add(-s.pending())
	}
	// The clock may have been corrected since the caller has read it.
	return earlier(now.Round(0), g.Now())
}

// RemovableBefore returns the commit time before which data is certainly older than age. now is the
// present commit time. Use it to decide on deleting data that has a seq.
func (g *Guard) RemovableBefore(now time.Time, age time.Duration) time.Time {
	if g == nil {
		return now.Add(-age)
	}
	s, now := g.snapshotAt(now)
	return s.cutoff(now, age, len(s.Skips) > 0 && !g.isUrgent())
}

// ExpiredBefore is RemovableBefore for hiding data, which can be undone and so does not wait.
func (g *Guard) ExpiredBefore(now time.Time, age time.Duration) time.Time {
	if g == nil {
		return now.Add(-age)
	}
	return g.current.Load().cutoff(now, age, false)
}

// ExpiredBelow is clock.ExpiredBelow for the rows of streams. On a single server, rows that a wrong
// clock has hidden are back after its correction. In a cluster they are not, because all replicas
// must decide alike which rows a write finds.
func (g *Guard) ExpiredBelow(now time.Time, ttl time.Duration) clock.Seq {
	if g != nil && ttl > 0 && !g.opts.InCluster {
		now = g.ExpiredBefore(now, ttl).Add(ttl)
	}
	return clock.ExpiredBelow(now, ttl)
}

// Restored tells a new server that it gets data from a moment in the past. Nothing has confirmed
// its clock yet, so the time since then counts as downtime.
func (g *Guard) Restored(moment time.Time) {
	if g == nil {
		return
	}
	g.update(func() {
		r := &g.record
		gap := r.Time.Sub(moment.Round(0)) - r.pending()
		if r.Age >= r.hold || gap < r.minStep || len(r.Steps) == maxEntries {
			return
		}
		r.Steps = append(r.Steps, step{gap, r.hold, gap >= oldBackup && g.nodes == 1})
		r.addSkip(skip{To: r.Commit, Size: gap, Left: r.hold})
	})
}

func (g *Guard) isUrgent() bool { return g.opts.Urgent != nil && g.opts.Urgent() }

// snapshotAt returns a snapshot that knows all skips up to a commit time. It lowers that time if
// the clock has been corrected since the caller has read it.
func (g *Guard) snapshotAt(now time.Time) (*snapshot, time.Time) {
	now = now.Round(0)
	s := g.current.Load()
	if !s.tracksCommits || now.Sub(s.Commit) < s.minStep {
		return s, now
	}
	g.checkCommitTime()
	s = g.current.Load()
	return s, earlier(now, s.Commit)
}

// cutoff goes back by age from a commit time, and leaves out the skips on its way.
func (r *record) cutoff(now time.Time, age time.Duration, withPending bool) time.Time {
	now = now.Round(0)
	cutoff := now.Add(-age)
	for _, s := range slices.Backward(r.Skips) {
		switch {
		case !cutoff.Before(s.To):
			return cutoff
		case now.Before(s.To.Add(-s.Size / 2)): // now was read before this skip
		case withPending && s.Left > 0:
			cutoff = cutoff.Add(-s.Size)
		default:
			cutoff = cutoff.Add(-s.Wrong)
		}
	}
	return cutoff
}
