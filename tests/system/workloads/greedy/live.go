package greedy

import (
	"fmt"
	"strings"
)

// mayNotFit are the outcomes of a kind of which a single request may exceed the guest's memory.
var mayNotFit = []string{ok, "RATE_LIMIT_EXCEEDED", "SUBSCRIPTION_LIMIT"}

var delivers = []string{changed}

// renew ends the guest's live queries once it has as many as the server allows.
func (g *guest) renew(i int) *socket {
	if s := g.socket(); i%45 == 44 {
		g.aside(func() {
			for id := range s.queries {
				s.unsubscribe(id)
			}
		})
	}
	return g.socket()
}

// liveKinds are live queries, which hold memory and run beside other users' commits.
func liveKinds() []kind {
	return []kind{
		{"explained live queries with computed constants", 32, 300, mayNotFit, func(g *guest, _ int) {
			g.sql("EXPLAIN LIVE SELECT id FROM chat.notes WHERE body = %s", g.computed(4_000_000))
		}},
		{"live queries with computed constants", 24, 135, mayNotFit, func(g *guest, i int) {
			g.renew(i).subscribe(pick(g, "SELECT id FROM chat.notes WHERE body = %s",
				"SELECT id FROM chat.notes WHERE body IN ('a', %s)",
				"SELECT id FROM chat.notes WHERE body > %s",
				"SELECT id, %s AS c FROM chat.notes", "SELECT COUNT(*) FROM chat.notes WHERE body <> %s",
				"SELECT id FROM chat.notes WHERE body < %s ORDER BY id LIMIT 5"), g.computed(4_000_000))
		}},
		{"live queries with long texts", 4, 135, succeeds, func(g *guest, i int) {
			g.renew(i).subscribe(pick(g, "SELECT id FROM chat.notes WHERE body = '%s'",
				"SELECT id FROM chat.notes /* %s */ WHERE id > 0",
				"SUBSCRIBE TO chat.notes WHERE body <> '%s'"),
				g.text(textSizes[(3*i)%len(textSizes)]))
		}},
		{"live queries with long lists", 3, 90, delivers, func(g *guest, i int) {
			g.fill("notes")
			s := g.renew(i)
			s.subscribe("SELECT id FROM chat.notes WHERE id IN (0, %s)",
				list([]int{500, 5000, 45_000}[i%3], func(int) string { return fmt.Sprint(g.unique()) }))
			s.change("DELETE FROM chat.notes WHERE id = 0; INSERT INTO chat.notes VALUES (0, '')")
		}},
		{"slow live filters", 1, 3, delivers, func(g *guest, _ int) {
			g.fill("notes")
			s := g.dial()
			defer s.close()
			first := g.unique() // earlier rows don't match
			for range 15 {
				s.subscribe("SELECT id FROM chat.notes WHERE id >= %d AND body LIKE '%%%sb%%'", first,
					strings.Repeat("h_", 100+g.rand.IntN(50)))
			}
			s.change("INSERT INTO chat.notes VALUES (%d, CONCAT(REPEAT('h', 500000), 'b'))", first)
		}},
		{"large select lists of live queries", 1, 4, mayNotFit, func(g *guest, _ int) {
			g.fill("notes")
			s := g.dial()
			defer s.close()
			first := g.unique()
			for range 23 {
				s.subscribe("SELECT id, %s FROM chat.notes WHERE id >= %d", list(3, func(i int) string {
					return fmt.Sprintf("REPEAT(body, %d) AS c%d", 15_000_000+g.rand.IntN(100_000), i)
				}), first)
			}
			s.change("INSERT INTO chat.notes VALUES (%d, 'a')", first)
		}},
		{"live queries that copy a large column many times", 1, 4, delivers, func(g *guest, _ int) {
			g.fill("notes")
			s := g.dial()
			defer s.close()
			first := g.unique()
			for range 12 {
				s.subscribe("SELECT id, %s FROM chat.notes WHERE id >= %d",
					list(200, func(int) string { return "body AS " + g.name() }), first)
			}
			s.change("INSERT INTO chat.notes VALUES (%d, '%s')", first, g.text(maxText))
		}},
		{"many live queries over large commits", 1, 6, delivers, func(g *guest, i int) {
			g.fill("notes")
			for n := 0; i == 0 && n < 45; n++ {
				g.socket().subscribe("SELECT id FROM chat.notes WHERE body <> '%s' AND id < 0", g.name())
			}
			// Only the last row matches.
			rows := list(pick(g, 2000, 8000), func(int) string {
				return fmt.Sprintf("(%d, '')", g.unique())
			})
			g.socket().change("INSERT INTO chat.notes VALUES %s, (-%d, '')", rows, g.unique())
		}},
		{"live results without a key", 3, 80, delivers, func(g *guest, i int) {
			g.fill("notes")
			for n := 0; i == 0 && n < 20; n++ {
				g.socket().subscribe("SELECT DISTINCT CONCAT(body, '%s') AS body FROM chat.notes", g.name())
			}
			g.socket().change("REPLACE INTO chat.notes VALUES (1, '%s')", g.text(150_000))
		}},
		{"live queries over long keys", 3, 60, delivers, func(g *guest, i int) {
			g.fill("marks")
			for n := 0; i == 0 && n < 3; n++ {
				g.socket().subscribe("SELECT name, n FROM chat.marks WHERE n > -%d", g.unique())
				g.socket().subscribe("SELECT name, n FROM chat.marks ORDER BY n DESC LIMIT %d", 10+n)
				g.socket().subscribe("SELECT COUNT(*) + %d AS n FROM chat.marks", g.unique())
			}
			g.socket().change("INSERT INTO chat.marks VALUES %s", g.longKeys(60, fmt.Sprint(g.unique())))
		}},
		{"unread live queries", 5, 60, succeeds, func(g *guest, i int) {
			g.fill("notes")
			if i < 45 {
				g.dial().subscribe("SELECT id, body FROM chat.notes WHERE id >= %d", g.unique())
			}
			g.post(object{
				"sql": fmt.Sprintf("INSERT INTO chat.notes VALUES (%d, '%s')", g.unique(), g.text(maxText))})
		}},
	}
}
