package exec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// historyFixture has lists with items, and a clock that advances only when it is told to.
type historyFixture struct {
	*enginetest.Fixture
	now  func() time.Time
	move func(time.Duration)
}

func newHistoryFixture(t *testing.T, statements ...string) *historyFixture {
	t.Helper()
	t.Parallel()
	h := new(historyFixture)
	h.now, h.move = enginetest.Clock(time.Date(2027, 1, 5, 10, 0, 0, 0, time.UTC))
	h.Fixture = enginetest.New(t, t.TempDir(), engine.Options{Now: h.now})
	for _, sql := range append([]string{"CREATE NAMESPACE chat",
		"CREATE USER TABLE chat.lists (id INT PRIMARY KEY, name TEXT UNIQUE) WITH (HISTORY = '30d')",
		`CREATE USER TABLE chat.items (id INT PRIMARY KEY, list INT, body TEXT, FOREIGN KEY (list)
			REFERENCES chat.lists (id) ON DELETE CASCADE ENFORCED) WITH (HISTORY = '30d')`}, statements...) {
		h.Run(root, sql)
	}
	return h
}

// mark returns a time after all earlier writes and before all later ones.
func (h *historyFixture) mark() string {
	h.move(time.Second)
	defer h.move(time.Second)
	return h.now().UTC().Format(time.RFC3339)
}

// send returns the rows of the request's last result.
func (h *historyFixture) send(id engine.Identity, req engine.Request) (rows string, err error) {
	err = h.DB.Execute(h.T.Context(), id, req, func(r *engine.Result) error {
		whole, err := r.Whole(h.T.Context())
		var lines []string
		for _, row := range whole.Rows {
			var cells []string
			for _, v := range row {
				cells = append(cells, v.Text())
			}
			lines = append(lines, strings.Join(cells, " "))
		}
		rows = strings.Join(lines, "\n")
		return err
	})
	return rows, err
}

func (h *historyFixture) write(id engine.Identity, label, sql string) string {
	h.T.Helper()
	rows, err := h.send(id, engine.Request{SQL: sql, Label: label})
	if err != nil {
		h.T.Fatalf("%s with label %q: %v", sql, label, err)
	}
	return rows
}

// wantChanges compares some columns of SHOW CHANGES.
func (h *historyFixture) wantChanges(id engine.Identity, want, clauses string, columns ...int) {
	h.T.Helper()
	var lines []string
	for _, row := range h.Run(id, "SHOW CHANGES "+clauses).Rows {
		var cells []string
		for _, c := range columns {
			cells = append(cells, row[c].Text())
		}
		lines = append(lines, strings.Join(cells, " "))
	}
	if got := strings.Join(lines, "\n"); got != want {
		h.T.Errorf("SHOW CHANGES %s as %s:\n%s\nwant:\n%s", clauses, id.Caller, got, want)
	}
}

func (h *historyFixture) failsWith(id engine.Identity, code fault.Code, text, sql string) {
	h.T.Helper()
	if err := h.Fails(id, code, sql); err != nil && !strings.Contains(err.Error(), text) {
		h.T.Errorf("%s: %v, want %q in it", sql, err, text)
	}
}

var roomStatements = []string{
	"CREATE USER alice WITH PASSWORD 'a long password'", "CREATE USER bob WITH PASSWORD 'a long password'",
	`CREATE USER TABLE chat.messages (id INT PRIMARY KEY, sender TEXT, body TEXT)
		WITH (AUTHOR = 'sender', HISTORY = '30d')`,
	"EXECUTE AS USER 'alice' (CREATE GROUP 'room')", "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE writer",
}

