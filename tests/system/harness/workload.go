package harness

import (
	"context"
	"sync"
)

// Workload is one way to use the database, with the rules that its answers must obey. Workloads
// share the servers, so each has its own namespaces, users and groups.
type Workload struct {
	Name string
	// Settings returns environment variables for all servers. It may be nil.
	Settings func(Scenario) []string
	// MemoryLimit is the memory of each server in bytes (ulimit -d), or 0 for no limit.
	MemoryLimit int64
	// Conflict returns the reason why the workload can't judge a scenario, or "". It may be nil.
	Conflict func(Scenario) string
	// New returns the hooks of one run.
	New func(*Env) Hooks
}

// Hooks are the parts of a workload, in the order of their calls. Any of them may be nil. The same
// hook of all workloads runs concurrently. An error is a failure and ends the run; to report a
// failure and continue, call Env.Failf.
type Hooks struct {
	SetUp func(context.Context) error
	// Work runs through all phases, until Env.Over.
	Work func(context.Context) error
	// During runs beside each fault, which waits until the hook has called Phase.Ready or returned.
	During func(context.Context, *Phase) error
	// Recover runs after a fault is healed, while Env.Calm still blocks.
	Recover func(context.Context) error
	// After runs between the phases. Other workloads' Work continues meanwhile.
	After func(context.Context, *Phase) error
	// Check runs when all work has ended.
	Check func(context.Context) error
	// Finish runs last, and may replace the servers. Only one workload of a run may have it.
	Finish func(context.Context) error
}

// Phase is one fault with the work around it.
type Phase struct {
	Number int // from 0
	Fault  Fault
	// Ready lets the fault begin. It may be called more than once.
	Ready func()
	// Healed is closed when the fault is over.
	Healed <-chan struct{}
}

// running is a workload in a run.
type running struct {
	name string
	Hooks
}

// start calls one hook of every workload, and returns a function that waits for them.
func (e *Env) start(
	ctx context.Context, stage string, hook func(Hooks) func(context.Context) error,
) (wait func()) {
	var wg sync.WaitGroup
	for _, w := range e.workloads {
		if f := hook(w.Hooks); f != nil && ctx.Err() == nil {
			wg.Go(func() { e.abortOn(ctx, w.name+": "+stage, f(ctx)) })
		}
	}
	return wg.Wait
}
