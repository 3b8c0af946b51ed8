package system_test

import (
	"github.com/kalamdb/kalamdb-go/tests/system/consistency"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/live"
	"github.com/kalamdb/kalamdb-go/tests/system/model"
)

// workloads lists all workloads.
var workloads = []harness.Workload{
	consistency.Workload,
	live.Workload,
	model.Workload,
}
