package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// The live queries of a chat app. Neither reads conversations.draft or messages.reactions.
const (
	conversationList = `SELECT c.id, c.title,
		(SELECT m.body FROM chat.messages m WHERE m.conversation = c.id ORDER BY m.id DESC LIMIT 1) AS last,
		(SELECT COUNT(*) FROM chat.messages m WHERE m.conversation = c.id AND m.id > c.seen) AS unread
		FROM chat.conversations c ORDER BY c.active DESC, c.id LIMIT 5`
	unreadCounts = `SELECT c.id, COUNT(m.id) AS unread FROM chat.conversations c
		LEFT JOIN chat.receipts r ON r.conversation = c.id
		LEFT JOIN chat.messages m ON m.conversation = c.id AND m.id > COALESCE(r.seen, 0)
		GROUP BY c.id`
	mostUnread = unreadCounts + " ORDER BY unread DESC, c.id LIMIT 5"
	allUnread  = `SELECT COUNT(*) AS n, COALESCE(SUM(m.id - r.seen), 0) AS distance, MIN(m.body), MAX(m.id) + 1
		FROM chat.receipts r JOIN chat.messages m ON m.conversation = r.conversation AND m.id > r.seen`
)

var chatQueries = []struct {
	name, sql string
	ordered   bool
}{
	{"conversation list", conversationList, true},
	{"unread counts", unreadCounts, false},
	{"most unread", mostUnread, true},
	{"all unread", allUnread, false},
	{"last messages by IN", `SELECT conversation, body FROM chat.messages
		WHERE id IN (SELECT MAX(id) FROM chat.messages GROUP BY conversation)`, false},
	{"last messages by MAX", `SELECT c.id, m.body FROM chat.conversations c LEFT JOIN chat.messages m
		ON m.id = (SELECT MAX(id) FROM chat.messages WHERE conversation = c.id) ORDER BY m.id DESC, c.id LIMIT 5`, true},
	{"last messages by LIMIT", `SELECT c.id, m.body FROM chat.conversations c LEFT JOIN chat.messages m
		ON m.id = (SELECT id FROM chat.messages WHERE conversation = c.id ORDER BY id DESC LIMIT 1)`, false},
}

// chatApp gives alice conversations with the ids 1 to n. Conversation c has the messages from
// c*1000+1 to c*1000+messages, of which the last two are unread.
func chatApp(t *testing.T, n, messages int) (*bench, *readMeter) {
	t.Helper()
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: live.Options{RerunInterval: -1}})
	meter := &readMeter{}
	b.DB.WrapQueryEngine(func(e plan.Engine) plan.Engine {
		meter.Engine = e
		return meter
	})
	for _, sql := range []string{
		"CREATE NAMESPACE chat",
		"CREATE TABLE chat.conversations (id INT PRIMARY KEY, title TEXT, active INT, seen INT, draft TEXT)",
		"CREATE TABLE chat.receipts (conversation INT PRIMARY KEY, seen INT)",
		"CREATE TABLE chat.messages (id INT PRIMARY KEY, conversation INT, body TEXT, reactions INT)",
		"CREATE INDEX by_conversation ON chat.messages (conversation, id)",
	} {
		b.Run(root, sql)
	}
	for c := 1; c <= n; c++ {
		seen := c*1000 + messages - 2
		b.Run(alice, "INSERT INTO chat.conversations VALUES ($1, 'title', $1, $2, NULL)", c, seen)
		b.Run(alice, "INSERT INTO chat.receipts VALUES ($1, $2)", c, seen)
		var rows []string
		for id := c*1000 + 1; id <= c*1000+messages; id++ {
			rows = append(rows, fmt.Sprintf("(%d, %d, 'message %[1]d', 0)", id, c))
		}
		b.Run(alice, "INSERT INTO chat.messages VALUES "+strings.Join(rows, ", "))
	}
	return b, meter
}

// readMeter is a query engine that records the SELECTs that it runs.
type readMeter struct {
	plan.Engine

	mu       sync.Mutex
	rowsRead []func() int64 // one for each SELECT
}

