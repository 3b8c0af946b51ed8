package system_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// scenarios are those that CI runs, the longest first.
var scenarios = []struct {
	nodes                     int
	engine, workloads, faults string
}{
	{nodes: 3, workloads: "model", faults: "kill partition"},
	{nodes: 1, workloads: "model", faults: "none kill none restart"},
}

func TestScenarios(t *testing.T) {
	r, seed := newRunner(t), testkit.Seed(t)
	for i, s := range scenarios {
		r.run(t, harness.Scenario{Seed: seed + uint64(i), Nodes: s.nodes, Engine: s.engine,
			Workloads: list[string](s.workloads), Faults: list[harness.Fault](s.faults)})
	}
}
