package engine_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// These tests cover the orders by similarity and by HYBRID_SCORE. As in vector_test.go, a query must
// have the same result for the columns with and without the index. {d} stands for a distance.

var similarityOrders = []string{
	"1 - {d} DESC", "-{d} DESC", "1 / (1 + {d}) DESC", "(2 - {d}) / 2 DESC", "1 - {d} / SQRT(2) DESC",
	"100 * (1 - {d}) DESC", "{d} * -0.5 DESC", "-(1 - {d})", "SQRT({d})", "EXP(-{d} / 1000) DESC",
	"ROUND(1 - {d}, 2) DESC", "1e14 - {d} DESC", "GREATEST(1 - {d}, -1e6) DESC", "LEAST({d}, 1e6)",
	"1 - COALESCE({d}, 1) DESC", "IFNULL(1 - {d}, 0.9) DESC", "COALESCE({d}, 1e9)",
}

func wordsAndVectorTable(dimensions int) string {
	return strings.Replace(vectorTable(dimensions), "INDEX by_tag", "body TEXT, FULLTEXT INDEX words (body), INDEX by_tag", 1)
}

func withWordsAndVectors(b *bench, dimensions int) *vectorBench {
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, wordsAndVectorTable(dimensions))
	return &vectorBench{b, rand.New(rand.NewPCG(1, 2)), dimensions}
}

// words returns n words, of which the first few of the vocabulary are much more frequent.
func (b *vectorBench) words(n int) string {
	words := make([]string, n)
	for i := range words {
		words[i] = fmt.Sprint("w", b.r.IntN(1+b.r.IntN(40)))
	}
	return strings.Join(words, " ")
}

// insertWithWords is insert with a body, which always has the word "all".
func (b *vectorBench) insertWithWords(table string, first, n int) string {
	var rows []string
	for id := first; id < first+n; id++ {
		rows = append(rows, fmt.Sprintf("(%d, %d, 'all %s', %s, %[4]s)", id, id%3, b.words(b.r.IntN(8)), b.embedding()))
	}
	return "REPLACE INTO " + table + " (id, tag, body, e, plain) VALUES " + strings.Join(rows, ", ")
}

var vectorStep = regexp.MustCompile(`(?:Nearest rows of \S+ by|Hybrid search in \S+ by words and) near.*\(rows=(\d+)`)

// readsFew checks that a query has the right result, and that the indexes pass on few rows for it.
func (b *vectorBench) readsFew(sql string, most int) {
	b.T.Helper()
	b.agree(alice, sql)
	plan := b.Rows(alice, "EXPLAIN ANALYZE "+indexedSQL(sql))
	m := vectorStep.FindStringSubmatch(plan)
	if m == nil {
		b.T.Errorf("%s does not use the index:\n%s", sql, plan)
	} else if n, _ := strconv.Atoi(m[1]); n > most {
		b.T.Errorf("%s sorts %d rows", sql, n)
	}
}

