package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// explainBench has alice's messages 1 to 100 of conversation 1, and rooms.
func explainBench(t *testing.T) *bench {
	t.Helper()
	b := inMemory(t)
	b.Chat()
	b.Run(root, `CREATE SHARED TABLE chat.rooms (id BIGINT PRIMARY KEY, name TEXT)
		WITH (ACCESS = 'public')`)
	b.Run(root, "CREATE SHARED TABLE chat.hidden (id BIGINT PRIMARY KEY)")
	for id := range 100 {
		b.Run(alice, "INSERT INTO chat.messages VALUES (1, ?, 'x')", id+1)
	}
	return b
}

func TestEngine_Explain(t *testing.T) {
	t.Parallel()
	b := explainBench(t)
	const point = "SELECT content FROM chat.messages WHERE conversation = 1 AND id = 2"
	b.Run(alice, point)
	for _, tt := range []struct{ name, sql, want string }{
		{"a row by its key", point, `Row of chat.messages by PRIMARY: conversation = 1 AND id = 2|` +
			`chat.messages key PRIMARY conversation = 1 AND id = 2`},
		{"the last of a range", `SELECT content FROM chat.messages WHERE conversation = 1
			AND id <= 9 ORDER BY id DESC LIMIT 5`, `Limit: 5|
  Range of chat.messages by PRIMARY: conversation = 1 AND id <= 9, backward|` +
			`chat.messages range PRIMARY conversation = 1 AND id <= 9`},
		{"a filter besides the key", `SELECT id FROM chat.messages WHERE conversation = 1
			AND content = 'it''s' LIMIT 5 OFFSET 2`, `Limit: 5 after the first 2|
  Range of chat.messages by PRIMARY: conversation = 1, filter content = 'it''s'|` +
			`chat.messages range PRIMARY conversation = 1`},
		{"a function in the filter", `SELECT content FROM chat.messages WHERE conversation = 1
			AND UPPER(content) = 'X' ORDER BY id DESC LIMIT 4`, `Limit: 4|
  Range of chat.messages by PRIMARY: conversation = 1, backward, filter UPPER(content) = 'X'|` +
			`chat.messages range PRIMARY conversation = 1`},
		{"a join by key", `SELECT r.name FROM chat.messages m JOIN chat.rooms r
			ON r.id = m.conversation WHERE m.conversation > 5`, `Cheapest of 2 plans|
  Candidate: m by PRIMARY, then r by PRIMARY|
    Join|
      Range of chat.messages by PRIMARY: conversation > 5|chat.messages range PRIMARY conversation > 5
      Hash lookup: r.id = m.conversation; uses its first input until it has stored the second|
        Row of chat.rooms by PRIMARY: id = m.conversation|chat.rooms lookup PRIMARY id = m.conversation
        All rows of chat.rooms|chat.rooms scan  ` + `
  Candidate: scan of r by PRIMARY, then m by PRIMARY|`},
		{"groups", `SELECT conversation, COUNT(*), MAX(id) FROM chat.messages
			WHERE conversation > 0 GROUP BY conversation ORDER BY conversation DESC`, `Sort: messages.conversation DESC|
  Group adjacent rows by messages.conversation: COUNT(*), MAX(messages.id)|
    Range of chat.messages by PRIMARY: conversation > 0|` +
			`chat.messages range PRIMARY conversation > 0`},
		{"an aggregate", "SELECT AVG(id) FROM chat.messages", `Aggregate: AVG(messages.id)|
  All rows of chat.messages|chat.messages scan  `},
		{"a system table", "SELECT name FROM system.tables", `All rows of system.tables|system.tables made  `},
		{"another user's rows", "EXECUTE AS USER 'alice' (EXPLAIN SELECT id FROM chat.messages)",
			`All rows of chat.messages|chat.messages scan  `},
	} {
		t.Run(tt.name, func(t *testing.T) {
			who, sql := alice, "EXPLAIN "+tt.sql
			if strings.HasPrefix(tt.sql, "EXECUTE") {
				who, sql = service, tt.sql
			}
			var lines []string
			for _, r := range b.Run(who, sql).Rows {
				line := r[0].Text() + "|" + r[1].Text()
				if r[1].Text() != "" {
					line += " " + r[2].Text() + " " + r[3].Text() + " " + r[4].Text()
				}
				lines = append(lines, line)
			}
			if got := strings.Join(lines, "\n"); got != tt.want {
				t.Errorf("got:\n%s\nwant:\n%s", got, tt.want)
			}
		})
	}
}

