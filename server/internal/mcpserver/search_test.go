package mcpserver_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestSearch(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, "KALAMDB_MCP_MAX_ROWS=4")
	alice, bob := connect(t, s, user("alice"), ""), connect(t, s, user("bob"), "")
	s.MustSQL(t, servertest.Root(), `CREATE USER TABLE chat.notes (id INT PRIMARY KEY, title TEXT, body TEXT, raw BYTES, e EMBEDDING(2));
		CREATE FULLTEXT INDEX words ON chat.notes (title, body); CREATE VECTOR INDEX meaning ON chat.notes (e);
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer`)
	s.MustSQL(t, user("alice"), `INSERT INTO chat.notes (id, title, body, e) VALUES (1, 'Dogs', 'a dog barks', '[0,1]'),
		(2, 'Pets', 'my dog and my cat are old', '[1,0.2]'), (3, 'Tax', 'it''s due', '[1,0]'), (4, 'Food', 'rice', NULL),
		(5, 'Work', 'a meeting', '[-1,0]'), (6, 'Trip', 'the train', '[-1,1]'), (7, 'Draft', 'empty', '[0,0]');
		EXECUTE IN GROUP 'room' (INSERT INTO chat.notes (id, body, e) VALUES (9, 'our dog', '[1,1]'))`)
	search := func(c client, arguments args) (out output, firstColumn []any) {
		all := args{"table": "chat.notes"}
		maps.Copy(all, arguments)
		out = c.call("search", all)
		for _, row := range out.Rows {
			firstColumn = append(firstColumn, row[0])
		}
		return out, firstColumn
	}
	east := []float32{1, 0}
	for _, test := range []struct {
		arguments args
		want      string
	}{
		{args{"query": "dogs"}, "[1 2]"},
		{args{"query": `due's ' \ ? $1`}, "[3]"},
		{args{"query": "dogs", "where": "id > ? OR id = 3 -- newer", "params": []int{1}}, "[2]"},
		{args{"query": "dogs", "columns": []string{"title"}, "limit": 1}, "[Dogs]"},
		{args{"vector": east}, "[3 2 1 6]"},
		{args{"query": "cat", "vector": east, "limit": 2}, "[2 3]"},
		{args{"query": "dog", "group": "room"}, "[9]"},
		{args{"query": "dog", "all_groups": true}, "[room]"},
		{args{"query": "dog", "vector": east, "all_groups": true}, "[room]"},
	} {
		if out, got := search(alice, test.arguments); fmt.Sprint(got) != test.want || out.Truncated {
			t.Errorf("%v: %s; want %s", test.arguments, out.text, test.want)
		}
	}
	out, _ := search(alice, args{"vector": east, "limit": 100})
	if !out.Truncated || fmt.Sprint(out.Columns) != "[{id INT} {title TEXT} {body TEXT} {_score DOUBLE}]" {
		t.Errorf("above the limit: %s", out.text)
	}
	bob.want("[]", "search", args{"table": "chat.notes", "query": "dog", "vector": east})
	bob.fails("INVALID_PARAMETER", "search", args{"table": "chat.notes"})
	bob.fails("INVALID_PARAMETER", "search", args{"table": "chat.notes", "vector": []float32{0, 0}})
	bob.fails("INVALID_PARAMETER", "search", args{"table": "chat.messages", "query": "dog"})
	bob.fails("INVALID_PARAMETER", "search", args{"table": "chat.messages", "vector": east})
	s.MustSQL(t, servertest.Root(), "CREATE FULLTEXT INDEX titles ON chat.notes (title)")
	bob.fails("INVALID_PARAMETER", "search", args{"table": "chat.notes", "query": "dog"})
	if out, got := search(alice, args{"query": "dog", "text_columns": []string{"title"}}); fmt.Sprint(got) != "[1]" {
		t.Errorf("with text_columns: %s", out.text)
	}
}

