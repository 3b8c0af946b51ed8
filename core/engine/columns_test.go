package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Each index must give the answers of a table that has none.
func TestEngine_IndexPartsKeepAnswers(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE m WITH (compatibility = 'mysql')")
	indexes := []string{"id", "s", "s DESC", "s(2), n", "s(1) DESC, n DESC", "n DESC, s", "n, s DESC", "k(1), k2 DESC"}
	words := []string{"NULL", "''", "'a'", "'A'", "'ab'", "'AB '", "'Abc'", "'abd'", "'é'", "'E'", "'ß'", "'sS'", "'€'", "'$'", "'_'", "'Z'"}
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string { return words[random.IntN(len(words))] }
	var rows []string
	for id := range 60 {
		k := words[1+random.IntN(len(words)-1)]
		rows = append(rows, fmt.Sprintf("(%s, %d, %[2]d, %s, NULLIF(%d, 3))", k, id, word(), random.IntN(4)))
	}
	for i, index := range indexes {
		b.Run(root, fmt.Sprintf("CREATE TABLE m.t%d (k VARCHAR(5), k2 INT, id INT, s VARCHAR(5), n INT, PRIMARY KEY (k, k2), KEY x (%s)) "+
			"COLLATE utf8mb4_unicode_ci", i, index))
		b.Run(alice, fmt.Sprintf("INSERT INTO m.t%d VALUES %s", i, strings.Join(rows, ",")))
	}
	for range 6 {
		for _, query := range []string{
			"SELECT id, k, s FROM @ WHERE s = ?", "SELECT k2 FROM @ WHERE s > ? AND s <= ?", "SELECT id FROM @ WHERE s < ? OR s IS NULL",
			"SELECT id FROM @ WHERE s IN (?, ?) AND n >= 1", "SELECT id FROM @ WHERE s LIKE 'A%'", "SELECT k, k2 FROM @ WHERE k >= ? AND k < ?",
			"SELECT id FROM @ WHERE n = 1 AND s >= ? ORDER BY s DESC, id LIMIT 3", "SELECT id FROM @ ORDER BY n DESC, s, id LIMIT 9",
			"SELECT id FROM @ ORDER BY s, id LIMIT 20", "SELECT n FROM @ WHERE s <=> ? ORDER BY n LIMIT 2", "SELECT MIN(n), MAX(n) FROM @",
			"SELECT n FROM @ GROUP BY n ORDER BY n", "SELECT MIN(id), COUNT(*) FROM @ GROUP BY s ORDER BY s DESC",
			"SELECT DISTINCT n FROM @ WHERE s = ? ORDER BY n", "SELECT COUNT(*) FROM @ a JOIN @ b ON a.s = b.k WHERE b.n < 2",
			"SELECT id FROM @ WHERE s = BINARY ?", "SELECT id FROM @ WHERE s = ? COLLATE utf8mb4_0900_bin",
			"SELECT k, k2 FROM @ WHERE k = ? ORDER BY k2 DESC LIMIT 2",
		} {
			for strings.Contains(query, "?") {
				query = strings.Replace(query, "?", word(), 1)
			}
			want := b.Rows(alice, strings.ReplaceAll(query, "@", "m.t0"))
			for i := 1; i < len(indexes); i++ {
				b.Want(alice, want, strings.ReplaceAll(query, "@", fmt.Sprint("m.t", i)))
			}
		}
	}
	for query, index := range map[string]string{
		"SELECT id FROM m.t1 WHERE s = 'a'": "by x", "SELECT id FROM m.t1 WHERE s LIKE 'a%'": "by x",
		"SELECT id FROM m.t1 WHERE s = CURRENT_USER_ID()": "by x", "SELECT id FROM m.t3 WHERE s = 'abc'": "by x",
		"SELECT id FROM m.t5 ORDER BY n DESC, s LIMIT 1": "by x", "SELECT id FROM m.t5 ORDER BY n, s DESC LIMIT 1": "by x",
		"SELECT id FROM m.t0 WHERE k = 'a' ORDER BY k2": "by primary",
	} {
		plan := strings.ToLower(b.Rows(alice, "EXPLAIN "+query))
		if !strings.Contains(plan, index) || strings.Contains(query, "ORDER BY") && strings.Contains(plan, "sort") {
			t.Errorf("%s:\n%s", query, plan)
		}
	}
}