func TestAsOf(t *testing.T) {
	h := newHistoryFixture(t, "CREATE USER TABLE chat.plain (id INT PRIMARY KEY)",
		"CREATE VIEW chat.names AS SELECT name FROM chat.lists")
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'old'), (2, 'gone')")
	then := h.mark()
	h.write(alice, "", "UPDATE chat.lists SET name = 'new' WHERE id = 1; "+
		"DELETE FROM chat.lists WHERE id = 2; INSERT INTO chat.lists VALUES (3, 'old')")
	h.Want(alice, "1", "SELECT id FROM chat.lists AS OF TIMESTAMP $1 WHERE name = 'old'", then)
	h.Want(alice, "2", "SELECT COUNT(*) FROM chat.lists AS OF '"+then+"'")
	h.Want(alice, "gone\nold", "SELECT * FROM chat.names AS OF TIMESTAMP $1 ORDER BY 1", then)
	h.Want(alice, "old new", "SELECT a.name, b.name FROM chat.lists AS OF TIMESTAMP "+
		"NOW() - INTERVAL 1 SECOND AS a JOIN chat.lists b USING (id)")
	h.Want(enginetest.Bob, "", "SELECT * FROM chat.lists AS OF TIMESTAMP $1", then)
	h.Want(alice, "1", "SELECT 1 AS of")
	h.Run(alice, "INSERT INTO chat.lists SELECT * FROM chat.lists AS OF TIMESTAMP $1 WHERE id = 2", then)
	h.Want(alice, "gone", "SELECT name FROM chat.lists WHERE id = 2")

	const query = "SELECT * FROM chat.lists AS OF TIMESTAMP "
	h.failsWith(alice, fault.ValueOutOfRange, "2027-01-05T10:00:00.000Z", query+"'2027-01-05 09:59:59'")
	h.Fails(alice, fault.ValueOutOfRange, query+"'2027-01-05 11:00:00'")
	h.Fails(alice, fault.InvalidParameter, query+"'yesterday'")
	h.Fails(alice, fault.InvalidParameter, query+"NULL")
	h.failsWith(alice, fault.Unsupported, "SET (HISTORY", "SELECT * FROM chat.plain AS OF TIMESTAMP NOW()")
	h.Fails(alice, fault.InvalidSQL, "UPDATE chat.lists AS OF TIMESTAMP NOW() SET name = 'x'")
	h.Want(root, "alice 2 gone", "SELECT * FROM chat.*.lists AS OF TIMESTAMP $1 WHERE id > 1", then)

	h.move(29 * 24 * time.Hour)
	if err := h.DB.TrimHistory(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.Want(alice, "1 old\n2 gone", query+"$1", then)
	h.move(2 * 24 * time.Hour)
	h.failsWith(alice, fault.ValueOutOfRange, "2027-01-06T", query+"'"+then+"'")
}

func TestShowChanges(t *testing.T) {
	h := newHistoryFixture(t)
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'l'); INSERT INTO chat.items VALUES (1, 1, '')")
	const appendText = "UPDATE chat.items SET body = CONCAT(body, 'x') WHERE id = 1"
	for _, sql := range []string{appendText, appendText, "BEGIN; " + appendText + "; COMMIT"} {
		h.write(alice, "b", sql)
	}
	h.write(alice, "", "DELETE FROM chat.lists")
	h.wantChanges(alice, "chat.lists INSERT a alice\nchat.items INSERT a alice\nchat.items UPDATE b alice\n"+
		"chat.lists DELETE  alice\nchat.items DELETE  alice", "", 0, 1, 4, 5)
	h.wantChanges(alice, `{"id":1,"list":1,"body":""} {"id":1,"list":1,"body":"xxx"}`, "LABEL 'b'", 2, 3)
	h.wantChanges(alice, "INSERT\nUPDATE", "IN chat.items LIMIT 2 OFFSET 1", 1)
	h.wantChanges(enginetest.Bob, "", "")
}

