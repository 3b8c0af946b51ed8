package engine_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/engine"
)

// countdown is a context that is cancelled once it has been checked a number of times.
type countdown struct {
	context.Context
	left, checks int
}

func (c *countdown) Err() error {
	if c.checks++; c.checks > c.left {
		return context.Canceled
	}
	return nil
}

// operatorQueries spend their time and memory in one operator each, on the 2,000 rows of fill(500).
// Each returns one row. holds is set if the operator stores its input.
var operatorQueries = []struct {
	holds bool
	sql   string
}{
	{false, "SELECT COUNT(*) FROM messages WHERE body LIKE '%x%'"},
	{false, "SELECT COUNT(*) FROM messages a JOIN messages b ON b.conversation_id = 1 AND b.id = a.id"},
	{false, "SELECT MAX((SELECT COUNT(*) FROM messages b WHERE b.conversation_id = 1 AND b.id BETWEEN a.id AND a.id + 1)) FROM messages a"},
	{false, "SELECT id FROM messages ORDER BY body DESC LIMIT 1"},
	{false, "SELECT COUNT(*) FROM (SELECT id FROM messages UNION ALL SELECT id FROM messages) d"},
	{false, "SELECT MAX(n) FROM (SELECT COUNT(*) n FROM messages GROUP BY conversation_id, id) d"},
	{true, "SELECT id FROM messages ORDER BY body DESC LIMIT 1999, 1"},
	{true, "SELECT MAX(n) FROM (SELECT COUNT(*) n FROM messages GROUP BY body, conversation_id + 1) d"},
	{true, "SELECT MAX(n) FROM (SELECT COUNT(*) n FROM messages GROUP BY body WITH ROLLUP) d"},
	{true, "SELECT COUNT(*) FROM (SELECT DISTINCT body, conversation_id + 1 FROM messages) d"},
	{true, "SELECT COUNT(DISTINCT body, conversation_id) FROM messages"},
	{true, "SELECT LENGTH(GROUP_CONCAT(body ORDER BY body)) FROM messages"},
	{true, "SELECT LENGTH(GROUP_CONCAT(REPEAT(body, 10))) FROM messages"},
	{true, "SELECT JSON_LENGTH(JSON_ARRAYAGG(REPEAT(body, 10))) FROM messages"},
	{true, "SELECT JSON_LENGTH(JSON_OBJECTAGG(CONCAT(conversation_id, body), REPEAT(body, 10))) FROM messages"},
	{true, "SELECT MAX(n) FROM (SELECT SUM(id) OVER (ORDER BY conversation_id, id ROWS 5 PRECEDING) + COUNT(*) OVER () n FROM messages) d"},
	{true, "SELECT COUNT(*) FROM (SELECT conversation_id, id FROM messages UNION SELECT 1, 1) d"},
	{true, "SELECT 1, 1 INTERSECT SELECT conversation_id, id FROM messages"},
	{true, "SELECT 0, 0 EXCEPT ALL SELECT conversation_id, id FROM messages"},
	{true, "SELECT (1, 'x') IN (SELECT conversation_id, body FROM messages)"},
	{true, "WITH c AS (SELECT body FROM messages LIMIT 1000000) SELECT (SELECT MIN(body) FROM c), (SELECT MAX(body) FROM c)"},
	{true, "WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 3000) SELECT MAX(n) FROM r"},
	{true, "SELECT COUNT(d.body) FROM (SELECT 1 n UNION SELECT 2) o LEFT JOIN (SELECT id, body FROM messages LIMIT 5000) d ON d.id = o.n"},
	{true, "SELECT SUM(x) FROM JSON_TABLE(CONCAT('[', REPEAT('1,          ', 9000), '1]'), '$[*]' COLUMNS (x INT PATH '$')) j"},
	{true, "UPDATE messages SET body = CONCAT(body, author)"},
	{true, "DELETE FROM messages WHERE body <> ''"},
	{true, "INSERT INTO messages SELECT conversation_id + 10, id, author, body FROM messages"},
}

