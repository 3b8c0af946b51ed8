// Package consistency is the workload of concurrent clients. While rows are flushed and compacted,
// it checks that:
//
//   - operations on single keys are linearizable;
//   - transfers keep the total in every read, and each acknowledged one happened once;
//   - counters were raised as often as was acknowledged, and stale reads keep their bound;
//   - one of the clients that insert the same unique key gets it;
//   - INSERT ... SELECT MAX(seq) + 1 leaves no duplicate and no gap, over HTTP and MySQL;
//   - an acknowledged schema change holds on all nodes, and loses no row;
//   - so does a write to a SHARED table, a REVOKE, and a dropped or replaced procedure;
//   - no write that relies on IS_MEMBER is committed after that member was removed;
//   - live queries that resume on other nodes report each change once, in order;
//   - in the end, all nodes return the same rows and find no damage.
//
// Each hook waits for the goroutines that it starts.
package consistency

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload runs all loads through all phases.
var Workload = harness.Workload{Name: "consistency", Settings: settings, Conflict: conflict,
	New: hooks}

func settings(s harness.Scenario) []string {
	return append(harness.FrequentFlushes(), "KALAMDB_MYSQL_ENABLED=true")
}

func conflict(s harness.Scenario) string {
	if s.Engine == "redis" {
		return "it flushes to the storage local"
	}
	return ""
}

const (
	retryPause = 50 * time.Millisecond
	burst      = 3 // operations that a client sends without a pause
)

// load is one way to use the database, with its rules.
type load interface {
	// setUp creates the tables.
	setUp(ctx context.Context) error
	// work runs until the run is over.
	work(ctx context.Context)
	// check judges the answers after the last fault.
	check(ctx context.Context) error
}

// run holds the state that the loads share.
type run struct {
	*harness.Env
	began time.Time
	loads []load
}

func hooks(env *harness.Env) harness.Hooks {
	r := &run{Env: env, began: time.Now()}
	r.loads = []load{newRegisters(r), newBank(r), newCounters(r), newFeed(r), newClaims(r),
		newShapes(r), newRights(r), &numbering{run: r}, &tiers{r}}
	if !env.Has(harness.Release) { // release 0.5 lacks IS_MEMBER
		r.loads = append(r.loads, newAssignments(r))
	}
	return harness.Hooks{SetUp: r.setUp, Work: r.work, Check: r.check}
}

func (r *run) setUp(ctx context.Context) error {
	_, err := r.Client("consistency", "").Ask(ctx, "CREATE NAMESPACE IF NOT EXISTS consistency")
	for _, l := range r.loads {
		if err == nil {
			err = l.setUp(ctx)
		}
	}
	return err
}

func (r *run) work(ctx context.Context) error {
	var wg sync.WaitGroup
	for _, l := range r.loads {
		wg.Go(func() { l.work(ctx) })
	}
	wg.Wait()
	return nil
}

func (r *run) check(ctx context.Context) error {
	for _, l := range r.loads {
		if err := l.check(ctx); err != nil {
			return err
		}
	}
	return errors.Join(r.checkAlike(ctx), r.checkTables(ctx), r.checkCounts())
}

// operations yields 0, 1, 2 and so on until the run is over, and at least two bursts. All clients
// with the same period begin their bursts together, so they conflict even under a light load.
func (r *run) operations(ctx context.Context, period time.Duration) func(func(int) bool) {
	return func(yield func(int) bool) {
		for n := 0; ctx.Err() == nil && (n < 2*burst || !r.Over(ctx)) && yield(n); n++ {
			if (n+1)%burst == 0 {
				_ = retry.Sleep(ctx, period-time.Since(r.began)%period)
			}
		}
	}
}

func (r *run) violation(rule, format string, args ...any) {
	r.Failf("consistency: "+rule, format, args...)
}

// unexpected reports an error that no fault explains.
func (r *run) unexpected(where string, err error) {
	if err != nil && !errors.Is(err, harness.ErrUnknown) {
		r.violation("errors", "%s: %v", where, err)
	}
}

func (r *run) count(kind string) { r.Count("consistency: "+kind, 1) }

func (r *run) counted(kind string) bool { return r.Count("consistency: "+kind, 0) > 0 }

// requiredCounts are the operations without which a run proves nothing.
var requiredCounts = []string{"registers", "bank", "bank reads", "counters", "stale reads", "feed",
	"claims", "schema changes", "current reads", "refused calls", "moves", "numbers", resumedEvents}

func (r *run) checkCounts() error {
	for _, kind := range requiredCounts {
		if !r.counted(kind) {
			return fmt.Errorf("the count of %q is 0", kind)
		}
	}
	return nil
}
