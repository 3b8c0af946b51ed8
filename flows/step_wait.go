package flows

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// waitForRow executes WAIT UNTIL SELECT.
func (t *stream) waitForRow(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	record, error,
) {
	out, err := t.sql(ctx, r, id, step.Until)
	if err != nil || len(out) > 0 {
		return out, err
	}
	var end time.Time
	if step.Timeout > 0 {
		if end = t.waitStart(r).Add(step.Timeout); !t.Now().Before(end) {
			return record{}, nil // it goes on all the same; STEP.name has no row
		}
	}
	return nil, t.nextPoll(r, end)
}

const maxPollGap = time.Minute

// nextPoll returns the wait until a step checks again, which grows with the step's age. It is over
// by end, unless that is zero.
func (t *stream) nextPoll(r *run, end time.Time) error {
	until := t.Now().Add(min(max(t.Now().Sub(t.waitStart(r))/4, time.Second), maxPollGap))
	if !end.IsZero() && end.Before(until) {
		until = end
	}
	return errWait{until}
}

// hurryRun is stream.hurry for a run of any flow.
func (sh *shard) hurryRun(id string) {
	flow := flowrun.FlowOf(id)
	if t := sh.streamIn(sh.id, flow); t != nil {
		t.hurry(id)
	}
}

// waitForTime executes WAIT UNTIL TIME. The time is computed once.
func (t *stream) waitForTime(ctx context.Context, r *run, id session.Identity, expression string) (
	record, error,
) {
	if r.Until.IsZero() {
		out, err := t.sql(ctx, r, id, "SELECT CAST(("+expression+") AS DATETIME(6)) AS until_time")
		if err != nil {
			return nil, err
		}
		at, err := out["until_time"].Value()
		if err != nil {
			return nil, err
		}
		if at.IsNull() {
			return nil, errStuck("the value of WAIT UNTIL TIME is NULL or not a time; check its " +
				"columns and time zones, or give it a default with COALESCE")
		}
		t.mu.Lock()
		r.Until = time.UnixMicro(at.Int()).UTC()
		t.mu.Unlock()
	}
	if t.Now().Before(r.Until) {
		return nil, errWait{r.Until}
	}
	return record{"time": flowrun.CellOf(value.NewTimestamp(r.Until))}, nil
}
