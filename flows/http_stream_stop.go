package flows

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// maxStopDelay is the longest time between two checks of a row whose step waits for a retry.
const maxStopDelay = 5 * time.Second

// sleepUnlessStopped waits before a step's next attempt. It ends early if the step streams into a
// row that is gone, so that the attempt ends the step and the owner's next run can start.
func (t *stream) sleepUnlessStopped(ctx context.Context, r *run, delay time.Duration) error {
	start := time.Now()
	for r.streamTarget() != nil {
		waited := time.Since(start)
		pause := min(max(waited/30, rowCheckInterval), maxStopDelay)
		if waited+pause >= delay {
			break
		}
		if err := retry.Sleep(ctx, pause); err != nil || t.rowGone(r) {
			return err
		}
	}
	return retry.Sleep(ctx, delay-time.Since(start))
}

// streamTarget returns the column that the run's present step has begun to stream into, or nil.
func (r *run) streamTarget() (s *ast.FlowStream) {
	if !r.isRound() && r.Step < len(r.of.Steps) && !r.Since.IsZero() {
		s, _ = streamOf(r.step())
	}
	return s
}

// rowGone reports whether no row matches the run's streamTarget. It ignores other errors, which the
// step's next attempt reports.
func (t *stream) rowGone(r *run) bool {
	id, err := t.identity(r)
	if err != nil {
		return false
	}
	w, err := t.newTextWriter(r, id, r.streamTarget())
	return err == nil && errors.Is(w.checkRow(r.ctx), errRowGone)
}
