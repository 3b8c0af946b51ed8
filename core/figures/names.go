package figures

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file gives each number its name, kind, unit and description. Its functions only
// label the values that they are given, so Reference can call them without a database.

// now returns a figure that goes up and down, and count one that only grows.
func now(name string, n int64, unit, help string) Figure {
	return Figure{Name: name, Value: n, Unit: unit, Help: help}
}

func count(name string, n int64, unit, help string) Figure {
	return Figure{Name: name, Value: n, Unit: unit, Help: help, Counter: true}
}

// labelled gives all figures of a list the same label.
func labelled(l Label, list ...Figure) []Figure {
	for i := range list {
		list[i].Label = l
	}
	return list
}

func process(goroutines, heap, upgradePending int64, up time.Duration) []Figure {
	return []Figure{
		now("goroutines", goroutines, "goroutines",
			"Goroutines that currently exist in the process."),
		now("heap_bytes", heap, "bytes",
			"Bytes allocated on the Go heap, including garbage that has not been collected yet."),
		now("uptime_seconds", int64(up/time.Second), "seconds",
			"Seconds since the database was opened."),
		now("upgrade_pending", upgradePending, "",
			"1 until CLUSTER UPGRADE has turned on this release's features, and then 0."),
	}
}

func memoryBudget(s memory.Stats) []Figure {
	return []Figure{
		now("memory_limit_bytes", s.Limit, "bytes",
			"Size of the memory budget, limits.memory; 0 if there is no limit."),
		now("memory_used_bytes", s.Used, "bytes",
			"Bytes of the memory budget that are in use."),
		now("memory_live_bytes", s.Live, "bytes",
			"Bytes of the memory budget that live queries use."),
		count("memory_refusals", s.Refusals, "refusals",
			"Times that memory was refused because the budget or a user's share was used up."),
	}
}

func statements(all, failed, conflicts int64) []Figure {
	return []Figure{
		count("statements", all, "statements",
			"Statements that finished on this node, including those that failed."),
		count("statements_failed", failed, "statements",
			"Statements that ended with an error."),
		count("statements_planned_again", conflicts, "statements",
			"Times a statement or transaction could not commit because its rows or its table had "+
				"changed since it was planned."),
	}
}

func statementErrors(code fault.Code, n int64) []Figure {
	return labelled(Label{"code", string(code)}, count("statement_errors", n, "statements",
		"Statements that ended with an error, by error code."))
}

func statementDuration(kind string, c histogram.Counts) Spread {
	return Spread{
		Name: "statement_duration", Labels: []Label{{"kind", kind}}, Counts: c,
		Help: "How long statements took, including those that failed, by kind of statement. " +
			"The kinds LIVE QUERY and PROCEDURE STEP don't count as statements in other metrics.",
	}
}

func commitDuration(c histogram.Counts) Spread {
	return Spread{
		Name: "commit_duration", Counts: c,
		Help: "How long statements and transactions waited for their writes to commit, " +
			"including replication in a cluster.",
	}
}

func plans(f plan.Figures) []Figure {
	return []Figure{
		count("plan_cache_hits", f.Hits, "statements",
			"Statements that ran with a plan from the plan cache."),
		count("plan_cache_misses", f.Misses, "statements",
			"Statements that had to be planned because the plan cache had no plan for them."),
		now("plan_cache_entries", f.Entries, "statements",
			"Statements currently in the plan cache."),
	}
}

func logins(failed, refused int64) []Figure {
	return []Figure{
		count("logins_failed", failed, "logins",
			"Logins that failed because of a wrong user name, password or API key."),
		count("logins_refused", refused, "logins",
			"Logins that were refused because the client was locked out after too many failures."),
	}
}

func liveQueries(open, queued int64) []Figure {
	return []Figure{
		now("live_queries", open, "subscriptions",
			"Live queries currently open on this node."),
		now("live_queued_bytes", queued, "bytes",
			"Bytes of messages waiting to be sent to live query subscribers and WebSocket "+
				"clients."),
	}
}

func stored(views, partitions int64) []Figure {
	return []Figure{
		now("open_views", views, "views",
			"States of the store that are held open: the current one, and each older one that is "+
				"still being read."),
		now("partitions", partitions, "partitions",
			"Partitions in this node's store."),
	}
}

func size(bytes int64) []Figure {
	return []Figure{
		now("size_bytes", bytes, "bytes",
			"Bytes that the store takes up on disk, or in memory if its storage engine keeps it "+
				"there."),
	}
}

func disk(free, total int64) []Figure {
	return []Figure{
		now("disk_free_bytes", free, "bytes",
			"Free bytes on the store's disk at the last check, not counting the reserve."),
		now("disk_size_bytes", total, "bytes",
			"Total size of the store's disk in bytes."),
	}
}

