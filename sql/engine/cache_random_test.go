package engine_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/engine"
)

// agrees runs a statement with the cached plans of w and with a fresh plan, compares all that it
// led to, and returns that.
func (w *world) agrees(fresh *engine.Engine, apply bool, sql string, params ...any) string {
	w.t.Helper()
	other := *w
	other.engine = fresh
	got, writes := w.outcome(sql, params...)
	if want, _ := other.outcome(sql, params...); got != want {
		w.t.Errorf("%s\nwith %v as %s\ncached %s\n fresh %s", sql, params, w.env.Caller, got, want)
	}
	if apply {
		w.apply(writes)
	}
	return got
}

func freshEngine() *engine.Engine { return engine.New(engine.Options{PlanAll: true}) }

func TestPlanCache_AgreesWithFreshPlans(t *testing.T) { compareCachedWithFresh(t, 4) }

func TestPlanCache_AgreesWithFreshPlans_system(t *testing.T) {
	if testing.Short() {
		t.Skip("TestPlanCache_AgreesWithFreshPlans is the short run")
	}
	compareCachedWithFresh(t, 40)
}

var literalPattern = regexp.MustCompile(`'[^'\\]*'|[ (]\d+(\.\d+)?\b`)

// vary replaces some literals and parameters, which keeps the shape of most statements.
func (g *generator) vary(sql string, params []value.Value) (string, []any) {
	sql = literalPattern.ReplaceAllStringFunc(sql, func(old string) string {
		switch {
		case !g.one(3):
			return old
		case old[0] == '\'':
			return pick(g, "''", "'a'", "'abc'", "'1'", "'1.5'", "'2026-03-04'", "'10:00:00'", "'[1, 2]'")
		}
		return old[:1] + pick(g, "0", "1", "2", "3", "300", "1.5", "2.000", "1e0", "9223372036854775808")
	})
	varied := anyOf(params)
	for i := range varied {
		if g.one(3) {
			varied[i] = pick[any](g, nil, 0, 1, -1, 1.5, true, "", "a", "2", "2026-03-04", []any{1, 2})
		}
	}
	return sql, varied
}

// compareCachedWithFresh runs random statements about random tables. Each runs several times, for
// other callers and with other literals, and some again after the table has changed.
func compareCachedWithFresh(t *testing.T, rounds int) {
	seed := testkit.Seed(t)
	const each = 200 // statements per round
	succeeded, total := map[string]int{}, 0
	for round := range rounds {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(round)))}
		g.makeTable()
		w, fresh := newWorld(t), freshEngine()
		g.def.ID = 500
		w.define(g.def)
		var texts []string
		var params [][]value.Value
		for i := range each {
			if i == each/2 {
				g.alterTable()
				w.define(g.def)
			}
			sql, own := g.statement()
			if i > 0 && g.one(4) {
				earlier := g.IntN(i)
				sql, own = texts[earlier], params[earlier]
			}
			texts, params = append(texts, sql), append(params, own)
			text, args := sql, anyOf(own)
			for range 3 {
				before, _, _ := w.engine.PlanStats()
				got := w.calledBy(g.caller()).agrees(fresh, true, text, args...)
				if t.Failed() {
					t.Fatalf("seed %d, round %d:\n%s", seed, round, ddl.ShowCreate(g.def))
				}
				if hits, _, _ := w.engine.PlanStats(); hits > before && !strings.HasPrefix(got, "error") {
					succeeded[strings.ToUpper(sql[:6])]++
					for _, part := range []string{"GROUP BY", "CONCAT"} {
						succeeded[part] += min(1, strings.Count(strings.ToUpper(sql), part))
					}
				}
				total++
				text, args = g.vary(sql, own)
			}
		}
	}
	for what, rarity := range map[string]int{
		"INSERT": 250, "UPDATE": 250, "DELETE": 250, "SELECT": 25, "GROUP BY": 600, "CONCAT": 2000,
	} {
		if succeeded[what] < total/rarity {
			t.Errorf("only %d of %d statements were a cached %s", succeeded[what], total, what)
		}
	}
}

