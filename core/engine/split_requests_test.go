package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// With one replica of each shard, most of these requests need several nodes.

func testClusterLastInsertID(t *testing.T) {
	ns := withPeople(t, 1, nil)
	ns.must(1, root, "CREATE TABLE app.c (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
	const insert, last = "INSERT INTO app.c (n) VALUES (0)", "SELECT LAST_INSERT_ID()"
	users := ns.onDifferentShards()
	for _, user := range users {
		c := ns.socket(1, user)
		c.ok("0", last)
		c.ok("1", insert+"; "+last)
		c.ok("", "BEGIN")
		c.ok("1", last)
		c.ok("", insert)
		c.ok("2", last)
		c.ok("", "COMMIT; "+insert)
		c.ok("3", last)
		c.ok("3", "INSERT INTO app.c (n) VALUES (LAST_INSERT_ID()) RETURNING n")
		c.ok("4", "BEGIN; "+last+"; ROLLBACK")
	}
	chain := "EXECUTE AS USER '" + string(users[2].Caller) + "' (" + insert + ")"
	for _, user := range users[:2] {
		chain += "; EXECUTE AS USER '" + string(user.Caller) + "' " +
			"(INSERT INTO app.c (id, n) VALUES (9, LAST_INSERT_ID()) RETURNING n)"
	}
	(&sessionClient{t, ns.engine(2), root, nil}).ok("5,5", chain)
}

// Each statement runs once, in order, with the namespace that an earlier one chose.
func testClusterSplitRequests(t *testing.T) {
	ns := withPeople(t, 1, nil)
	users := ns.onDifferentShards()
	for node := range ident.NodeID(3) {
		table := fmt.Sprint("s", node)
		statements := []string{"USE app", "CREATE TABLE " + table + " (id INT AUTO_INCREMENT PRIMARY KEY, n INT)"}
		for i, user := range users {
			statements = append(statements,
				fmt.Sprintf("EXECUTE AS USER '%s' (INSERT INTO %s (n) VALUES (%d))", user.Caller, table, i),
				fmt.Sprintf("ALTER TABLE %s ADD COLUMN c%d INT", table, i))
		}
		statements = append(statements, "SELECT missing FROM "+table, "DROP TABLE "+table)
		req := engine.Request{SQL: strings.Join(statements, "; "), RequestID: table}
		for _, at := range []ident.NodeID{node + 1, (node+1)%3 + 1} { // the second is a retry
			results := 0
			err := ns.engine(at).Execute(t.Context(), root, req, func(*engine.Result) error {
				results++
				return nil
			})
			if !fault.Is(err, fault.ColumnNotFound) || fault.From(err).Statement != 9 || results != 8 {
				t.Fatalf("through node %d: %d results, and %v", at, results, err)
			}
			req.Retry = true
		}
		if got := ns.must(1, root, "SELECT COUNT(*), SUM(n), COUNT(c2) FROM app.*."+table); got != "[3 3 0 ]" {
			t.Errorf("through node %d: the table has %s", node+1, got)
		}
	}
}

// A socket's transaction behaves as on one server, whatever else its requests contain.
func testClusterSplitRequestsOnSockets(t *testing.T) {
	ns := withPeople(t, 1, nil)
	for i, user := range ns.onDifferentShards() {
		for node := range ident.NodeID(3) {
			acting := root
			acting.As = user.Caller
			c, table := ns.socket(node+1, acting), fmt.Sprintf("app.s%d_%d", i, node)
			insert, count := "INSERT INTO "+table+" VALUES ", "SELECT COUNT(*) FROM "+table
			c.ok("", "CREATE TABLE "+table+" (id INT PRIMARY KEY); BEGIN; "+insert+"(1)")
			c.refused(fault.Unsupported, "DROP TABLE "+table)
			if _, err := c.send("FLUSH TABLE app.t; " + insert + "(2)"); err != nil {
				t.Errorf("a job in a transaction: %v", err)
			}
			c.ok("2,0", count+"; ROLLBACK; ALTER TABLE "+table+" ADD INDEX (id); "+count)
			c.refused(fault.DuplicateKey, "BEGIN; "+insert+"(3); "+insert+"(3); COMMIT")
			c.ok("1,0", count+"; ROLLBACK; "+count)
		}
	}
}

func testClusterLeaderMovesBetweenStatements(t *testing.T) {
	ns := startNodes(t, 3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[5 ]")
	for i, withSession := range []bool{false, true} {
		first := ns.leader(ident.SystemShard)
		req := engine.Request{SQL: fmt.Sprintf("CREATE NAMESPACE a%d; CREATE TABLE a%[1]d.t (id INT)", i)}
		if withSession {
			req.Session = ns.socket(first, root).Session
		}
		results := 0
		err := ns.engine(first).Execute(t.Context(), root, req, func(*engine.Result) error {
			if results++; results == 1 {
				ns.must(first, root, fmt.Sprint("CLUSTER TRANSFER LEADER OF 0 TO ", first%3+1))
				testkit.Eventually(t, time.Minute, "the leader moves", func() bool {
					leader, _ := ns.engine(first).Leader(ident.SystemShard)
					return leader == first%3+1
				})
			}
			return nil
		})
		if err != nil || results != 2 {
			t.Fatalf("%d results, and %v", results, err)
		}
		ns.must(first, root, fmt.Sprintf("SELECT * FROM a%d.t", i))
	}
}