func storageEngine(w store.Work) []Figure {
	return []Figure{
		now("store_cache_bytes", w.CacheBytes, "bytes",
			"Bytes in the store's block cache."),
		count("store_cache_hits", w.CacheHits, "blocks",
			"Block reads that were served from the store's cache."),
		count("store_cache_misses", w.CacheMisses, "blocks",
			"Block reads that missed the store's cache."),
		now("store_memtable_bytes", w.MemTableBytes, "bytes",
			"Bytes allocated for memtables, which hold recent writes until the store moves them "+
				"to sorted files."),
		count("store_compactions", w.Compactions, "compactions",
			"Compactions that the store has run to merge its files."),
		now("store_compaction_debt_bytes", w.CompactionDebt, "bytes",
			"Estimated bytes that the store still has to compact to catch up with writes."),
		now("store_top_files", w.TopFiles, "files",
			"Files in the store's top level (L0), which reads search before all other files."),
	}
}

func commits(f replica.Figures) []Figure {
	return []Figure{
		count("commit_batches", f.Batches, "batches",
			"Batches written to the store, each with the commands that were committed together."),
		count("commit_commands", f.Commands, "commands",
			"Commands that the log has processed, counting a transaction across several shards "+
				"as one."),
		count("commit_syncs", f.Syncs, "syncs",
			"Times the log synced the store to disk."),
		now("commit_queue", f.Queued, "commands",
			"Commands currently waiting to join a batch."),
	}
}

func syncDuration(c histogram.Counts) Spread {
	return Spread{
		Name: "sync_duration", Counts: c, Help: "How long it took to sync committed writes to disk.",
	}
}

func shardLabel(id ident.ShardID) Label { return Label{"shard", strconv.Itoa(int(id))} }

func shard(id ident.ShardID, changes uint64) []Figure {
	return labelled(shardLabel(id), count("shard_changes", int64(changes), "batches",
		"Batches that changed rows of the shard on this node, counting an installed snapshot as "+
			"one."))
}

func shardReplica(id ident.ShardID, leads int64, g replica.GroupFigures) []Figure {
	return labelled(shardLabel(id),
		now("shard_leader", leads, "1 where this node leads",
			"1 if this node is the shard's leader, otherwise 0."),
		now("shard_entries_behind", int64(g.Behind), "entries",
			"Entries in this node's log of the shard that it has not applied yet."),
		now("shard_log_bytes", g.LogBytes, "bytes",
			"Bytes of log entries applied to the shard since its log was last truncated or the "+
				"node started."),
	)
}

func members(away int64, apart time.Duration, version int64) []Figure {
	return []Figure{
		now("cluster_nodes_away", away, "nodes",
			"Other nodes that are not responding to this node."),
		now("cluster_clock_offset", apart.Milliseconds(), "milliseconds",
			"Largest difference between this node's clock and another node's, in milliseconds."),
		now("cluster_command_version", version, "version",
			"Newest command format that the cluster has agreed to use, as far as this node "+
				"knows."),
	}
}

// replicas returns sums over shards, so that there are as many in a large cluster as in a
// small one. system.shards has each.
func replicas(t replica.Totals) []Figure {
	return []Figure{
		now("cluster_shards_held", int64(t.Held), "shards",
			"Shards that have a readable replica on this node."),
		now("cluster_shards_led", int64(t.Led), "shards",
			"Shards that this node leads."),
		now("cluster_shards_without_leader", int64(t.Leaderless), "shards",
			"Shards that have a replica on this node but no leader that it knows of."),
		now("cluster_entries_behind", int64(t.Behind), "entries",
			"Log entries that this node has received but not applied yet, summed over all "+
				"shards."),
		count("cluster_proposals", t.Proposals, "commands",
			"Commands that this node proposed to a shard's Raft group, whether or not they were "+
				"committed."),
		count("cluster_no_quorum", t.NoQuorum, "refusals",
			"Commands and reads that failed because they did not reach a majority of replicas in "+
				"time."),
		count("cluster_snapshots_sent", t.Sent, "snapshots",
			"Shard snapshots that this node sent to other nodes."),
		count("cluster_snapshots_installed", t.Installed, "snapshots",
			"Shard snapshots that this node received from other nodes and installed."),
	}
}

func forwards(s cluster.Sent) []Figure {
	return []Figure{
		count("cluster_forwards", s.Forwarded, "requests",
			"Attempts to forward a request to another node."),
		count("cluster_forwards_failed", s.Failed, "requests",
			"Attempts to forward a request that got neither a response nor a rejection from the "+
				"other node."),
	}
}