// columnNames are what applications call their columns; some are words of SQL.
var columnNames = strings.Fields(`id key keys name names value values order orders group type text date
	time timestamp datetime year status state read write row rows count user users role index rank
	level system value1 begin end first last next offset comment description day month language left
	right limit lock match mode now number of off on option owner password plan position primary
	private public range real release role schema set share signal sql start stats stream table tag
	tags title to token trigger uuid version view when where window x y z action active at avg binary
	bit bool boolean char channel code columns content data decimal delete desc enum event events
	format function hash host int interval invisible json kind language like message messages
	min max sum object path percent point port query reference replace reset result results session
	source storage string subject temp temporary topic unknown update url use vector visible weight`)

// A name that is also a word of SQL must not be mistaken for a literal or for another name.
func TestPlanCache_TellsNamesFromKeywords(t *testing.T) {
	w, fresh := newWorld(t), freshEngine()
	for i, name := range columnNames {
		w.define(tableDef(500+i, name, ddl.UserTable, []int{0}, column(name, kind(value.Int64)), column("other", kind(value.Text))))
		for _, form := range []string{
			"INSERT INTO chat.%[1]s (%[1]s, other) VALUES (1, 'x')", "INSERT INTO %[1]s VALUES (2, 'y')",
			"INSERT INTO chat.%[1]s (other, %[1]s) VALUES ('x', 3)",
			"INSERT INTO chat.`%[1]s` (`%[1]s`) VALUES (4)",
			"SELECT %[1]s FROM chat.%[1]s", "SELECT * FROM %[1]s WHERE %[1]s = 1",
			"SELECT other, %[1]s, %[1]s FROM `%[1]s`", "SELECT `%[1]s` FROM chat.%[1]s LIMIT 1",
			"SELECT * FROM %[1]s ORDER BY %[1]s DESC", "SELECT COUNT(*) FROM %[1]s WHERE `%[1]s` >= 2",
			"UPDATE %[1]s SET other = 'z' WHERE %[1]s = 1", "DELETE FROM chat.user.%[1]s WHERE %[1]s = 2",
		} {
			w.agrees(fresh, false, fmt.Sprintf(form, name))
			w.agrees(fresh, true, fmt.Sprintf(form, name))
		}
		w.want("4", fmt.Sprintf("SELECT MAX(`%[1]s`) FROM `%[1]s`", name))
	}
}

