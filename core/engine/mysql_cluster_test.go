package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func testClusterMySQLSessions(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	for node := range ns.open { // a node drops its other replicas a moment after they have moved
		ns.until(node, root, "SELECT COUNT(*) FROM system.shards WHERE held AND holds = 'users'", "[1 ]")
	}
	home := ns.leader(keyspace.ShardOf("alice", ns.shards))
	second, third := home%3+1, (home+1)%3+1
	connect := func(node ident.NodeID) *sessionClient { return connectMySQL(t, ns.engine(node), enginetest.Alice) }
	service := connectMySQL(t, ns.engine(second), enginetest.Service)
	connectMySQL(t, ns.engine(third), root).ok("", "CREATE DATABASE app; "+sessionTable)
	a, b := connect(second), connect(third)

	service.ok("1,0", "BEGIN; SET kalam_user = 'alice', @n = 20; INSERT INTO t (n) VALUES (10), (@n); SAVEPOINT s; DELETE FROM t; "+
		"ROLLBACK TO s; COMMIT; SELECT LAST_INSERT_ID(); SELECT COUNT(*) FROM t")
	a.ok("2 1", "SET time_zone = '+01:00', @n = 20; SELECT id, HOUR(FROM_UNIXTIME(0)) FROM t WHERE n = @n")
	a.ok("", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1")
	a.fails(fault.MySQLDuplicateKey, "INSERT INTO t (id) VALUES (2)")
	b.fails(fault.MySQLLockNoWait, "SELECT n FROM t FOR UPDATE NOWAIT")
	finish := blocked(t, ns.engine(home), func() { b.ok("12,20", "UPDATE t SET n = n + 1 WHERE id = 1; SELECT n FROM t") })
	a.ok("", "COMMIT")
	finish()
	transferConcurrently([]*sessionClient{a, b, connect(home), connect(second)}, 5)
	a.ok("32,40,1", "SELECT n FROM t WHERE id <= 2; SELECT GET_LOCK('m', 0)")

	// Long texts and the session's modes reach the other node.
	a.ok("2000000", "BEGIN; SELECT LENGTH(_binary '"+strings.Repeat("\xfe", 2_000_000)+"') FROM t WHERE id = 1; ROLLBACK")
	a.fails(fault.MySQLUnsafeUpdate, "SET sql_safe_updates = 1; DELETE FROM t")
	a.ok("", "SET sql_safe_updates = 0")

	// A cancelled statement leaves its transaction open on the other node.
	b.ok("", "BEGIN; UPDATE t SET n = 0 WHERE id = 1; SET max_execution_time = 100")
	b.fails(fault.MySQLQueryTimeout, "SELECT GET_LOCK('m', 30)")
	b.ok("0", "SET max_execution_time = 0; SELECT n FROM t WHERE id = 1; ROLLBACK")

	for _, user := range []string{"alice", "u1", "u2", "u3", "u4"} {
		service.ok("1,1", "BEGIN; SET kalam_user = '"+user+"'; SELECT GET_LOCK('job', 0); COMMIT; SELECT RELEASE_LOCK('job')")
	}
	finish = blocked(t, ns.engine(home), func() { b.ok("1", "SELECT GET_LOCK('m', 30)") })
	a.Close()
	finish()

	// A transaction over the WebSocket also reaches rows on another node.
	socket := &sessionClient{t, ns.engine(third), enginetest.Alice, ns.engine(third).NewSession()}
	defer socket.Close()
	socket.ok("", "BEGIN")
	socket.ok("", "DELETE FROM app.t WHERE id > 1")
	b.ok("2", "SELECT id FROM t WHERE id = 2")
	socket.ok("", "COMMIT")
	b.ok("1", "SELECT id FROM t; BEGIN; DELETE FROM t")

	ns.stop(home)
	if _, err := b.send("COMMIT"); err == nil || b.Status().InTransaction {
		t.Errorf("COMMIT after the transaction's node stopped: %v, %+v", err, b.Status())
	}
}

// The first statement of a transaction may reach a node that has not heard of its table yet.
func testClusterMySQLNewTable(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app")
	leader := ns.leader(ident.SystemShard)
	c := connectMySQL(t, ns.engine(leader), enginetest.Service)
	for i := range 30 { // the users are on all nodes
		ns.must(leader, root, fmt.Sprintf("CREATE TABLE app.t%d (id INT PRIMARY KEY)", i))
		c.ok("", fmt.Sprintf("BEGIN; SET kalam_user = 'u%d'; INSERT INTO app.t%[1]d VALUES (1); COMMIT", i))
	}
}