func TestEngine_CollationsInLiveQueries(t *testing.T) {
	t.Parallel()
	b := liveBench(t, live.Options{RerunInterval: -1})
	b.Run(root, "CREATE NAMESPACE m WITH (compatibility = 'mysql')")
	b.Run(root, "CREATE TABLE m.tags (name VARCHAR(9) PRIMARY KEY, topic VARCHAR(9), size INT AS (LENGTH(topic)))")
	b.Run(alice, "INSERT INTO m.tags (name, topic) VALUES ('ann', 'Go'), ('Bob', 'go'), ('cat', 'Zig')")
	rows := b.view(alice, "SELECT * FROM m.tags WHERE topic = 'GO'", false)
	window := b.view(alice, "SELECT name, topic FROM m.tags ORDER BY name LIMIT 2", true)
	viewers := []*viewer{rows, window,
		b.view(alice, "SELECT name FROM m.tags WHERE name = 'ABE'", false),
		b.view(alice, "SELECT MIN(name), MAX(name) FROM m.tags", false),
		b.view(alice, "SELECT LOWER(MIN(topic)), COUNT(*) FROM m.tags GROUP BY topic", false),
		b.view(alice, "SELECT a.name, b.name AS other FROM m.tags a JOIN m.tags b USING (topic) ORDER BY 1, 2 LIMIT 5", true)}
	checkAll := func() {
		t.Helper()
		for _, v := range viewers {
			v.check()
		}
	}
	checkAll()
	b.Run(alice, "UPDATE m.tags SET name = 'ANN' WHERE name = 'ann'")
	checkAll()
	if got := rows.told(); !strings.HasPrefix(got, "delete/leave ann|") || !strings.Contains(got, "insert/enter ANN|") {
		t.Errorf("a key that changes its spelling: %s", got)
	}
	for _, sql := range []string{
		"INSERT INTO m.tags (name, topic) VALUES ('Abe', 'gó')", "UPDATE m.tags SET topic = 'gO' WHERE name = 'CAT'",
		"UPDATE m.tags SET name = 'abé', topic = 'ZIG' WHERE name = 'abe'", "DELETE FROM m.tags WHERE topic = 'go'",
	} {
		b.Run(alice, sql)
		checkAll()
	}
}

// Ids of users and files are case-sensitive whatever the namespace's default is.
func TestEngine_CollationsSpareIDs(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE m WITH (compatibility = 'mysql')")
	b.Run(root, "CREATE TABLE m.notes (id INT PRIMARY KEY, reader TEXT, writer TEXT) WITH (AUTHOR = 'writer')")
	b.Run(alice, "INSERT INTO m.notes (id, reader) VALUES (1, 'ALICE'), (2, 'alice')")
	b.Want(alice, "2", "SELECT id FROM m.notes WHERE reader = CURRENT_USER_ID()")
	b.Want(alice, "", "SELECT id FROM m.notes WHERE writer = 'ALICE'")
	b.Fails(root, fault.InvalidParameter, "ALTER TABLE m.notes SET (AUTHOR = 'reader')")
	b.Run(root, ddl.CreateFiles("m"))
	if shown := b.Rows(root, "SHOW CREATE TABLE m.user_files"); strings.Contains(shown, "COLLATE") {
		t.Error(shown)
	}
}

func TestEngine_CreateTableLikeKeepsTheKind(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE m; CREATE SHARED TABLE m.prices (id INT PRIMARY KEY) WITH (ACCESS = 'public')")
	b.Fails(root, fault.InvalidParameter, "CREATE TABLE m.copy LIKE m.prices")
	b.Fails(root, fault.Unsupported, "CREATE TABLE m.copy LIKE system.users")
	b.Run(root, "CREATE SHARED TABLE m.copy LIKE m.prices")
	b.Fails(alice, fault.TableNotFound, "SELECT * FROM m.copy") // who may read is not copied
}

