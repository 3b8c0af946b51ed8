package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// With mysql.exact, the answers are those of MySQL 8.4.
func TestMySQLExact_connectionCollation(t *testing.T) {
	for name, exact := range map[string]bool{"exact": true, "as in 0.3": false} {
		t.Run(name, func(t *testing.T) {
			f, c, _ := twoSessions(t, engine.Options{MySQLExact: exact})
			f.Run(root, `CREATE TABLE app.u (id INT PRIMARY KEY, b VARCHAR(9) COLLATE utf8mb4_bin, j JSON);
				CREATE NAMESPACE plain; CREATE TABLE plain.u (a TEXT PRIMARY KEY)`)
			c.ok("", `INSERT INTO u VALUES (1, 'AB', '"AB"'); INSERT INTO plain.u VALUES ('AB'); SET @a = 'AB'`)
			count := func(condition string) string { return "SELECT COUNT(*) FROM u, plain.u p WHERE " + condition }
			folded := map[bool]string{true: "1", false: "0"}[exact]
			for _, condition := range []string{
				"'a' = 'A'", "'é' = 'e'", "'a' < 'B'", "'a' IN ('A', 'b')", "'a' LIKE 'A%'",
				"'a' REGEXP 'A'", "STRCMP('a', 'A') = 0", "CASE 'a' WHEN 'A' THEN 1 END", "FIND_IN_SET('a', 'A')",
				"CAST(b AS CHAR) = 'ab'", "CAST(b AS CHAR(5)) = 'ab'", "CAST(j->>'$' AS CHAR) = 'ab'",
				"CAST(p.a AS CHAR) = 'ab'", "CONCAT(id, 'A') = '1a'", "HEX(id + 9) = 'a'", "IF(id, 'A', 1) = 'a'",
				"MONTHNAME('2026-01-01') = 'january'", "'a' IN (SELECT 'A')",
				"(SELECT COUNT(*) FROM (SELECT 'a' UNION SELECT 'A') d) = 1",
			} {
				c.ok("", "SET NAMES utf8mb4")
				c.ok(folded, count(condition))
				c.ok("0", "SET NAMES utf8mb4 COLLATE utf8mb4_bin; "+count(condition))
			}
			c.ok(folded, count("@a = 'ab'")) // it keeps the collation that it was set with
			c.ok("", "SET NAMES utf8mb4")
			c.ok(folded, count("@a = 'ab'"))
			c.ok(folded, count("? = 'A'"), "a")
			for _, condition := range []string{
				"'a' = 'a '", "b = 'ab'", "p.a = 'ab'", "p.a LIKE 'a%'", "CONCAT(p.a, 'x') = 'abx'", "j->>'$' = 'ab'",
				`JSON_UNQUOTE('"A"') = 'a'`, "CAST(LOWER(b) AS CHAR) = b", "'a' COLLATE utf8mb4_bin = 'A'",
				"BINARY 'a' = 'A'", "CURRENT_USER_ID() = 'ALICE'", "CAST(CURRENT_USER_ID() AS CHAR(9)) = 'ALICE'",
			} {
				c.ok("0", count(condition))
			}
			f.Want(root, f.Rows(root, "SELECT FALSE"), "SELECT 'a' = 'A'")

			// A job finds the rows that a query of its session finds.
			admin := connectMySQL(t, f.DB, root)
			job, err := admin.send("DELETE FROM app.*.u WHERE CAST(b AS CHAR) <> 'ab'")
			if err != nil {
				t.Fatal(err)
			}
			f.Run(root, "WAIT FOR JOB '"+strings.Fields(job)[0]+"'")
			c.ok(folded, "SELECT COUNT(*) FROM u")
		})
	}
}

func TestMySQLExact_textBesideJSONAndBytes(t *testing.T) {
	_, c := querySource(t)
	c.ok("", `CREATE TABLE u (j JSON, y VARBINARY(9), n BIGINT UNSIGNED); SET @p = 'ab';
		INSERT INTO u VALUES ('"AB"', 'AB', 9223372036854775807)`)
	for condition, want := range map[string]string{
		"JSON_SEARCH(j, 'one', 'ab') IS NOT NULL": "0", "JSON_SEARCH(j, 'one', @p) IS NOT NULL": "1",
		"JSON_SEARCH(j, 'one', CAST('ab' AS CHAR(2))) IS NOT NULL": "1",
		"LOCATE('ab', j)": "0", "LOCATE('ab', j->>'$')": "0", "FIELD(JSON_VALUE(j, '$'), 'ab')": "0",
		"FIELD('ab', j->>'$')": "1", "HEX('z' COLLATE utf8mb4_bin) = '7a'": "1",
		`JSON_CONTAINS(j, '"ab"')`: "0", "'ab' MEMBER OF (JSON_ARRAY(j))": "0",
		"CONCAT(y, '') LIKE 'ab'": "0", "LEFT(y, 4) = 'ab'": "0", "ELT(1, y, 'c') = 'ab'": "0",
		"TO_BASE64(y) = 'qui='": "1", "TO_BASE64(j->>'$') = 'qui='": "1", "CAST(y AS CHAR) = 'ab'": "1",
		"'ab' IN (SELECT v FROM JSON_TABLE(j, '$' COLUMNS (v VARCHAR(9) PATH '$')) t)": "1",
	} {
		c.ok(want, "SELECT COUNT(*) FROM u WHERE "+condition)
	}
	c.ok("9223372036854775808 18446744073709551614", "SELECT n + 1, 2 * n FROM u")
	c.ok("9223372036854775808", "SELECT n + ? FROM u", 1)
	c.ok("1", "SELECT CAST(0 AS UNSIGNED) + ?", 1)
	c.ok("-1", "SELECT CAST(0 AS UNSIGNED) + ?", -1) // MySQL refuses it
}

