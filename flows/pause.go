package flows

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// errPaused ends an attempt between two steps. It does not count as a failure.
var errPaused = errors.New("the flow is paused")

// checkPaused returns errPaused if a run must not begin its next step. The run is stored first,
// since the pause may outlast the request ids that keep finished steps from being repeated. It
// stays in its lane, and waits in takePlace.
func (t *stream) checkPaused(r *run) error {
	if f := t.flow(t.flowID); f == nil || !f.Paused {
		return nil
	}
	if err := t.record(r); err != nil {
		return err
	}
	t.setState(r, flowrun.Queued, false)
	return errPaused
}
