// Package coldtier is the workload that checks that no row is lost while rows move to the cold
// tier. During each fault, it writes the rows of several users and of a shared table, flushes and
// compacts them, and drops a user. After the fault, it compares every read path with the
// acknowledged writes, and the files on all nodes with the manifest.
//
// Each hook waits for the goroutines that it starts.
package coldtier

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// Workload runs one round of writes and checks in each phase.
var Workload = harness.Workload{Name: "coldtier", Settings: settings, New: hooks}

const (
	users        = 8
	keysPerRealm = 60

	// A client's number of steps before a fault may begin, and its longest pause after that.
	writerSteps, writerPause = 20, 200 * time.Millisecond
	moverSteps, moverPause   = 2, 400 * time.Millisecond
	leaverSteps, leaverPause = 0, time.Second
)

func settings(s harness.Scenario) []string {
	env := harness.FrequentFlushes()
	// Other workloads may need more history.
	if len(s.Workloads) == 1 || s.Has(harness.At(failpoint.RetainPurged)) {
		env = append(env, fmt.Sprint("KALAMDB_LIVE_HISTORY_RETENTION=", harness.ClockJump/2))
	}
	return env
}

// run holds the expected rows of one run.
type run struct {
	*harness.Env
	root    *harness.Client // for the hooks' own goroutine
	realms  []*realm
	archive string // the folder of the storage, if that is not local
}

func hooks(env *harness.Env) harness.Hooks {
	r := &run{Env: env, root: env.Client("coldtier", "")}
	r.root.Timeout = harness.Patience
	return harness.Hooks{SetUp: r.setUp, During: r.load, After: r.check, Check: r.checkCounts}
}

func (r *run) fault(format string, args ...any) { r.Failf("coldtier: wrong rows", format, args...) }

func (r *run) tally(name string, n int) int { return r.Count("coldtier: "+name, n) }

func (r *run) setUp(ctx context.Context) error {
	statements, storage := []string{"CREATE NAMESPACE IF NOT EXISTS " + namespace}, "local"
	if r.Engine == "redis" { // which allows no files in local
		storage, r.archive = namespace, filepath.Join(r.Dir, namespace)
		statements = append(statements,
			"CREATE STORAGE "+storage+" TYPE filesystem WITH (uri = '"+r.archive+"')")
	}
	definition := columns + " WITH (DELETED_RETENTION = '1s', STORAGE = '" + storage + "')"
	for _, sql := range append(statements, "CREATE USER TABLE "+userTable+definition,
		"CREATE SHARED TABLE "+sharedTable+definition) {
		if _, err := r.root.Rows(ctx, sql); err != nil {
			return err
		}
	}
	r.addRealms()
	return nil
}

// load runs the writers, the movers and the leaver until the phase's fault is healed.
func (r *run) load(ctx context.Context, p *harness.Phase) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var ready, done sync.WaitGroup
	start := func(c *harness.Client, least int, pause time.Duration, step func() error) {
		ready.Add(1)
		done.Go(func() {
			var err error
			for n := 0; n < least && err == nil; n++ {
				err = step()
			}
			for ready.Done(); err == nil; err = step() {
				select {
				case <-p.Healed:
					return
				case <-time.After(time.Duration(c.Rand.Int64N(int64(pause)))):
				}
			}
			cancel(fmt.Errorf("%s: %w", c.Name, err))
		})
	}
	for _, m := range r.realms {
		if m.table == userTable {
			m.client.Authorization = r.Bearer(m.name, "user")
		}
		start(m.client, writerSteps, writerPause, func() error { return r.use(ctx, m) })
	}
	for i, statements := range movers {
		c := r.Client(fmt.Sprintf("mover %d.%d", p.Number, i), "")
		start(c, moverSteps, moverPause, func() error { return r.move(ctx, c, statements) })
	}
	c := r.Client(fmt.Sprint("leaver ", p.Number), "")
	start(c, leaverSteps, leaverPause, func() error { return r.leave(ctx, c) })
	ready.Wait()
	_ = retry.Sleep(ctx, time.Duration(r.root.Rand.Int64N(int64(leaverPause))))
	p.Ready()
	done.Wait()
	return context.Cause(ctx)
}

// checkCounts fails if the run has proved nothing.
func (r *run) checkCounts(context.Context) error {
	for _, name := range []string{"writes", "reads while rows move", "cold rows checked"} {
		if r.tally(name, 0) == 0 {
			return fmt.Errorf("the count of %q is 0", name)
		}
	}
	return nil
}