func (m *readMeter) Run(ctx context.Context, st *dialect.Statement, env *result.Env) (*result.Result, error) {
	res, err := m.Engine.Run(ctx, st, env)
	if err == nil && st.Kind == dialect.Select {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.rowsRead = append(m.rowsRead, res.RowsRead)
	}
	return res, err
}

// measure returns how many SELECTs ran during f, and how many stored rows they read.
func (m *readMeter) measure(f func()) (selects int, rows int64) {
	m.mu.Lock()
	m.rowsRead = nil
	m.mu.Unlock()
	f()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, read := range m.rowsRead {
		rows += read()
	}
	return len(m.rowsRead), rows
}

// randomChatWrite returns a write to one of the first n conversations, which may not exist.
func randomChatWrite(r *rand.Rand, n int) string {
	c, other := 1+r.IntN(n), 1+r.IntN(n)
	id := c*1000 + 1 + r.IntN(8)
	writes := []string{
		fmt.Sprintf("REPLACE INTO chat.messages VALUES (%d, %d, 'new %d', 0)", id, c, r.IntN(9)),
		fmt.Sprintf("REPLACE INTO chat.messages VALUES (%d, %d, 'a', 0), (%d, %d, NULL, 0)", id, c, id+1, other),
		fmt.Sprintf("UPDATE chat.messages SET body = 'edited %d' WHERE id = %d", r.IntN(9), id),
		fmt.Sprintf("UPDATE chat.messages SET conversation = NULLIF(%d, 1) WHERE id = %d", other, id),
		fmt.Sprintf("UPDATE chat.messages SET reactions = reactions + 1 WHERE conversation = %d", c),
		fmt.Sprintf("DELETE FROM chat.messages WHERE conversation = %d AND id >= %d", c, id),
		fmt.Sprintf("REPLACE INTO chat.conversations VALUES (%d, 'again', %d, %d, NULL)", c, r.IntN(n), id),
		fmt.Sprintf("UPDATE chat.conversations SET active = NULLIF(%d, 0) WHERE id = %d", r.IntN(2*n), c),
		fmt.Sprintf("UPDATE chat.conversations SET active = active - 3 WHERE id > %d", c),
		fmt.Sprintf("UPDATE chat.conversations SET seen = %d, title = 'read' WHERE id = %d", id, c),
		fmt.Sprintf("DELETE FROM chat.conversations WHERE id = %d", c),
		fmt.Sprintf("REPLACE INTO chat.receipts VALUES (%d, %d)", c, id),
		fmt.Sprintf("DELETE FROM chat.receipts WHERE conversation = %d", c),
	}
	return writes[r.IntN(len(writes))]
}

func TestEngine_LiveJoinsEqualSelect(t *testing.T) { testEngineLiveJoinsEqualSelect(t, true) }

func TestEngine_LiveJoinsEqualSelect_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testEngineLiveJoinsEqualSelect(t, false)
}

func testEngineLiveJoinsEqualSelect(t *testing.T, small bool) {
	t.Parallel()
	const conversations = 40 // more than a window and its reserve
	steps := 400
	if small {
		steps = 100
	}
	r := rand.New(rand.NewPCG(testkit.Seed(t), 28))
	b, _ := chatApp(t, conversations, 4)
	var viewers []*viewer
	for _, q := range chatQueries {
		viewers = append(viewers, b.view(alice, q.sql, q.ordered))
	}
	for range steps {
		for range 1 + r.IntN(3) {
			b.Run(alice, randomChatWrite(r, conversations))
		}
		b.Run(bob, randomChatWrite(r, conversations))
		for _, v := range viewers {
			v.check()
		}
	}
	for _, v := range viewers {
		if len(v.events) == 0 || v.resyncs != nil {
			t.Errorf("%s: got %d events and the resyncs %v, want only events", v.sql, len(v.events), v.resyncs)
		}
	}
}

