package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

const threadQuery = `SELECT m.id, m.n FROM desk.m m JOIN desk.c c ON c.id = m.c
	WHERE c.id = 2 AND c.who = CURRENT_USER() AND m.n <> 0 ORDER BY m.id DESC LIMIT 50`

func deskBench(t *testing.T, o live.Options) (*bench, *readMeter) {
	t.Helper()
	o.RerunInterval = -1
	b, meter := open(t, "", engine.Options{Storage: engine.Memory, Live: o}), &readMeter{}
	b.DB.WrapQueryEngine(func(e plan.Engine) plan.Engine {
		meter.Engine = e
		return meter
	})
	const columns = "n INT, who TEXT, tag TEXT COLLATE utf8mb4_0900_ai_ci ENFORCED, code TEXT COLLATE utf8mb4_0900_bin ENFORCED, u UUID"
	for _, sql := range []string{
		"CREATE NAMESPACE desk",
		"CREATE TABLE desk.c (id BIGINT PRIMARY KEY, " + columns + ")",
		"CREATE TABLE desk.m (id BIGINT PRIMARY KEY, c INT, " + columns + ")",
		"CREATE INDEX by_c ON desk.m (c, id)",
		"CREATE VIEW desk.totals AS SELECT c, COUNT(*) AS total FROM desk.m GROUP BY c",
		"CREATE SHARED TABLE desk.s (n INT PRIMARY KEY) WITH (ACCESS = 'public')",
	} {
		b.Run(root, sql)
	}
	return b, meter
}

