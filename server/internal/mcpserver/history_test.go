package mcpserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const keepHistory = "ALTER TABLE chat.messages SET (HISTORY = '30d')"

func TestServer_labelsChangesAndUndo(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, withWrites)
	alice, bob := connect(t, s, user("alice"), ""), connect(t, s, user("bob"), "")
	write := func(arguments args) output { t.Helper(); return alice.want("[]", "execute", arguments) }
	read := args{"sql": "SELECT body FROM chat.messages ORDER BY id"}
	if out := write(args{"sql": "INSERT INTO chat.messages VALUES (1, 'a')"}); !strings.Contains(out.CannotUndo, "HISTORY") {
		t.Errorf("without history: %s", out.text)
	}
	if out := connect(t, s, servertest.Root(), "").want("[]", "execute", args{"sql": keepHistory}); out.Label+out.CannotUndo != "" {
		t.Errorf("a change of the schema: %s", out.text)
	}
	if out := alice.call("describe_table", args{"table": "chat.messages"}); !strings.Contains(out.Definition, "HISTORY") {
		t.Errorf("describe_table: %s", out.text)
	}

	s.MustSQL(t, servertest.Root(), "CREATE TABLE chat.plain (id INT PRIMARY KEY)")
	for range 2 {
		out := write(args{"sql": "INSERT INTO chat.plain VALUES (1)", "request_id": "plain"})
		if !strings.Contains(out.CannotUndo, "chat.plain") {
			t.Errorf("one table without history: %s", out.text)
		}
	}

	insert := args{"sql": "INSERT INTO chat.messages VALUES (2, 'b')", "request_id": "once"}
	first, again := write(insert), write(insert)
	if first.Label == "" || again.Label != first.Label || first.CannotUndo != "" {
		t.Errorf("a repeated request: %s, then %s", first.text, again.text)
	}
	const label = `it's a \ turn`
	if out := write(args{"sql": "UPDATE chat.messages SET body = 'new'", "label": label}); out.Label != label {
		t.Errorf("the caller's label: %s", out.text)
	}
	if out := alice.call("changes", args{"table": "chat.messages", "limit": 1}); !out.Truncated ||
		len(out.Rows) != 1 || out.Rows[0][4] != label {
		t.Errorf("the newest change: %s", out.text)
	}
	if out := alice.call("changes", args{"label": first.Label}); out.Truncated || len(out.Rows) != 1 || out.Rows[0][1] != "INSERT" {
		t.Errorf("the changes of a label: %s", out.text)
	}
	bob.want("[]", "changes", nil)
	bob.fails("NOT_FOUND", "undo", args{"label": label})
	alice.fails("INVALID_PARAMETER", "undo", nil)
	alice.fails("UNDO_CONFLICT", "undo", args{"label": first.Label})

	if out := alice.call("undo", args{"label": label, "dry_run": true}); len(out.Changes) != 2 {
		t.Errorf("a dry run of undo: %s", out.text)
	}
	alice.want("[[new] [new]]", "query", read)
	write(args{"sql": "UPDATE chat.messages SET body = 'later' WHERE id = 2"})
	undone := alice.call("undo", args{"label": label, "skip_conflicts": true})
	alice.want("[[a] [later]]", "query", read)
	alice.call("undo", args{"label": undone.Rows[0][0]})
	alice.want("[[new] [later]]", "query", read)

	s.MustSQL(t, servertest.Root(), "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE writer")
	inRoom := write(args{"sql": "INSERT INTO chat.messages VALUES (1, 'ours')", "group": "room"})
	if out := alice.call("changes", args{"group": "room"}); len(out.Rows) != 1 {
		t.Errorf("the changes of a group: %s", out.text)
	}
	if out := alice.call("undo", args{"label": inRoom.Label, "group": "room"}); out.AffectedRows != 1 {
		t.Errorf("undo in a group: %s", out.text)
	}
	key := s.MustSQL(t, servertest.Root(), "CREATE USER 'bot' WITH API KEY READ ONLY ROLE user")[0].Rows[0][1].(string)
	bot := connect(t, s, servertest.Bearer(key), "")
	bot.want("[]", "changes", nil)
	bot.fails("PERMISSION_DENIED", "undo", args{"label": label})
}

func TestServer_dryRun(t *testing.T) {
	t.Parallel()
	const limit, framing = 1024, 400
	s := servertest.WithMessages(t, withWrites, "KALAMDB_MCP_MAX_ROWS=3", "KALAMDB_MCP_RESULT_SIZE=1KiB")
	c := connect(t, s, user("alice"), "")
	preview := func(values string) output {
		return c.call("execute", args{"sql": "INSERT INTO chat.messages VALUES " + values, "dry_run": true})
	}
	if out := preview("(1, 'a') RETURNING body"); out.Label != "" || out.Truncated || fmt.Sprint(out.Rows, out.Changes) !=
		"[[a]] [map[new_row:map[body:a id:1] old_row:<nil> operation:INSERT table_name:chat.messages]]" {
		t.Errorf("one row: %s", out.text)
	}
	if out := preview("(1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e')"); len(out.Changes) != 3 ||
		!strings.HasPrefix(out.Note, "3 of 5 changes") {
		t.Errorf("many rows: %s", out.text)
	}
	if out := preview(`(1, REPEAT('"', 5000))`); len(out.Changes) != 1 || !out.Truncated || len(out.text) > limit+framing {
		t.Errorf("a large row: %s", out.text)
	}
	c.want("[]", "query", args{"sql": "SELECT * FROM chat.messages"})
	c.fails("UNSUPPORTED", "execute", args{"sql": "ROLLBACK", "dry_run": true})
	connect(t, s, servertest.Root(), "").fails("UNSUPPORTED", "execute", args{"sql": "DROP TABLE chat.messages", "dry_run": true})
}
