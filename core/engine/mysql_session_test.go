package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// sessionClient is a connection with its own session.
type sessionClient struct {
	t  *testing.T
	db *engine.Engine
	id engine.Identity
	*engine.Session
}

func connectMySQL(t *testing.T, db *engine.Engine, id engine.Identity) *sessionClient {
	c := &sessionClient{t, db, id, db.NewMySQLSession(engine.MySQLOptions{ConnectionID: 7, Host: "here"})}
	c.SetDatabase("app")
	t.Cleanup(c.Close)
	return c
}

// send returns all rows, separated by commas.
func (c *sessionClient) send(sql string, params ...any) (string, error) {
	values, err := value.InferAll(params)
	if err != nil {
		return "", err
	}
	var rows []string
	req := engine.Request{SQL: sql, Params: values, Session: c.Session}
	if strings.HasPrefix(sql, runHere) {
		req.Shard = sharedShard
	}
	err = c.db.Execute(c.t.Context(), c.id, req, func(res *engine.Result) error {
		whole, err := res.Whole(c.t.Context())
		for _, line := range rowsOf(engine.Table(whole)) {
			rows = append(rows, strings.TrimSpace(line))
		}
		return err
	})
	return strings.Join(rows, ","), err
}

func (c *sessionClient) ok(want, sql string, params ...any) {
	c.t.Helper()
	if got, err := c.send(sql, params...); err != nil || got != want {
		c.t.Errorf("%s: %q, %v; want %q", sql, got, err, want)
	}
}

func (c *sessionClient) fails(want fault.MySQLNumber, sql string) {
	c.t.Helper()
	if _, err := c.send(sql); err == nil || fault.From(err).MySQL() != want {
		c.t.Errorf("%s: %v; want error %d", sql, err, want)
	}
}

// blocked runs work, and returns once that waits for a lock on db. finish waits for its end.
func blocked(t *testing.T, db *engine.Engine, work func()) (finish func()) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Go(work)
	observer := connectMySQL(t, db, enginetest.Root)
	testkit.Eventually(t, "a statement waits for a lock", func() bool {
		got, err := observer.send("SHOW STATUS LIKE 'innodb_row_lock_current_waits'")
		return err == nil && strings.HasSuffix(got, " 1")
	})
	return wg.Wait
}

const sessionTable = "CREATE TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY, n INT, name VARCHAR(20) UNIQUE, INDEX (n))"

// twoSessions returns two connections of Alice, who has the rows (1, 10) and (2, 20) in app.t.
func twoSessions(t *testing.T, o engine.Options) (f *enginetest.Fixture, a, b *sessionClient) {
	t.Parallel()
	f = enginetest.New(t, t.TempDir(), o)
	connectMySQL(t, f.DB, enginetest.Root).ok("", "CREATE DATABASE app; "+sessionTable)
	a, b = connectMySQL(t, f.DB, enginetest.Alice), connectMySQL(t, f.DB, enginetest.Alice)
	a.ok("", "INSERT INTO t (n) VALUES (10), (20)")
	return f, a, b
}

