package engine_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestMySQLSession_setsLastInsertID(t *testing.T) {
	f, c, other := twoSessions(t, engine.Options{})
	const upsert = "INSERT INTO t (name) VALUES ('go') ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id)"
	c.ok("", "INSERT INTO t VALUES (7, 0, 'go')")
	for _, step := range []struct {
		sql      string
		reported uint64 // to the driver
		want     string
	}{
		{"INSERT INTO t (n) VALUES (LAST_INSERT_ID(50))", 8, "8"},
		{upsert, 7, "7"},
		{"UPDATE t SET n = LAST_INSERT_ID(n + 1) WHERE id = 1", 11, "11"},
		{"UPDATE t SET n = LAST_INSERT_ID(n + 1) WHERE id = 99", 0, "11"},
		{"BEGIN; " + upsert + ", n = 1", 7, "7"},
		{"ROLLBACK; DO LAST_INSERT_ID(3)", 0, "3"},
		{"SET @a = LAST_INSERT_ID(NULL)", 0, "0"},
		{"SELECT LAST_INSERT_ID(n) FROM t WHERE id <= 2", 20, "20"},
	} {
		var reported uint64
		req := engine.Request{SQL: step.sql, Session: c.Session}
		err := f.DB.Execute(t.Context(), c.id, req, func(res *engine.Result) error {
			reported = res.InsertID
			return nil
		})
		if err != nil || reported != step.reported {
			t.Errorf("%s: id %d, %v; want %d", step.sql, reported, err, step.reported)
		}
		c.ok(step.want, "SELECT LAST_INSERT_ID()")
	}
	other.ok("0", "SELECT LAST_INSERT_ID()")

	admin := connectMySQL(t, f.DB, enginetest.Root)
	admin.ok("1", "SELECT LAST_INSERT_ID(1)") // caches a plan
	for _, sql := range []string{
		"CREATE VIEW v AS SELECT LAST_INSERT_ID(n) AS n FROM t",
		"CREATE TABLE u (a INT CHECK (a = LAST_INSERT_ID(a)))",
		"CREATE TABLE u (a INT, b INT AS (LAST_INSERT_ID(a)))",
		"CREATE TABLE u (a INT DEFAULT (LAST_INSERT_ID(1)))",
		"CREATE INDEX i ON t ((LAST_INSERT_ID(n)))",
		"CREATE PROCEDURE p() DO (SELECT LAST_INSERT_ID(1)); CALL p()",
	} {
		if _, err := admin.send(sql); err == nil || !strings.Contains(err.Error(), "LAST_INSERT_ID(expr)") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	_, err := f.DB.Subscribe(t.Context(), c.id, engine.Subscription{SQL: "SELECT LAST_INSERT_ID(n) FROM app.t"})
	if err == nil || !strings.Contains(err.Error(), "LAST_INSERT_ID(expr)") {
		t.Errorf("live query: %v", err)
	}
}

func TestMySQLSession_showsExpressionsAndPrefixesOfKeys(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Root)
	const create = "CREATE TABLE `u` (\n  `a` varchar(50) NOT NULL,\n  `n` int DEFAULT NULL,\n" +
		"  PRIMARY KEY (`a`(5)),\n  UNIQUE KEY `functional_index` ((lower(`a`)),`n`),\n" +
		"  KEY `i` (((`n` + 1)) DESC)\n) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci"
	c.ok("", "SET sql_mode = ''")
	for _, sql := range []string{
		"CREATE TABLE u (a VARCHAR(50), n INT, PRIMARY KEY (a(5)), UNIQUE ((lower(a)), n), KEY i ((n + 1) DESC))",
		"DROP TABLE u; " + create,
	} {
		c.ok("u "+create, sql+"; SHOW CREATE TABLE u")
	}
	c.ok("a,n", "SELECT column_name FROM information_schema.columns WHERE table_name = 'u' ORDER BY 1")
	c.ok("a,n", "SELECT column_name FROM information_schema.key_column_usage WHERE table_name = 'u' ORDER BY 1")
}

func TestMySQLSession_indexedExpressionsKeepResults(t *testing.T) {
	f, c, _ := twoSessions(t, engine.Options{})
	admin := connectMySQL(t, f.DB, enginetest.Root)
	admin.ok("", "CREATE TABLE u (id INT PRIMARY KEY, at TIMESTAMP NULL, n INT, INDEX ((HOUR(at))), "+
		"INDEX ((COALESCE(n, 0))), INDEX ((n / 3)), UNIQUE ((CAST(id AS CHAR) COLLATE utf8mb4_general_ci)))")
	c.ok("", "INSERT INTO u VALUES (1, '2026-01-01 05:00:00', 1)")
	const atFive = "SELECT id FROM u WHERE HOUR(at) = 5"
	c.ok("1", atFive)
	c.ok("", "SET time_zone = '+01:00'; "+atFive)
	c.ok("1", "SET time_zone = '+00:00'; SELECT id FROM u WHERE n / 3 > 0.3333")
	c.ok("2", "SELECT t.id FROM t LEFT JOIN u ON u.id = t.id WHERE COALESCE(u.n, 0) = 0")
	c.ok("1", "BEGIN; UPDATE u SET n = NULL; SELECT id FROM u WHERE COALESCE(n, 0) = 0; COMMIT")
	admin.ok("1", "SELECT id FROM app.*.u WHERE COALESCE(n, 0) = 0")
	admin.ok("", "ALTER TABLE u CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin")
}

func TestLive_floatKeysAndIndexedExpressions(t *testing.T) {
	t.Parallel()
	b, _ := chatApp(t, 0, 0)
	b.Run(root, "CREATE TABLE chat.metrics (f FLOAT, d DOUBLE, n INT, PRIMARY KEY (f, d), INDEX ((n % 2)))")
	b.Run(alice, "INSERT INTO chat.metrics VALUES (0.1, 0.1, 1), (0.1, 0.2, 2), (0, 0, 3), (-0.3, 1e-9, 5)")
	var viewers []*viewer
	for _, sql := range []string{
		"SELECT * FROM chat.metrics",
		"SELECT n FROM chat.metrics WHERE n % 2 = 1",
		"SELECT f, n FROM chat.metrics WHERE n % 2 = 1 ORDER BY f DESC, d LIMIT 2",
		"SELECT f, COUNT(*), MAX(d) FROM chat.metrics GROUP BY f",
		"SELECT a.n, b.d FROM chat.metrics a JOIN chat.metrics b ON a.f = b.f",
		"SELECT n, (SELECT COUNT(*) FROM chat.metrics WHERE n % 2 = 1 AND f = m.f) FROM chat.metrics m",
	} {
		viewers = append(viewers, b.view(alice, sql, strings.Contains(sql, "LIMIT")))
	}
	for _, write := range []string{
		"UPDATE chat.metrics SET n = n + 1 WHERE f > 0",
		"REPLACE INTO chat.metrics VALUES (-0e0, -0e0, 7)",
		"UPDATE chat.metrics SET f = 0.7 WHERE n = 5",
		"DELETE FROM chat.metrics WHERE f > 0",
	} {
		b.Run(alice, write)
		for _, v := range viewers {
			v.drain()
			v.check()
		}
	}
}
