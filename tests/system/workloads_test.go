package system_test

import (
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/calls"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/coldtier"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/consistency"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/features"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/greedy"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/live"
	"github.com/kalamdb/kalamdb-go/tests/system/workloads/model"
)

// workloads lists all workloads.
var workloads = []harness.Workload{
	calls.Workload,
	coldtier.Workload,
	consistency.Workload,
	live.Workload,
	features.Workload,
	model.Workload,
	greedy.Workload,
}