func TestHistory_oldVersionsInGroups(t *testing.T) {
	h := newHistoryFixture(t, roomStatements...)
	h.write(inRoom("alice"), "a", "INSERT INTO chat.messages (id, body) VALUES (1, 'secret'), (2, 'stays')")
	h.write(inRoom("bob"), "", "INSERT INTO chat.messages (id, body) VALUES (3, 'own')")
	then := h.mark()
	h.write(inRoom("alice"), "a", "UPDATE chat.messages SET body = 'edited' WHERE id <> 2")
	const query = "SELECT body FROM chat.messages AS OF TIMESTAMP $1"
	h.Want(inRoom("alice"), "secret\nstays\nown", query, then)
	h.Want(inRoom("bob"), "\nstays\nown", query, then)
	h.Want(inRoom("bob"), "", query+" WHERE body = 'secret'", then)
	h.Want(enginetest.Bob, "\nstays\nown", "SELECT body FROM chat.groups.messages AS OF TIMESTAMP $1", then)
	restore := "REPLACE INTO chat.messages (id, body) SELECT id + 10, body FROM chat.messages " +
		"AS OF TIMESTAMP '" + then + "' WHERE id = "
	h.failsWith(inRoom("bob"), fault.PermissionDenied, "old version", restore+"1")
	h.Run(inRoom("bob"), restore+"3")
	if all := h.Rows(inRoom("bob"), "SHOW CHANGES"); strings.Contains(all, "secret") ||
		!strings.Contains(all, "edited") {
		t.Errorf("a writer sees:\n%s", all)
	}
	h.Fails(inRoom("bob"), fault.PermissionDenied, "UNDO CHANGES LABEL 'a'")
}

func TestUndo(t *testing.T) {
	h := newHistoryFixture(t)
	const all = "SELECT l.id, name, body FROM chat.lists l LEFT JOIN chat.items ON list = l.id ORDER BY 1, 3"
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'a'), (2, 'b'), (3, 'c'); "+
		"INSERT INTO chat.items VALUES (1, 1, 'x'), (2, 1, 'y')")
	before := h.Rows(alice, all)
	h.write(alice, "one", "DELETE FROM chat.lists WHERE id = 1; INSERT INTO chat.lists VALUES (4, 'a')")
	h.write(alice, "one", "UPDATE chat.lists SET name = IF(id = 2, 'c', 'b') WHERE id IN (2, 3)")
	after := h.Rows(alice, all)
	h.write(alice, "two", "UPDATE chat.lists SET name = 'd' WHERE id = 4")
	h.failsWith(alice, fault.UndoConflict, "chat.lists with id = 4", "UNDO CHANGES LABEL 'one'")
	h.Fails(enginetest.Bob, fault.NotFound, "UNDO CHANGES LABEL 'one'")
	h.Run(alice, "UNDO CHANGES LABEL $1", "two")

	undo := engine.Request{SQL: "UNDO CHANGES LABEL 'one'", RequestID: "once"}
	first, err := h.send(alice, undo)
	if again, _ := h.send(alice, undo); err != nil || again != first || !strings.HasSuffix(first, " 6 0 []") {
		t.Fatalf("the undo returned %q, %v, and its repetition %q", first, err, again)
	}
	h.Want(alice, before, all)
	h.failsWith(alice, fault.UndoConflict, "already been changed back", "UNDO CHANGES LABEL 'one'")
	h.Run(alice, "UNDO CHANGES LABEL $1", strings.Fields(first)[0])
	h.Want(alice, after, all)
}

func TestUndo_keepsLaterRows(t *testing.T) {
	h := newHistoryFixture(t)
	h.write(alice, "", "INSERT INTO chat.lists VALUES (9, 'taken')")
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'l'); DELETE FROM chat.lists WHERE id = 9; "+
		"INSERT INTO chat.items VALUES (1, 1, 'x')")
	h.write(alice, "", "INSERT INTO chat.items VALUES (2, 1, 'mine')")
	h.Fails(alice, fault.ForeignKeyViolation, "UNDO CHANGES LABEL 'a'")
	h.write(alice, "", "INSERT INTO chat.lists VALUES (2, 'taken')")
	if got := h.write(alice, "skip", "UNDO CHANGES LABEL 'a' SKIP CONFLICTS"); !strings.HasPrefix(got, "skip 1 2 ") {
		t.Errorf("the undo returned %s", got)
	}
	h.Want(alice, "2 1 mine", "SELECT * FROM chat.items")
	h.Want(alice, "1 l\n2 taken", "SELECT * FROM chat.lists")
}

