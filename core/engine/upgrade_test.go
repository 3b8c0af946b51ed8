package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// testClusterRollingUpgrade has the nodes of a cluster get a newer release one after
// another, one of them the old one again, and then what is new be used. Its CHECK TABLE
// needs a command that the old release does not read.
func testClusterRollingUpgrade(t *testing.T) {
	const old = command.First
	ns := newNodes(t, 3)
	reads := map[ident.NodeID]command.Version{1: old, 2: old, 3: old}
	ns.adjust = func(id ident.NodeID, o *engine.Options) { o.Cluster.Reads = reads[id] }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.must(1, root, "CREATE NAMESPACE app; CREATE SHARED TABLE app.t (id INT PRIMARY KEY, n INT)")
	ns.must(1, root, "INSERT INTO app.t VALUES (1, 1)")
	asAlice := service
	asAlice.As = "alice"
	ns.must(1, asAlice, "SELECT 1")
	acts := func(want string) {
		t.Helper()
		for id := range ns.open {
			ns.until(id, root, "SELECT SUM(count) FROM system.audit_log WHERE acting_for = 'alice'", want)
		}
	}
	acts("[1 ]")
	become := func(id ident.NodeID, v command.Version) {
		t.Helper()
		ns.stop(id)
		if _, apart := storedAudits(t, ns.dirs[id], ns.shards); apart > 0 {
			t.Errorf("%d entries of the audit log are where the old release does not look", apart)
		}
		reads[id] = v
		if ns.start(id, ns.list, false); t.Failed() {
			t.FailNow()
		}
		ns.must(id, root, "UPDATE app.t SET n = n + 1")
	}
	barrier := func(want string) {
		t.Helper()
		for id := range ns.open {
			ns.until(id, root, "SELECT value FROM system.stats WHERE name = 'cluster_command_version'",
				"["+want+" ]")
		}
	}
	compared := func() string {
		t.Helper()
		return ns.must(1, root, "CHECK TABLE app.t")
	}
	become(1, command.MaxVersion())
	become(2, command.MaxVersion())
	become(2, old)
	testkit.Eventually(t, "replicas are not compared in the middle of an upgrade",
		func() bool { return strings.Contains(compared(), "run CLUSTER UPGRADE") })
	become(2, command.MaxVersion())
	ns.must(1, root, "CLUSTER UPGRADE")
	barrier(fmt.Sprint(old)) // node 3 reads no more
	become(3, command.MaxVersion())
	ns.stop(2)
	ns.until(1, root, "SELECT node FROM system.nodes WHERE NOT answers", "[2 ]")
	if _, err := ns.ask(1, root, "CLUSTER UPGRADE"); !fault.Is(err, fault.ForwardFailed) {
		t.Errorf("an upgrade while a node is away: %v", err)
	}
	ns.start(2, ns.list, false)
	ns.must(1, root, "CLUSTER UPGRADE")
	barrier(fmt.Sprint(command.MaxVersion()))
	testkit.Eventually(t, "replicas are compared after an upgrade", func() bool {
		got := compared()
		return strings.Contains(got, "replicas") && strings.Count(got, " ok ") == strings.Count(got, "shared.app.t")
	})
	ns.must(2, asAlice, "SELECT 1")
	acts("[2 ]")
	own := string(catalog.KeptAudit.Table().Partition(keyspace.ShardOf("alice", ns.shards)))
	testkit.Eventually(t, "the audit log of alice's shard is compared", func() bool {
		got := ns.must(1, root, "CHECK TABLE system.audit_log")
		return strings.Contains(got, own+" ") && !strings.Contains(got, string(fault.Corruption))
	})
	ns.stop(3)
	if _, apart := storedAudits(t, ns.dirs[3], ns.shards); apart != 1 {
		t.Errorf("after the upgrade %d entries are with their user, not 1", apart)
	}
	reads[3] = old
	err := ns.tryStart(3, ns.list, false)
	if err == nil || !strings.Contains(err.Error(), "upgrade it") {
		t.Errorf("the old release starts again: %v", err)
	}
}

func testClusterNewFeaturesWaitForUpgrade(t *testing.T) {
	const firstRelease command.Version = 7
	ns := newNodes(t, 1)
	reads := firstRelease
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.Cluster.Reads = reads }
	ns.start(1, ns.list, false)
	ns.until(1, root, "SELECT value FROM system.stats WHERE name = 'cluster_command_version'", "[7 ]")
	ns.until(1, root, "SELECT state FROM system.nodes", "[member ]")
	ns.stop(1)
	reads = command.MaxVersion()
	ns.start(1, ns.list, false)
	ns.must(1, root, "CREATE NAMESPACE app")
	ns.must(1, root, "CREATE USER 'bob' WITH PASSWORD 'a password' ROLE user")
	ns.must(1, root, "CREATE TABLE app.t (id INT PRIMARY KEY, who TEXT, at DATETIME(6), CHECK (who <> '~'))")
	features := []string{
		"CREATE TABLE app.a (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')",
		"CREATE TABLE app.b (id INT PRIMARY KEY, photo FILE)",
		"CREATE TABLE app.c (id INT PRIMARY KEY, at DATETIME(3))",
		"CREATE TABLE app.d (id INT PRIMARY KEY, at DATETIME ON UPDATE CURRENT_TIMESTAMP)",
		"CREATE TABLE app.e (id INT PRIMARY KEY, CHECK (id & ~7 = 0))",
		"ALTER TABLE app.t SET (AUTHOR = 'who')",
		"ALTER TABLE app.t ADD COLUMN photo FILE",
		"CREATE USER 'worker' WITH API KEY ROLE service",
		"CREATE USER 'metrics' WITH PASSWORD 'a password' ROLE monitor",
		"ALTER USER 'bob' SET API KEY",
		"ALTER USER 'bob' SET ROLE monitor",
		"CREATE TABLE app.p (id INT PRIMARY KEY) WITH (READERS = 'users')",
		"ALTER TABLE app.t SET (READERS = 'users')",
		"SELECT * FROM app.*.t",
		"DELETE FROM app.*.t",
	}
	for _, sql := range append([]string{
		"CREATE TOPIC app.feed",
		"CREATE PROCEDURE app.p() DO (SELECT 1)",
		"CREATE FLOW app.f ON INSERT OF app.t DO (DELETE FROM app.t WHERE id = 0)",
		"RESTORE DATABASE FROM STORAGE local",
	}, features...) {
		_, err := ns.ask(1, root, sql)
		if !fault.Is(err, fault.Unsupported) || !strings.Contains(err.Error(), "CLUSTER UPGRADE") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	ns.must(1, root, "CLUSTER UPGRADE")
	for _, sql := range features {
		ns.must(1, root, sql)
	}
}

func testClusterNewClusterNeedsNoUpgrade(t *testing.T) {
	ns := newNodes(t, 1)
	ns.start(1, ns.list, false)
	ns.must(1, root, "CREATE NAMESPACE app; "+
		"CREATE TABLE app.a (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')")
}

// testClusterReady asks a node whether it can serve, with and without a majority.
func testClusterReady(t *testing.T) {
	ns := newNodes(t, 3)
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.Cluster.QuorumTimeout = 3 * time.Second }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	testkit.Eventually(t, "a node with a majority is ready", func() bool {
		return ns.engine(3).CaughtUp(t.Context()) // once all shards have elected a leader
	})
	ns.stop(1)
	ns.stop(2)
	testkit.Eventually(t, "a node without a majority is not ready", func() bool {
		return !ns.engine(3).CaughtUp(t.Context())
	})
}