func TestEngine_LiveJoinsReadFewRowsPerInsert(t *testing.T) {
	t.Parallel()
	for _, q := range chatQueries {
		t.Run(q.name, func(t *testing.T) {
			t.Parallel()
			b, meter := chatApp(t, 50, 40)
			v := b.view(alice, q.sql, q.ordered)
			v.check()
			// The conversation, its receipt or last message, and three unread messages. Each may
			// count twice, for the index and for the table.
			const maxRows = 12
			for _, c := range []int{50, 48, 1} {
				selects, rows := meter.measure(func() {
					b.Run(alice, "INSERT INTO chat.messages VALUES ($1, $2, 'new', 0)", c*1000+999, c)
					v.drain()
				})
				if selects != 1 || rows == 0 || rows > maxRows {
					t.Errorf("conversation %d: %d SELECTs read %d rows, want 1 that reads 1 to %d", c, selects, rows, maxRows)
				}
				v.check()
			}
		})
	}
}

func TestEngine_LiveJoinsIgnoreUnusedColumns(t *testing.T) {
	t.Parallel()
	b, meter := chatApp(t, 10, 4)
	for _, q := range chatQueries {
		v := b.view(alice, q.sql, q.ordered)
		v.check()
		for _, sql := range []string{
			"UPDATE chat.conversations SET draft = UUID() WHERE id = 10",
			"UPDATE chat.messages SET reactions = reactions + 1 WHERE conversation = 10",
		} {
			selects, _ := meter.measure(func() {
				b.Run(alice, sql)
				v.drain()
			})
			if events := v.told(); selects != 0 || events != "" {
				t.Errorf("%s, after %s: %d SELECTs and the events %q, want none", q.name, sql, selects, events)
			}
			v.check()
		}
	}
}

func TestEngine_LiveTotalWithTooManyParts(t *testing.T) {
	t.Parallel()
	b, meter := chatApp(t, 1, 3)
	v := b.view(alice, allUnread, false)
	v.check()
	const numbers = "(WITH RECURSIVE n AS (SELECT 2 AS c UNION ALL SELECT c + 1 FROM n WHERE c < 2100) SELECT c FROM n) n"
	for _, sql := range []string{
		"INSERT INTO chat.receipts SELECT c, 0 FROM " + numbers,
		"INSERT INTO chat.messages SELECT c * 1000, c, 'many', 0 FROM " + numbers,
		"INSERT INTO chat.messages VALUES (7001, 7, 'another', 0)",
		"DELETE FROM chat.receipts WHERE conversation < 2000",
	} {
		b.Run(alice, sql)
		v.check()
	}
	selects, _ := meter.measure(func() {
		b.Run(alice, "UPDATE chat.messages SET reactions = 1 WHERE conversation = 2100")
		v.drain()
	})
	if v.check(); selects != 0 || v.resyncs != nil {
		t.Errorf("got %d SELECTs for an unused column and the resyncs %v, want neither", selects, v.resyncs)
	}
}

func TestEngine_LiveJoinsLoadOlder(t *testing.T) {
	t.Parallel()
	const conversations = 60
	r := rand.New(rand.NewPCG(testkit.Seed(t), 29))
	for _, sql := range []string{conversationList, mostUnread} {
		b, _ := chatApp(t, conversations, 4)
		v, unchanged := b.view(alice, sql, true), b.view(alice, sql, true)
		v.check()
		limit := 5
		for _, more := range []int{2, 30, conversations} { // within the reserve, beyond it, and beyond the end
			if err := v.sub.LoadOlder(more); err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			limit += more
			v.sql = strings.Replace(sql, "LIMIT 5", fmt.Sprint("LIMIT ", limit), 1)
			v.check()
			for range 20 {
				b.Run(alice, randomChatWrite(r, conversations))
				v.check()
				unchanged.check()
			}
		}
	}
}