func TestVectorIndex_similarity(t *testing.T) {
	t.Parallel()
	b := withVectors(inMemory(t), 12)
	b.Run(alice, b.insert("app.t", 0, 1500))
	b.Run(alice, "UPDATE app.t SET e = NULL, plain = NULL WHERE id % 5 = 0 AND id > 1450")
	q := b.embedding()
	expand := strings.NewReplacer("{d}", "COSINE_DISTANCE({e}, "+q+")", "{q}", q).Replace
	for _, order := range similarityOrders {
		b.readsFew(expand("SELECT id FROM app.t ORDER BY "+order+", id DESC LIMIT 10"), 60)
	}
	b.Run(alice, "UPDATE app.t SET e = NULL, plain = NULL WHERE id % 2 = 0") // NULLs that come last cost nothing
	for _, sql := range []string{
		"SELECT id, 1 - {d} AS similarity FROM app.t ORDER BY similarity DESC LIMIT 5",
		"SELECT id, 1 - ({e} <=> {q}) FROM app.t ORDER BY 2 DESC LIMIT 5 OFFSET 3",
		"SELECT id, 1 / (1 + L2_DISTANCE({e}, {q})) s FROM app.t ORDER BY s DESC LIMIT 5",
		"SELECT id, 1 - d AS s FROM (SELECT id, {d} d FROM app.t) x ORDER BY s DESC LIMIT 5",
		"SELECT id, 1 - {d} AS s FROM app.t WHERE 1 - {d} > 0.1 ORDER BY s DESC LIMIT 5",
	} {
		b.readsFew(expand(sql), 60)
	}

	// A threshold that fewer rows pass than the LIMIT ends the search.
	rowsRead := regexp.MustCompile(`Rows read: (\d+)`)
	for _, sql := range []string{
		"SELECT id FROM app.t WHERE 1 - {d} > 0.75 ORDER BY 1 - {d} DESC LIMIT 100",
		"SELECT id FROM app.t WHERE 0.25 >= {d} ORDER BY {d} LIMIT 100",
		"SELECT id FROM app.t WHERE 1 - {d} BETWEEN 0.75 AND 1 ORDER BY -{d} DESC LIMIT 100",
		"SELECT id, 1 - {d} AS s FROM app.t HAVING s > 0.75 ORDER BY s DESC LIMIT 100",
		"SELECT * FROM (SELECT id, 1 - {d} AS s FROM app.t) x WHERE s > 2 ORDER BY s DESC LIMIT 100",
	} {
		b.agree(alice, expand(sql))
		plan := b.Rows(alice, "EXPLAIN ANALYZE "+indexedSQL(expand(sql)))
		if n, _ := strconv.Atoi(rowsRead.FindStringSubmatch(plan)[1]); n > 100 {
			t.Errorf("%s reads %d rows:\n%s", sql, n, plan)
		}
	}

	for _, order := range []string{
		"1 - {d}", "{d} DESC", "0 * {d} DESC", "1 / {d} DESC", "1 / ({d} - 0.5) DESC", "{d} / 0", "SQRT(1 - {d}) DESC",
		"ABS({d} - 0.5)", "{d} + tag", "{d} * {d} - {d}", "COALESCE(SQRT(1 - {d}), 5) DESC", "1 - {d} + NULL DESC",
	} {
		sql := expand("SELECT id FROM app.t ORDER BY " + order + " LIMIT 5")
		if plan := b.Rows(alice, "EXPLAIN "+indexedSQL(sql)); strings.Contains(plan, "Nearest") {
			t.Errorf("%s uses the index:\n%s", order, plan)
		}
	}
	b.Fails(alice, fault.ValueOutOfRange, indexedSQL(expand("SELECT id FROM app.t ORDER BY {d} * 1.7e308 LIMIT 5")))

	// A cached plan depends on the sign of a factor, and on whether two embeddings are the same.
	embeddings := []string{strings.Trim(q, "'"), strings.Trim(b.embedding(), "'")}
	for i, factor := range []float64{-1, -1, 1, -2} {
		const sql = "SELECT id FROM app.t WHERE COSINE_DISTANCE({e}, ?) < ? ORDER BY ? * COSINE_DISTANCE({e}, ?) DESC LIMIT 5"
		args := []any{embeddings[i%2], 0.4 + 0.01*float64(i), factor, embeddings[0]}
		b.Want(alice, b.Rows(alice, plainSQL(sql), args...), indexedSQL(sql), args...)
	}
}

func TestVectorIndex_liveSimilarity(t *testing.T) {
	t.Parallel()
	b := withVectors(inMemory(t), 2)
	b.Run(alice, "INSERT INTO app.t (id, e) VALUES (1, '[1, 1]'), (2, '[0, 1]'), (3, NULL), (4, '[-1, 0]')")
	live := follow(b.bench, "SELECT id FROM app.t ORDER BY 1 - COSINE_DISTANCE(e, '[1, 0]') DESC LIMIT 2")
	for _, step := range [][2]string{
		{"SELECT 1", "1\n2"}, {"INSERT INTO app.t (id, e) VALUES (5, '[1, 0]')", "1\n5"},
		{"DELETE FROM app.t WHERE id IN (1, 2)", "4\n5"}, {"DELETE FROM app.t WHERE id = 4", "3\n5"},
	} {
		b.Run(alice, step[0])
		testkit.Eventually(t, "the rows after "+step[0], func() bool { return live.rows() == step[1] })
	}
}

