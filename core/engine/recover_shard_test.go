package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// untilRefused repeats a statement of root until its error has a text.
func (ns *nodes) untilRefused(at ident.NodeID, sql, want string) {
	ns.t.Helper()
	testkit.Eventually(ns.t, sql+" fails with "+want, func() bool {
		_, err := ns.ask(at, root, sql)
		if err == nil {
			ns.t.Fatalf("%s succeeded", sql)
		}
		return strings.Contains(err.Error(), want)
	})
}

// wantResync checks that a live query over app.t can't resume from a cursor.
func (ns *nodes) wantResync(at ident.NodeID, id engine.Identity, cursor clock.Seq) {
	ns.t.Helper()
	r := ns.follow(at, id, engine.Subscription{
		SQL: "SELECT * FROM app.t", Options: live.SubscribeOptions{From: &cursor},
	})
	defer r.sub.Close(live.Unsubscribed)
	expect[live.Ack](r)
	expect[live.Resync](r)
}

func (ns *nodes) lastSeq(at ident.NodeID, id engine.Identity) (seq clock.Seq) {
	ns.t.Helper()
	if _, err := fmt.Sscanf(ns.must(at, id, "SELECT MAX(_seq) FROM app.t"), "[%d", &seq); err != nil {
		ns.t.Fatal(err)
	}
	return seq
}

// The last replica of shard 1 has missed a write, an index and a table.
func testClusterRecoverShard(t *testing.T) {
	ns, users := startPlaced(t, 5, 3, nil)
	ns.until(4, root, shardReplicas, "[1, 2, 3  1, 4, 5 ]")
	alice, bob := users[0], users[1]
	ns.untilRefused(4, "CLUSTER RECOVER SHARD 1 WITHOUT 2, 3", "needs no recovery")
	ns.must(1, alice, "SELECT * FROM app.t")
	ns.stop(1)
	ns.untilRefused(4, "CLUSTER RECOVER SHARD 1 WITHOUT 1", "needs no recovery")
	ns.until(4, root, "SELECT COUNT(*) FROM system.shards WHERE leader <> 1", "[4 ]")
	ns.must(4, root, "CREATE INDEX by_n ON app.t (n); CREATE TABLE app.late (id INT PRIMARY KEY)")
	ns.until(4, root, "SELECT COUNT(*) FROM system.jobs WHERE status <> 'completed'", "[0 ]")
	ns.must(2, alice, "INSERT INTO app.t VALUES (2, 2)")
	lost := ns.lastSeq(2, alice)
	ns.stop(2)
	ns.stop(3)
	ns.start(1, ns.list, false)

	ns.until(5, root, "SELECT shard FROM system.shards WHERE leader IS NULL", "[1 ]")
	const confirm = "CLUSTER RECOVER SHARD 1 WITHOUT 2, 3"
	for _, sql := range []string{"CLUSTER RECOVER SHARD 1", confirm + ", 4", confirm + " EMPTY"} {
		ns.untilRefused(4, sql, "run: "+confirm)
	}
	ns.must(4, bob, "INSERT INTO app.t VALUES (3, 3)")
	ns.must(4, root, confirm)
	ns.until(4, root, shardReplicas, "[1, 4, 5  1, 4, 5 ]")
	ns.must(5, alice, "INSERT INTO app.t VALUES (3, 3); INSERT INTO app.late VALUES (1)")
	if got := ns.must(4, alice, "SELECT id FROM app.t WHERE n IN (1, 2, 3) ORDER BY id"); got != "[1  3 ]" {
		t.Errorf("the recovered shard has %s", got)
	}
	if seq := ns.lastSeq(4, alice); seq <= lost {
		t.Errorf("seq %d follows %d", seq, lost)
	}
	ns.wantResync(4, alice, lost)
	for range 2 {
		if err := ns.tryStart(2, ns.list, false); err == nil || !strings.Contains(err.Error(), "declared node 2 lost") {
			t.Fatalf("a lost node starts: %v", err)
		}
	}
	ns.until(4, root, "SELECT node FROM system.nodes WHERE state = 'gone' ORDER BY node", "[2  3 ]")
	ns.must(4, root, "CLUSTER LEAVE 2")

	ns.stop(1) // the new replicas are complete
	ns.until(4, alice, "SELECT id FROM app.t ORDER BY id", "[1  3 ]")
}

