package flows

import (
	"cmp"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/futuretime"
)

// A run stores the times at which it continues. If they were computed while the clock was ahead,
// the run would stall after the correction, and with it every schedule that waits for the run. So
// a run also stores when it computed them, and is woken if that moment is in the future. Waking is
// always safe, because each step checks again whether its wait is over.

// plannedAt returns when the run's Next was computed. Releases before 0.6 store only Since.
func (r *run) plannedAt() time.Time { return cmp.Or(r.Planned, r.Since) }

// dropFutureDelays ends the pauses between attempts of a run that was just loaded, if the clock has
// been set back since they began.
func (r *run) dropFutureDelays(now time.Time) {
	if !futuretime.IsAhead(r.plannedAt(), now) {
		return
	}
	r.NotBefore, r.unchanged = time.Time{}, false
	if r.Push != nil {
		r.Push.Next = time.Time{}
	}
}

// waitStart returns the time from which the wait of a run's step counts. While the step's start is
// in the future, that is the moment at which this was noticed. The start itself is not replaced: if
// it is the present clock that is wrong, its correction would then end the wait early.
func (t *stream) waitStart(r *run) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.Now()
	if !futuretime.IsAhead(r.Since, now) {
		if !r.Restarted.IsZero() {
			r.Restarted, r.unchanged = time.Time{}, false
		}
		return r.Since
	}
	if r.Restarted.IsZero() || futuretime.IsAhead(r.Restarted, now) {
		r.Restarted, r.unchanged = now.UTC(), false
	}
	return r.Restarted
}
