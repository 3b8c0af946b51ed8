package engine_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// Tables are flushed at 3 in the night of Berlin, and system.schedules tells of it.
func TestEngine_FlushesAtSetTimes(t *testing.T) {
	t.Parallel()
	nightly, err := schedule.Parse("0 3 * * * Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now, move := enginetest.Clock(time.Date(2026, 7, 1, 0, 30, 0, 0, time.UTC))
	b := open(t, t.TempDir(), engine.Options{
		RootPassword: "a password", FlushCheck: 10 * time.Millisecond, Now: now,
		Flush: flush.Policy{MinRows: 1, Interval: time.Minute, Times: nightly},
	})
	b.Chat()
	b.Fill(alice, 0, 3)
	const shown = "SELECT schedule, time_zone, runs_on, node, last_run, next_run, last_error " +
		"FROM system.schedules WHERE name = 'flush at set times'"
	b.Want(root, "0 3 * * * Europe/Berlin leader of the system tables 1  2026-07-01T01:00:00Z ",
		shown)
	move(31 * time.Minute)
	testkit.Eventually(t, "the flush", func() bool {
		return b.Rows(root, "SELECT rows FROM system.manifest WHERE status = 'there'") == "3"
	})
	b.Want(root, "0 3 * * * Europe/Berlin leader of the system tables 1 2026-07-01T01:01:00Z "+
		"2026-07-02T01:00:00Z ", shown)
	b.Want(root, "1", "SELECT COUNT(*) FROM system.jobs WHERE kind = 'flush'")
}

// Every node tells what the leader of the system tables does.
func testClusterSchedules(t *testing.T, ns *nodes) {
	for _, n := range ns.list {
		ns.until(n.ID, root, "SELECT COUNT(*) FROM system.schedules s, system.shards h "+
			"WHERE s.name = 'flush and compact' AND h.shard = 0 AND s.node = h.leader "+
			"AND s.last_run IS NOT NULL", "[1 ]")
	}
}

const sweepFlow = "SELECT name, source, status FROM system.flows WHERE name LIKE 'system.sweep%'"

// Maintenance tasks are listed as flows even without the flows module. Changes to them survive a
// restart.
func TestEngine_MaintenanceAsFlows(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Want(root, "system.sweep_storages schedule @every 24h active", sweepFlow)
	b.Run(root, "ALTER FLOW system.sweep_storages SET (schedule = '0 4 * * *')")
	b.Run(root, "RUN FLOW system.sweep_storages")
	// A longer wait would also accept the periodic fallback.
	testkit.Within(t, time.Minute, "the sweep", func() bool {
		return b.Rows(root, "SELECT COUNT(*) FROM system.jobs WHERE kind = 'sweep'") == "1"
	})
	b.Close()
	b = open(t, dir, engine.Options{RootPassword: "a password"})
	b.Want(root, "system.sweep_storages schedule 0 4 * * * active", sweepFlow)
}

// A change to a maintenance task applies to all nodes.
func testClusterMaintenanceAsFlows(t *testing.T) {
	ns := startNodes(t, 3)
	ns.must(2, root, "ALTER FLOW system.sweep_storages SET (schedule = '0 4 * * *')")
	ns.must(3, root, "ALTER FLOW system.sweep_storages PAUSE")
	for _, n := range ns.list {
		ns.until(n.ID, root, sweepFlow, "[system.sweep_storages schedule 0 4 * * * paused ]")
	}
	ns.must(1, root, "RUN FLOW system.compare_replicas")
	ns.until(1, root, "SELECT status, message LIKE '%match on all nodes' FROM system.jobs "+
		"WHERE kind = 'compare'", "[completed true ]")
	ns.stop(3) // which is told once
	const down = "SELECT object, outcome FROM system.actions WHERE action = 'node change'"
	ns.until(1, root, down, "[node 3 down ]")
	ns.until(2, root, down, "[node 3 down ]")
}
