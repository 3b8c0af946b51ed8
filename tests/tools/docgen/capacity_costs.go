package main

import "github.com/kalamdb/kalamdb-go/tests/bench/results"

// cost is the amount of a resource that one thing takes, and the source of that figure.
type cost struct {
	what   string
	value  float64
	unit   string
	source string
}

// Costs that no data file has. When you measure one again, update the year in its source.
var (
	busyNode    = cost{"memory of a busy node", 385, "MB", threeNodes}
	groupMemory = cost{"memory per replica", 0.82, "MB", threeNodes}
	writeBytes  = cost{"traffic between nodes per write, unbatched", 2981, "B", threeNodes}
	rowDisk     = cost{"disk per hot row with its history", 1067, "B", threeNodes}
	snapshot    = cost{"copying a shard", 110_000, "rows/s", threeNodes}
	failover    = cost{"a shard's longest failover", 2.9, "s",
		"`BenchmarkRaftFailover` in `core/raft`, in 2026"}
	actBytes = cost{"audit entry for acting as a user", 93, "B",
		"`BenchmarkLog/10` in `core/audit`, in 2026"}
	sync = cost{"slowest fdatasync of 4,000 bytes", 0.136, "ms",
		"the test machine, in 2026"}
	keyDisk = cost{"local disk per cold row", 187, "B",
		"[team chat](../reference/benchmarks.md#years-of-history), with both of its indexes"}
)

const threeNodes = "three nodes on one machine, in 2026"

// allCosts returns the costs other than processor time for requests.
func allCosts(bench results.Summary) []cost {
	const source = "[benchmarks](../reference/benchmarks.md)"
	return []cost{
		{"memory per subscriber", bench.SubscriberBytes / 1e3, "KB", source},
		{"memory per user, including caches", bench.UserBytes, "B", source},
		{"resuming", bench.ResumesPerSecond, "queries/s", source},
		busyNode, groupMemory, writeBytes, rowDisk, snapshot, failover, actBytes, sync, keyDisk,
	}
}

// machine is a node, assumed.
type machine struct {
	cores, memory, disk, network float64 // network each direction, bytes a second
}

var node = machine{cores: 16, memory: 64e9, disk: 2e12, network: 1.25e9}
