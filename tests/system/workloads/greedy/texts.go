package greedy

import (
	"fmt"
	"strings"
)

// computed returns a short expression with a new value of about n bytes.
func (g *guest) computed(n int) string {
	return fmt.Sprintf("REPEAT('%s', %d)", g.name(), n/16)
}

// several repeats a short statement as often as a request allows.
func several(statement func() string) string {
	statements := make([]string, 64)
	for i := range statements {
		statements[i] = statement()
	}
	return strings.Join(statements, "; ")
}

// textKinds are reads and refused statements, whose text or plan the server may keep.
func textKinds() []kind {
	return []kind{
		{"short statement in a large request", 120, 400, succeeds, func(g *guest, _ int) {
			g.sql("SELECT id AS %s FROM chat.notes; SELECT LENGTH('%s')", g.name(), g.text(maxText))
		}},
		{"short statement with a large parameter", 4, 100, succeeds, func(g *guest, _ int) {
			g.request(object{"params": []any{g.text(maxText)},
				"sql": fmt.Sprintf("SELECT id AS %s FROM chat.notes WHERE body = $1", g.name())})
		}},
		{"short parts of a large statement", 4, 100, succeeds, func(g *guest, _ int) {
			g.sql("SELECT %s.id AS %s FROM chat.texts %[1]s WHERE content = '%[3]s' /* %[4]s */",
				g.name(), g.name(), g.name(), g.text(maxText))
		}},
		{"many short statements", 4, 150, succeeds, func(g *guest, _ int) {
			g.sql("%s", several(func() string {
				return fmt.Sprintf("SELECT a.id AS %s FROM chat.notes a JOIN chat.texts b ON a.id = b.id "+
					"WHERE a.body <> b.content ORDER BY a.body LIMIT 3", g.text(pick(g, 16, 250)))
			}))
		}},
		{"long literals", 6, 150, succeeds, func(g *guest, _ int) {
			g.sql("SELECT id FROM chat.%s '%s'", pick(g, "notes WHERE body =", "pages WHERE title >",
				"notes WHERE body LIKE", "texts WHERE content <"), g.long())
		}},
		{"long aliases", 6, 150, succeeds, func(g *guest, i int) {
			alias := g.text(textSizes[i%len(textSizes)])
			g.sql(pick(g, "SELECT id AS %s FROM chat.notes", "SELECT 1 FROM chat.notes AS %s",
				"WITH %s AS (SELECT 1) SELECT 2", "SELECT ROW_NUMBER() OVER () AS %s FROM chat.notes"), alias)
		}},
		{"unknown names", 4, 150, []string{"TABLE_NOT_FOUND"}, func(g *guest, i int) {
			forms := []string{"SELECT 1 FROM chat.%s", "SELECT %s FROM chat.notes", "SELECT %s(1)",
				"SELECT 1 FROM %s.notes", "SELECT 1 FROM chat.%s.notes", "SELECT 'a' COLLATE %s"}
			g.sql(forms[i%len(forms)]+" /* %s */", g.text(textSizes[i%7]), g.text(maxText-60_000))
		}},
		{"long select lists", 3, 60, succeeds, func(g *guest, i int) {
			g.sql("SELECT %s FROM chat.notes", list([]int{100, 1000, 4000}[i%3], func(int) string {
				return fmt.Sprint("id + ", g.unique())
			}))
		}},
		{"long lists", 4, 80, succeeds, func(g *guest, i int) {
			numbers := list([]int{500, 5000, 45_000}[i%3], func(int) string {
				return fmt.Sprint(g.unique())
			})
			g.sql(pick(g, "SELECT id FROM chat.notes WHERE id IN (%s)", "SELECT GREATEST(%s) AS n",
				"SELECT id FROM chat.notes WHERE id + 1 NOT IN (%s)", "SELECT JSON_ARRAY(%s) IS NULL AS n"),
				numbers)
		}},
		{"long lists in parameters", 3, 60, succeeds, func(g *guest, i int) {
			names := make([]any, []int{1000, 10_000, 50_000}[i%3])
			for i := range names {
				names[i] = g.name()
			}
			g.request(object{"params": []any{names},
				"sql": fmt.Sprintf("SELECT n AS %s FROM chat.marks WHERE name IN ($1)", g.name())})
		}},
		{"long conditions", 3, 60, succeeds, func(g *guest, i int) {
			terms := list([]int{50, 500, 5000}[i%3], func(int) string {
				return fmt.Sprintf("(id > %d AND title = '%s')", g.unique(), g.name())
			})
			g.sql("SELECT id FROM chat.pages WHERE %s", strings.ReplaceAll(terms, ", ", " OR "))
		}},
		{"computed constants", 8, 200, succeeds, func(g *guest, i int) {
			forms := []string{"SELECT id FROM chat.notes WHERE body = %s", "SELECT LENGTH(%s)",
				"SELECT n FROM chat.marks WHERE name = %s", "SELECT id FROM chat.pages WHERE title >= %s",
				"SELECT id FROM chat.notes WHERE body IN ('a', %s)", "DELETE FROM chat.notes WHERE body = %s",
				"SELECT id FROM chat.notes WHERE body = (SELECT %s)",
				"EXPLAIN SELECT n FROM chat.marks WHERE name > %s"}
			g.sql(forms[i%len(forms)], g.computed(4_000_000))
		}},
		{"computed patterns", 8, 200, succeeds, func(g *guest, i int) {
			forms := []string{"body LIKE %s", "REGEXP_LIKE(body, %s)",
				"DATE_FORMAT('2020-01-01', %s) = body",
				"JSON_EXTRACT(data, CONCAT('$.', %s))", "MATCH (body) AGAINST (%s)", "FIND_IN_SET(body, %s)",
				"CONVERT_TZ('2020-01-01', 'UTC', %s)", "SNIPPET(body, %s) = ''"}
			if i == 0 {
				g.fill("pages")
				g.value("REPLACE INTO chat.pages VALUES (1, 'a', 'some words', '{}')")
			}
			g.sql("SELECT id FROM chat.pages WHERE "+forms[i%len(forms)],
				g.computed(pick(g, 30_000, 2_000_000)))
		}},
		{"long searches", 3, 60, succeeds, func(g *guest, _ int) {
			g.sql("SELECT id FROM chat.pages WHERE MATCH (body) AGAINST ('%s'%s)",
				strings.ReplaceAll(list(250, func(int) string { return g.text(pick(g, 8, 60, 250)) }), ",", ""),
				pick(g, "", " IN BOOLEAN MODE"))
		}},
		{"refused definitions", 12, 150, denied, func(g *guest, _ int) {
			g.sql("%s", several(func() string {
				return fmt.Sprintf("CREATE TABLE chat.%s (id INT PRIMARY KEY, %s)", g.name(),
					list(300, func(i int) string { return fmt.Sprintf("c%d INT", i) }))
			}))
		}},
		{"refused definitions, one at a time", 4, 600, denied, func(g *guest, _ int) {
			g.sql("CREATE TABLE chat.%s (id INT PRIMARY KEY, %s)", g.name(),
				list(pick(g, 300, 990), func(i int) string { return fmt.Sprintf("c%d INT", i) }))
		}},
		{"invalid statements", 4, 100, []string{"INVALID_SQL"}, func(g *guest, _ int) {
			g.sql(pick(g, "SELECT FROM %s", "%s", "SELECT '%s", "CREATE %s", "SELECT 1 + /* %s */"),
				g.long())
		}},
		{"MCP tools", 7, 140, succeeds, func(g *guest, i int) {
			calls := []object{
				{"name": "query", "arguments": object{"sql": "SELECT id AS " + g.name() + " FROM chat.notes"}},
				{"name": "query", "arguments": object{"sql": "SELECT LENGTH('" + g.long() + "') AS n"}},
				{"name": "search", "arguments": object{"table": "chat.pages", "query": g.long()}},
				{"name": "describe_table", "arguments": object{"table": g.long()}},
				{"name": "list_tables", "arguments": object{"namespace": g.long()}},
				{"name": "changes", "arguments": object{"label": g.long()}},
				{"name": g.text(30_000)},
			}
			header := jsonHeader()
			header.Set("Accept", mcpAccept)
			g.http("POST", "/mcp", header, g.encode(object{"jsonrpc": "2.0", "id": g.name(),
				"method": "tools/call", "params": calls[i%len(calls)]}))
		}},
	}
}
