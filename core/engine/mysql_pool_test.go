package engine_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestMySQLSession_refusedUserAbortsTheTransaction(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Service)
	for _, begin := range []string{"BEGIN", "BEGIN; SET kalam_user = 'alice'; DELETE FROM t", "SET autocommit = 0"} {
		for _, set := range []string{"SET kalam_user = ''", "SET kalam_group = ''", "SET kalam_user = 'bob', nothing = 1"} {
			c.ok("", begin)
			if _, err := c.send(set); err == nil {
				t.Errorf("%s was accepted", set)
			}
			c.fails(fault.MySQLDeadlock, "ALTER TABLE t DISABLE KEYS") // an implicit commit
			c.fails(fault.MySQLDeadlock, "INSERT INTO t (n) VALUES (1)")
			c.fails(fault.MySQLDeadlock, "DO GET_LOCK('m', 0)")
			c.fails(fault.MySQLDeadlock, "COMMIT")
			c.ok("0", "SELECT COUNT(*) FROM t; ROLLBACK")
		}
	}
	alice.ok("10,20", "SELECT n FROM t")
}

func TestMySQLSession_implicitCommitKeepsTheUser(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Service)
	for _, sql := range []string{"CREATE TABLE u (id INT PRIMARY KEY)", "LOCK TABLES t WRITE; UNLOCK TABLES", "ALTER TABLE t DISABLE KEYS"} {
		c.ok("", "BEGIN; SET kalam_user = 'alice'; UPDATE t SET n = n + 1; "+sql)
		c.ok("2,0", "SELECT COUNT(*) FROM t; DELETE FROM t; ROLLBACK; SELECT COUNT(*) FROM t")
	}
	c.ok("room", "BEGIN; SET kalam_user = 'alice'; CREATE GROUP 'room'")
	c.fails(fault.MySQLTableExists, "CREATE TABLE u (id INT PRIMARY KEY)")
	c.ok("0", "INSERT INTO t (n) VALUES (30); COMMIT; SELECT COUNT(*) FROM t")
	alice.ok("13,23,30", "SELECT n FROM t")

	alice.ok("", "SET SESSION kalam_group = 'room'")
	alice.fails(fault.MySQLTableAccessDenied, "LOCK TABLES t READ")
	c.ok("", "SET SESSION kalam_group = 'room'; LOCK TABLES t WRITE")
}

func TestMySQLSession_namedLocksOfAPool(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Service)
	for _, release := range []string{"RELEASE_LOCK('m')", "RELEASE_ALL_LOCKS()"} {
		c.ok("1", "BEGIN; SET kalam_user = 'alice'; SELECT GET_LOCK('m', 0); COMMIT")
		a.ok("0 0", "SELECT IS_FREE_LOCK('m'), RELEASE_LOCK('m')")
		c.ok("1", "SELECT "+release)
		a.ok("1", "SELECT IS_FREE_LOCK('m')")
	}

	a.ok("", "BEGIN; DELETE FROM t; DO GET_LOCK('a', 0)")
	finish := blocked(t, f.DB, func() { b.ok("1 1", "SELECT GET_LOCK('b', 0), GET_LOCK('a', 30)") })
	a.fails(fault.MySQLNamedLockDeadlock, "SELECT GET_LOCK('b', 30)")
	a.ok("0", "SELECT COUNT(*) FROM t; DO RELEASE_LOCK('a')")
	finish()
}

func TestMySQLSession_rateLimitSparesTheEndOfATransaction(t *testing.T) {
	now, _ := enginetest.Clock(time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC))
	o := engine.Options{Now: now}
	o.UserLimits.Requests = 2
	_, c, _ := twoSessions(t, o)
	c.ok("", "BEGIN; DELETE FROM t")
	c.fails(fault.MySQLUserLimit, "ROLLBACK; SELECT 1")
	c.ok("", "rollback;")
	c.fails(fault.MySQLUserLimit, "ROLLBACK")
}