func TestSearch_returnsPassagesOfLongTexts(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, withWrites)
	alice := connect(t, s, user("alice"), "")
	s.MustSQL(t, servertest.Root(), `CREATE USER TABLE chat.pages
			(id INT PRIMARY KEY, title VARCHAR(50), body TEXT, extra JSON, e EMBEDDING(2));
		CREATE FULLTEXT INDEX words ON chat.pages (body) WITH (language = 'german');
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer`)
	const pages, title = 10, " <b>A &amp; B</b>"
	passage := func(id any) string { return fmt.Sprintf("die Katzen & <mark>Nummer</mark> &lt; %v.", id) }
	for id := range pages {
		filler := strings.Repeat([]string{"andere Worte ", "東京都"}[id%2], 3000)
		extra := []string{`{"a":1}`, `["` + filler + `"]`}[id%2]
		for _, group := range []string{"", "room"} {
			alice.want("[]", "execute", args{"sql": "INSERT INTO chat.pages VALUES (?, ?, ?, ?, ?)", "group": group,
				"params": []any{id, title, filler + " " + passage(id) + " " + filler, extra, fmt.Sprintf("[1,%d]", id)}})
		}
	}
	east := []float32{1, 0}
	for _, arguments := range []args{
		{"query": "Katze"}, // only the index's language finds Katzen
		{"query": "Katze", "vector": east},
		{"query": "Katze", "all_groups": true},
		{"query": "Katze", "where": "id >= ? -- all", "params": []int{0}, "columns": []string{"id", "id", "title", "body", "extra"}},
		{"vector": east},
	} {
		arguments["table"] = "chat.pages"
		out := alice.call("search", arguments)
		if len(out.Rows) != pages || !out.Truncated || !strings.Contains(out.Note, "passage") ||
			!strings.HasSuffix(fmt.Sprint(out.Columns), "{id INT} {title TEXT} {body TEXT} {extra JSON} {_score DOUBLE}]") {
			t.Fatalf("%v: %d rows in %.600s", arguments, len(out.Rows), out.text)
		}
		previous := 2.0
		for _, row := range out.Rows {
			row = row[len(row)-5:]
			body, score := row[2].(string), row[4].(float64)
			if row[1] != title || !strings.HasSuffix(body, "…") || score > previous ||
				strings.Contains(body, passage(row[0])) != (arguments["query"] != nil) {
				t.Errorf("%v: %v", arguments, row)
			}
			previous = score
		}
	}
	alice.want("[]", "execute", args{"sql": "UPDATE chat.pages SET body = CONCAT(REPEAT('kurz ', 5000), 'Hund') WHERE id = 0"})
	if out := alice.call("search", args{"table": "chat.pages", "query": "Hund"}); out.Truncated || len(out.Rows[0][2].(string)) != 25004 {
		t.Errorf("a long text that fits: %.300s", out.text)
	}
}

func TestSearch_embedsTheQuery(t *testing.T) {
	t.Parallel()
	provider := modeltest.Start(t)
	s := servertest.WithMessages(t, "KALAMDB_FLOWS_HOSTS="+provider.Host, "KALAMDB_MCP_RESULT_SIZE=2KiB")
	alice := connect(t, s, user("alice"), "")
	s.MustSQL(t, servertest.Root(), `CREATE USER TABLE chat.notes (id INT PRIMARY KEY, body TEXT, e EMBEDDING(32));
		CREATE MODEL mini WITH (api = 'ollama', url = '`+provider.URL(modelapi.Ollama)+`', name = 'n', dimensions = 32)`)
	question := args{"table": "chat.notes", "query": "blue whales", "model": "mini", "limit": 3}
	alice.fails("PERMISSION_DENIED", "search", question)
	s.MustSQL(t, servertest.Root(), "GRANT EXECUTE ON MODEL mini TO user")
	s.MustSQL(t, user("alice"), `INSERT INTO chat.notes VALUES (1, 'fruit', EMBED('mini', 'red apples')),
		(2, 'the sea', EMBED('mini', 'blue whales')), (3, CONCAT(REPEAT('filler ', 900), 'whales sing'), NULL)`)
	before := len(provider.Requests())
	if out := alice.call("search", question); len(out.Rows) != 2 || out.Rows[0][1] != "the sea" {
		t.Errorf("by meaning: %s", out.text)
	}
	s.MustSQL(t, servertest.Root(), "CREATE FULLTEXT INDEX words ON chat.notes (body)")
	if out := alice.call("search", question); len(out.Rows) != 3 || out.Rows[2][1] != "fruit" || !strings.Contains(out.text, "whales sing") {
		t.Errorf("by meaning and words: %s", out.text)
	}
	alice.fails("INVALID_PARAMETER", "search", args{"table": "chat.notes", "model": "mini"})
	alice.fails("INVALID_PARAMETER", "search", args{"table": "chat.notes", "model": "mini", "query": "a", "vector": []int{1}})
	alice.fails("INVALID_PARAMETER", "search", args{"table": "chat.messages", "model": "mini", "query": "a"})
	if calls := len(provider.Requests()) - before; calls != 2 {
		t.Errorf("two searches made %d calls of the model", calls)
	}
}