// checkVariableCollations repeats one query, so that a cached plan would give a wrong result.
func checkVariableCollations(c *sessionClient) {
	c.ok("", `CREATE TABLE words (id INT PRIMARY KEY, w VARCHAR(9), b VARCHAR(9) COLLATE utf8mb4_bin, j JSON, KEY (w));
		INSERT INTO words VALUES (1, 'abc', 'abc', '"abc"'), (2, 'ABC', 'ABC', '"ABC"')`)
	for _, step := range [][2]string{
		{"SET @x = 'abc'", "2 1"},
		{"SET @x = 'abc' COLLATE utf8mb4_bin", "1 0"},
		{"SET @y = @x; SET @x = 'abc'; SET @x = CONCAT(@y, '')", "1 0"},
		{"SELECT w INTO @x FROM words WHERE id = 1", "2 1"},
		{"SELECT b INTO @x FROM words WHERE id = 1", "1 0"},
		{"SET @x = (SELECT j->>'$' FROM words WHERE id = 1)", "1 0"},
		{"SET NAMES utf8mb4 COLLATE utf8mb4_bin; SET @x = 'abc'; SET NAMES utf8mb4", "1 0"},
		{"SET @x = 'abc'; SET NAMES utf8mb4 COLLATE utf8mb4_bin", "2 1"},
	} {
		c.ok("", step[0])
		c.ok(step[1], "SELECT COUNT(*), (@x = 'ABC') + 0 FROM words WHERE w = @x")
	}
	c.ok("2", "SELECT b INTO @x FROM words WHERE id = 1; DELETE FROM words WHERE w = @x; SELECT id FROM words")
}

func TestMySQLExact_variablesKeepTheirCollation(t *testing.T) {
	_, c := querySource(t)
	checkVariableCollations(c)
}

// With one replica, two of the nodes send their variables to the third.
func testClusterVariableCollations(t *testing.T) {
	ns := newNodes(t, 3)
	ns.replicas, ns.adjust = 1, func(_ ident.NodeID, o *engine.Options) { o.MySQLExact = true }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.untilPlaced(5)
	for node := range ns.open {
		ns.until(node, root, "SELECT COUNT(*) FROM system.shards WHERE held AND holds = 'users'", "[1 ]")
	}
	for node := range ns.open {
		c := connectMySQL(t, ns.engine(node), root)
		c.ok("", "CREATE DATABASE IF NOT EXISTS app; DROP TABLE IF EXISTS words")
		checkVariableCollations(c)
	}
}

func TestMySQLExact_definitionsIgnoreTheConnection(t *testing.T) {
	f, c := querySource(t)
	c.ok("", `CREATE VIEW v AS SELECT id FROM s WHERE CONCAT('x', id) = 'X1';
		CREATE TABLE u (id INT PRIMARY KEY, z INT AS ('a' = 'A'), j JSON, CHECK (CONCAT('x', id) <> 'X1'),
			KEY by_test (((CONCAT('x', id) = 'X2') + 0)),
			KEY by_cast ((CAST(j->>'$' AS CHAR(3)) COLLATE utf8mb4_bin)));
		INSERT INTO u (id, j) VALUES (2, '"a"')`)
	f.Run(root, `CREATE NAMESPACE plain;
		CREATE VIEW plain.v AS SELECT id FROM app.s WHERE CONCAT('x', id) = 'X1'`)
	const byTest = "SELECT COUNT(*) FROM app.u WHERE (CONCAT('x', id) = 'X2') + 0 = 1"
	const byCast = "SELECT COUNT(*) FROM app.u WHERE CAST(j->>'$' AS CHAR(3)) COLLATE utf8mb4_bin = 'a'"
	for query, index := range map[string]string{byTest: "by_test", byCast: "by_cast"} {
		c.ok("1", query)
		if plan, err := c.send("EXPLAIN " + query); !strings.Contains(plan, index) {
			t.Errorf("%s: %s, %v", query, plan, err)
		}
	}
	if plan := fmt.Sprint(f.Rows(root, "EXPLAIN "+byCast)); !strings.Contains(plan, "by_cast") {
		t.Errorf("outside a MySQL session: %s", plan)
	}
	for _, collation := range []string{"utf8mb4_0900_ai_ci", "utf8mb4_bin"} {
		c.ok("", "SET NAMES utf8mb4 COLLATE "+collation)
		c.ok("1,0,1", "SELECT id FROM v; SELECT COUNT(*) FROM plain.v; SELECT z FROM u")
		if _, err := c.send("INSERT INTO u (id) VALUES (1)"); !fault.Is(err, fault.CheckViolation) {
			t.Errorf("%s: %v", collation, err)
		}
	}
	c.ok("0", byTest)
	f.Close()
	f.Open()
	f.Want(root, f.Rows(root, "SELECT 1"), "SELECT id FROM app.v")
	f.Want(root, f.Rows(root, "SELECT 1"), byTest)
	f.Fails(root, fault.CheckViolation, "INSERT INTO app.u (id) VALUES (1)")
}