// A statement that is cancelled at any point must fail, rather than return what it has so far, and
// must stop at once.
func TestRun_IsCancelledInEveryOperator(t *testing.T) {
	w := newWorldWith(t, engine.Options{PlanAll: true})
	w.fill(500)
	for _, q := range operatorQueries {
		whole := &countdown{Context: t.Context(), left: 1 << 30}
		if _, err := w.execute(whole, q.sql, w.envWith(nil)); err != nil || whole.checks < 15 {
			t.Errorf("%s: %v after %d checks of the context", q.sql, err, whole.checks)
		}
		for left := 0; left < whole.checks; left += 1 + left/3 {
			ctx := &countdown{Context: t.Context(), left: left}
			if _, err := w.execute(ctx, q.sql, w.envWith(nil)); !fault.Is(err, fault.Cancelled) || ctx.checks > left+3 {
				t.Errorf("%s, cancelled after %d checks: got %v after %d", q.sql, left, err, ctx.checks)
			}
		}
	}
}

func TestRun_ChargesEveryOperator(t *testing.T) {
	w := newWorld(t)
	w.fill(500)
	small := w.with(engine.Options{MaxMemoryBytes: 64 << 10})
	for _, q := range operatorQueries {
		want, _ := w.outcome(q.sql)
		if got, _ := small.outcome(q.sql); q.holds && !strings.Contains(got, string(fault.ResultTooLarge)) || !q.holds && got != want {
			t.Errorf("%s with little memory: got %.200s", q.sql, got)
		}
	}
}

// nested applies form to a text n times. The form has the text so far as %[1]s, and the level as %[2]d.
func nested(n int, text, form string) string {
	for i := range n {
		text = fmt.Sprintf(form, text, i)
	}
	return text
}

// costlyToPlan returns statements that a naive planner needs exponential or quadratic time for.
func costlyToPlan() map[string]string {
	ctes := "WITH c0 AS (SELECT id FROM rooms)"
	for i := range 30 {
		ctes += fmt.Sprintf(", c%d AS (SELECT a.id FROM c%d a JOIN c%[2]d b USING (id))", i+1, i)
	}
	return map[string]string{
		"joins":      nested(50, "SELECT 1 FROM rooms r", "%s JOIN rooms r%d ON r%[2]d.id = r.id"),
		"FULL JOINs": nested(6, "SELECT 1 FROM rooms r", "%s FULL JOIN rooms r%d ON r%[2]d.id = r.id"),
		"CTEs":       ctes + " SELECT * FROM c30",
		"doubled columns": "SELECT * FROM (" +
			nested(30, "SELECT id FROM rooms", "SELECT id + id AS id FROM (%s) d%d") + ") d WHERE id = 1",
		"grouped joins": nested(25, "SELECT id FROM rooms",
			"SELECT r.id FROM rooms r LEFT JOIN (%s) d%d ON d%[2]d.id = r.id GROUP BY r.id"),
		"JSON columns": "DELETE FROM rooms WHERE id IN (SELECT 1 FROM (" +
			nested(40, "SELECT JSON_ARRAY(id) x FROM rooms", "SELECT COALESCE(x, x) x FROM (%s) d%d") + ") d, rooms WHERE x = rooms.id)",
		"extremes":  nested(25, "SELECT id FROM rooms", "SELECT MIN(id) + MAX(id) AS id FROM (%s) d%d"),
		"IN":        nested(25, "SELECT id FROM rooms", "SELECT id FROM rooms r%[2]d WHERE id IN (%[1]s) OR id = 7"),
		"BETWEEN":   "SELECT " + nested(40, "id", "(%s BETWEEN 0 AND %d)") + " FROM rooms",
		"NULLIF":    "SELECT " + nested(40, "id", "NULLIF(%s, %d)") + " FROM rooms",
		"CASE":      "SELECT " + nested(40, "id", "CASE %s WHEN 1 THEN 2 WHEN 2 THEN %d END") + " FROM rooms",
		"tuples":    "SELECT " + nested(30, "id", "((%s, id) < (1, %d))") + " FROM rooms",
		"AND of OR": nested(200, "SELECT 1 FROM messages WHERE TRUE", "%s AND (conversation_id = %d OR conversation_id > 7 AND id < 5)"),
		"unions":    nested(200, "SELECT id FROM rooms", "%s UNION SELECT id + %d FROM rooms"),
		"windows":   nested(200, "SELECT id", "%s, SUM(id) OVER (ORDER BY id + %d)") + " FROM rooms",
	}
}

