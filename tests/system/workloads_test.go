package system_test

import (
	"github.com/kalamdb/kalamdb-go/tests/system/coldtier"
	"github.com/kalamdb/kalamdb-go/tests/system/consistency"
	"github.com/kalamdb/kalamdb-go/tests/system/features"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/live"
	"github.com/kalamdb/kalamdb-go/tests/system/model"
)

// workloads lists all workloads.
var workloads = []harness.Workload{
	coldtier.Workload,
	consistency.Workload,
	live.Workload,
	features.Workload,
	model.Workload,
}