func TestEngine_ExplainAnalyze(t *testing.T) {
	t.Parallel()
	b := explainBench(t)
	for sql, want := range map[string]string{
		"SELECT id FROM chat.messages WHERE conversation = 1 AND id > 90":      "Rows: 10 Rows read: 10",
		"SELECT id FROM chat.messages WHERE content = 'x' AND id = 7":          "Rows: 1 Rows read: 100",
		"SELECT COUNT(*), UPPER(content) FROM chat.messages GROUP BY content":  "Rows: 1 Rows read: 100",
		"SELECT COUNT(*) FROM chat.messages WHERE conversation = 1 AND id < 9": "Rows: 1 Rows read: 8",
	} {
		rows := strings.Split(b.Rows(alice, "EXPLAIN ANALYZE "+sql), "\n")
		tail := rows[max(0, len(rows)-3):]
		for i := range tail {
			tail[i] = strings.TrimSpace(tail[i])
		}
		if got := strings.Join(tail[:2], " "); got != want {
			t.Errorf("%s: %s, want %s", sql, got, want)
		}
		if !regexp.MustCompile(`^Time: \d+\.\d{3} ms$`).MatchString(tail[2]) {
			t.Errorf("%s: %q", sql, tail[2])
		}
	}
}

func TestEngine_ExplainNeedsTheRightsOfTheSelect(t *testing.T) {
	t.Parallel()
	b := explainBench(t)
	for _, form := range []string{"EXPLAIN ", "EXPLAIN ANALYZE "} {
		b.Fails(alice, fault.PermissionDenied, form+"SELECT * FROM chat.bob.messages")
		b.Fails(alice, fault.PermissionDenied, form+"SELECT * FROM system.stats")
		b.Fails(alice, fault.TableNotFound, form+"SELECT * FROM chat.hidden")
		b.Fails(alice, fault.TableNotFound, form+"SELECT * FROM chat.rooms r, chat.hidden h")
		b.Fails(root, fault.UserRequired, form+"SELECT * FROM chat.user.messages")
		b.Fails(alice, fault.ColumnNotFound, form+"SELECT nothing FROM chat.rooms")
		b.Fails(alice, fault.Unsupported, form+"SELECT SLEEP(1)")
		b.Fails(alice, fault.Unsupported, form+"DELETE FROM chat.messages")
	}
	b.Want(alice, "100", "SELECT COUNT(*) FROM chat.messages")
}

