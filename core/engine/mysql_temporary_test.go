package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// twoServices returns two connections of a service, which has the rows (1, 1) and (2, 2) in app.t.
// Alice has (1, 10) and (2, 20).
func twoServices(t *testing.T, o engine.Options) (f *enginetest.Fixture, a, b *sessionClient) {
	f, _, _ = twoSessions(t, o)
	a, b = connectMySQL(t, f.DB, enginetest.Service), connectMySQL(t, f.DB, enginetest.Service)
	a.ok("", "INSERT INTO t (n) VALUES (1), (2)")
	return f, a, b
}

func (c *sessionClient) failsWith(want, sql string) {
	c.t.Helper()
	if _, err := c.send(sql); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("%s: %v; want an error with %q", sql, err, want)
	}
}

const (
	noSuchTable    fault.MySQLNumber = 1146
	violatedCheck  fault.MySQLNumber = 3819
	temporaryTable                   = "CREATE TEMPORARY TABLE w (id INT AUTO_INCREMENT PRIMARY KEY, " +
		"n INT CHECK (n >= 0), name VARCHAR(9) UNIQUE, twice INT AS (n * 2), INDEX (n))"
)

func TestTemporaryTable_rows(t *testing.T) {
	_, c, _ := twoServices(t, engine.Options{})
	for _, step := range [][2]string{
		{temporaryTable + "; SELECT COUNT(*), MAX(id) IS NULL FROM w", "0 true"},
		{"INSERT INTO w (n, name) VALUES (3, 'a'), (1, 'b'), (2, NULL); SELECT ROW_COUNT(), LAST_INSERT_ID()", "3 1"},
		{"SELECT id, twice FROM w WHERE n >= 2 ORDER BY n DESC", "1 6,3 4"},
		{"SELECT id FROM w WHERE name = 'B'; SELECT MIN(n), MAX(id) FROM w; SELECT n FROM app.w WHERE id IN (3, 9)", "2,1 3,2"},
		{"INSERT INTO w (n, name) VALUES (7, 'A') ON DUPLICATE KEY UPDATE n = n + 1; SELECT n FROM w WHERE id = 1", "4"},
		{"REPLACE INTO w (id, n, name) VALUES (10, 5, 'b'); INSERT INTO w (n) VALUES (6); SELECT id FROM w", "1,3,10,11"},
		{"UPDATE w SET name = CONCAT(name, 'x') WHERE id = 1; UPDATE w SET id = 2 WHERE id = 3; SELECT name FROM w LIMIT 1", "ax"},
		{"UPDATE t JOIN w USING (id) SET t.n = w.n; SELECT n FROM t", "4,2"},
		{"DELETE w FROM w JOIN t USING (id); SELECT id FROM w", "10,11"},
		{"INSERT INTO t (id, n) SELECT id, n FROM w; INSERT INTO w (n) SELECT n FROM t; SELECT SUM(n) FROM w", "28"},
		{"SET @n = (SELECT COUNT(*) FROM w); LOCK TABLES w WRITE; UNLOCK TABLES; SELECT @n", "6"},
		{"DELETE FROM w WHERE id = 10 RETURNING name", "b"},
		{"TRUNCATE w; INSERT INTO w (n) VALUES (1); SELECT id FROM w FOR UPDATE", "1"},
		{"CREATE TEMPORARY TABLE k (n INT) ENGINE = MEMORY; INSERT INTO k VALUES (1), (1); SELECT * FROM k", "1,1"},
		{"UPDATE w, k SET w.n = 8, k.n = 9; SELECT w.n, SUM(k.n) FROM w, k GROUP BY w.n", "8 18"},
	} {
		c.ok(step[1], step[0])
	}
	c.fails(fault.MySQLDuplicateKey, "INSERT INTO w (id) VALUES (5), (1)")
	c.fails(fault.MySQLDuplicateKey, "INSERT INTO w (name) VALUES ('q'); INSERT INTO w (name) VALUES ('Q')")
	c.fails(violatedCheck, "UPDATE w SET n = -1")
	c.failsWith("one statement for each", "UPDATE w, t SET w.n = 0, t.n = 0")
	c.ok("2 8,17", "SELECT COUNT(*), SUM(n) FROM w; SELECT SUM(n) FROM t")
	if plan, err := c.send("EXPLAIN SELECT id FROM w WHERE n = 1"); err != nil || !strings.Contains(plan, "app.w") {
		t.Errorf("EXPLAIN: %q, %v", plan, err)
	}
}