func TestMySQLSession_variables(t *testing.T) {
	f, c, _ := twoSessions(t, engine.Options{})
	for _, step := range [][2]string{
		{"SELECT ROW_COUNT(), LAST_INSERT_ID()", "2 1"},
		{"SET NAMES 'utf8mb4' COLLATE utf8mb4_bin; SELECT @@collation_connection", "utf8mb4_bin"},
		{"SELECT DATABASE(), USER(), CONNECTION_ID(), VERSION(), @@version", "app alice@here 7 8.4.0-KalamDB 8.4.0-KalamDB"},
		{"SELECT SCHEMA(), SESSION_USER(), SYSTEM_USER()", "app alice@here alice@here"},
		{"select @@version_comment limit 1", "KalamDB"},
		{"SELECT @@lower_case_table_names, @@default_storage_engine, @@SESSION.sql_auto_is_null, @@transaction_isolation",
			"1 InnoDB 0 REPEATABLE-READ"},
		{"SET @a = 1, @B := (SELECT MAX(n) FROM t), @c = @a; SELECT @a + @b, @c IS NULL", "21 true"},
		{"SET @a = 'x'; INSERT INTO t VALUES (9, @b, @a); SELECT n, LAST_INSERT_ID() FROM t WHERE name = @a", "20 1"},
		{"SELECT id, n INTO @a, @b FROM t WHERE id = 2; SELECT @a, @b", "2 20"},
		{"SET SESSION NET_READ_TIMEOUT = 86400, SESSION NET_WRITE_TIMEOUT = 86400, character_set_results = NULL", ""},
		{"/*!40014 SET @old = @@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS = 0, UNIQUE_CHECKS = OFF */; SELECT @@foreign_key_checks", "0"},
		{"SET FOREIGN_KEY_CHECKS = @old; SHOW VARIABLES LIKE 'FOREIGN\\_key%'", "foreign_key_checks ON"},
		{"SHOW GLOBAL VARIABLES WHERE Variable_name IN ('unique_checks', 'port')", "port 3306,unique_checks ON"},
		{"SELECT /*!40001 SQL_NO_CACHE */ 1 /*!50700 + 1 */ /*M! + 1 */", "2"},
		{"/* only a comment */;", ""},
		{"SELECT HEX(_binary'\xff\x00')", "FF00"},
		{`SELECT "n" FROM t WHERE id = 1; SET sql_mode = 'no_backslash_escapes'`, "10"},
		{`SELECT "n", 'a\'; SET sql_mode = DEFAULT`, `n a\`},
		{"SET sql_select_limit = 1; SELECT id FROM t; SELECT id FROM t LIMIT 2; SET sql_select_limit = DEFAULT", "1,1,2"},
		{"LOCK TABLES t WRITE; /*!40000 ALTER TABLE t DISABLE KEYS */; DELETE FROM t WHERE id = 9; UNLOCK TABLES; DO 1", ""},
	} {
		c.ok(step[1], step[0])
	}
	c.ok("", "SET @p = ?, @q = ?", 1, "two")
	c.ok("1 two 3", "SELECT @p, @q, ?", 3)
	c.ok("", "SET @p = 5")
	c.ok("5 two 3", "SELECT @p, @q, ?", 3)
	c.fails(fault.MySQLWrongVariableValue, "SET @p = 6, autocommit = 2")
	c.ok("5", "SELECT @p")
	for _, sql := range []string{"SET NAMES latin1", "SET sql_mode = 'HIGH_NOT_PRECEDENCE'",
		"SET sql_auto_is_null = 1", "SET version = '9'"} {
		c.fails(fault.MySQLWrongVariableValue, sql)
	}
	c.fails(fault.MySQLUnknownTimeZone, "SET time_zone = 'Nowhere'")
	c.fails(fault.MySQLTooManyRows, "SELECT n INTO @p FROM t")
	c.fails(fault.MySQLWrongLockName, "SELECT GET_LOCK('', 0)")
	c.fails(fault.MySQLNotSupported, "SET GLOBAL autocommit = 0")
	c.fails(fault.MySQLNotSupported, "SELECT @p := 1")
	c.fails(fault.MySQLUserLimit, "SET @big = REPEAT('x', 2000000)")
	c.fails(fault.MySQLUnknownVariable, "SELECT @@nothing")
	c.ok("Error 1193 unknown system variable 'nothing'; SHOW VARIABLES lists all of them,1,0",
		"SHOW WARNINGS; SELECT @@error_count; SHOW COUNT(*) WARNINGS")
	for _, comment := range []string{"-- c", "/* c */", "# c"} {
		c.fails(fault.MySQLUnknownVariable, "SELECT @@nothing")
		c.ok("", comment)
		c.ok("0", "SHOW COUNT(*) WARNINGS")
	}
	c.Reset()
	c.ok("true app 0", "SELECT @p IS NULL, DATABASE(), LAST_INSERT_ID()")

	for _, sql := range []string{"SELECT @p", "SET @p = 1", "SELECT /*! 1 */", "SELECT GET_LOCK('a', 1)", "SELECT USER()"} {
		f.Fails(enginetest.Alice, fault.Unsupported, sql)
	}
}

func TestMySQLSession_timeZone(t *testing.T) {
	now, _ := enginetest.Clock(time.Date(2026, 7, 1, 23, 0, 0, 0, time.UTC))
	f, paris, utc := twoSessions(t, engine.Options{Now: now})
	f.Run(enginetest.Root, `CREATE TABLE app.e (id INT PRIMARY KEY, at TIMESTAMP, wall DATETIME DEFAULT CURRENT_TIMESTAMP, INDEX (at))`)
	paris.ok("", "SET time_zone = 'Europe/Paris'")
	paris.ok("", "INSERT INTO e (id, at) VALUES (1, '2026-01-01 12:00:00'), (2, NOW()), (3, '2026-01-01 12:00:00+00:00')")
	const hours = "SELECT HOUR(at), HOUR(wall), HOUR(NOW()), HOUR(UTC_TIMESTAMP()), HOUR(FROM_UNIXTIME(0)) FROM e"
	utc.ok("11 1 23 23 0,23 1 23 23 0,12 1 23 23 0", hours)
	paris.ok("12 1 1 23 1,1 1 1 23 1,13 1 1 23 1", hours)
	paris.ok("1", "SELECT id FROM e WHERE at = '2026-01-01 12:00:00'")
	paris.ok("2", "SELECT id FROM e WHERE at = (SELECT MAX(at) FROM e) AND UNIX_TIMESTAMP(at) = UNIX_TIMESTAMP()")
	paris.ok("2026-07-02T01:00:00Z 1", "SELECT at, COUNT(*) FROM e GROUP BY at ORDER BY at DESC LIMIT 1")
	paris.ok("0", "SELECT UNIX_TIMESTAMP('1970-01-01 01:00:00')")
	paris.ok("8", "INSERT INTO e (id, wall) VALUES (4, '2026-01-01 12:00:00+05:00'); SELECT HOUR(wall) FROM e WHERE id = 4")
}

func TestMySQLSession_setTransactionEndsWithAnAutocommittedStatement(t *testing.T) {
	_, c, _ := twoSessions(t, engine.Options{})
	c.ok("1", "SET TRANSACTION READ ONLY; SELECT 1")
	c.fails(fault.MySQLReadOnlyTransaction, "DELETE FROM t")
	c.fails(fault.MySQLReadOnlyTransaction, "DELETE FROM t")
	c.ok("2,0", "SELECT COUNT(*) FROM t; DELETE FROM t; SELECT COUNT(*) FROM t")
}

func TestMySQLSession_transactions(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	a.ok("", "COMMIT; ROLLBACK; SAVEPOINT s; SET autocommit = 0; DO @@autocommit")
	if a.Status().InTransaction || a.Status().Autocommit {
		t.Errorf("status before the first table is used: %+v", a.Status())
	}
	a.ok("", "UPDATE t SET n = 11 WHERE id = 1; SAVEPOINT s; DELETE FROM t; SAVEPOINT later; ROLLBACK TO s")
	a.fails(fault.MySQLUnknownSavepoint, "RELEASE SAVEPOINT later")
	a.fails(fault.MySQLDuplicateKey, "INSERT INTO t (id) VALUES (5), (2)")
	a.ok("11,20", "ROLLBACK TO SAVEPOINT S; RELEASE SAVEPOINT s; SELECT n FROM t")
	b.ok("10,20", "SELECT n FROM t")
	a.ok("", "SET autocommit = 1; BEGIN; UPDATE t SET n = 21 WHERE id = 2; BEGIN; ROLLBACK")
	b.ok("11,21", "SELECT n FROM t")

	a.ok("", "BEGIN") // the first read takes the snapshot
	b.ok("", "UPDATE t SET n = n + 1")
	a.ok("12,22", "SELECT n FROM t")
	b.ok("", "UPDATE t SET n = n + 1")
	a.ok("12,22,23,14,22", "SELECT n FROM t; SELECT n FROM t WHERE id = 2 FOR SHARE; UPDATE t SET n = n + 1 WHERE id = 1; "+
		"SELECT n FROM t; COMMIT")
	a.ok("14,23", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; SELECT n FROM t")
	b.ok("", "DELETE FROM t WHERE id = 2")
	a.ok("14", "SELECT n FROM t; START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
	b.ok("", "DELETE FROM t")
	a.ok("14", "SELECT n FROM t; COMMIT AND CHAIN")
	a.fails(fault.MySQLReadOnlyTransaction, "DELETE FROM t")

	dba := connectMySQL(t, f.DB, enginetest.Root)
	dba.ok("1", "BEGIN; INSERT INTO t (n) VALUES (1); CREATE TABLE u (id INT PRIMARY KEY); ROLLBACK; SELECT n FROM t")
	dba.ok("true", "DROP DATABASE app; SELECT DATABASE() IS NULL")
	dba.fails(fault.MySQLNoDatabase, "SELECT * FROM t")
	dba.fails(fault.MySQLNoDatabase, "CREATE TABLE u (id INT PRIMARY KEY)")
}

func TestMySQLSession_transactionTimeout(t *testing.T) {
	var o engine.Options
	o.Limits.TransactionTimeout = timelimit.Slower * 300 * time.Millisecond
	f, idle, writer := twoSessions(t, o)
	idle.ok("10,20", "SET autocommit = 0; SELECT n FROM t")
	writer.ok("", "BEGIN; DELETE FROM t")
	testkit.Within(t, 20*time.Second, "both transactions time out", func() bool {
		return f.Rows(enginetest.Root, "SELECT COUNT(*) FROM system.transactions") == "0"
	})
	idle.ok("10,20", "SELECT n FROM t FOR UPDATE NOWAIT; COMMIT")
	writer.fails(fault.MySQLQueryTimeout, "COMMIT")
	writer.ok("10,20", "ROLLBACK; SELECT n FROM t")
}

func TestMySQLSession_rowLocks(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	a.ok("", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1")
	b.fails(fault.MySQLLockNoWait, "SELECT n FROM t FOR UPDATE NOWAIT")
	b.ok("2,20", "SELECT id FROM t LIMIT 1 FOR UPDATE SKIP LOCKED; SELECT n FROM t WHERE n + 0 > 15 FOR UPDATE")
	connectMySQL(t, f.DB, enginetest.Bob).ok("", "INSERT INTO t (id) VALUES (1)")
	finish := blocked(t, f.DB, func() {
		b.ok("11,12", "BEGIN; SELECT n FROM t WHERE id = 1 FOR UPDATE; UPDATE t SET n = n + 1 WHERE id = 1; SELECT n FROM t LIMIT 1")
	})
	a.ok("", "COMMIT")
	finish()

	a.ok("", "BEGIN; UPDATE t SET n = 0 WHERE id = 2")
	finish = blocked(t, f.DB, func() { b.ok("12,21", "UPDATE t SET n = n + 1 WHERE id = 2; COMMIT; SELECT n FROM t") })
	a.fails(fault.MySQLDeadlock, "DELETE FROM t WHERE id = 1")
	if finish(); a.Status().InTransaction {
		t.Error("the victim of a deadlock is still in its transaction")
	}

	a.ok("", "BEGIN; INSERT INTO t (name) VALUES ('x')")
	b.ok("", "SET innodb_lock_wait_timeout = 1; BEGIN; DELETE FROM t WHERE id = 2")
	b.fails(fault.MySQLLockWaitTimeout, "INSERT INTO t (name) VALUES ('x')")
	b.ok("", "SET innodb_lock_wait_timeout = DEFAULT")
	finish = blocked(t, f.DB, func() { b.fails(fault.MySQLDuplicateKey, "INSERT INTO t (name) VALUES ('x')") })
	a.ok("", "COMMIT")
	finish()
	b.ok("1,3", "COMMIT; SELECT id FROM t")

	// Other protocols don't wait, and their writes are not lost.
	a.ok("12", "BEGIN; SELECT n FROM t WHERE id = 1 FOR UPDATE")
	f.Run(enginetest.Alice, "UPDATE app.t SET n = 50 WHERE id = 1")
	a.fails(fault.MySQLDeadlock, "UPDATE t SET n = 13 WHERE id = 1; COMMIT")

	a.ok("", "BEGIN; UPDATE t SET n = 60 WHERE id = 1")
	f.RunJob("FLUSH TABLE app.t", "completed")
	a.ok("1", "COMMIT; SELECT id FROM t WHERE n IN (50, 60); BEGIN; DELETE FROM t")
	finish = blocked(t, f.DB, func() { b.ok("61", "UPDATE t SET n = n + 1 WHERE id = 1; SELECT n FROM t WHERE id = 1") })
	a.Close()
	finish()
}

func TestMySQLSession_foreignKeysAndProcedures(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	f.Run(enginetest.Root, "CREATE TABLE app.child (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)")
	a.ok("", "BEGIN; INSERT INTO child VALUES (1, 1)")
	b.ok("", "INSERT INTO child VALUES (2, 1); UPDATE t SET n = 11 WHERE id = 1")
	finish := blocked(t, f.DB, func() { b.ok("0", "BEGIN; DELETE FROM t WHERE id = 1; COMMIT; SELECT COUNT(*) FROM child") })
	a.ok("", "COMMIT")
	finish()

	f.Run(enginetest.Root, "CREATE PROCEDURE app.bump(delta INT) DO (UPDATE t SET n = n + delta WHERE id = 2)")
	f.Run(enginetest.Root, "GRANT EXECUTE ON PROCEDURE app.bump TO user")
	a.ok("", "BEGIN; UPDATE t SET n = n + 1")
	finish = blocked(t, f.DB, func() { b.ok("31", "SET @d = 10; BEGIN; CALL bump(@d); COMMIT; SELECT n FROM t") })
	a.ok("", "COMMIT")
	finish()
}

// transferConcurrently runs transactions that would conflict without locks, on rows 1 and 2 of app.t.
func transferConcurrently(clients []*sessionClient, rounds int) {
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			defer c.ok("", "ROLLBACK") // so that a failure does not block the others
			for round := range rounds {
				sql := "UPDATE t SET n = n + 1 WHERE id = 1; INSERT INTO t (name) VALUES ('r%d') ON DUPLICATE KEY UPDATE n = 0; " +
					"SELECT n INTO @n FROM t WHERE id = 2 FOR UPDATE; UPDATE t SET n = @n + 1 WHERE id = 2"
				if i%2 == 1 {
					sql = "SELECT n INTO @n FROM t WHERE id = 2 FOR UPDATE; UPDATE t SET n = @n + 1 WHERE id = 2; COMMIT; DO %d; " +
						"UPDATE t SET n = n + 1 WHERE id = 1"
				}
				c.ok("", "BEGIN; "+fmt.Sprintf(sql, round)+"; COMMIT")
			}
		})
	}
	wg.Wait()
}

func TestMySQLSession_concurrentTransactionsNeverFail(t *testing.T) {
	f, a, _ := twoSessions(t, engine.Options{})
	var clients []*sessionClient
	for range 8 {
		clients = append(clients, connectMySQL(t, f.DB, enginetest.Alice))
	}
	transferConcurrently(clients, 25)
	a.ok("210,220", "SELECT n FROM t WHERE id <= 2")
}

func TestMySQLSession_tableAndNamedLocks(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	a.ok("", "LOCK TABLES t READ LOCAL")
	finish := blocked(t, f.DB, func() { b.ok("", "INSERT INTO t (id) VALUES (3)") })
	a.ok("2", "SELECT COUNT(*) FROM t; UNLOCK TABLES")
	finish()
	a.fails(fault.MySQLUnknownTable, "LOCK TABLES t WRITE, zzz READ")

	for _, c := range []*sessionClient{a, b} { // write skew
		c.ok("3", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN; SELECT COUNT(*) FROM t")
	}
	finish = blocked(t, f.DB, func() { a.ok("", "INSERT INTO t (id) VALUES (4); COMMIT") })
	b.fails(fault.MySQLDeadlock, "INSERT INTO t (id) VALUES (5)")
	finish()

	// A reader can't stall the writers of a table.
	dba := connectMySQL(t, f.DB, enginetest.Root)
	dba.ok("", "CREATE SHARED TABLE news (id INT PRIMARY KEY) WITH (ACCESS = 'public'); INSERT INTO news VALUES (1)")
	a.fails(fault.MySQLTableAccessDenied, "LOCK TABLES news WRITE")
	a.ok("", "LOCK TABLES news READ")
	b.ok("1", "BEGIN; SELECT id FROM news FOR UPDATE")
	dba.ok("", "DELETE FROM news")

	a.ok("1 1 7", "SELECT GET_LOCK('m', 0), GET_LOCK('M', 0), IS_USED_LOCK('m')")
	b.ok("0 0 0 true", "SELECT GET_LOCK('m', 0.01), IS_FREE_LOCK('m'), RELEASE_LOCK('m'), RELEASE_LOCK('x') IS NULL; COMMIT")
	connectMySQL(t, f.DB, enginetest.Bob).ok("1", "SELECT GET_LOCK('m', 0)")
	finish = blocked(t, f.DB, func() { b.ok("1,1", "SELECT GET_LOCK('m', -1); SELECT RELEASE_ALL_LOCKS()") })
	a.ok("1,0", "SELECT RELEASE_LOCK('m'); COMMIT; SELECT IS_FREE_LOCK('m')")
	a.Reset()
	finish()
	a.fails(fault.MySQLUserLimit, "SELECT SUM(GET_LOCK(CONCAT(x.n, '-', y.n), 0)) FROM "+
		"(WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2500) SELECT n FROM c) x, (SELECT 1 n UNION SELECT 2) y")
}

func TestMySQLSession_actingForOthers(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{})
	f.Run(enginetest.Root, "CREATE GROUP 'room'")
	f.Run(enginetest.Root, "ALTER GROUP 'room' ADD MEMBER 'alice'")
	c := connectMySQL(t, f.DB, enginetest.Service)
	c.fails(fault.MySQLSyntax, "SET kalam_user = 'alice'")
	c.ok("", "BEGIN")
	c.ok("", "SET kalam_user = ?", "alice")
	c.ok("2 alice,0,0", "SELECT COUNT(*), @@kalam_user FROM t; SET kalam_group = 'room'; SELECT COUNT(*) FROM t; "+
		"INSERT INTO t (n) VALUES (7); COMMIT; SELECT COUNT(*) FROM t")
	alice.ok("7", "SET SESSION kalam_group = 'room'; SELECT n FROM t; SET SESSION kalam_group = NULL")
	c.ok("2,0", "SET autocommit = 0, kalam_user = 'alice'; SELECT COUNT(*) FROM t; ROLLBACK; SELECT COUNT(*) FROM t; SET autocommit = 1")
	c.ok("0,2", "SET SESSION kalam_user = 'alice'; BEGIN; SET kalam_user = 'bob'; SELECT COUNT(*) FROM t; COMMIT; SELECT COUNT(*) FROM t")
	c.Reset()
	c.ok("0", "SELECT COUNT(*) FROM t")
	alice.fails(fault.MySQLTableAccessDenied, "SET SESSION kalam_user = 'bob'")
	bob := connectMySQL(t, f.DB, enginetest.Bob)
	bob.fails(fault.MySQLUnknownError, "SET SESSION kalam_group = 'room'; SELECT GET_LOCK('m', 0)")

	// After a deadlock, later statements must not reach the service's own rows.
	c.ok("", "BEGIN; SET kalam_user = 'alice'; DELETE FROM t WHERE id = 1")
	finish := blocked(t, f.DB, func() { alice.ok("", "BEGIN; DELETE FROM t WHERE id = 2; DELETE FROM t WHERE id = 1; COMMIT") })
	c.fails(fault.MySQLDeadlock, "DELETE FROM t WHERE id = 2")
	finish()
	c.fails(fault.MySQLDeadlock, "INSERT INTO t (n) VALUES (1)")
	c.ok("0", "ROLLBACK; SELECT COUNT(*) FROM t")
}

func TestSavepoint_repeatedRequest(t *testing.T) {
	f, c, _ := twoSessions(t, engine.Options{})
	req := engine.Request{RequestID: "once", Namespace: "app",
		SQL: "BEGIN; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; UPDATE t SET n = n + 1 WHERE id = 1; COMMIT"}
	for range 2 {
		var affected []int64
		err := f.DB.Execute(t.Context(), enginetest.Alice, req, func(res *engine.Result) error {
			affected = append(affected, res.Affected)
			return nil
		})
		if got := fmt.Sprint(affected); err != nil || got != "[0 0 2 0 1 0]" {
			t.Errorf("affected rows: %s, %v", got, err)
		}
	}
	c.ok("11,20", "SELECT n FROM t")
}
