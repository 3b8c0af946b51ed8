package greedy

import (
	"fmt"
	"slices"
)

// longKey is the length of a text that just fits into a primary key.
const longKey = 8000

// numbers defines a table of 160,000 numbers.
const numbers = "WITH RECURSIVE r(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM r WHERE n < 399), " +
	"numbers(n) AS (SELECT a.n * 400 + b.n FROM r a, r b)"

// fill notes that the kind fills a table.
func (g *guest) fill(table string) {
	if !slices.Contains(g.filled, table) {
		g.filled = append(g.filled, table)
	}
}

// longKeys returns rows for VALUES that have a long key and one more value.
func (g *guest) longKeys(rows int, value string) string {
	return list(rows, func(int) string { return fmt.Sprintf("('%s', %s)", g.text(longKey), value) })
}

// writeKinds are writes, whose keys, values and results the server may keep.
func writeKinds() []kind {
	return []kind{
		// These rows stay, so that the server must start again with them if it has accepted them.
		{"computed keys of megabytes", 60, 80, []string{ok, "VALUE_OUT_OF_RANGE"}, func(g *guest, i int) {
			g.account = g.member
			size := []int{2_000_000, 2_000_000, 2_000_000, 8_000_000}[i%4] // the last needs over 24 MiB
			g.sql("INSERT INTO chat.marks VALUES (%s, 1)", g.computed(size))
		}},
		{"long keys", 6, 90, succeeds, func(g *guest, i int) {
			g.fill("marks")
			g.sql("INSERT INTO chat.marks VALUES %s", g.longKeys(120, "1"))
			if i%3 == 2 {
				g.sql("%s", pick(g, "UPDATE chat.marks SET n = n + 1 WHERE n = 1 LIMIT 100",
					"DELETE FROM chat.marks LIMIT 100", "SELECT COUNT(*) FROM chat.marks"))
			}
		}},
		{"long keys, one at a time", 4, 300, succeeds, func(g *guest, _ int) {
			g.fill("marks")
			g.sql("%s", several(func() string {
				key := g.computed(longKey)
				return fmt.Sprintf(pick(g, "REPLACE INTO chat.marks VALUES (%s, 1)",
					"SELECT n FROM chat.marks WHERE name = %s"), key)
			}))
		}},
		{"long keys in the cold tier", 2, 30, succeeds, func(g *guest, _ int) {
			g.fill("marks")
			g.sql("INSERT INTO chat.marks VALUES %s", g.longKeys(120, "1"))
			g.operate("FLUSH TABLE chat.marks")
			g.sql("SELECT n FROM chat.marks WHERE name > '%s' ORDER BY name LIMIT 1", g.text(longKey))
		}},
		{"short keys in large statements", 4, 100, succeeds, func(g *guest, _ int) {
			g.fill("marks")
			key := g.name()
			g.sql("INSERT INTO chat.marks VALUES ('%s', LENGTH('%s')); "+
				"SELECT n FROM chat.marks WHERE name = '%[1]s'", key, g.text(maxText))
		}},
		{"large values", 4, 120, succeeds, func(g *guest, i int) {
			g.fill("notes")
			g.sql("REPLACE INTO chat.notes VALUES (%d, %s); "+
				"SELECT LENGTH(body) FROM chat.notes WHERE id = %[1]d",
				i, pick(g, "'"+g.text(maxText)+"'", g.computed(3_000_000)))
		}},
		{"large values with a history", 4, 80, succeeds, func(g *guest, _ int) {
			g.fill("messages")
			g.request(object{"label": g.text(120), "dry_run": g.rand.IntN(4) == 0,
				"sql": fmt.Sprintf("REPLACE INTO chat.messages VALUES (1, '', '%s')", g.text(maxText))})
		}},
		{"large values in a stream", 4, 90, succeeds, func(g *guest, _ int) {
			g.fill("typing")
			g.socket().query(object{"bind": true, "sql": "INSERT INTO chat.typing VALUES " + pick(g,
				g.longKeys(10, "''"), g.longKeys(1, "'"+g.text(maxText)+"'"))})
		}},
		{"large values in a group", 3, 60, succeeds, func(g *guest, i int) {
			g.fill("posts")
			g.request(object{"group": g.group,
				"sql": fmt.Sprintf("REPLACE INTO chat.posts (id, body) VALUES (%d, '%s')", i, g.text(maxText))})
		}},
		{"indexed texts", 3, 45, succeeds, func(g *guest, i int) {
			g.fill("pages")
			words := list([]int{300, 3000, 30_000}[i%3], func(int) string { return g.text(12) })
			g.sql(`INSERT INTO chat.pages VALUES (%d, '%s', '%s', JSON_OBJECT('%s', 1))`,
				g.unique(), g.text(3000), words, g.text(60_000))
		}},
		{"many rows", 2, 20, succeeds, func(g *guest, i int) {
			g.fill("notes")
			g.sql("INSERT INTO chat.notes VALUES %s", list([]int{2000, 15_000}[i%2], func(int) string {
				return fmt.Sprintf("(%d, '')", g.unique())
			}))
		}},
		{"the largest commits", 2, 10, succeeds, func(g *guest, i int) {
			g.fill("pages")
			rows := 2000 << (i % 5)
			for _, sql := range []string{
				"INSERT INTO chat.pages (id, title, body) " + numbers +
					" SELECT n, MD5(n), MD5(-n) FROM numbers LIMIT %d",
				"UPDATE chat.pages SET title = MD5(title), body = '' LIMIT %d",
				"DELETE FROM chat.pages LIMIT %d",
			} {
				g.sql(sql, rows)
			}
		}},
		{"computed words", 1, 10, succeeds, func(g *guest, i int) {
			g.fill("pages")
			g.sql("REPLACE INTO chat.pages (id, body) "+numbers+
				" SELECT 1, CAST(JSON_ARRAYAGG(HEX(n + %d)) AS CHAR) "+
				"FROM numbers WHERE n < %d", g.unique()*1000, 10_000<<(i%5))
		}},
		{"saved results", 4, 300, succeeds, func(g *guest, _ int) {
			g.fill("notes")
			g.request(object{"request_id": g.text(maxID), "label": g.text(120), "sql": fmt.Sprintf(
				"REPLACE INTO chat.notes VALUES (1, '%s') RETURNING body /* %s */", g.text(60_000),
				g.text(900_000))})
		}},
		{"open transactions", 6, 120, succeeds, func(g *guest, i int) {
			if i%40 == 0 {
				g.aside(func() { g.dial().query(object{"sql": "BEGIN"}) })
			}
			g.socket().query(object{"sql": pick(g,
				fmt.Sprintf("SAVEPOINT %s; SELECT LENGTH('%s')", g.name(), g.text(maxText)),
				fmt.Sprintf("INSERT INTO chat.marks VALUES ('%s', LENGTH('%s'))", g.name(), g.text(maxText)),
				fmt.Sprintf("SELECT n FROM chat.marks WHERE name = %s FOR UPDATE", g.computed(2_000_000)),
				"INSERT INTO chat.marks VALUES "+g.longKeys(120, "1"))})
		}},
		{"savepoints", 4, 150, succeeds, func(g *guest, i int) {
			if i == 0 {
				g.aside(func() { g.dial().query(object{"sql": "BEGIN"}) })
			}
			g.socket().query(object{
				"sql": fmt.Sprintf("SAVEPOINT %s; SELECT LENGTH('%s')", g.name(), g.text(maxText))})
		}},
		{"short writes in a large transaction", 4, 150, succeeds, func(g *guest, i int) {
			if i == 0 {
				g.aside(func() { g.dial().query(object{"sql": "BEGIN"}) })
			}
			g.socket().query(object{"sql": fmt.Sprintf("INSERT INTO chat.notes VALUES (%d, '%s') /* %s */",
				g.unique(), g.name(), g.text(maxText))})
		}},
	}
}
