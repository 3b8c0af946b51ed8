package main

// cost is what one thing takes. Where figure is set it names the row of
// docs/reference/benchmarks.md that says so; source tells how else it was found, or that it is
// assumed.
type cost struct {
	what   string
	value  float64
	unit   string
	figure string
	source string
}

// Costs other than processor time for requests, which measured.json has.
var (
	busyNode    = cost{"memory of a busy node", 385, "MB", "", three}
	groupMemory = cost{"memory per replica", 0.82, "MB", "", three}
	writeBytes  = cost{"traffic between nodes per write, unbatched", 2981, "B", "", three}
	rowDisk     = cost{"disk space per hot row with its history", 1067, "B", "", three}
	actBytes    = cost{"audit entry for acting as a user", 93, "B", "",
		"`go test ./core/audit -run '^$' -bench Log/10`"}
	sync       = cost{"fdatasync of 4,000 bytes", 0.136, "ms", "", "the slowest on the test machine"}
	subscriber = cost{"memory per subscriber", 11.392, "KB", "memory_per_idle_subscriber", ""}
	userRAM    = cost{"memory per idle user", 190, "B", "1,000,000 users with a row each", ""}
	resumes    = cost{"resumed live queries", 2999, "/s", "resume_all", ""}
	snapshot   = cost{"rows copied with a shard", 110_000, "/s", "110,000 rows a second", ""}
	failover   = cost{"longest failover of a shard", 2.9, "s", "",
		"`go test ./core/raft -run '^$' -bench RaftFailover`"}
	keyDisk = cost{"local disk space per cold row", 60, "B", "", "assumed"}
)

const three = "three nodes on one machine"

var otherCosts = []cost{
	busyNode, groupMemory, writeBytes, rowDisk, actBytes, sync, subscriber, userRAM, resumes,
	snapshot, failover, keyDisk,
}

// machine is a node, assumed.
type machine struct {
	cores, memory, disk, network float64 // network each direction, bytes a second
}

var node = machine{cores: 16, memory: 64e9, disk: 2e12, network: 1.25e9}