func TestUndo_keepsKeyChangesWhole(t *testing.T) {
	const move = "UPDATE chat.lists SET id = 2 WHERE id = 1"
	for name, c := range map[string]struct{ with, later, want string }{
		"old key taken":  {move, "INSERT INTO chat.lists VALUES (1, 'x')", "1 x\n2 a\n3 b"},
		"new key edited": {"BEGIN; " + move + "; COMMIT", "UPDATE chat.lists SET name = 'x' WHERE id = 2", "2 x\n3 b"},
		"swap":           {"UPDATE chat.lists SET id = 4 - id", "DELETE FROM chat.lists WHERE id = 1", "3 a"},
		"redo":           {move, "", "1 a\n2 x\n3 b"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t, "ALTER TABLE chat.lists DROP INDEX name")
			h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'a'), (3, 'b')")
			h.write(alice, "a", c.with)
			label := "a"
			if c.later == "" {
				h.write(alice, "undo", "UNDO CHANGES LABEL 'a'")
				label, c.later = "undo", "INSERT INTO chat.lists VALUES (2, 'x')"
			}
			h.write(alice, "", c.later)
			if got := h.write(alice, "", "UNDO CHANGES LABEL '"+label+"' SKIP CONFLICTS"); !strings.HasPrefix(got, " 0 2 ") {
				t.Errorf("the undo returned %s", got)
			}
			h.Want(alice, c.want, "SELECT * FROM chat.lists")
		})
	}
}

func TestUndo_skipsChildrenOfReplacedParent(t *testing.T) {
	h := newHistoryFixture(t)
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'a'), (2, 'b'); "+
		"INSERT INTO chat.items VALUES (1, 1, 'of a'), (2, 2, 'of b')")
	h.write(alice, "a", "DELETE FROM chat.lists")
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'unrelated')")
	h.Run(alice, "UNDO CHANGES LABEL 'a' SKIP CONFLICTS")
	h.Want(alice, "2 2 of b", "SELECT * FROM chat.items")
}

func TestUndo_skipsChildrenOfRenamedParent(t *testing.T) {
	h := newHistoryFixture(t, `CREATE USER TABLE chat.tags (id INT PRIMARY KEY, list TEXT, FOREIGN KEY (list)
		REFERENCES chat.lists (name) ON UPDATE CASCADE ENFORCED) WITH (HISTORY = '30d')`)
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'work'); INSERT INTO chat.tags VALUES (1, 'work')")
	h.write(alice, "a", "UPDATE chat.lists SET name = 'job'")
	h.write(alice, "", "INSERT INTO chat.lists VALUES (2, 'work')")
	h.Run(alice, "UNDO CHANGES LABEL 'a' SKIP CONFLICTS")
	h.Want(alice, "job", "SELECT list FROM chat.tags")
}

// Deleted rows stay charged, so their owner can't make room for bringing them back.
func TestUndo_exceedsTheQuotaOnce(t *testing.T) {
	h := newHistoryFixture(t)
	h.Close()
	h.Opts.UserLimits.Bytes = 20 << 10
	h.Open()
	h.write(alice, "", "INSERT INTO chat.items VALUES (1, NULL, REPEAT('x', 12000))")
	h.write(alice, "a", "DELETE FROM chat.items")
	h.Run(alice, "UNDO CHANGES LABEL 'a'")
	h.write(alice, "b", "DELETE FROM chat.items")
	h.Fails(alice, fault.QuotaExceeded, "UNDO CHANGES LABEL 'b'")
}

func TestUndo_refusesALabelThatTruncated(t *testing.T) {
	h := newHistoryFixture(t, "CREATE USER TABLE chat.other (id INT PRIMARY KEY)")
	h.write(root, "a", "INSERT INTO chat.lists VALUES (1, 'a'); TRUNCATE chat.other")
	h.failsWith(root, fault.Unsupported, "TRUNCATE", "UNDO CHANGES LABEL 'a'")

	h.write(alice, "b", "INSERT INTO chat.lists VALUES (1, 'a')")
	if _, err := h.send(alice, engine.Request{SQL: "DROP TABLE chat.other", Label: "b"}); err == nil {
		t.Fatal("a user has dropped the table")
	}
	h.Run(alice, "UNDO CHANGES LABEL 'b'")
}

