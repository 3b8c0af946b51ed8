package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Run runs a scenario. An error means that it could not be run or cleaned up.
func Run(ctx context.Context, config Config, s Scenario) (*Report, error) {
	workloads, err := config.Select(s)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	settings := s.settings()
	for _, w := range workloads {
		if w.Settings != nil {
			settings = append(settings, w.Settings(s)...)
		}
		config.memoryLimit = cmp.Or(config.memoryLimit, w.MemoryLimit)
	}
	runCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	e, err := Start(runCtx, config, s, settings)
	e.abort = cancel
	if e.abortOn(runCtx, "start", err); err == nil {
		e.Logf("-- %v, settings %q", s, settings)
		for _, w := range workloads {
			e.workloads = append(e.workloads, running{w.Name, w.New(e)})
		}
		e.run(runCtx)
	}
	report := e.report()
	return report, errors.Join(e.Close(), ctx.Err())
}

// Select returns a scenario's workloads, or the reason why it can't run.
func (c Config) Select(s Scenario) (list []Workload, err error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if len(s.Workloads) == 0 {
		return nil, errors.New("a scenario needs a workload")
	}
	for _, name := range s.Workloads {
		i := slices.IndexFunc(c.Workloads, func(w Workload) bool { return w.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no workload %q; see tests/system/README.md", name)
		}
		w := c.Workloads[i]
		if w.Conflict != nil && w.Conflict(s) != "" {
			return nil, fmt.Errorf("workload %s can't run: %s", name, w.Conflict(s))
		}
		list = append(list, w)
	}
	return list, nil
}

// settings returns the environment of all servers, which workloads may override.
func (s Scenario) settings() []string {
	shards := 1 + s.Rand("shards").IntN(2)
	if s.IsCluster() {
		shards += 2
	}
	env := []string{
		fmt.Sprint("KALAMDB_STORAGE_SHARDS=", shards), "KALAMDB_JOBS_RUNNING=8",
		// Nodes report errors before Client.Timeout.
		"KALAMDB_CLUSTER_QUORUM_TIMEOUT=3s", "KALAMDB_CLUSTER_FORWARD_TIMEOUT=4s",
		"FAILPOINT_LOG=100", // a node that was down for seconds needs a snapshot
		"GOGC=400",          // saves processor time
	}
	if s.MySQLExact {
		env = append(env, "KALAMDB_MYSQL_EXACT=true")
	}
	if !s.Has(FullDisk) {
		env = append(env, "KALAMDB_STORAGE_RESERVE=0")
	}
	return env
}

// abortOn reports an error and ends the run, unless that has already happened.
func (e *Env) abortOn(ctx context.Context, kind string, err error) {
	if err != nil && ctx.Err() == nil {
		e.Failf(kind, "%v", err)
		e.abort()
	}
}

func (e *Env) run(ctx context.Context) {
	e.start(ctx, "set up", func(h Hooks) func(context.Context) error { return h.SetUp })()
	awaitWork := e.start(ctx, "work", func(h Hooks) func(context.Context) error { return h.Work })
	for n := range e.Faults {
		if ctx.Err() == nil && len(e.Failures()) == 0 {
			e.letWork(ctx, n)
			e.runPhase(ctx, n)
		}
	}
	e.letWork(ctx, len(e.Faults))
	close(e.stopping)
	awaitWork()
	if len(e.Failures()) == 0 {
		e.Logf("-- checks")
		e.start(ctx, "check", func(h Hooks) func(context.Context) error { return h.Check })()
		e.abortOn(ctx, "CHECK TABLE", e.checkTables(ctx))
	}
	if err := e.checkRunning(); err != nil {
		e.Failf("a server exited", "%v", err)
	}
	if len(e.Failures()) == 0 {
		e.start(ctx, "finish", func(h Hooks) func(context.Context) error { return h.Finish })()
	}
}

// letWork gives continuous workloads some time without a fault.
func (e *Env) letWork(ctx context.Context, phase int) {
	if slices.ContainsFunc(e.workloads, func(w running) bool { return w.Work != nil }) {
		_ = retry.Sleep(ctx, time.Duration(500+e.Rand("gap", phase).IntN(2000))*time.Millisecond)
	}
}

func (e *Env) runPhase(ctx context.Context, n int) {
	healed := make(chan struct{})
	phase := Phase{Number: n, Fault: e.Faults[n], Ready: func() {}, Healed: healed}
	var ready, done sync.WaitGroup
	for _, w := range e.workloads {
		if own := phase; w.During != nil {
			ready.Add(1)
			own.Ready = sync.OnceFunc(ready.Done)
			done.Go(func() {
				defer own.Ready()
				e.abortOn(ctx, w.name+": during a fault", w.During(ctx, &own))
			})
		}
	}
	ready.Wait()
	e.cause(ctx, n)
	close(healed)
	done.Wait()
	e.start(ctx, "after a fault", func(h Hooks) func(context.Context) error {
		if h.After == nil {
			return nil
		}
		return func(ctx context.Context) error { return h.After(ctx, &phase) }
	})()
}

// checkTables has the servers check the rows, indexes, segments and replicas of every table.
func (e *Env) checkTables(ctx context.Context) error {
	c := e.Client("check tables", "")
	c.Timeout = Patience
	tables, err := c.Rows(ctx, "SELECT namespace, name FROM system.tables "+
		"WHERE kind IN ('USER', 'SHARED')")
	for _, t := range tables {
		err = errors.Join(err, c.CheckTable(ctx, c.AnyNode(), "`"+t[0]+"`.`"+t[1]+"`"))
	}
	return err
}

// CheckTable runs CHECK TABLE on a node, and returns its first finding as an error.
func (c *Client) CheckTable(ctx context.Context, n *Node, table string) error {
	rows, err := c.RowsAt(ctx, n, "CHECK TABLE "+table)
	for _, row := range rows {
		if row[4] != "ok" {
			return fmt.Errorf("CHECK TABLE %s on node %d: %q", table, n.ID, row)
		}
	}
	return err
}