func TestTemporaryTable_belongsToItsConnection(t *testing.T) {
	f, a, b := twoServices(t, engine.Options{})
	a.ok("1,2", "CREATE VIEW v AS SELECT n FROM t; SELECT n FROM t")
	a.ok("7,1,2", "CREATE TEMPORARY TABLE t LIKE t; INSERT INTO t (n) VALUES (7); SELECT n FROM t; SELECT n FROM v")
	b.ok("1,2,0", "SELECT n FROM t; CREATE TEMPORARY TABLE t (n INT); SELECT COUNT(*) FROM t")
	a.fails(fault.MySQLTableExists, "CREATE TEMPORARY TABLE t (n INT)")
	a.ok("7", "CREATE TEMPORARY TABLE IF NOT EXISTS t (n INT); SELECT n FROM t")
	a.ok("0", "CREATE TEMPORARY TABLE v (n INT); SELECT COUNT(*) FROM v; "+temporaryTable)
	a.ok("t,v,0", "SHOW TABLES; SELECT COUNT(*) FROM information_schema.columns WHERE table_name = 'w'")
	b.fails(noSuchTable, "SELECT * FROM w")
	a.ok("7 10", "BEGIN; SET kalam_user = 'alice'; SELECT t.n, v.n FROM t JOIN app.user.t v USING (id); COMMIT")
	a.ok("1,2", "DROP TABLE IF EXISTS t, v, nothing; SELECT n FROM t")
	a.fails(fault.MySQLDropUnknownTable, "DROP TEMPORARY TABLE w, t")
	a.failsWith("one statement for each", "DROP TABLE w, t")
	a.ok("0,1,2", "DROP TEMPORARY TABLE IF EXISTS t; SELECT COUNT(*) FROM w; SELECT n FROM t")
	for _, sql := range []string{"CREATE VIEW x AS SELECT 1 FROM t, w", "SUBSCRIBE TO w", "GRANT SELECT ON w TO user",
		"CREATE TABLE x (id INT PRIMARY KEY REFERENCES w (id))", "CREATE TABLE x LIKE w", "RENAME TABLE w TO x",
		"CREATE TABLE x AS SELECT * FROM w", "FLUSH TABLE w", "CREATE PROCEDURE p() DO (DELETE FROM w)"} {
		a.failsWith("cannot use the temporary table app.w", sql)
	}
	a.ok("", "CREATE VIEW y AS WITH w AS (SELECT 1 AS n) SELECT n FROM w")
	for _, rest := range []string{"(id INT REFERENCES t (id))", "(s TEXT, FULLTEXT (s))", "(f FILE)",
		"(at TIMESTAMP) WITH (RETAIN = '1d', RETAIN_BY = 'at')"} {
		a.failsWith("a temporary table cannot have", "CREATE TEMPORARY TABLE x "+rest)
	}
	a.failsWith("cannot read a temporary table", "DELETE FROM app.*.t WHERE id IN (SELECT id FROM w)")
	a.Reset()
	a.fails(noSuchTable, "SELECT * FROM w")
	connectMySQL(t, f.DB, enginetest.Alice).failsWith("requires the role service", temporaryTable)
	f.Fails(enginetest.Root, fault.Unsupported, "CREATE TEMPORARY TABLE app.x (n INT)")
}

