package system_test

import (
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
	"github.com/kalamdb/kalamdb-go/tests/system/model"
)

// workloads lists all workloads.
var workloads = []harness.Workload{
	model.Workload,
}