func coldTier(f cold.Figures, missing int64, all shardfiles.Status) []Figure {
	return []Figure{
		count("cold_files_written", f.Segments, "files",
			"Segments that this node wrote to the cold tier."),
		count("cold_rows_written", f.RowsWritten, "rows",
			"Rows that this node wrote to new segments."),
		count("cold_rows_swapped", f.RowsSwapped, "rows",
			"Rows whose entry in the store was switched to point to a newly written segment."),
		count("cold_files_deleted", f.FilesDeleted, "files",
			"Segment files that sweeps deleted because they were no longer in use."),
		count("cold_files_restored", f.FilesRestored, "files",
			"Files fetched from another node or a backup because they were missing or damaged here."),
		now("cold_files_missing", missing, "files",
			"Segments, uploads and exports that were missing or damaged on this node at the last "+
				"check."),
		now("cold_copies_missing", all.Missing(), "files",
			"The sum of cold_files_missing over all nodes that respond."),
		now("cold_files_lost", all.Lost(), "files",
			"Segments, uploads and exports of which no node has an intact copy."),
		now("cold_cache_bytes", f.CacheBytes, "bytes",
			"Bytes of memory used for cached cold rows and open segment files."),
		now("cold_files_open", f.OpenFiles, "files",
			"Segment files currently kept open for reading."),
		count("cold_files_opened", f.FilesOpened, "files",
			"Times a segment file was opened for reading."),
		count("cold_bytes_read", f.BytesRead, "bytes",
			"Bytes read from segment files by fetches and scans."),
		count("cold_rows_read", f.RowsRead, "rows",
			"Rows read from segment files by fetches and scans, including neighbours of the "+
				"requested rows."),
		count("cold_fetches", f.Fetches, "reads",
			"Fetches of cold rows by position, each from one segment."),
		count("cold_rows_fetched", f.RowsFetched, "rows",
			"Cold rows requested by fetches, including those found in the cache."),
		count("cold_rows_cached", f.RowsCached, "rows",
			"Cold rows that fetches found in the cache."),
		count("cold_scans", f.Scans, "reads",
			"Reads that switched from fetching cold rows to scanning segments."),
		count("cold_segments_read", f.SegmentsRead, "files",
			"Segments that scans read, counted once per scan."),
		count("cold_segments_pruned", f.SegmentsPruned, "files",
			"Segments that scans skipped because their keys were outside the requested range."),
		count("cold_groups_read", f.GroupsRead, "row groups",
			"Row groups that scans reached, including those that they then skipped."),
		count("cold_groups_pruned", f.GroupsPruned, "row groups",
			"Row groups that scans skipped because their statistics ruled out a match."),
		count("cold_rows_scanned", f.RowsScanned, "rows",
			"Rows that scans read from segments, whether or not they matched."),
	}
}

func oneStorage(f storage.Figures) []Figure {
	list := []Figure{
		count("storage_reads", f.Reads, "calls",
			"Calls to open, read or list files in the storage, including those that failed."),
		count("storage_writes", f.Writes, "calls",
			"Calls to write or delete files in the storage, including those that failed."),
		count("storage_bytes_read", f.BytesRead, "bytes",
			"Bytes read from the storage."),
		count("storage_bytes_written", f.BytesWritten, "bytes",
			"Bytes written to the storage."),
		count("storage_errors", f.Errors, "calls",
			"Calls that failed because the storage was unavailable, full or in use by another "+
				"database."),
		count("storage_retries", f.Retries, "requests",
			"Requests to the storage that were sent again after a failure."),
	}
	for i := range list {
		list[i].Storage = string(f.Storage)
	}
	return list
}

func failingStorages(n int64) []Figure {
	return []Figure{
		now("storages_failing", n, "storages",
			"Storages that are currently failing."),
	}
}

func jobs(f job.Figures) []Figure {
	return []Figure{
		now("jobs_queued", f.Queued, "jobs",
			"Jobs currently queued or waiting for another attempt."),
		now("jobs_running", f.Running, "jobs",
			"Jobs currently running."),
		count("jobs_completed", f.Completed, "jobs",
			"Jobs that finished successfully."),
		count("jobs_failed", f.Failed, "jobs",
			"Jobs that failed and will not be retried."),
		count("jobs_cancelled", f.Cancelled, "jobs",
			"Jobs that were cancelled before they finished."),
		count("jobs_skipped", f.Skipped, "jobs",
			"Jobs that were skipped because there was nothing to do."),
		count("jobs_retried", f.Retries, "jobs",
			"Times a job was scheduled for another attempt after an error."),
	}
}