func TestHybridScore_UsesBothIndexes(t *testing.T) {
	t.Parallel()
	b := withWordsAndVectors(inMemory(t), 12)
	b.Run(alice, b.insertWithWords("app.t", 0, 1500))
	b.Run(alice, "UPDATE app.t SET e = NULL, plain = NULL WHERE id % 4 = 0")
	for _, g := range []string{"a", "b"} {
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.Run(root, "ALTER GROUP '"+g+"' ADD MEMBER 'alice'")
		b.Run(alice, b.insertWithWords("app."+g+".t", 0, 300))
	}
	q := b.embedding()
	expand := strings.NewReplacer("{h}", "HYBRID_SCORE(MATCH (body) AGAINST ('w1 w20'), COSINE_DISTANCE({e}, "+q+"))", "{q}", q).Replace
	for _, sql := range []string{
		"SELECT id, {h} AS h FROM app.t ORDER BY h DESC LIMIT 10",
		"SELECT id, body FROM app.t WHERE tag > 0 ORDER BY {h} DESC, tag LIMIT 5 OFFSET 5",
		"SELECT tag, {h} FROM app.t WHERE id > 300 ORDER BY 2 DESC LIMIT 10",
		"SELECT * FROM (SELECT id, {h} AS h FROM app.t) x ORDER BY h DESC LIMIT 10",
		"SELECT _owner, id, {h} AS h FROM app.groups.t ORDER BY h DESC LIMIT 10",
		"SELECT id, HYBRID_SCORE(MATCH (body) AGAINST ('all'), L2_DISTANCE({e}, {q})) h FROM app.t ORDER BY h DESC LIMIT 10",
		"SELECT id, HYBRID_SCORE(MATCH (body) AGAINST ('none'), {e} <=> {q}) h FROM app.t ORDER BY h DESC LIMIT 10",
	} {
		b.readsFew(expand(sql), 60)
	}
	for _, sql := range []string{
		"SELECT id, {h} AS h FROM app.t ORDER BY h LIMIT 3",
		"SELECT id, {h} AS h FROM app.t ORDER BY h DESC LIMIT 0",
		"SELECT id, {h} AS h FROM app.t WHERE 1 = 0 ORDER BY h DESC LIMIT 3",
		"SELECT id, {h} AS h FROM app.t ORDER BY COSINE_DISTANCE({e}, {q}) LIMIT 3",
		"SELECT id, {h} AS h, COUNT(*) OVER () FROM app.t ORDER BY h DESC LIMIT 3",
		"SELECT id, COUNT(*) OVER (), {h} AS h FROM app.t ORDER BY h DESC LIMIT 3",
		"SELECT id, {h} AS h, HYBRID_SCORE(id, tag) FROM app.t ORDER BY h DESC LIMIT 3",
		"SELECT * FROM (SELECT id, {h} AS h FROM app.t) x WHERE id % 9 = 1 ORDER BY h DESC LIMIT 3",
		"SELECT id, {h} AS h FROM app.t WHERE MATCH (body) AGAINST ('w3') ORDER BY h DESC LIMIT 3",
		"SELECT id, HYBRID_SCORE(MATCH (body) AGAINST ('w1'), COSINE_DISTANCE({e}, NULL)) h FROM app.t ORDER BY h DESC LIMIT 3",
		"SELECT id, HYBRID_SCORE(MATCH (body) AGAINST (NULL), COSINE_DISTANCE({e}, {q})) h FROM app.t ORDER BY h DESC LIMIT 3",
		"SELECT a.id, n.* FROM app.t a, LATERAL (SELECT id, HYBRID_SCORE(MATCH (body) AGAINST ('w2'), {e} <=> a.plain) h " +
			"FROM app.t ORDER BY h DESC LIMIT 2) n WHERE a.id < 4",
	} {
		b.agree(alice, expand(sql))
	}
	b.agree(root, expand("SELECT _owner, id, HYBRID_SCORE(tag, {e} <=> {q}) h FROM app.*.t ORDER BY h DESC, 1, 2 LIMIT 3"))
}

func TestVectorIndex_ordersAgreeWithTheScan(t *testing.T) {
	testVectorIndexOrdersAgreeWithTheScan(t, true)
}

func TestVectorIndex_ordersAgreeWithTheScan_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testVectorIndexOrdersAgreeWithTheScan(t, false)
}

