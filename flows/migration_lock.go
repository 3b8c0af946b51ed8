package flows

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// checkUnlocked refuses a run's next step if it names a table that a migration has locked. Its
// statements would be refused too, but only after they had waited in one of the flow's places, and
// perhaps after a model had been paid.
func (t *stream) checkUnlocked(r *run) error {
	locks := t.Catalog.Snapshot().MigrationLocks()
	if len(locks) == 0 {
		return nil
	}
	for _, query := range queriesOf(&r.of.Steps[r.Step]) {
		if lock := locks.OnAny(plan.Summarize(query).Uses(), r.namespace()); lock != nil {
			return lock.Err()
		}
	}
	return nil
}

// lockRecheck bounds the wait of a run in case this node never sees the lock that another one has
// reported.
const lockRecheck = time.Minute

// awaitUnlock holds a run that has met a lock, until changed is closed. As in a paused flow, the
// run keeps its lane but no place, and spends no attempt.
func (t *stream) awaitUnlock(ctx context.Context, r *run, changed <-chan struct{}) error {
	if err := t.record(r); err != nil { // a lock may outlast the request ids of earlier steps
		return err
	}
	t.setState(r, flowrun.Queued, false)
	timer := time.NewTimer(lockRecheck)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil
}