// What SHOW CREATE TABLE returns must make the same table in any namespace, since exports hold it.
func TestEngine_ShowCreateKeepsColumnOptions(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE m WITH (compatibility = 'mysql'); CREATE NAMESPACE plain")
	b.Run(root, "CREATE TABLE m.t (a VARCHAR(9) CHARACTER SET latin1, b TEXT DEFAULT (UUID()) INVISIBLE, c INT AS (LENGTH(a)) STORED, "+
		"d SET('x', 'y''s'), e DOUBLE(5,2) UNSIGNED, f YEAR, KEY i (a(3) DESC, c) COMMENT 'why') DEFAULT CHARSET = utf8")
	want := strings.Replace(b.Run(root, "SHOW CREATE TABLE m.t").Rows[0][1].Str(), "`m`", "`plain`", 1)
	b.Run(root, want)
	if got := b.Run(root, "SHOW CREATE TABLE plain.t").Rows[0][1].Str(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	b.Run(alice, "INSERT INTO plain.t (a, d) VALUES ('Ann', 'Y''S')")
	b.Want(alice, "Ann 3 y's", "SELECT a, c, d FROM plain.t WHERE a = 'ANN '")
}

// Keys, generated values and hidden row ids must survive the cold tier, its check and a rewrite.
func TestEngine_ColumnOptionsInColdRows(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE m; CREATE TABLE m.t (k TEXT, raw BINARY(1), e ENUM('z', 'a'), n INT AS (LENGTH(k)), "+
		"PRIMARY KEY (k, raw, e), UNIQUE KEY (k(2) DESC)) COLLATE utf8mb4_0900_ai_ci ENFORCED; CREATE TABLE m.log (line TEXT)")
	b.Run(alice, "INSERT INTO m.t (k, raw, e) VALUES ('Zed', 'x', 'a'), ('ann', 'y', 'z'), ('Éva', 'z', 'A')")
	b.Run(alice, "INSERT INTO m.log VALUES ('b'), ('A'), ('b')")
	b.RunJob("FLUSH TABLE m.t", "completed")
	b.RunJob("FLUSH TABLE m.log", "completed")
	for _, row := range b.Run(root, "CHECK TABLE m.t").Rows {
		if row[4].Str() != "ok" {
			t.Errorf("CHECK TABLE: %s: %s", row[4].Str(), row[5].Text())
		}
	}
	if res := b.Run(root, "ALTER TABLE m.t ADD c TEXT COLLATE utf8mb4_unicode_ci"); res.Warnings != nil {
		t.Errorf("warnings %q", res.Warnings)
	}
	if res := b.Run(root, "ALTER TABLE m.log ADD c TEXT COLLATE utf8mb4_unicode_ci"); len(res.Warnings) != 1 {
		t.Errorf("warnings %q", res.Warnings)
	}
	b.Run(root, "ALTER TABLE m.log MODIFY line TEXT COLLATE utf8mb4_0900_ai_ci ENFORCED, ADD up TEXT AS (UPPER(line)), ADD KEY (line)")
	b.Want(alice, "b  B\nA  A\nb  B", "SELECT * FROM m.log WHERE line IN ('a', 'B')")
	if res := b.Run(root, "ALTER TABLE m.log MODIFY line TEXT COLLATE utf8mb4_0900_ai_ci"); res.Warnings != nil {
		t.Errorf("warnings %q for a column whose collation was enforced", res.Warnings)
	}
	b.Want(alice, "b  B\nA  A\nb  B", "SELECT * FROM m.log WHERE line IN ('a', 'B')")
	b.Run(root, "ALTER TABLE m.t MODIFY k TEXT COLLATE utf8mb4_0900_bin")
	b.Want(alice, "Zed 3\nann 3\nÉva 4", "SELECT k, n FROM m.t")
}