func TestTemporaryTable_transactions(t *testing.T) {
	_, a, b := twoServices(t, engine.Options{})
	a.ok("", "BEGIN; DELETE FROM t; SAVEPOINT early; "+temporaryTable+"; INSERT INTO w (n) VALUES (1); ROLLBACK TO early")
	a.ok("0", "SELECT COUNT(*) FROM w; CREATE TEMPORARY TABLE x (n INT); INSERT INTO x VALUES (1); DROP TEMPORARY TABLE x")
	a.ok("2,0", "INSERT INTO w (n) VALUES (1); ROLLBACK; SELECT COUNT(*) FROM t; SELECT COUNT(*) FROM w")
	a.fails(noSuchTable, "SELECT * FROM x")
	a.ok("", "INSERT INTO w (id, n, name) VALUES (1, 1, 'a'), (2, 2, 'b')")
	a.ok("11,12", "BEGIN; UPDATE w SET n = n + 10; SAVEPOINT s; DELETE FROM w WHERE id = 1; SAVEPOINT u; "+
		"UPDATE w SET name = 'a'; ROLLBACK TO s; UPDATE w SET n = 0; ROLLBACK TO s; SELECT n FROM w WHERE n > 5")
	a.fails(fault.MySQLDuplicateKey, "INSERT INTO w (name) VALUES ('z'), ('a')")
	a.ok("11,12", "COMMIT; BEGIN; DELETE FROM w; ROLLBACK; SELECT n FROM w")

	// A transaction that fails at COMMIT takes its temporary rows with it.
	a.ok("", "BEGIN; UPDATE t SET n = 5 WHERE id = 1; DELETE FROM w")
	other := &sessionClient{t, a.db, a.id, a.db.NewSession()}
	defer other.Close()
	other.ok("", "UPDATE app.t SET n = 6 WHERE id = 1")
	a.fails(1213, "COMMIT")
	a.ok("2", "SELECT COUNT(*) FROM w")

	a.ok("", "SET autocommit = 0; DELETE FROM t; DELETE FROM w WHERE id = 1; ALTER TABLE w ADD m INT; ROLLBACK")
	a.ok("1", "SELECT COUNT(*) FROM w")
	b.ok("0", "SELECT COUNT(*) FROM t")
}

func TestTemporaryTable_alter(t *testing.T) {
	_, c, _ := twoServices(t, engine.Options{})
	c.ok("", "CREATE TEMPORARY TABLE w (a INT, b VARCHAR(9)); INSERT INTO w VALUES (2, 'x'), (1, 'X'), (3, NULL); DELETE FROM w WHERE a = 3")
	c.fails(fault.MySQLDuplicateKey, "CREATE UNIQUE INDEX u ON w (b)")
	c.fails(fault.MySQLDuplicateKey, "ALTER TABLE w ADD PRIMARY KEY (b)")
	c.fails(violatedCheck, "ALTER TABLE w ADD CHECK (a > 1)")
	c.failsWith("does not fit", "ALTER TABLE w MODIFY b INT")
	c.failsWith("cannot have a foreign key", "ALTER TABLE w ADD FOREIGN KEY (a) REFERENCES t (id)")
	c.ok("2 5,1 5", "CREATE INDEX by_b ON w (b); ALTER TABLE w ADD c INT NOT NULL DEFAULT 5; SELECT a, c FROM w WHERE b = 'x'")
	c.ok("3", "ALTER TABLE w ADD id INT AUTO_INCREMENT PRIMARY KEY FIRST; INSERT INTO w (a) VALUES (4); SELECT MAX(id) FROM w")
	c.ok("", "ALTER TABLE w ADD CONSTRAINT small CHECK (a < 5); DROP INDEX by_b ON w; ALTER TABLE w DROP b, ADD UNIQUE (a), RENAME TO x")
	c.fails(violatedCheck, "INSERT INTO x (a) VALUES (5)")
	c.fails(fault.MySQLDuplicateKey, "INSERT INTO x (a) VALUES (4)")
	c.fails(noSuchTable, "DESCRIBE w")
	for sql, want := range map[string]string{
		"SHOW CREATE TABLE x": `CREATE TEMPORARY TABLE "x" (`, "DESCRIBE x": "a int YES UNI",
		"SHOW FULL COLUMNS FROM x FROM app": "auto_increment", "SHOW INDEX FROM x": "x 0 a 1 a",
	} {
		if got, err := c.send(sql); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %q, %v; want it to contain %q", sql, got, err, want)
		}
	}
}

func TestTemporaryTable_asSelect(t *testing.T) {
	_, c, _ := twoServices(t, engine.Options{})
	c.ok("", "CREATE TEMPORARY TABLE a AS SELECT id, n + ? AS m FROM t", 1)
	c.ok("1,3", "CREATE TEMPORARY TABLE b (PRIMARY KEY (id)) SELECT * FROM a WHERE id = 2; SELECT ROW_COUNT(); SELECT m FROM b")
	c.fails(fault.MySQLDuplicateKey, "CREATE TEMPORARY TABLE x (UNIQUE (n)) SELECT 1 AS n FROM t")
	c.ok("0", "CREATE TEMPORARY TABLE x SELECT * FROM t WHERE FALSE; SELECT COUNT(*) FROM x")
	c.ok("10,20,0", "BEGIN; SET kalam_user = 'alice'; UPDATE t SET name = id; "+
		"CREATE TEMPORARY TABLE t AS SELECT n FROM t WHERE name IS NOT NULL; SELECT * FROM t; ROLLBACK; SELECT COUNT(*) FROM t")
	c.ok("1,2", "DROP TABLE t; SELECT n FROM t")
}