func TestEngine_LiveCurrentUserInGroup(t *testing.T) {
	t.Parallel()
	for _, q := range []struct {
		name, sql string
		ordered   bool
	}{
		{"rows", "SELECT id FROM chat.team.tasks WHERE assignee = CURRENT_USER()", false},
		{"window", "SELECT id FROM chat.team.tasks WHERE assignee = CURRENT_USER() ORDER BY id LIMIT 5", true},
		{"aggregate", "SELECT MAX(id) FROM chat.team.tasks WHERE assignee = CURRENT_USER() GROUP BY id", false},
		{"subquery", `SELECT t.id FROM chat.team.tasks t WHERE EXISTS
			(SELECT 1 FROM chat.team.tasks u WHERE u.id = t.id AND u.assignee = CURRENT_USER())`, false},
	} {
		t.Run(q.name, func(t *testing.T) {
			t.Parallel()
			b := liveBench(t, live.Options{RerunInterval: -1})
			b.Run(root, "CREATE TABLE chat.tasks (id INT PRIMARY KEY, assignee TEXT)")
			b.Run(root, "CREATE GROUP 'team'")
			b.Run(root, "ALTER GROUP 'team' ADD MEMBER 'alice' ROLE writer")
			b.Run(root, "ALTER GROUP 'team' ADD MEMBER 'bob' ROLE writer")
			b.Run(alice, "INSERT INTO chat.team.tasks VALUES (1, 'alice'), (2, 'bob')")
			viewers := []*viewer{b.view(alice, q.sql, q.ordered), b.view(bob, q.sql, q.ordered)}
			want := func(ids ...string) {
				t.Helper()
				for i, v := range viewers {
					v.check()
					if got := strings.Join(slices.Sorted(slices.Values(texts(v.rows))), " "); got != ids[i] {
						t.Errorf("%s has the tasks %q, want %q", v.who.Caller, got, ids[i])
					}
				}
			}
			want("1", "2")
			b.Run(alice, "INSERT INTO chat.team.tasks VALUES (3, 'bob'), (4, 'alice'), (5, NULL)")
			want("1 4", "2 3")
			b.Run(bob, "UPDATE chat.team.tasks SET assignee = 'alice' WHERE id = 2")
			want("1 2 4", "3")
			b.Run(bob, "DELETE FROM chat.team.tasks WHERE id IN (1, 3)")
			want("2 4", "")
		})
	}
}

func TestEngine_LiveWindowHasOlderRowsBeforeAnError(t *testing.T) {
	t.Parallel()
	b, _ := chatApp(t, 3, 2)
	b.Run(alice, "UPDATE chat.messages SET reactions = 7 WHERE conversation = 3")
	v := b.view(alice, `SELECT c.id, (SELECT m.id FROM chat.messages m WHERE m.conversation = c.id AND m.reactions = 7) AS liked
		FROM chat.conversations c ORDER BY c.id LIMIT 1`, true)
	v.check()
	noError(t, v.sub.LoadOlder(1))
	msgs, _, err := v.sub.Poll(t.Context(), 10)
	noError(t, err)
	if batch, ok := msgs[0].(live.Batch); !ok || len(batch.Rows) != 1 || !batch.HasMore {
		t.Errorf("got %+v, want the second row and more to load", msgs)
	}
}

func TestEngine_LiveWindowIgnoresErrorsBeyondIt(t *testing.T) {
	t.Parallel()
	b, _ := chatApp(t, 3, 2)
	v := b.view(alice, `SELECT c.id, (SELECT m.id FROM chat.messages m WHERE m.conversation = c.id AND m.reactions = 7) AS liked
		FROM chat.conversations c ORDER BY c.id LIMIT 1`, true)
	for _, sql := range []string{
		"UPDATE chat.messages SET reactions = 7 WHERE conversation = 3",
		"UPDATE chat.messages SET reactions = 7 WHERE conversation = 2",
		"UPDATE chat.messages SET reactions = 7 WHERE id = 1001",
		"DELETE FROM chat.messages WHERE id = 2001",
		"DELETE FROM chat.conversations WHERE id = 1",
	} {
		v.check()
		b.Run(alice, sql)
	}
	v.check()
}
