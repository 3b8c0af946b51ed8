package flows

import "time"

// Each write of a step carries a depth: how many runs in a row led to it. That stops flows which
// trigger each other without end. A run that waits starts the count again. So does an HTTP call,
// but those rounds are counted too, since each may cost money:
//
//	depth = callDepth * rounds with a call + runs since the last call
const (
	mostDepth      = 16
	mostCallRounds = 100
	callDepth      = 1000
)

var errCircle = errStuck("the flow triggered itself, directly or through other flows, 16 times " +
	"in a row, or 100 times with HTTP calls; check its condition, or add a WAIT if that is intended")

// tooDeep reports whether an event of that depth must not start a run.
func tooDeep(depth int) bool {
	return depth%callDepth >= mostDepth || depth/callDepth >= mostCallRounds
}

// countCall notes that a run has made an HTTP call. REQUIRES: t.mu is held.
func (t *stream) countCall(r *run) {
	if depth := &r.Event.Depth; *depth%callDepth > 0 {
		*depth += callDepth - *depth%callDepth
	}
}

// countWait notes that a run waits until a time. RUN FLOW and tools don't count, or recursion
// would never end. An ordinary user's flow has to wait for a second, which bounds its rate.
// REQUIRES: the lock of the run's stream is held.
func (r *run) countWait(until time.Time) {
	step := r.step()
	if step.Run == nil && step.Generate == nil && r.Tool == nil &&
		(!r.of.Own || until.Sub(r.Since) >= time.Second) {
		r.Event.Depth = 0
	}
}