// TestPlanCache_KeepsSimilarStatementsApart runs statements that differ in small ways on one cache.
func TestPlanCache_KeepsSimilarStatementsApart(t *testing.T) {
	w, fresh := chatWorld(t), freshEngine()
	w.run("INSERT INTO messages (room, id, body) VALUES ('a', 1, 'x'), ('a', 2, 'x'), ('a', 3, 'x')")
	text, n := "a", 1
	for _, c := range []struct {
		sql    string
		params []any
	}{
		{"SELECT * FROM messages WHERE room = 'a' AND id = 1", nil},
		{"SELECT body, _seq FROM chat.messages WHERE id = $2 AND room = $1", []any{text, n}},
		{"select Body from chat.user.messages where room = ? and id = -1", []any{text}},
		{`SELECT "body" FROM chat.alice."messages" WHERE room = 'a' ORDER BY id DESC LIMIT ?`, []any{n}},
		{"SELECT * FROM messages WHERE room = 'a' AND id > 1 AND id <= 5 ORDER BY room, id LIMIT 2", nil},
		{"SELECT * FROM messages ORDER BY room DESC, id DESC", nil},
		{"SELECT COUNT(*) FROM messages WHERE room = 'a'", nil},
		{"SELECT COUNT(body), MIN(id), max(`at`) FROM messages WHERE room = 'a' AND id = 1", nil},
		{"SELECT body, COUNT(*), AVG(id), SUM(id) FROM messages GROUP BY room, body", nil},
		{"SELECT COUNT(*) FROM messages WHERE id > ? AND room = 'a' GROUP BY body ORDER BY body DESC", []any{n}},
		{"SELECT title FROM rooms", nil},
		{"INSERT INTO messages VALUES ('b', 1, NULL, NOW()), ('b', 2, 'it''s', DEFAULT)", nil},
		{"INSERT INTO messages (room, body) VALUES (?, 'x')", []any{text}},
		{"UPDATE messages SET body = 'y', at = DEFAULT WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(body, 'y', ?) WHERE room = 'a' AND id = 1", []any{text}},
		{`update chat.user.messages set "body"=concat( Body , $1 ) where id = 1 and room = 'a'`, []any{text}},
		{"DELETE FROM messages WHERE id = 1 AND room = 'a'", nil},
		{"SELECT 1", nil},
		{"SELECT * FROM rooms", []any{n}},
		{`SELECT * FROM messages WHERE room = '\%'`, nil},
		{"SELECT * FROM messages m WHERE room = 'a'", nil},
		{"SELECT body AS b FROM messages WHERE room = 'a'", nil},
		{"SELECT messages.body FROM messages", nil},
		{"SELECT DISTINCT body FROM messages", nil},
		{"SELECT * FROM messages WHERE id = 1", nil},
		{"SELECT * FROM messages WHERE room = 'a' AND body = 'x'", nil},
		{"SELECT * FROM messages WHERE room = 'a' AND room = 'b'", nil},
		{"SELECT * FROM messages WHERE room = 'a' OR id = 1", nil},
		{"SELECT * FROM messages WHERE room = NULL", nil},
		{"SELECT * FROM messages WHERE room = ?", []any{value.NullValue}},
		{"SELECT * FROM messages WHERE room = 1", nil},
		{"SELECT * FROM messages WHERE room = 'a' AND id = '1'", nil},
		{"SELECT * FROM messages WHERE room = 'a' AND id = 1.0", nil},
		{"SELECT * FROM messages WHERE room = '1e99999'", nil},
		{"SELECT * FROM messages WHERE room = 'a' AND _deleted", nil},
		{"SELECT * FROM messages ORDER BY room, id DESC", nil},
		{"SELECT * FROM messages ORDER BY body", nil},
		{"SELECT * FROM messages LIMIT 1, 2", nil},
		{"SELECT * FROM messages LIMIT 1 FOR UPDATE", nil},
		{"SELECT COUNT(*) FROM messages LIMIT 1", nil},
		{"SELECT COUNT( *) FROM messages", nil},
		{"SELECT COUNT( *) FROM messages WHERE room = 'a'", nil},
		{"SELECT room FROM messages GROUP BY room", nil},
		{"SELECT body, COUNT(*) FROM messages GROUP BY room", nil},
		{"SELECT COUNT(*) FROM messages GROUP BY room, room", nil},
		{"SELECT COUNT(*) FROM messages GROUP BY room, body ORDER BY room", nil},
		{"SELECT COUNT(*) FROM messages GROUP BY room HAVING COUNT(*) > 1", nil},
		{"SELECT COUNT(*) FROM messages GROUP BY room LIMIT 1", nil},
		{"SELECT COUNT(*), room FROM messages", nil},
		{"SELECT COUNT(1), SUM(*), AVG(DISTINCT id), SUM(id ) FROM messages", nil},
		{"SELECT SUM(id ) FROM messages", nil},
		{`SELECT SUM("id") FROM messages`, nil},
		{"SELECT SUM(body) FROM messages", nil},
		{"SELECT MAX(_seq) FROM messages", nil},
		{"SELECT room FROM system.tables", nil},
		{"SELECT title FROM chat.alice.rooms", nil},
		{"SELECT * FROM chat.bob.messages", nil},
		{"SELECT * FROM missing", nil},
		{"INSERT INTO messages VALUES ('a', 2, 'x', NOW())", nil},
		{"INSERT INTO messages (room, id) VALUES ('a', 9), ('a', 9)", nil},
		{"INSERT INTO messages (room, id) VALUES ('a', 'x')", nil},
		{"INSERT INTO messages (id) VALUES (9)", nil},
		{"INSERT INTO messages (room, _seq) VALUES ('a', 9)", nil},
		{"INSERT INTO messages (room) VALUES ('a'), ('b', 1)", nil},
		{"INSERT INTO messages (room) VALUES ('a' 'b')", nil},
		{"INSERT INTO messages (room) VALUES (UPPER('a'))", nil},
		{"INSERT INTO messages (room) VALUES (x'41')", nil},
		{"INSERT INTO messages (room) SELECT 'a'", nil},
		{"INSERT IGNORE INTO messages (room) VALUES ('a')", nil},
		{"INSERT INTO rooms VALUES (1, 'x')", nil},
		{"UPDATE messages SET body = 'y' WHERE room = 'a'", nil},
		{"UPDATE messages SET body = CONCAT(body, 'y') WHERE room = 'a'", nil},
		{"UPDATE messages SET body = CONCAT('y', body) WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(body) WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(body, 1) WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(body, NULL) WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(room, 'y') WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET at = CONCAT(at, 'y') WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = CONCAT(body, 'y'), at = DEFAULT WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET id = 9 WHERE room = 'a' AND id = 1", nil},
		{"UPDATE messages SET body = 'y', body = 'z' WHERE room = 'a' AND id = 1", nil},
		{"DELETE FROM messages", nil},
		{"DELETE FROM messages WHERE room = 'a' AND id >= 1", nil},
		{"DELETE FROM messages WHERE room = ? AND id = 1", nil},
		{"DELETE FROM messages WHERE room = $1 AND id = ?", []any{text, n}},
		{"SELECT * FROM messages WHERE room >= $1 AND room <= ?", []any{text}},
		{"SELECT * FROM messages WHERE room = \x01 AND id = \x01", nil},
		{"EXPLAIN SELECT * FROM messages", nil},
	} {
		for range 2 { // planned, then cached
			w.agrees(fresh, false, c.sql, c.params...)
		}
	}
}