func TestRun_BoundsPlanning(t *testing.T) {
	w := newWorldWith(t, engine.Options{MaxMemoryBytes: 32 << 20})
	small := w.with(engine.Options{MaxMemoryBytes: 16 << 10})
	for name, sql := range costlyToPlan() {
		if _, err := w.execute(&countdown{Context: t.Context(), left: 2}, sql, w.envWith(nil)); !fault.Is(err, fault.Cancelled) {
			t.Errorf("%s: got %v when cancelled", name, err)
		}
		if _, err := w.execute(&countdown{Context: t.Context(), left: 100_000}, sql, w.envWith(nil)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := small.try(sql); !fault.Is(err, fault.ResultTooLarge) {
			t.Errorf("%s: got %v with little memory", name, err)
		}
	}
}

func TestRun_BoundsStars(t *testing.T) {
	const limit = 4 << 20
	w := newWorldWith(t, engine.Options{MaxMemoryBytes: limit})
	sql := "SELECT *" + strings.Repeat(", *", 1000) + " FROM (" + nested(1000, "SELECT 1", "%s, 1 a%d") + ") d"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := w.try(sql)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || fault.Is(err, fault.Internal) || allocated > 8*limit {
		t.Errorf("a million columns: %v, after allocating %d bytes", err, allocated)
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A short string that is stored must not keep alive the long one that it was cut from.
func TestRun_HoldsNoMoreThanItCharges(t *testing.T) {
	const limit = 2 << 20
	w := newWorldWith(t, engine.Options{MaxMemoryBytes: limit})
	w.create("CREATE USER TABLE wide (id INT PRIMARY KEY, short TEXT, pad TEXT)")
	for i := range 100 { // 20 MB in all
		w.run("INSERT INTO wide VALUES (?, ?, REPEAT(' ', 200000))", i, fmt.Sprint("s", i))
	}
	env := w.env
	env.View = w.db.View()
	defer env.View.Release()
	for _, e := range []string{
		"short", "LEFT(CONCAT(short, pad), 4)", "TRIM(CONCAT(short, pad))", "SUBSTRING_INDEX(CONCAT(short, pad), ' ', 1)",
		"REGEXP_SUBSTR(CONCAT(short, pad), 's.')", "CAST(CONCAT(short, pad) AS CHAR(4))",
		"JSON_UNQUOTE(JSON_EXTRACT(JSON_ARRAY(short, pad), '$[0]'))",
	} {
		for _, form := range []string{"SELECT %s AS s FROM wide WHERE pad <> '' ORDER BY s", "SELECT MAX(%s) FROM wide GROUP BY id + 1"} {
			sql, before := fmt.Sprintf(form, e), liveHeap()
			res, err := w.engine.Run(t.Context(), &dialect.Statement{Text: sql}, &env)
			w.must(err)
			_, err = res.Rows.Next(t.Context())
			if held := liveHeap() - before; err != nil || held > 2*limit {
				t.Errorf("%s holds %d bytes with a limit of %d: %v", sql, held, limit, err)
			}
			w.must(res.Rows.Close())
		}
	}
}
