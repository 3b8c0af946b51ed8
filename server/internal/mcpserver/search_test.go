package mcpserver_test

import (
	"fmt"
	"maps"
	"testing"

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
