package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/engine"
)

// withoutIndexes returns a copy of w that sees the same rows and no secondary index. It must not
// be used to write.
func (w *world) withoutIndexes() *world {
	plain := w.with(engine.Options{})
	tables := slices.Clone(w.tables)
	for i, def := range tables {
		tables[i] = new(*def)
		tables[i].Indexes = nil
	}
	plain.define(tables...)
	return plain
}

// same checks that two queries return the same rows, of which there must be some. The order
// matters if the first has an ORDER BY at its end.
func (w *world) same(sql string, other *world, reference string) *ran {
	w.t.Helper()
	got, want := w.run(sql), other.run(reference)
	if i := strings.LastIndex(sql, "ORDER BY"); i < 0 || strings.Contains(sql[i:], ")") {
		sortRows(got.rows)
		sortRows(want.rows)
	}
	if a, b := show(got.rows), show(want.rows); a != b || b == "" {
		w.t.Errorf("%s\n got %d rows: %.300s\nwant %d rows: %.300s", sql, len(got.rows), a, len(want.rows), b)
	}
	return got
}

// boundedQueries are queries on appWorld, with the most rows that each needs to read.
var boundedQueries = []struct {
	most int64
	sql  string
}{
	// Access paths.
	{2, "SELECT id FROM users WHERE id = 2 AND id IN (SELECT sender_id FROM messages)"},
	{1, "SELECT name FROM users WHERE email = 'u05@example.com'"},
	{10, "SELECT name FROM users WHERE email LIKE 'u0%'"},
	{10, "SELECT name FROM users WHERE email LIKE CONCAT('u0', '%')"},
	{10, "SELECT name FROM users WHERE email LIKE CONCAT(LOWER('U0'), '_@%')"},
	{1, "SELECT body FROM messages WHERE (5 IS NULL OR id = 5) AND (NULL IS NULL OR sent = NULL)"},
	{1, "SELECT body FROM messages WHERE 5 = 0 OR id = 5"},
	{1, "SELECT body FROM messages WHERE id = COALESCE(5, id) AND sent = IFNULL(NULL, sent)"},
	{3, "SELECT body FROM messages WHERE id IN (7, 5, 9, 5, NULL, 1.5)"},
	{2, "SELECT body FROM messages WHERE id IN (1, 2, 3, 4, 5) AND id IN (5, 6)"},
	{2, "SELECT emoji FROM reactions WHERE (message_id, user_id) IN ((10, 2), (20, 4))"},
	{9, "SELECT body FROM messages WHERE id < 5 OR id > 2995"},
	{160, "SELECT body FROM messages WHERE sender_id = 2 OR conversation_id = 4"},
	{100, "SELECT id, sent FROM messages WHERE conversation_id = 3"},
	{200, "SELECT id, body FROM messages WHERE conversation_id IN (4, 3) ORDER BY id"},

	// Order from an index.
	{9, "SELECT id FROM messages WHERE id % 2 = 0 LIMIT 5"},
	{5, "SELECT body FROM messages ORDER BY id DESC LIMIT 5"},
	{15, "SELECT body FROM messages WHERE conversation_id = 3 ORDER BY sent DESC, id DESC LIMIT 5 OFFSET 10"},
	{5, "SELECT body FROM messages WHERE conversation_id = 3 AND (sent, id) < (700, 200) ORDER BY sent DESC, id DESC LIMIT 5"},
	{5, "SELECT body FROM messages WHERE sent > 700 OR sent = 700 AND id > 200 ORDER BY sent, id LIMIT 5"},
	{5, "SELECT body FROM messages WHERE conversation_id = 3 OR conversation_id = 4 ORDER BY conversation_id, sent, id LIMIT 5"},
	{7, "SELECT body FROM messages ORDER BY sent, body DESC LIMIT 5"},
	{10, "SELECT m.body, u.name FROM users u JOIN messages m ON m.sender_id = u.id ORDER BY m.sent DESC, m.id DESC LIMIT 5"},
	{90, "SELECT c.id, l.body FROM conversations c, " +
		"LATERAL (SELECT body FROM messages WHERE conversation_id = c.id ORDER BY sent DESC, id DESC LIMIT 2) l"},

	// Aggregates.
	{1, "SELECT MAX(id) FROM messages"},
	{1, "SELECT MIN(email) FROM users"},
	{2, "SELECT MIN(sent), MAX(sent) FROM messages WHERE conversation_id = 3"},
	{30, "SELECT conversation_id, MAX(sent) FROM messages GROUP BY conversation_id"},
	{60, "SELECT conversation_id, MIN(sent), MAX(sent) FROM messages GROUP BY conversation_id"},
	{50, "SELECT sender_id FROM messages GROUP BY sender_id"},
	{50, "SELECT DISTINCT sender_id FROM messages"},
	{7, "SELECT message_id, COUNT(*) FROM reactions GROUP BY message_id ORDER BY message_id DESC LIMIT 3"},
	{130, "SELECT c.id, COUNT(m.id) FROM conversations c " +
		"LEFT JOIN messages m ON m.conversation_id = c.id AND m.sent > c.read_until GROUP BY c.id"},

	// Semi-joins and anti-joins stop at the first match. Hashing adds a row for each lookup.
	{250, "SELECT name FROM users u WHERE EXISTS (SELECT 1 FROM messages m WHERE m.sender_id = u.id)"},
	{250, "SELECT name FROM users u WHERE NOT EXISTS (SELECT 1 FROM messages m WHERE m.sender_id = u.id)"},
	{250, "SELECT name FROM users WHERE id NOT IN (SELECT sender_id FROM messages)"},
	{4, "SELECT title FROM conversations WHERE id IN (SELECT conversation_id FROM members WHERE user_id = 7)"},
	{61, "SELECT body FROM messages m WHERE EXISTS (SELECT 1 FROM users u WHERE u.id = m.sender_id AND u.email = 'u05@example.com')"},
	{250, "SELECT u.id FROM users u LEFT JOIN messages m ON m.sender_id = u.id WHERE m.id IS NULL"},
	{6100, "SELECT id FROM users u WHERE NOT EXISTS (SELECT 1 FROM messages m WHERE m.reply_to = u.id)"},

	// Derived tables and unions.
	{5, "SELECT body FROM (SELECT * FROM messages) d WHERE conversation_id = 3 ORDER BY sent DESC, id DESC LIMIT 5"},
	{60, "SELECT n FROM (SELECT sender_id, COUNT(*) n FROM messages GROUP BY sender_id) d WHERE sender_id = 3"},
	{1, "WITH d AS (SELECT id, body FROM messages) SELECT body FROM d WHERE id = 5"},
	{2, "SELECT * FROM (SELECT id FROM users UNION SELECT id FROM messages) d WHERE id = 5"},
	{2, "SELECT * FROM (SELECT id, name FROM users UNION ALL SELECT id, title FROM conversations) d WHERE id = 5"},
	{100, "SELECT id FROM (SELECT id, conversation_id, RANK() OVER (PARTITION BY conversation_id ORDER BY sent) r " +
		"FROM messages) d WHERE conversation_id = 3 AND r <= 2"},
}

