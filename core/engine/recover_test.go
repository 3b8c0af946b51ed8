package engine_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// testClusterRecoverAloneStorages has a database become a cluster, be taken out of it, and become
// another one, while it keeps its rows in a storage that it has claimed.
func testClusterRecoverAloneStorages(t *testing.T) {
	ns := newNodes(t, 1)
	dir := ns.dirs[1]
	alone := engine.Options{Shards: ns.shards, RootPassword: "root password"}
	run := func(e *engine.Engine, sql string) string {
		t.Helper()
		got, err := e.Query(t.Context(), root, sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return fmt.Sprint(rowsOf(got))
	}
	written := 0
	// use reads what was flushed so far and flushes one row more.
	use := func(e *engine.Engine) {
		t.Helper()
		if got := run(e, "SELECT COUNT(v) FROM a.t"); got != fmt.Sprintf("[%d ]", written) {
			t.Errorf("there are %s rows, want %d", got, written)
		}
		written++
		run(e, fmt.Sprintf("INSERT INTO a.t VALUES (%d, 'x')", written))
		run(e, "FLUSH TABLE a.t")
		testkit.Eventually(t, "the rows are cold", func() bool {
			got := run(e, "SELECT COUNT(*) FROM system.jobs WHERE status = 'completed' AND kind = 'flush'")
			return got == fmt.Sprintf("[%d ]", written)
		})
		run(e, "CHECK STORAGE archive")
	}
	serve := func() {
		t.Helper()
		e, err := enginetest.Open(dir, alone)
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		if written == 0 {
			run(e, "CREATE NAMESPACE a")
			run(e, "CREATE STORAGE archive TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
			run(e, "CREATE SHARED TABLE a.t (id INT PRIMARY KEY, v TEXT) WITH (STORAGE = 'archive', "+
				"FLUSH_POLICY = 'none')")
		}
		use(e)
	}
	serve()
	for range 2 {
		ns.start(1, ns.list, false)
		if t.Failed() {
			return
		}
		use(ns.open[1])
		ns.stop(1)
		if _, err := enginetest.Open(dir, alone); err == nil {
			t.Fatal("a node of a cluster is opened alone")
		}
		sealer, err := cluster.NewSealer(clusterSecret)
		if err != nil {
			t.Fatal(err)
		}
		options := alone
		options.Cluster = &engine.Cluster{Node: 1, Nodes: ns.list, Sealer: sealer}
		if _, err := engine.RecoverAlone(t.Context(), dir, options); err != nil {
			t.Fatal(err)
		}
		serve()
	}
}

// testClusterRecoverAloneSomeShards goes on with a node that had given up most shards of users. All users
// can write again, and the cluster that is made from it keeps their rows.
func testClusterRecoverAloneSomeShards(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE held", "[3 ]")
	ns.must(1, root, "CREATE NAMESPACE a")
	ns.must(1, root, "CREATE TABLE a.t (id INT PRIMARY KEY, n INT, INDEX by_n (n))")
	ns.until(1, root, "SELECT COUNT(*) FROM a.t", "[0 ]")
	ns.each(ns.stop)

	sealer, err := cluster.NewSealer(clusterSecret)
	if err != nil {
		t.Fatal(err)
	}
	done, err := engine.RecoverAlone(t.Context(), ns.dirs[1], engine.Options{
		Shards: ns.shards, Cluster: &engine.Cluster{Node: 1, Nodes: ns.list, Sealer: sealer},
	})
	if err != nil || len(done.Without) != 2 {
		t.Fatalf("%+v, %v", done, err)
	}
	users := make([]engine.Identity, 9)
	b := open(t, ns.dirs[1], engine.Options{Shards: ns.shards})
	for i := range users {
		users[i] = engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser}
		b.Run(users[i], "INSERT INTO a.t VALUES (1, 7)")
	}
	b.Close()

	ns.list = ns.list[:1]
	if ns.start(1, ns.list, false); t.Failed() {
		return
	}
	for _, user := range users {
		if got := ns.must(1, user, "SELECT id FROM a.t WHERE n = 7"); got != "[1 ]" {
			t.Errorf("%s has %s", user.Caller, got)
		}
	}
}
