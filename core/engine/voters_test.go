package engine_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// awaitVoters returns the voters once the system and shared shards are ready with the same five,
// and ok accepts them.
func (ns *nodes) awaitVoters(at ident.NodeID, ok func([]ident.NodeID) bool) (voters []ident.NodeID) {
	ns.t.Helper()
	testkit.Eventually(ns.t, "the votes have settled", func() bool {
		got, err := ns.ask(at, root, "SELECT voters FROM system.shards WHERE holds <> 'users' AND "+
			"state = 'ready' GROUP BY voters HAVING COUNT(*) = 2")
		voters = nil
		for field := range strings.FieldsFuncSeq(got, func(r rune) bool { return r < '0' || r > '9' }) {
			n, _ := strconv.Atoi(field) // it has only digits
			voters = append(voters, ident.NodeID(n))
		}
		return err == nil && len(voters) == 5 && ok(voters)
	})
	return voters
}

// testClusterFiveVoters moves the votes of six nodes for a zone, a dead node, a new one and one
// that leaves, and then recovers a node without a vote.
func testClusterFiveVoters(t *testing.T) {
	ns, _ := startPlaced(t, 6, 3, func(_ *nodes, id ident.NodeID, c *engine.Cluster) {
		c.Zone = fmt.Sprint("zone-", max(id, 4)) // nodes 1 to 4 share one
	})
	has := func(ids ...ident.NodeID) func([]ident.NodeID) bool {
		return func(voters []ident.NodeID) bool {
			return !slices.ContainsFunc(ids, func(n ident.NodeID) bool { return !slices.Contains(voters, n) })
		}
	}
	rows := 0
	writeAndRead := func() {
		t.Helper()
		for at := range ns.open {
			rows++
			ns.until(at, root, fmt.Sprintf("REPLACE INTO app.s VALUES (%d); SELECT COUNT(*) FROM app.s", rows),
				fmt.Sprintf("[%d ]", rows))
			ns.until(at, root, "SELECT COUNT(*) FROM system.shards WHERE held AND holds <> 'users'", "[2 ]")
		}
	}
	voters := ns.awaitVoters(5, has(5, 6))
	ns.must(5, root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)")
	writeAndRead()

	dead := voters[0]
	ns.stop(dead)
	ns.awaitVoters(5, func(voters []ident.NodeID) bool { return !slices.Contains(voters, dead) })
	writeAndRead()
	ns.start(dead, ns.list, false)
	writeAndRead()

	seventh := ns.address(7)
	ns.must(5, root, fmt.Sprintf("CLUSTER JOIN '7=%s/7'", seventh.Raft))
	ns.start(7, append(slices.Clone(ns.list), seventh), true)
	voters = ns.awaitVoters(5, has(5, 6, 7))
	writeAndRead()
	if got := ns.must(5, root, "CHECK TABLE app.s"); strings.Contains(got, "differ") {
		t.Errorf("the replicas differ: %s", got)
	}

	var followers []ident.NodeID
	for n := range ns.open {
		if !slices.Contains(voters, n) {
			followers = append(followers, n)
		}
	}
	ns.must(5, root, fmt.Sprintf("CLUSTER LEAVE %d", followers[0]))
	ns.until(5, root, "SELECT node FROM system.nodes WHERE state = 'gone'", fmt.Sprintf("[%d ]", followers[0]))
	ns.stop(followers[0])
	writeAndRead()

	alone := followers[1]
	ns.awaitVoters(5, func(voters []ident.NodeID) bool { return !slices.Contains(voters, alone) })
	ns.until(alone, root, "SELECT COUNT(*) FROM app.s", fmt.Sprintf("[%d ]", rows))
	for n := range ns.open {
		ns.stop(n)
	}
	sealer, err := cluster.NewSealer(clusterSecret)
	if err != nil {
		t.Fatal(err)
	}
	_, err = engine.RecoverAlone(t.Context(), ns.dirs[alone], engine.Options{
		Shards: ns.shards, Cluster: &engine.Cluster{Node: alone, Nodes: ns.list, Sealer: sealer},
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := open(t, ns.dirs[alone], engine.Options{Shards: ns.shards}).DB.Query(t.Context(), root,
		"SELECT COUNT(*) FROM app.s")
	if want := fmt.Sprintf("[%d ]", rows); err != nil || fmt.Sprint(rowsOf(got)) != want {
		t.Errorf("the recovered node has %v rows, want %s: %v", rowsOf(got), want, err)
	}
}