func testVectorIndexOrdersAgreeWithTheScan(t *testing.T, small bool) {
	t.Parallel()
	b := withWordsAndVectors(open(t, t.TempDir(), engine.Options{Shards: 1}), 4)
	b.r = rand.New(rand.NewPCG(testkit.Seed(t), 0))
	pick := func(list ...string) string { return list[b.r.IntN(len(list))] }
	const ids = 600
	b.Run(alice, b.insertWithWords("app.t", 0, ids))
	for i, g := range []string{"a", "b", "empty"} {
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.Run(root, "ALTER GROUP '"+g+"' ADD MEMBER 'alice'")
		if g != "empty" {
			b.Run(alice, b.insertWithWords("app."+g+".t", 0, ids>>(3*i)))
		}
	}
	write := func() string {
		table, id := pick("app.t", "app.t", "app.a.t", "app.b.t"), b.r.IntN(ids)
		where := fmt.Sprintf(" WHERE id BETWEEN %d AND %d", id, id+b.r.IntN(15))
		switch b.r.IntN(6) {
		case 0:
			return "DELETE FROM " + table + where
		case 1:
			return "UPDATE " + table + " SET body = " + pick("NULL", "CONCAT(body, ' w1 w2')", "'w3 w3'") + where
		case 2, 3:
			return fmt.Sprintf("UPDATE %s SET e = %s, plain = %[2]s%s", table, pick(b.embedding(), "NULL", "'[0,0,0,0]'"), where)
		}
		return b.insertWithWords(table, id, 1+b.r.IntN(30))
	}
	query := func() string {
		order := similarityOrders[b.r.IntN(len(similarityOrders))]
		if b.r.IntN(2) == 0 {
			words := pick("'"+b.words(1+b.r.IntN(4))+"'", "'"+b.words(2)+"'", "'all'", "'none'", `'+w1 -w2 "all w1" w3*' IN BOOLEAN MODE`)
			order = "HYBRID_SCORE(MATCH (body) AGAINST (" + words + "), {d}) DESC"
		}
		filter := pick("TRUE", "TRUE", "{e} IS NOT NULL", "{e} IS NULL", "id > 150", "id % 97 = 3", "id % 2 = 1", "tag > 0", "id < 40",
			"1 - {d} > 0.97", "{d} <= 400", "{d} BETWEEN 0.01 AND 0.03",
			"{d} > 0.1", "COALESCE({d}, 0) < 0.02", "MATCH (body) AGAINST ('w0') = 0")
		table, key := "app.t", "id"
		if b.r.IntN(3) == 0 {
			table, key = "app.groups.t", "_owner, id"
		}
		sql := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %s ORDER BY %s%s{ties} LIMIT %d OFFSET %d", key, strings.TrimSuffix(order, " DESC"),
			table, filter, order, pick("", ", tag DESC", ", id DESC"), 1+b.r.IntN(20), b.r.IntN(3))
		distance := pick("COSINE_DISTANCE", "COSINE_DISTANCE", "L2_DISTANCE", "VEC_DISTANCE") + "({e}, " + b.embedding() + ")"
		return strings.NewReplacer("{d}", distance, "{ties}", "/*, "+key+"*/").Replace(sql)
	}
	send := func(c *enginetest.Client, sql string) string {
		t.Helper()
		rows, err := c.Send(sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return rows
	}
	withTies := strings.NewReplacer("/*", "", "*/", "").Replace // the index breaks them by the key
	direct, tx := b.Client(alice), b.Client(alice)
	send(tx, "BEGIN")
	steps := 120
	if small {
		steps = 12
	}
	for step := 0; step < steps && !t.Failed(); step++ {
		switch n := b.r.IntN(100); {
		case n < 60:
			send(direct, write())
		case n < 85:
			send(tx, write())
		case n < 96:
			send(tx, "ROLLBACK")
			send(tx, "BEGIN")
		default:
			b.RunJob("FLUSH TABLE app.t", "completed")
		}
		for _, c := range []*enginetest.Client{direct, direct, tx, tx} {
			sql := query()
			c.OK(send(c, plainSQL(withTies(sql))), indexedSQL(sql))
		}
	}
}