func TestTemporaryTable_limits(t *testing.T) {
	f, a, b := twoServices(t, engine.Options{MemoryLimits: engine.MemoryLimits{Total: 64 << 20}})
	const megabyte = "INSERT INTO w VALUES (REPEAT('x', 1000000));"
	fill := "CREATE TEMPORARY TABLE w (s LONGTEXT);" + strings.Repeat(megabyte, 8)
	a.ok("", fill)
	a.fails(fault.MySQLTableFull, megabyte)
	b.ok("", fill)
	c := connectMySQL(t, f.DB, enginetest.Service)
	c.failsWith("all connections", fill)
	a.ok("", "DELETE FROM w; "+strings.Repeat(megabyte, 8))
	b.Close()
	c.ok("", strings.Repeat(megabyte, 8)+"DROP TABLE w")
	for i := range 256 {
		c.ok("", fmt.Sprintf("CREATE TEMPORARY TABLE w%d (n INT)", i))
	}
	c.failsWith("at most 256", temporaryTable)
}

func testClusterMySQLTemporaryTables(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	for node := range ns.open { // a node drops its other replicas a moment after they have moved
		ns.until(node, root, "SELECT COUNT(*) FROM system.shards WHERE held AND holds = 'users'", "[1 ]")
	}
	connectMySQL(t, ns.engine(1), root).ok("", "CREATE DATABASE app; "+sessionTable)
	homeOf := func(user ident.UserID) ident.NodeID { return ns.leader(keyspace.ShardOf(user, ns.shards)) }
	home := homeOf(enginetest.Service.Caller)
	c := connectMySQL(t, ns.engine(home%3+1), enginetest.Service)
	c.ok("", temporaryTable+"; INSERT INTO w (n) VALUES (1), (2)")
	homes := map[ident.NodeID]bool{}
	for i := range 12 {
		user := fmt.Sprintf("u%d", i)
		homes[homeOf(ident.UserID(user))] = true
		c.ok("0,3", "BEGIN; SET kalam_user = '"+user+"'; SELECT COUNT(*) FROM t; INSERT INTO t (n) SELECT n FROM w; "+
			"UPDATE w SET name = id; SELECT SUM(t.n) FROM t JOIN w USING (id); COMMIT")
		c.ok("2,4", "SET SESSION kalam_user = '"+user+"'; UPDATE t JOIN w USING (id) SET t.n = w.twice; "+
			"CREATE TEMPORARY TABLE x SELECT n FROM t; SELECT * FROM x; DROP TABLE x; SET SESSION kalam_user = NULL")
	}
	if len(homes) < 3 {
		t.Errorf("the users are only on the nodes %v", homes)
	}
	c.ok("", "INSERT INTO t (n) VALUES (1); CREATE TEMPORARY TABLE t LIKE t")
	idle := connectMySQL(t, ns.engine(home%3+1), enginetest.Service)
	idle.ok("", temporaryTable)
	ns.stop(home)
	if _, err := c.send("DELETE FROM t"); err == nil {
		t.Error("DELETE succeeded without the table's node")
	}
	ns.start(home, ns.list, false)
	ns.until(home, enginetest.Service, "SELECT COUNT(*) FROM app.t", "[1 ]")
	idle.ok("", "DROP TABLE w") // which is its first statement since the loss
	c.failsWith("was lost", "DELETE FROM t")
	c.ok("1,0", "DROP TABLE t; SELECT n FROM t; "+temporaryTable+"; SELECT COUNT(*) FROM w")
}

func TestTemporaryTable_keySize(t *testing.T) {
	_, c, _ := twoServices(t, engine.Options{})
	c.ok("", "CREATE TEMPORARY TABLE w (a VARCHAR(9000) PRIMARY KEY, b VARCHAR(9000) NOT NULL); "+
		"INSERT INTO w VALUES ('a', REPEAT('b', 9000))")
	c.failsWith("limits.key_size", "INSERT INTO w SELECT b, a FROM w")
	c.failsWith("limits.key_size", "UPDATE w SET a = b")
	c.failsWith("limits.key_size", "ALTER TABLE w DROP PRIMARY KEY, ADD PRIMARY KEY (b)")
	c.ok("a", "SELECT a FROM w")
}