// wakeCases has, for each query, the columns by which changes to desk.c and desk.m wake it. "*"
// stands for any change, and "" for a table that the query doesn't read.
var wakeCases = []struct{ c, m, sql string }{
	{"id and who", "c", threadQuery},
	{"", "c", "SELECT id FROM desk.m WHERE c = 2 ORDER BY id LIMIT 2"},
	{"", "c", "SELECT COUNT(*), MAX(n) FROM desk.m WHERE c = 2"},
	{"", "c", "SELECT DISTINCT n FROM desk.m WHERE c = '2'"},
	{"", "*", "SELECT DISTINCT n FROM desk.m WHERE c = 2 OR n = 1"},
	{"", "*", "SELECT DISTINCT n FROM desk.m WHERE c <=> NULL"},
	{"", "*", "SELECT id, _deleted FROM desk.m WHERE c = 2 AND _deleted ORDER BY id"},
	{"", "*", "SELECT m.id FROM desk.m m LEFT JOIN desk.s s ON s.n = m.n WHERE m.c = 2"},

	// Outer joins.
	{"id", "c", "SELECT c.n, m.id FROM desk.c c LEFT JOIN desk.m m ON m.c = c.id WHERE c.id = 2"},
	{"*", "c", "SELECT c.id, m.n FROM desk.c c LEFT JOIN desk.m m ON m.c = c.id AND c.id = 2"},
	{"*", "c", "SELECT c.id, m.n FROM desk.m m RIGHT JOIN desk.c c ON m.c = c.id AND m.c = 2"},
	{"*", "n", "SELECT c.id, m.c FROM desk.c c LEFT JOIN desk.m m ON m.c = c.id WHERE m.n = 1"},
	{"*", "*", "SELECT c.id FROM desk.c c LEFT JOIN desk.m m ON m.c = c.id WHERE COALESCE(m.n, 1) = 1"},
	{"*", "*", "SELECT c.id, m.n FROM desk.c c FULL JOIN desk.m m ON m.c = c.id AND c.id = 2"},

	// Subqueries.
	{"id", "c", "SELECT id FROM desk.m m WHERE EXISTS (SELECT 1 FROM desk.c c WHERE c.id = m.c AND c.id = 2)"},
	{"id", "c", "SELECT id FROM desk.m m WHERE c = 2 AND NOT EXISTS (SELECT 1 FROM desk.c c WHERE c.id = m.c)"},
	{"id", "*", "SELECT id FROM desk.m m WHERE NOT EXISTS (SELECT 1 FROM desk.c c WHERE c.id = m.c AND c.id = 2)"},
	{"id", "*", "SELECT id FROM desk.m m WHERE n = 1 OR EXISTS (SELECT 1 FROM desk.c c WHERE c.id = m.c AND c.id = 2)"},
	{"id", "*", "SELECT id FROM desk.m m WHERE EXISTS (SELECT COUNT(*) FROM desk.c c WHERE c.id = m.c AND c.id = 2)"},
	{"id", "c", "SELECT id FROM desk.m WHERE c IN (SELECT id FROM desk.c WHERE id = 2)"},
	{"n", "c", "SELECT id FROM desk.m WHERE c = 2 AND c IN (SELECT n FROM desk.c)"},
	{"*", "c", "SELECT id FROM desk.m WHERE c = 2 AND c NOT IN (SELECT n FROM desk.c)"},
	{"*", "c", "SELECT id, c IN (SELECT n FROM desk.c) AS found FROM desk.m WHERE c = 2"},
	{"id", "c", "SELECT n, (SELECT MAX(id) FROM desk.m WHERE m.c = c.id) AS top FROM desk.c c WHERE id = 2"},
	{"*", "n", "SELECT id, (SELECT MAX(id) FROM desk.m WHERE m.n = c.n AND c.n = 2) AS top FROM desk.c c"},
	{"id", "c", "SELECT l.id FROM desk.c c, LATERAL (SELECT id FROM desk.m WHERE m.c = c.id ORDER BY id LIMIT 1) l WHERE c.id = 2"},

	// Rows that affect each other.
	{"", "*", "SELECT id FROM (SELECT id, c FROM desk.m ORDER BY id LIMIT 3) d WHERE c = 2"},
	{"", "c", "SELECT total FROM desk.totals WHERE c = 2"},
	{"", "*", "SELECT t FROM (SELECT c, COUNT(*) AS t FROM desk.m GROUP BY c) d WHERE t = 2"},
	{"", "*", "SELECT r FROM (SELECT c, ROW_NUMBER() OVER (ORDER BY id) AS r FROM desk.m) d WHERE c = 2"},
	{"", "c", "SELECT r FROM (SELECT c, ROW_NUMBER() OVER (PARTITION BY c ORDER BY id) AS r FROM desk.m) d WHERE c = 2"},
	{"id", "c", "SELECT n FROM desk.m WHERE c = 2 UNION SELECT n FROM desk.c WHERE id = 1"},
	{"id", "c", "SELECT COUNT(*) FROM desk.c c JOIN desk.m m ON m.c = c.id WHERE c.id = 2"},

	// A table that is used twice.
	{"", "c, or the same n", "SELECT a.id, b.id AS other FROM desk.m a JOIN desk.m b ON b.n = a.c WHERE a.c = 2"},
	{"", "*", "SELECT a.id, b.id AS other FROM desk.m a JOIN desk.m b ON b.id = a.n WHERE a.c = 2"},

	// Types and collations.
	{"tag", "tag", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.tag = m.tag WHERE c.tag = 'É'"},
	{"code", "code", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.code = m.code WHERE c.code = 'e'"},
	{"tag", "*", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.tag = m.code WHERE c.tag = 'E'"},
	{"code", "*", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.code COLLATE utf8mb4_0900_ai_ci = m.tag WHERE c.code = 'e'"},
	{"id", "*", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.id = m.code WHERE c.id = 2"},
	{"u", "u", "SELECT m.id FROM desk.m m JOIN desk.c c ON c.u = m.u WHERE c.u = '00000000-0000-0000-0000-00000000000a'"},
}

func TestEngine_ExplainLive_wokenBy(t *testing.T) {
	t.Parallel()
	b, _ := deskBench(t, live.Options{})
	for _, c := range wakeCases {
		var want []string
		for i, columns := range []string{c.c, c.m} {
			if table := []string{"desk.c", "desk.m"}[i]; columns == "*" {
				want = append(want, "any change to "+table)
			} else if columns != "" {
				want = append(want, "changes to "+table+" with the same "+columns)
			}
		}
		res, err := b.DB.Query(t.Context(), alice, "EXPLAIN LIVE "+c.sql)
		if err != nil {
			t.Errorf("%s: %v", c.sql, err)
			continue
		}
		got := ""
		for _, row := range res.Rows {
			if row[0].Str() == "woken by" {
				got = row[1].Str()
			}
		}
		if got != strings.Join(want, "; ") {
			t.Errorf("%s\ngot  %s\nwant %s", c.sql, got, strings.Join(want, "; "))
		}
	}
}

func randomDeskWrite(r *rand.Rand) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	number := func() string { return pick("0", "1", "2", "2", "3", "NULL") }
	text := func() string { return pick("'e'", "'E'", "'é'", "'2'", "'02'", "NULL") }
	names := []string{"n", "who", "tag", "code", "u", "c"}
	values := []string{number(), pick("'alice'", "'alice'", "'Alice'", "'bob'"), text(), text(),
		"'00000000-0000-0000-0000-00000000000" + pick("a", "b") + "'", number()}
	table, id := "desk.m", r.IntN(8)
	if r.IntN(2) == 0 {
		table, id, names, values = "desk.c", r.IntN(4), names[:5], values[:5]
	}
	switch i := r.IntN(len(names)); r.IntN(6) {
	case 0:
		return fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id)
	case 1, 2:
		return fmt.Sprintf("UPDATE %s SET %s = %s WHERE id = %d", table, names[i], values[i], id)
	}
	return fmt.Sprintf("REPLACE INTO %s (id, %s) VALUES (%d, %s)", table, strings.Join(names, ", "), id, strings.Join(values, ", "))
}

// Each commit changes one row, so that no other change can make up for a missed wake.
func TestEngine_LiveResultsWokenByValueEqualSelect(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 105))
	b, _ := deskBench(t, live.Options{ScanRows: 1 + r.IntN(20)})
	var prompt, slow []*viewer
	for _, c := range wakeCases {
		_, order, _ := strings.Cut(c.sql[strings.LastIndex(c.sql, ")")+1:], "ORDER BY")
		prompt = append(prompt, b.view(alice, c.sql, order != ""))
		slow = append(slow, b.view(alice, c.sql, order != ""))
	}
	for range 250 {
		b.Run(alice, randomDeskWrite(r))
		for i, v := range prompt {
			v.check()
			switch r.IntN(30) {
			case 0:
				slow[i].reconnect()
			case 1, 2:
				slow[i].check()
			}
		}
	}
}

// The reasons of events refer to the moment before the change, however long the result has slept.
func TestEngine_LiveReasonsAfterSleep(t *testing.T) {
	t.Parallel()
	b, _ := deskBench(t, live.Options{})
	b.Run(alice, "INSERT INTO desk.m (id, c, n) VALUES (1, 2, 1), (2, 3, 1)")
	window := b.view(alice, "SELECT id FROM desk.m WHERE c = 2 ORDER BY id LIMIT 5", true)
	distinct := b.view(alice, "SELECT DISTINCT n FROM desk.m WHERE c = 2", false)
	for _, step := range []struct{ sql, window, distinct string }{
		{"INSERT INTO desk.m (id, c, n) VALUES (3, 3, 1)", "", ""},
		{"UPDATE desk.m SET c = 2 WHERE id = 3", "insert/enter 3 @1.", ""},
		{"DELETE FROM desk.m WHERE id = 2", "", ""},
		{"UPDATE desk.m SET c = 4", "delete/leave 3 @1; delete/leave 1 @0.", "delete/leave 1."},
	} {
		window.check()
		distinct.check()
		b.Run(alice, step.sql)
		window.drain()
		distinct.drain()
		if w, d := window.told(), distinct.told(); w != step.window || d != step.distinct {
			t.Errorf("%s: got %q and %q, want %q and %q", step.sql, w, d, step.window, step.distinct)
		}
	}
}

func TestEngine_LiveMessageCostsTheSameWithManyOpen(t *testing.T) {
	t.Parallel()
	type work struct {
		wakes, selects int
		rows           int64
	}
	measure := func(open int) (w work) {
		// A result that read the history of other conversations would exceed ScanRows, and run whole.
		b, meter := deskBench(t, live.Options{MaxPerUser: open, ScanRows: 20})
		var rows []string
		for id := range open {
			rows = append(rows, fmt.Sprintf("(%d, 'alice')", id))
		}
		b.Run(alice, "INSERT INTO desk.c (id, who) VALUES "+strings.Join(rows, ", "))
		send := func(id, conversation int) {
			b.Run(alice, fmt.Sprintf("BEGIN; INSERT INTO desk.m (id, c, n) VALUES (%d, %d, 1); "+
				"UPDATE desk.c SET n = %[1]d WHERE id = %[2]d; COMMIT", id, conversation))
		}
		for id := range 30 {
			send(id, 2)
		}
		viewers, woken := make([]*viewer, open), make(chan *viewer, open)
		for id := range viewers {
			v := &viewer{bench: b, who: alice, sql: threadQuery, ordered: true}
			var err error
			v.sub, err = b.DB.Subscribe(t.Context(), alice, engine.Subscription{
				SQL: strings.Replace(threadQuery, "c.id = 2", "c.id = $1", 1), Params: []value.Value{value.NewBigInt(int64(id))},
				Notify: func() {
					select {
					case woken <- v:
					default:
					}
				}})
			noError(t, err)
			v.drain()
			viewers[id] = v
		}
		deliver := func() {
			for len(woken) > 0 {
				w.wakes++
				(<-woken).drain()
			}
		}
		for id := range 50 {
			send(100+id, 3+id%5)
			deliver()
		}
		w.wakes = 0
		w.selects, w.rows = meter.measure(func() {
			send(200, 2)
			deliver()
		})
		viewers[2].check()
		return w
	}
	few, many := measure(10), measure(2000)
	if few != many || many.wakes != 1 || many.selects != 1 || many.rows > 6 {
		t.Errorf("a message took %+v with 10 open and %+v with 2,000, want one wake and one SELECT of a few rows", few, many)
	}
}
