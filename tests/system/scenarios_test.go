package system_test

import (
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/greedy"
)

// scenarios are those that CI runs, the longest first.
var scenarios = []struct {
	nodes                     int
	engine, workloads, faults string
	exact                     bool
}{
	{nodes: 3, workloads: "consistency",
		faults: "kill partition pause failpoint full-disk one-way clock kill-all"},
	{nodes: 6, workloads: "model features", faults: "isolate split leave", exact: true},
	{nodes: 3, workloads: "model features", faults: "release release move-leader"},
	{nodes: 3, workloads: "consistency",
		faults: "forget one-link long-partition new-address one-port long-one-way overlap"},
	{nodes: 1, workloads: "model live", faults: "join replace"},
	{nodes: 3, workloads: "consistency", faults: "restart isolate pause-leader delay loss", exact: true},
	{nodes: 3, workloads: "consistency", faults: "failed-sync clock-step hung-sync lost-sync"},
	{nodes: 1, workloads: "consistency live", faults: "lost-sync clock-step failed-sync hung-sync clock-step"},
	{nodes: 3, workloads: "consistency", faults: "failpoint:split_cut"},
	{nodes: 1, workloads: "model live",
		faults: "failpoint:split_copying failpoint:split_paused failpoint:split_pruning"},
	{nodes: 1, workloads: "coldtier live",
		faults: "failpoint:segment_pending kill failpoint:segment_writing kill failpoint:segment_uploaded"},
	{nodes: 1, engine: "redis", workloads: "coldtier",
		faults: "kill-redis failpoint:segment_pending kill failpoint:segment_writing kill-redis failpoint:segment_uploaded"},
	{nodes: 1, workloads: "greedy", faults: "none"},
	{nodes: 1, workloads: "features", faults: "kill split restart", exact: true},
	{nodes: 1, workloads: "model", faults: "none kill none restart"},
	{nodes: 1, workloads: "model", faults: "none full-disk none none"},
	{nodes: 1, workloads: "model", faults: "none none kill none"},
	{nodes: 1, workloads: "model", faults: "none none none none"},
	{nodes: 1, workloads: "model", faults: "none none none none"},
	{nodes: 1, workloads: "calls", faults: "kill"},
}

func TestScenarios(t *testing.T) {
	r, seed := newRunner(t), testkit.Seed(t)
	statements := &coverage{unavailable: r.unavailable}
	r.Observe = statements.observe
	var wg sync.WaitGroup
	slots := make(chan struct{}, scenariosAtOnce(usualConcurrency))
	for i, s := range scenarios {
		if _, err := exec.LookPath("redis-server"); s.engine == "redis" && err != nil {
			t.Run("engine redis", func(t *testing.T) { t.Skip(err) })
			continue
		}
		if err := greedy.Unavailable(); s.workloads == "greedy" && err != nil {
			t.Run("workload greedy", func(t *testing.T) { t.Skip(err) })
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			r.run(t, harness.Scenario{Seed: seed + uint64(i), Nodes: s.nodes, Engine: s.engine, Brief: true,
				Workloads: list[string](s.workloads), Faults: list[harness.Fault](s.faults), MySQLExact: s.exact})
			<-slots
		})
	}
	wg.Wait()
	statements.check(t)
	if t.Failed() {
		return
	}
	r.requireFaults(t, slices.DeleteFunc(harness.Faults(), func(f harness.Fault) bool { return r.unavailable[f] != nil }))
	if r.counts["model: compared restores"] == 0 {
		t.Error("no restore was compared with the model")
	}
}