// The last replica got its vote after its node had started.
func testClusterRecoverShardFromAJoinedNode(t *testing.T) {
	ns := newNodes(t, 5)
	ns.shards = 2
	founders := ns.list[:3]
	all := ns.list
	ns.list = founders
	ns.each(func(id ident.NodeID) { ns.start(id, founders, false) })
	ns.untilPlaced(4)
	ns.list = all
	for _, n := range all[3:] {
		ns.must(1, root, "CLUSTER JOIN "+nodeAddress(n))
		requireOK(t, ns.tryStart(n.ID, all[:n.ID], true))
		ns.until(n.ID, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[4 ]")
	}
	ns.untilPlaced(4)
	var shard ident.ShardID
	var first, second, last ident.NodeID
	placed := ns.must(1, root, "SELECT shard, replicas FROM system.shards WHERE holds = 'users' "+
		"ORDER BY RIGHT(replicas, 1) DESC LIMIT 1")
	_, err := fmt.Sscanf(placed, "[%d %d, %d, %d", &shard, &first, &second, &last)
	if err != nil || last <= 3 {
		t.Fatalf("no joined node has a shard of users: %s, %v", placed, err)
	}
	user := userOn(keyspace.Layout{Initial: 2, Count: 2}, shard, "u")
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	ns.must(last, user, "INSERT INTO app.t VALUES (1); SELECT * FROM app.t")
	ns.stop(first)
	ns.stop(second)

	confirm := fmt.Sprintf("CLUSTER RECOVER SHARD %d WITHOUT %d, %d", shard, first, second)
	ns.untilRefused(last, confirm+" EMPTY", fmt.Sprintf("the replica on node %d has applied", last))
	ns.must(last, root, confirm)
	ns.until(last, user, "SELECT id FROM app.t", "[1 ]")
}

func testClusterRecoverShardEmpty(t *testing.T) {
	ns, users := startPlaced(t, 4, 1, nil)
	ns.until(3, root, shardReplicas, "[1  2 ]")
	alice, bob := users[0], users[1]
	ns.must(3, root, "CREATE UNIQUE INDEX by_n ON app.t (n)")
	ns.until(3, root, "SELECT COUNT(*) FROM system.jobs WHERE status <> 'completed'", "[0 ]")
	lost := ns.lastSeq(3, alice)
	room := string(bob.Caller) + "-room" // on the other shard
	for keyspace.ShardOf(ident.GroupID(room).Owner(), ns.shards) != 2 {
		room += "s"
	}
	ns.must(3, root, fmt.Sprintf("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER '%s'", room, alice.Caller))
	ns.stop(1)
	const confirm = "CLUSTER RECOVER SHARD 1 WITHOUT 1 EMPTY"
	ns.untilRefused(3, "CLUSTER RECOVER SHARD 1 WITHOUT 1", "run: "+confirm)
	ns.must(3, root, confirm)
	ns.until(3, root, "SELECT state FROM system.nodes WHERE node = 1", "[gone ]")
	ns.until(3, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[4 ]")
	ns.must(2, alice, "INSERT INTO app.t VALUES (5, 1)")
	if _, err := ns.ask(4, alice, "INSERT INTO app.t VALUES (6, 1)"); !fault.Is(err, fault.DuplicateKey) {
		t.Errorf("a duplicate in the new shard: %v", err)
	}
	ns.wantResync(2, alice, lost)
	if got := ns.must(2, alice, "SELECT id FROM system.groups"); got != "["+room+" ]" {
		t.Errorf("the user's groups are %s", got)
	}

	ns.list = ns.list[1:]
	ns.each(ns.stop)
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, true) })
	ns.until(3, alice, "SELECT id FROM app.t", "[5 ]")
	ns.until(3, bob, "SELECT id FROM app.t", "[1 ]")
}

// Two shards that are recovered at once must not wait for each other.
func testClusterRecoverTwoShards(t *testing.T) {
	ns := newNodes(t, 6)
	ns.shards = 4
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, shardReplicas, "[1, 2, 3  4, 5, 6  1, 2, 3  4, 5, 6 ]")
	ns.stop(4)
	ns.stop(5)
	ns.stop(6)
	ns.start(4, ns.list, false)
	for _, shard := range []string{"2", "4"} {
		ns.untilRefused(1, "CLUSTER RECOVER SHARD "+shard, "run: CLUSTER RECOVER SHARD "+shard+" WITHOUT 5, 6")
	}
	ns.must(1, root, "CLUSTER RECOVER SHARD 4 WITHOUT 5, 6; CLUSTER RECOVER SHARD 2 WITHOUT 5, 6")
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE holds = 'users' AND state = 'ready'", "[4 ]")
}

// A user's group is on a shard that is down while the user's own shard is recovered.
func testClusterRecoveryOutlastsAnotherLoss(t *testing.T) {
	ns, users := startPlaced(t, 5, 1, nil)
	ns.until(3, root, shardReplicas, "[1  2 ]")
	alice, room := users[0], "room"
	for keyspace.ShardOf(ident.GroupID(room).Owner(), ns.shards) != 2 {
		room += "s"
	}
	ns.must(3, root, fmt.Sprintf("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER '%s'", room, alice.Caller))
	ns.stop(1)
	ns.stop(2)
	const states = "SELECT state FROM system.shards WHERE holds = 'users' ORDER BY shard"
	ns.until(3, root, states, "[unavailable  unavailable ]")
	const confirm = "CLUSTER RECOVER SHARD 1 WITHOUT 1 EMPTY"
	ns.untilRefused(3, "CLUSTER RECOVER SHARD 1", "run: "+confirm)
	ns.must(3, root, confirm)
	ns.until(3, root, states, "[ready  unavailable ]")

	// No node remembers the repair.
	ns.list = ns.list[1:]
	for _, id := range []ident.NodeID{3, 4, 5} {
		ns.stop(id)
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, true) })
	ns.until(3, alice, "SELECT id FROM system.groups", "["+room+" ]")
}