func TestUndo_redoesCascadeToOtherAuthors(t *testing.T) {
	h := newHistoryFixture(t, append(slices.Clone(roomStatements), `CREATE USER TABLE chat.reactions (
		id INT PRIMARY KEY, message INT, sender TEXT, FOREIGN KEY (message) REFERENCES chat.messages (id)
		ON DELETE CASCADE ENFORCED) WITH (AUTHOR = 'sender', HISTORY = '30d')`)...)
	h.write(inRoom("bob"), "", "INSERT INTO chat.messages (id) VALUES (1)")
	h.write(inRoom("alice"), "", "INSERT INTO chat.reactions (id, message) VALUES (1, 1)")
	h.write(inRoom("bob"), "a", "DELETE FROM chat.messages")
	h.write(inRoom("bob"), "undo", "UNDO CHANGES LABEL 'a'")
	h.Want(inRoom("bob"), "1 1 alice", "SELECT * FROM chat.reactions")
	h.Run(inRoom("bob"), "UNDO CHANGES LABEL 'undo'")
	h.Want(inRoom("bob"), "", "SELECT * FROM chat.reactions")
}

func TestUndo_acrossOwners(t *testing.T) {
	h := newHistoryFixture(t, roomStatements...)
	h.write(inRoom("bob"), "a", "INSERT INTO chat.messages (id, body) VALUES (1, 'of bob')")
	h.write(inRoom("alice"), "a", "DELETE FROM chat.messages")
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'l')")
	h.wantChanges(alice, "chat.\"room\".messages\nchat.lists", "LABEL 'a'", 0)
	h.Run(alice, "UNDO CHANGES LABEL 'a'")
	h.Want(inRoom("alice"), "1 bob of bob", "SELECT * FROM chat.messages")
	h.Want(alice, "", "SELECT * FROM chat.lists")
	h.Run(root, "ALTER GROUP 'room' DROP MEMBER 'bob'")
	h.Fails(enginetest.Bob, fault.GroupNotFound, "UNDO CHANGES LABEL 'a'")
}

func TestUndo_ignoresFailedWrites(t *testing.T) {
	h := newHistoryFixture(t, roomStatements...)
	const insert = "INSERT INTO chat.messages (id, body) VALUES (1, 'once')"
	h.write(inRoom("bob"), "", insert)
	if _, err := h.send(inRoom("alice"), engine.Request{SQL: insert, Label: "a"}); !fault.Is(err, fault.DuplicateKey) {
		t.Fatal(err)
	}
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'l')")
	h.move(time.Hour)
	h.Run(alice, "UNDO CHANGES LABEL 'a'")
	h.Want(alice, "", "SELECT * FROM chat.lists")
}

func TestUndo_refusesPartOfALabel(t *testing.T) {
	for name, c := range map[string]struct {
		with, later string
		code        fault.Code
	}{
		"table without history": {with: "INSERT INTO chat.plain VALUES (1)", code: fault.Unsupported},
		"definer's procedure":   {with: "CALL chat.add_list()", code: fault.PermissionDenied},
		"truncated table":       {"INSERT INTO chat.short VALUES (1)", "TRUNCATE chat.short", fault.Unsupported},
		"expired history":       {"INSERT INTO chat.short VALUES (1)", "SELECT 1", fault.ValueOutOfRange},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t, "CREATE USER TABLE chat.plain (id INT PRIMARY KEY)",
				"CREATE USER TABLE chat.short (id INT PRIMARY KEY) WITH (HISTORY = '1h')",
				"CREATE PROCEDURE chat.add_list() DO (INSERT INTO chat.lists VALUES (2, 'p'))",
				"GRANT EXECUTE ON PROCEDURE chat.add_list TO user")
			h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'l'); "+c.with)
			if c.later != "" {
				h.move(2 * time.Hour)
				h.Run(root, c.later)
			}
			h.Fails(alice, c.code, "UNDO CHANGES LABEL 'a' SKIP CONFLICTS")
			h.Want(alice, "l", "SELECT name FROM chat.lists WHERE id = 1")
		})
	}
}

func TestUndo_refusesALabelFromBeforeAnyHistory(t *testing.T) {
	h := newHistoryFixture(t, "DROP TABLE chat.items", "ALTER TABLE chat.lists SET (HISTORY = 'none')")
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (1, 'before')")
	h.Run(root, "ALTER TABLE chat.lists SET (HISTORY = '1d')")
	h.write(alice, "a", "INSERT INTO chat.lists VALUES (2, 'after')")
	h.failsWith(alice, fault.Unsupported, "had no HISTORY", "UNDO CHANGES LABEL 'a'")
}

