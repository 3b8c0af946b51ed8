package engine_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// planCorpus returns the statements of testdata/plans, which run in appWorld.
func planCorpus(t *testing.T) (list []string) {
	files, err := filepath.Glob("testdata/plans/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files with plans: %v", err)
	}
	cases := regexp.MustCompile(`(?ms)^EXPLAIN(?: ANALYZE)?\s(.*?)^----`)
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range cases.FindAllStringSubmatch(string(content), -1) {
			list = append(list, c[1])
		}
	}
	return list
}

// requestWatch runs statements, and finds those whose text or environment stays in memory.
type requestWatch struct{ requests []watchedRequest }

type watchedRequest struct {
	sql  string
	text weak.Pointer[byte]
	env  weak.Pointer[result.Env]
}

func (r *requestWatch) run(w *world, sql string, params ...any) {
	request, env := sql+"; SELECT 'the rest of the request'", w.envWith(params)
	_, _ = w.execute(w.t.Context(), request[:len(sql)], env) // many are meant to fail
	r.requests = append(r.requests,
		watchedRequest{sql, weak.Make(unsafe.StringData(request)), weak.Make(env)})
}

func (r *requestWatch) check(w *world) {
	w.t.Helper()
	runtime.GC()
	runtime.GC() // pools keep their contents for one more cycle
	for _, q := range r.requests {
		if text, env := q.text.Value() != nil, q.env.Value() != nil; text || env {
			w.t.Errorf("%s: keeps its text: %v, its environment: %v", q.sql, text, env)
		}
	}
	if _, _, plans := w.engine.PlanStats(); plans < 50 {
		w.t.Errorf("only %d plans are cached", plans)
	}
}

func TestPlanCache_KeepsNothingOfTheRequest(t *testing.T) {
	t.Run("queries", func(t *testing.T) {
		w, watch := appWorld(t), new(requestWatch)
		for _, sql := range append(planCorpus(t),
			"SELECT * FROM JSON_TABLE('[1]', '$[*]' COLUMNS (a INT PATH '$' DEFAULT '2' ON EMPTY)) j",
			"SELECT GROUP_CONCAT(name ORDER BY id SEPARATOR '; ') AS 'all names' FROM users",
			"SELECT LAG(name, 2, 'none') OVER (ORDER BY id), name LIKE 'a!%' ESCAPE '!' FROM users",
			"WITH RECURSIVE n AS (SELECT 1 i UNION ALL SELECT i + 1 FROM n WHERE i < 3) SELECT * FROM n",
			"SELECT CAST('{}' AS JSON)->>'$.a', name COLLATE utf8mb4_general_ci FROM users",
			"INSERT INTO members VALUES (1, 2) ON DUPLICATE KEY UPDATE user_id = 3",
			"UPDATE messages SET body = CONCAT(body, 'more') WHERE id = 1 RETURNING body AS b",
		) {
			watch.run(w, sql)
		}
		watch.check(w)
	})
	t.Run("functions", func(t *testing.T) {
		w, watch := newWorld(t), new(requestWatch)
		for _, f := range engine.Functions() {
			for _, args := range []string{"", "'1'", "'[1]', '$[0]'", "NOW(), '%Y'", "1.5, 2",
				"'[1]', '$[0]', 'i'", "'1', 2, 3"} {
				watch.run(w, "SELECT "+f.Name+"("+args+") AS result")
			}
		}
		watch.check(w)
	})
	t.Run("random statements", func(t *testing.T) {
		g := &generator{Rand: rand.New(rand.NewPCG(testkit.Seed(t), 0))}
		for range 4 {
			w, watch := newWorld(t), new(requestWatch)
			g.makeTable()
			g.def.ID = 500
			w.define(g.def)
			for range 300 {
				sql, params := g.statement()
				watch.run(w, sql, anyOf(params)...)
			}
			watch.check(w)
		}
	})
}

