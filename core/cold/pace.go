package cold

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// A rewrite works as fast as it can while nobody else writes. While others do, it
// rests as long as it works, and has one command under way instead of several:
// they wait for no more than a small one of its commands.
const (
	busyFor  = 50 * time.Millisecond // behind the last change by others
	mostRest = 20 * time.Millisecond
	longRest = 500 * time.Millisecond // of what nobody waits for
)

// pace is how fast a rewrite works. It is used by one goroutine.
type pace struct {
	changes func() uint64 // grows with the changes of rows
	seen    uint64
	busy    time.Time // until then others write
	began   time.Time // to work, behind the last rest
	times   time.Duration
	most    time.Duration // of one rest
}

func newPace(changes func() uint64) *pace {
	return &pace{changes: changes, seen: changes(), began: time.Now(), times: 1, most: mostRest}
}

// changes returns a number that grows with each batch that changes rows. Moving
// them changes none.
func (t *Tier) changes() (sum uint64) {
	for s := ident.SystemShard + 1; s <= t.DB.Layout().Last(); s++ {
		sum += t.Log.Changes(s)
	}
	return sum
}

// slow reports whether others write.
func (p *pace) slow() bool {
	now := time.Now()
	if n := p.changes(); n != p.seen {
		p.seen, p.busy = n, now.Add(busyFor)
	}
	return now.Before(p.busy)
}

// rest returns at once while nobody else writes, and else when as much time has
// passed as the work since the last rest has taken, or ctx has ended.
func (p *pace) rest(ctx context.Context) {
	if p.slow() {
		_ = retry.Sleep(ctx, min(p.times*time.Since(p.began), p.most)) // the caller checks ctx
	}
	p.began = time.Now()
}

// Pace returns what other work on many rows calls between its pieces. While others write it
// rests, so many times as long as the last piece took.
func (t *Tier) Pace(times int) func(context.Context) {
	p := newPace(t.changes)
	p.times, p.most = time.Duration(times), longRest
	return p.rest
}
