package main

// cost is what one thing takes. Where figure is set it names the row of
// docs/benchmarks.md that says so; source tells how else it was found, or that it is
// assumed.
type cost struct {
	what   string
	value  float64
	unit   string
	figure string
	source string
}

const (
	three   = "three processes, 12 groups"
	assumed = "assumed"
)

// Measured costs. docs/scale.md explains "three processes".
var (
	idleNode = cost{"memory of an idle node with 12 groups, including the binary", 101, "MB", "",
		three + ": 93 to 117 MB"}
	busyNode = cost{"memory of a node after 36,000 requests", 385, "MB", "",
		"three processes, 102 groups"}
	groupMemory = cost{"memory per additional group", 0.82, "MB", "",
		"three processes: 271 MB with 302 groups, 33 MB with 12, excluding the binary"}
	groupCPU = cost{"idle CPU per additional group of three replicas, per node", 280, "µs/s", "",
		"three processes: 9.6 % of a core with 302 groups, 1.6 % with 12"}
	messageCPU = cost{"CPU to send or answer an unbatched heartbeat", 100, "µs", "",
		three + ", idle: 1.6 % of a core for 160 per second"}
	messageBytes = cost{"size of an unbatched heartbeat or its reply", 148, "B", "",
		three + ", idle: 71 KB/s for 480 per second"}
	peerSockets = cost{"sockets between two nodes, for the log and requests in both directions", 10,
		"", "", three + ": 20 to 22 for two peers"}
	nodeFiles = cost{"other open files per node", 27, "", "", three + "; 25 with 302 groups"}

	writeCPU = cost{"CPU per write, total for three nodes", 2560, "µs", "",
		three + ", 3 clients, so no batching; 709 with 48 clients"}
	writeBytes = cost{"total traffic between nodes per 200-byte write", 2981, "B", "",
		three + ", 3 clients; 1,821 with 48 clients"}
	writeDisk = cost{"bytes written to disk per write and node, log and store", 2500, "B", "",
		three + ", 48 clients: (9,320 - 1,821) / 3, including compaction of both"}
	rowDisk = cost{"disk space per 200-byte hot row with its history, before compaction", 1067, "B",
		"", "three processes, 102 groups: a 17 MB store after 16,000 rows"}
	readCPU = cost{"CPU per read by key with ReadIndex, total for three nodes", 521, "µs", "",
		"three processes, 102 groups, 48 clients; 328 with 12 groups"}
	readBytes = cost{"total traffic between nodes per read by key", 971, "B", "",
		"as above; 752 with 12 groups"}
	actBytes = cost{"audit entry for acting as another user, sent and stored, uncompressed", 93, "B",
		"", "`go test ./core/audit -run '^$' -bench Log/10`: 10 per second per shard from each node"}
	actCPU = cost{"CPU per audit entry, per node", 9, "µs", "", "three processes: a third of the " +
		"difference between reads for 20,000 users (548 µs) and for 200 users (521 µs)"}
	account = cost{"CPU per CREATE USER with a password, on the node that runs it", 35, "ms", "",
		"three processes: 60 in a row"}
	sync = cost{"fdatasync of 4,000 bytes in a zero-filled file", 0.136, "ms",
		"", "the slowest of 90 to 136 µs"}
	subscriber = cost{"memory per subscriber, including its socket", 11.392, "KB",
		"memory_per_idle_subscriber", ""}
	notifyCPU = cost{"CPU to notify a subscriber (notify minus insert, 16 clients)", 125, "µs",
		"notify_cpu_server", ""}
	resumes   = cost{"resume rate when 10,000 clients resume at once", 2999, "/s", "resume_all", ""}
	resumeCPU = cost{"CPU per resume", 480, "µs", "resume_all_cpu_server", ""}
	userRAM   = cost{"memory per idle user with one row", 190, "B", "1,000,000 users with a row each",
		"294 MB minus 104 MB; 45 at startup"}
	coldRow   = cost{"size of a cold row in its file", 37.3, "B", "size of a cold row", ""}
	smallFile = cost{"time to write a file of 1,000 rows", 2.2, "ms", "a file of 1,000 rows", ""}
	logDisk   = cost{"Raft log size per write and node", 1072, "B", "",
		"three processes, 102 groups: 17.2 MB after 16,000 writes"}
	snapshot = cost{"rows sent and installed from a shard's snapshot", 110_000, "/s",
		"110,000 rows a second", ""}
	catchUp = cost{"rows applied by a node that catches up from the log", 31_000, "/s",
		"31,000 rows a second", ""}
	failover = cost{"longest failover of a shard", 2.9, "s", "",
		"`go test ./core/raft -run '^$' -bench RaftFailover`"}
)

// Assumed costs.
var (
	keyDisk = cost{"local disk space per cold row", 60, "B", "",
		assumed + `; cold-tier.md says "some tens of bytes"`}
	accountDisk = cost{"size of an account in the system group", 300, "B", "", assumed}
	forwardCPU  = cost{"CPU to forward a request, total for both nodes", 200, "µs", "", assumed}
	forwardSize = cost{"size of a forwarded request and its reply", 1500, "B", "", assumed}
	keyWalk     = cost{"keys scanned to find rows that are due for a flush", 1e6, "/s", "", assumed}
	putTime     = cost{"time per PUT to the object store", 50, "ms", "", assumed}
	putPrice    = cost{"price of 1,000,000 PUTs", 5, "USD", "", assumed + ", from a list price"}
	storePrice  = cost{"price of storing 1 TB for a month", 23, "USD", "",
		assumed + ", from a list price"}
)

var costs = []cost{
	idleNode, busyNode, groupMemory, groupCPU, messageCPU, messageBytes, peerSockets, nodeFiles,
	writeCPU, writeBytes, writeDisk, rowDisk, readCPU, readBytes, actBytes, actCPU, account, sync,
	subscriber, notifyCPU, resumes, resumeCPU, userRAM, coldRow, smallFile, logDisk,
	snapshot, catchUp, failover,
	keyDisk, accountDisk, forwardCPU, forwardSize, keyWalk, putTime, putPrice, storePrice,
}

// machine is a node, assumed.
type machine struct {
	cores, memory, disk, diskRate, network, files float64 // network each direction, bytes a second
}

var node = machine{cores: 16, memory: 64e9, disk: 2e12, diskRate: 500e6, network: 1.25e9,
	files: 65536}