// FuzzPlanCache compares cached plans with fresh ones for any text.
func FuzzPlanCache(f *testing.F) {
	for _, s := range []string{
		"SELECT * FROM messages WHERE room = 'a' AND id = 1", "INSERT INTO messages VALUES ('b', 1, NULL, NOW())",
		"UPDATE messages SET body = 'y' WHERE room = 'a' AND id = 1", "DELETE FROM messages WHERE id = 1 AND room = ''",
		`SELECT "body" FROM chat.user.messages WHERE room = 'a' AND id >= -1 ORDER BY id DESC LIMIT 1`,
		"SELECT COUNT(*) FROM chat.alice.messages",
		"SELECT room, COUNT(*), MAX(id), AVG(id) FROM messages WHERE room >= '' GROUP BY room ORDER BY room DESC",
		"INSERT INTO messages (room, id) VALUES ('\\'a', 0), ('b', -0)",
	} {
		f.Add(s)
	}
	shared, fresh := chatWorld(f), freshEngine()
	shared.run("INSERT INTO messages (room, id, body) VALUES ('a', 1, 'x'), ('a', 2, 'y'), ('', 0, '')")
	random := regexp.MustCompile(`(?i)UUID|ULID|RAND|SYSDATE`)
	f.Fuzz(func(t *testing.T, sql string) {
		if random.MatchString(sql) {
			t.Skip("a random function gives another result in each run")
		}
		w := *shared
		w.t = t
		w.agrees(fresh, false, sql)
		w.agrees(fresh, false, sql)
	})
}