func TestMySQLExact_indexesServeTheConnection(t *testing.T) {
	f, c, _ := twoSessions(t, engine.Options{MySQLExact: true})
	connectMySQL(t, f.DB, root).ok("", `CREATE TABLE u (id INT PRIMARY KEY, j JSON, a TEXT, e ENUM('x', 'y'),
		KEY by_cast ((CAST(j->>'$.n' AS CHAR(3)))), KEY by_path ((j->>'$.p')), KEY by_hex ((HEX(id + 9))),
		KEY by_concat ((CONCAT(a, '!'))), KEY by_enum (e), KEY ((CAST(a AS BINARY(4)))))`)
	c.ok("", `INSERT INTO u VALUES (1, '{"n": "Abc", "p": "q"}', 'a', 'y')`)
	for condition, index := range map[string]string{
		"CAST(j->>'$.n' AS CHAR(3)) = 'aBC'": "by_cast", "j->>'$.p' = 'q'": "by_path",
		"HEX(id + 9) = 'a'": "by_hex", "CONCAT(a, '!') = 'A!'": "by_concat", "e = 'Y'": "by_enum",
		"('all' = 'none' OR e = 'y')": "by_enum",
	} {
		c.ok("1", "SELECT id FROM u WHERE "+condition)
		if plan, err := c.send("EXPLAIN SELECT id FROM u WHERE " + condition); !strings.Contains(plan, index) {
			t.Errorf("%s: %s, %v", condition, plan, err)
		}
	}
	for _, values := range []string{`'{"n": "abcd"}', NULL`, `NULL, 'abcde'`} {
		if _, err := c.send("INSERT INTO u (id, j, a) VALUES (2, " + values + ")"); !fault.Is(err, fault.ValueOutOfRange) {
			t.Errorf("%s is too long for its index: %v", values, err)
		}
	}
}

func TestMySQLSession_modifyRemovesPrefixes(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, root)
	c.ok("", `CREATE TABLE u (a VARCHAR(20), b VARCHAR(20), PRIMARY KEY (a(3)), UNIQUE k (b(2), a(2) DESC));
		INSERT INTO u VALUES ('12345', 'xyz'); ALTER TABLE u MODIFY a INT; INSERT INTO u VALUES (12346, 'xyz')`)
	c.ok("k:b:2:A,k:a:D,PRIMARY:a:A", "SELECT CONCAT_WS(':', index_name, column_name, sub_part, collation) "+
		"FROM information_schema.statistics WHERE table_name = 'u' ORDER BY index_name, seq_in_index")
	c.ok("12345,12346", "SELECT a FROM u WHERE b = 'xyz' ORDER BY a")
}

func TestMySQLSession_warnsOfLanguageCollations(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, root)
	for _, step := range []struct{ sql, collation string }{
		{"CREATE TABLE a (s TEXT COLLATE utf8mb4_sv_0900_ai_ci, u TEXT COLLATE utf8mb4_sv_0900_ai_ci)", "utf8mb4_sv_0900_ai_ci"},
		{"ALTER TABLE a ADD v TEXT", ""},
		{"ALTER TABLE a ADD w TEXT CHARACTER SET latin1", "latin1_swedish_ci"},
		{"CREATE TABLE b (s TEXT) COLLATE utf8mb4_turkish_ci", "utf8mb4_turkish_ci"},
		{"CREATE TABLE c (s TEXT, u TEXT COLLATE utf8mb4_unicode_520_ci, v TEXT COLLATE utf8mb4_bin)", ""},
	} {
		got, err := c.send(step.sql + "; SHOW WARNINGS")
		if err != nil || strings.Count(got, "rules of its language") != min(len(step.collation), 1) || !strings.Contains(got, step.collation) {
			t.Errorf("%s: %q, %v", step.sql, got, err)
		}
	}
}
