package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func testClusterTransactionsOfAMovedShard(t *testing.T) {
	ns := startNodesWith(t, 1, 1)
	ns.untilPlaced(5)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	// A "!" marks the statements that must fail with a conflict.
	const insert, read = "INSERT INTO app.t VALUES (2)", "SELECT id FROM app.t"
	socketScripts := [][]string{{"!COMMIT"}, {"ROLLBACK"}, {"!" + insert, "!" + read, "ROLLBACK"}}
	mysqlScripts := [][]string{{"!COMMIT"}, {"ROLLBACK"}, {"!" + insert}, {"!" + read}}
	type open struct {
		*sessionClient
		script []string
	}
	byShard := map[ident.ShardID][]open{}
	for i := range people {
		var all []open
		for _, script := range socketScripts {
			socket := &sessionClient{t, ns.engine(1), person(i), ns.engine(1).NewSession()}
			defer socket.Close()
			all = append(all, open{socket, script})
		}
		for _, script := range mysqlScripts {
			all = append(all, open{connectMySQL(t, ns.engine(1), person(i)), script})
		}
		for n, c := range all {
			c.ok("", fmt.Sprintf("BEGIN; INSERT INTO app.t VALUES (%d)", 10+n))
		}
		shard := keyspace.ShardOf(person(i).Caller, ns.shards)
		byShard[shard] = append(byShard[shard], all...)
	}

	moved := moveShardToSecondNode(t, ns)
	if len(byShard[moved]) == 0 {
		t.Fatalf("shard %d has no transaction", moved)
	}
	for _, c := range byShard[moved] {
		for _, step := range c.script {
			sql, conflicts := strings.CutPrefix(step, "!")
			if _, err := c.send(sql); conflicts && !fault.Is(err, fault.TransactionConflict) || !conflicts && err != nil {
				t.Errorf("%s of %q: %v", sql, c.script, err)
			}
		}
		c.ok("", read)
		c.ok("", "BEGIN")
		c.ok("", insert)
		c.ok("", "DELETE FROM app.t")
		c.ok("", "COMMIT")
	}
}

func moveShardToSecondNode(t *testing.T, ns *nodes) (moved ident.ShardID) {
	t.Helper()
	second := ns.address(2)
	ns.must(1, root, "CLUSTER JOIN '2="+second.Raft+"/2'")
	noError(t, ns.tryStart(2, append(ns.list, second), true))
	testkit.Eventually(t, "a shard leaves the first node", func() bool {
		_, err := fmt.Sscanf(ns.must(1, root, "SELECT shard FROM system.shards WHERE NOT held"), "[%d", &moved)
		return err == nil
	})
	return moved
}

// Each request has a whole transaction and no session, and waits after its first INSERT until a
// shard has left its node.
func testClusterRequestsOfAMovedShard(t *testing.T) {
	ns := startNodesWith(t, 1, 1)
	ns.untilPlaced(5)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	requests := []engine.Request{
		{SQL: "BEGIN; INSERT INTO app.t VALUES (1); COMMIT", RequestID: "a"},
		{SQL: "BEGIN; INSERT INTO app.t VALUES (2); INSERT INTO app.t VALUES (3); COMMIT", RequestID: "b", Retry: true},
		{Batch: []exec.Query{{SQL: "INSERT INTO app.t VALUES (4)"}}, Atomic: true},
	}
	users, results := map[ident.ShardID]engine.Identity{}, map[ident.ShardID][]error{}
	for i := range people {
		users[keyspace.ShardOf(person(i).Caller, ns.shards)] = person(i)
	}
	var running, inserting sync.WaitGroup
	held, release := context.WithCancel(t.Context())
	defer release()
	for shard, user := range users {
		errs := make([]error, len(requests))
		results[shard] = errs
		for i, req := range requests {
			inserting.Add(1)
			running.Go(func() {
				inserted := sync.OnceFunc(inserting.Done)
				defer inserted()
				errs[i] = ns.engine(1).Execute(t.Context(), user, req, func(res *engine.Result) error {
					if res.Affected > 0 {
						inserted()
						<-held.Done()
					}
					return nil
				})
			})
		}
	}
	inserting.Wait()
	moved := moveShardToSecondNode(t, ns)
	release()
	running.Wait()

	user, discard := users[moved], func(*engine.Result) error { return nil }
	for i, err := range results[moved] {
		if !fault.Is(err, fault.TransactionConflict) {
			t.Errorf("request %d: %v", i, err)
		}
	}
	reader := connectMySQL(t, ns.engine(2), user)
	reader.ok("0", "SELECT COUNT(*) FROM app.t")
	for _, req := range requests {
		noError(t, ns.engine(1).Execute(t.Context(), user, req, discard))
	}
	reader.ok("4", "SELECT COUNT(*) FROM app.t")
}