// After a crash, the clock that stamps changes is ahead of the system's.
func TestAsOf_nowIncludesChangesAheadOfTheClock(t *testing.T) {
	h := newHistoryFixture(t)
	h.move(3 * time.Second)
	h.Run(alice, "INSERT INTO chat.lists VALUES (1, 'a')")
	h.move(-2 * time.Second)
	h.Run(alice, "INSERT INTO chat.lists VALUES (2, 'b')")
	h.Want(alice, "2", "SELECT COUNT(*) FROM chat.lists AS OF TIMESTAMP NOW(6)")
}

func TestUndo_rules(t *testing.T) {
	h := newHistoryFixture(t, `CREATE POLICY has_list ON chat.items FOR INSERT TO user
		CHECK (EXISTS (SELECT 1 FROM chat.lists WHERE id = NEW.list AND name <> 'closed'))`)
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'l'); INSERT INTO chat.items VALUES (1, 1, 'x')")
	h.write(alice, "a", "DELETE FROM chat.lists")
	h.Run(root, "REVOKE INSERT (body) ON chat.items FROM user")
	h.failsWith(alice, fault.PermissionDenied, "INSERT (body)", "UNDO CHANGES LABEL 'a'")
	h.Run(root, "GRANT INSERT (body) ON chat.items TO user")
	h.Run(alice, "UNDO CHANGES LABEL 'a'")
	h.write(alice, "b", "DELETE FROM chat.items")
	h.write(alice, "", "UPDATE chat.lists SET name = 'closed'")
	h.failsWith(alice, fault.PermissionDenied, "has_list", "UNDO CHANGES LABEL 'b'")
}

func TestDryRun(t *testing.T) {
	h := newHistoryFixture(t, "CREATE USER TABLE chat.counted (id INT AUTO_INCREMENT PRIMARY KEY, n INT)",
		"CREATE PROCEDURE chat.add_list() DO (INSERT INTO chat.lists VALUES (2, 'p'))",
		"GRANT EXECUTE ON PROCEDURE chat.add_list TO user")
	h.write(alice, "", "INSERT INTO chat.lists VALUES (1, 'l'); INSERT INTO chat.items VALUES (1, 1, 'x')")
	preview := func(want, sql string) {
		t.Helper()
		got, err := h.send(alice, engine.Request{SQL: sql, DryRun: true, RequestID: "same"})
		if err != nil {
			got = fmt.Sprint(fault.CodeOf(err), " in ", fault.From(err).Statement)
		}
		if got != want {
			t.Errorf("%s:\n%s\nwant:\n%s\n%v", sql, got, want, err)
		}
	}
	const list = `chat.lists DELETE {"id":1,"name":"l"} `
	preview(list+"\n"+`chat.items DELETE {"id":1,"list":1,"body":"x"} `, "DELETE FROM chat.lists")
	preview(`chat.lists UPDATE {"id":1,"name":"l"} {"id":1,"name":"l12"}`,
		"UPDATE chat.lists SET name = CONCAT(name, 1); UPDATE chat.lists SET name = CONCAT(name, 2)")
	preview("DUPLICATE_KEY in 2", "SELECT 1; INSERT INTO chat.lists VALUES (1, 'again')")
	preview("UNSUPPORTED in 2", "DELETE FROM chat.lists; COMMIT")
	preview("UNSUPPORTED in 1", "DROP TABLE chat.items")
	preview("PERMISSION_DENIED in 1", "CALL chat.add_list()")
	const count = "INSERT INTO chat.counted (n) VALUES (7)"
	preview(`chat.counted INSERT  {"id":1,"n":7}`, count)
	h.Want(alice, "1", count+" RETURNING id")
	h.Run(root, "REVOKE SELECT ON chat.items FROM user")
	preview(list, "DELETE FROM chat.lists")
	preview("chat.items DELETE  ", "DELETE FROM chat.items")
	h.wantChanges(alice, "INSERT", "", 1)
	h.Want(root, "1", `SELECT COUNT(*) FROM chat."alice".items`)
}