func TestPlanCache_CountsWhatItHolds(t *testing.T) {
	list := func(n int, item string) string { return strings.Repeat(item+", ", n-1) + item }
	long := strings.Repeat("x", 20_000)
	cases := map[string][]string{
		"ordinary queries": planCorpus(t),
		"a long literal":   {"SELECT id FROM users WHERE name = '" + long + "'"},
		"a long name":      {"SELECT CONCAT(name, '" + long + "') FROM users GROUP BY 1 ORDER BY 1"},
		"a long list":      {"SELECT id FROM users WHERE id IN (" + list(300, "1") + ")"},
		"a list of pairs":  {"SELECT id FROM users WHERE (id, name) IN (" + list(50, "(1, 'a')") + ")"},
		"many columns":     {"SELECT " + list(50, "m.*") + " FROM messages m WHERE id = 1"},
		"a computed format": {"SELECT DATE_FORMAT(NOW(), REPEAT('%Y-', 2000))",
			"SELECT STR_TO_DATE('1', REPEAT('%Y-', 2000))", "SELECT STR_TO_DATE('1', REPEAT('a', 4000000))"},
		"a computed value": {"SELECT id FROM users WHERE name = REPEAT('a', 4000000) AND id = 1"},
		"patterns": {"SELECT name LIKE REPEAT('a_', 5000), name REGEXP REPEAT('[a-z]b', 500) " +
			"FROM users WHERE id = 1"},
		"a JSON path": {"SELECT * FROM JSON_TABLE('[1]', '$" + strings.Repeat(".a", 90) +
			"' COLUMNS (a INT PATH '$" + strings.Repeat("[0]", 90) + "')) j"},
		"outer joins":    {nested(4, "SELECT * FROM users u", "%s FULL JOIN users u%d ON u%[2]d.id = u.id")},
		"a parameter":    {"SELECT STR_TO_DATE('1', ?)"},
		"a repeated sum": {"SELECT " + strings.Repeat("id + ", 60) + "1 AS s FROM users WHERE id = 1 HAVING s IN (" + list(60, "s") + ")"},
	}
	for name, sql := range costlyToPlan() {
		cases[name] = []string{strings.ReplaceAll(sql, "rooms", "conversations")}
	}
	app, total := appWorld(t), 0
	for name, statements := range cases {
		const copies = 4 // so that the heap's noise does not matter
		worlds := make([]*world, 1+copies)
		for i := range worlds {
			worlds[i] = app.with(engine.Options{})
		}
		runAll := func(worlds []*world) {
			for _, w := range worlds {
				for _, sql := range statements {
					var params []any
					if strings.Contains(sql, "?") {
						params = append(params, value.NewText(strings.Repeat("y", 1<<20)[:100]))
					}
					_, _ = w.execute(t.Context(), sql, w.envWith(params)) // some are refused
				}
			}
		}
		runAll(worlds[:1]) // fills what all engines share
		held := testkit.HeapGrowth(func() { runAll(worlds[1:]) }) / copies
		counted := worlds[1].engine.CachedBytes()
		t.Logf("%s: holds %d bytes, and counts %d", name, held, counted)
		if total += counted; held > counted+2<<10 {
			t.Errorf("%s: the engine holds %d bytes, but counts %d", name, held, counted)
		}
		runtime.KeepAlive(worlds)
	}
	if total < 1<<20 {
		t.Errorf("only %d bytes were cached", total)
	}
}

func TestPlanCache_OneUserCannotFlushIt(t *testing.T) {
	w := chatWorld(t)
	const frequent = "SELECT id FROM messages WHERE room = 'a'"
	w.run(frequent)
	greedy := w.as("greedy")
	for i := range 200 { // of more than 200 KB each
		greedy.run(fmt.Sprintf("SELECT id AS c%d /*%s*/ FROM messages", i, strings.Repeat(" ", 200<<10)))
	}
	w.cached(func() { w.run(frequent) })
}