func TestMySQLSession_waitsForUncommittedKeys(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	for _, c := range []struct{ first, second, want string }{
		{"INSERT INTO t VALUES (3, 30, 'c')", "UPDATE t SET n = n + 1 WHERE id = 3; SELECT n FROM t WHERE id = 3", "31"},
		{"INSERT INTO t VALUES (4, 40, 'd')", "SELECT n FROM t WHERE id = 4 FOR UPDATE", "40"},
		{"INSERT INTO t VALUES (5, 50, 'e')", "SELECT n FROM t WHERE name = 'E' FOR SHARE", "50"},
		{"UPDATE t SET n = 7 WHERE id = 5", "DELETE FROM t WHERE id IN (5, 6) AND n + 0 = 7; SELECT ROW_COUNT()", "1"},
		{"DELETE FROM t WHERE id = 4", "INSERT INTO t VALUES (4, 41, 'd')", ""},
		{"DELETE FROM t WHERE id = 4", "INSERT INTO t VALUES (6, 60, 'd')", ""},
		{"DELETE FROM t WHERE id = 6", "INSERT IGNORE INTO t VALUES (7, 70, 'd'); SELECT ROW_COUNT()", "1"},
		{"INSERT INTO t (id) VALUES (7) ON DUPLICATE KEY UPDATE id = id", "SELECT n FROM t WHERE id = 7 FOR SHARE", "70"},
	} {
		a.ok("", "BEGIN; "+c.first)
		finish := blocked(t, f.DB, func() { b.ok(c.want, "BEGIN; "+c.second+"; COMMIT") })
		a.ok("", "COMMIT")
		finish()
	}
	a.ok("", "BEGIN; INSERT INTO t (id) VALUES (8); UPDATE t SET n = 0 WHERE id = 9")
	b.fails(fault.MySQLLockNoWait, "SELECT n FROM t WHERE id = 8 FOR UPDATE NOWAIT")
	b.ok("", "SELECT n FROM t WHERE id = 8 FOR UPDATE SKIP LOCKED; SELECT n FROM t WHERE id = 8; INSERT INTO t (id) VALUES (9)")
}

func TestMySQLSession_schemaChangesWaitForTransactions(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	dba := connectMySQL(t, f.DB, enginetest.Root)
	for _, sql := range []string{"ALTER TABLE t ADD x INT", "CREATE INDEX by_x ON app.t (x)"} {
		a.ok("", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1")
		b.fails(fault.MySQLTableAccessDenied, sql)
		finish := blocked(t, f.DB, func() { dba.ok("", sql) })
		a.ok("", "UPDATE t SET n = n + 1 WHERE id = 2; COMMIT")
		finish()
	}
	b.ok("12,22", "SELECT n FROM t ORDER BY id")

	// A transaction that queues behind the change holds no rows that an earlier one needs.
	a.ok("", "BEGIN; UPDATE t SET n = 0 WHERE id = 1")
	altered := blocked(t, f.DB, func() { dba.ok("", "ALTER TABLE t ADD z INT") })
	var queued sync.WaitGroup
	queued.Go(func() { b.ok("0", "BEGIN; SELECT n FROM t WHERE id = 2 FOR UPDATE; COMMIT") })
	testkit.Eventually(t, "both wait", func() bool {
		got, err := a.send("SHOW STATUS LIKE 'innodb_row_lock_current_waits'")
		return err == nil && strings.HasSuffix(got, " 2")
	})
	a.ok("", "UPDATE t SET n = 0 WHERE id = 2; COMMIT")
	altered()
	queued.Wait()

	// An idle transaction can't hold the change back.
	a.ok("", "BEGIN; DELETE FROM t")
	dba.ok("", "SET lock_wait_timeout = 1; ALTER TABLE t ADD y INT")
	a.fails(fault.MySQLDeadlock, "COMMIT")
}

func TestMySQLSession_timeoutAbortsTheTransaction(t *testing.T) {
	var o engine.Options
	o.Limits.TransactionTimeout = timelimit.Slower * 300 * time.Millisecond
	f, c, other := twoSessions(t, o)
	for _, begin := range []string{"BEGIN", "SET autocommit = 0"} {
		for _, end := range []string{"ROLLBACK", "COMMIT"} {
			c.ok("", begin+"; UPDATE t SET n = n - 5 WHERE id = 1")
			testkit.Within(t, 20*time.Second, "the transaction times out", func() bool {
				return f.Rows(enginetest.Root, "SELECT COUNT(*) FROM system.transactions") == "0"
			})
			const second = "UPDATE t SET n = n + 5 WHERE id = 2"
			c.fails(fault.MySQLQueryTimeout, second)
			for _, sql := range []string{second, "SELECT n FROM t", "SAVEPOINT s", "LOCK TABLES t WRITE", second} {
				c.fails(fault.MySQLDeadlock, sql)
			}
			if c.ok("1", "SELECT 1"); !c.Status().InTransaction {
				t.Error("a driver would see no need for ROLLBACK")
			}
			if _, err := c.send(end); (err != nil) != (end == "COMMIT") {
				t.Errorf("%s: %v", end, err)
			}
			c.ok("10,20", "SELECT n FROM t; ROLLBACK")
			other.ok("10,20", "SELECT n FROM t")
		}
	}
}