func TestRun_ReadsFewRows(t *testing.T) {
	w := appWorld(t)
	plain := w.withoutIndexes()
	for _, q := range boundedQueries {
		if res := w.same(q.sql, plain, q.sql); res.read > q.most {
			t.Errorf("%s read %d rows, want at most %d:\n%s", q.sql, res.read, q.most, w.explain(q.sql, false))
		}
	}
}

// TestRun_MergesPendingRows makes the same changes in a transaction and by commits. The changes
// add and remove whole groups, and move rows within the indexes and to both of their ends.
func TestRun_MergesPendingRows(t *testing.T) {
	pending, committed := appWorld(t).begin(), appWorld(t)
	for _, sql := range []string{
		"DELETE FROM messages WHERE conversation_id IN (0, 29) OR sender_id = 7 OR sent > 1490 OR id > 2997",
		"UPDATE messages SET sent = 2000 - sent, body = 'moved' WHERE id % 97 = 3",
		"UPDATE messages SET conversation_id = 3 WHERE id % 101 = 0",
		"UPDATE messages SET id = id + 5000 WHERE id BETWEEN 60 AND 70",
		"INSERT INTO messages VALUES (-1, 3, 99, -5, 4, 'first'), (9000, 77, 2, 700, NULL, 'last'), (30, -1, 7, 0, 1, 'again')",
		"DELETE FROM messages WHERE id IN (5063, 100)",
		"UPDATE users SET email = IF(id = 0, NULL, 'u00@example.com') WHERE id < 2",
		"DELETE FROM reactions WHERE message_id = 2990",
		"INSERT INTO members VALUES (5, 7) ON CONFLICT DO NOTHING",
	} {
		pending.run(sql)
		committed.run(sql)
	}
	plain := committed.withoutIndexes()
	for _, q := range boundedQueries {
		pending.same(q.sql, plain, q.sql)
	}
	for _, where := range []string{"TRUE", "conversation_id > 2", "conversation_id IN (-1, 0, 3, 77)", "body = 'moved'", "sent < 40"} {
		for _, form := range []string{
			"SELECT conversation_id, MIN(sent) FROM messages WHERE %s GROUP BY conversation_id",
			"SELECT conversation_id, MAX(sent) FROM messages WHERE %s GROUP BY conversation_id ORDER BY 1 DESC LIMIT 4",
			"SELECT DISTINCT sender_id FROM messages WHERE %s ORDER BY 1 DESC",
			"SELECT id, body FROM messages WHERE conversation_id IN (3, 77, -1) AND %s ORDER BY id",
			"SELECT id, body FROM messages WHERE sent < 900 AND %s ORDER BY id DESC",
		} {
			sql := fmt.Sprintf(form, where)
			pending.same(sql, plain, sql)
		}
	}
	// Without ORDER BY, rows are in the order of the primary key.
	const unordered = "SELECT id, body FROM messages WHERE conversation_id IN (77, 3)"
	pending.want(show(plain.run(unordered).rows), unordered)
}

func TestPlanCache_TellsOptionalFiltersApart(t *testing.T) {
	w := appWorld(t)
	for _, condition := range []string{"$1 IS NULL OR id = $1", "$1 = 0 OR id = $1", "NOT ($1 > 1) OR id = $1",
		"id = COALESCE($1, id)", "$1 IS NOT NULL AND $1 <> 2 OR id < 3"} {
		for _, param := range []any{2, nil, 0, 3, 1, 2} {
			got := show(w.run("SELECT COUNT(*) FROM users WHERE "+condition, param).rows)
			if want := show(w.run("SELECT COUNT(IF("+condition+", 1, NULL)) FROM users", param).rows); got != want {
				t.Errorf("%s with %v: %s, want %s", condition, param, got, want)
			}
		}
	}
}