// EXPLAIN tells what a read would meet of files, and system.stats what reads have.
func TestEngine_ExplainColdRows(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Cold: cold.Options{SegmentRows: 2000}})
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.m (id BIGINT PRIMARY KEY, n BIGINT, body TEXT, INDEX by_n (n))")
	for from := 0; from < 10_000; from += 500 {
		var rows []string
		for i := from; i < from+500; i++ {
			rows = append(rows, fmt.Sprintf("(%d, %d, 'text %d')", i, i/2000, i))
		}
		b.Run(alice, "INSERT INTO chat.m VALUES "+strings.Join(rows, ","))
	}
	if _, err := b.DB.Flush(t.Context(), "chat", "m", "alice"); err != nil {
		t.Fatal(err)
	}
	b.Run(alice, "INSERT INTO chat.m VALUES (10000, 9, 'hot')")
	for sql, want := range map[string]string{
		"SELECT body FROM chat.m WHERE body LIKE '%7%'": "Cold rows: 5 segments, 5 with 10000 rows scanned",
		"SELECT body FROM chat.m WHERE id >= 4000 AND body > 'text 9'": "Cold rows: 5 segments, " +
			"2 skipped by key, 2 skipped by statistics, 1 with 2000 rows scanned",
		"SELECT COUNT(*), MAX(body) FROM chat.m WHERE id < 4000 AND UPPER(body) = 'X' AND n + 0 = 1": "Cold " +
			"rows: 5 segments, 3 skipped by key, 2 with 4000 rows scanned",
		"SELECT n, SUM(id) FROM chat.m GROUP BY n":   "", // the index has both columns
		"SELECT n, MAX(body) FROM chat.m GROUP BY n": "Cold rows: 5 segments, 5 with 10000 rows scanned",
		"SELECT body FROM chat.m WHERE body = 'no'":  "Cold rows: 5 segments, 5 skipped by statistics, none read",
		"SELECT body FROM chat.m ORDER BY id DESC LIMIT 5": "Cold rows: 5 segments, 5 with 10000 rows " +
			"fetched by position",
		"SELECT body FROM chat.m WHERE id = 7": "",
		"SELECT body FROM chat.m WHERE n = 2":  "",
		"SELECT COUNT(*) FROM chat.m":          "",
	} {
		var got []string
		for _, r := range b.Run(alice, "EXPLAIN "+sql).Rows {
			if text := strings.TrimSpace(r[0].Text()); strings.HasPrefix(text, "Cold") {
				got = append(got, text)
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s:\n got %q\nwant %q", sql, got, want)
		}
	}
	before := b.DB.Cold().Figures()
	b.Run(alice, "SELECT body FROM chat.m WHERE id >= 4000 AND body > 'text 9'")
	b.Run(alice, "SELECT body FROM chat.m WHERE id = 7")
	f := b.DB.Cold().Figures()
	if f.Scans-before.Scans != 1 || f.SegmentsPruned-before.SegmentsPruned != 2 ||
		f.GroupsRead-before.GroupsRead != 3 || f.GroupsPruned-before.GroupsPruned != 2 ||
		f.RowsScanned-before.RowsScanned != 2000 {
		t.Errorf("before %+v, after %+v", before, f)
	}
	r := b.Run(root, "SELECT value FROM system.stats WHERE name = 'cold_groups_pruned'")
	if len(r.Rows) != 1 || r.Rows[0][0].Int() != f.GroupsPruned {
		t.Errorf("system.stats says %v, not %d", r.Rows, f.GroupsPruned)
	}
}

// Fetching cold rows one by one costs far more than scanning them, so a join soon switches to its
// hash table.
func TestEngine_JoinStopsFetchingColdRows(t *testing.T) {
	t.Parallel()
	const rows = 4000
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE n")
	b.Run(root, "CREATE TABLE n.t (id INT PRIMARY KEY, parent INT, body TEXT)")
	b.Run(alice, `INSERT INTO n.t WITH RECURSIVE s AS (SELECT 0 AS i UNION ALL SELECT i + 1 FROM s WHERE i + 1 < ?)
		SELECT i, i * 37 % ?, CONCAT(SHA2(i, 512), SHA2(-i, 512)) FROM s`, rows, rows)
	b.RunJob("FLUSH TABLE n.t", "completed")
	const join = "SELECT COUNT(*), SUM(p.parent) FROM n.t c JOIN n.t p ON p.id = c.parent"
	plan := b.Rows(alice, "EXPLAIN ANALYZE "+join)
	if !regexp.MustCompile(`Row of n.t by PRIMARY: .*loops=\d{1,3},`).MatchString(plan) {
		t.Errorf("want fewer than 1,000 lookups by key:\n%s", plan)
	}
	b.Want(alice, fmt.Sprint(rows, " ", rows*(rows-1)/2), join)
}
