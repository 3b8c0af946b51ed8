package exec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
)

const undoA = "UNDO CHANGES LABEL 'a'"

// warnings returns the warnings of a request, and checks that its repetition has the same.
func (h *historyFixture) warnings(id engine.Identity, label, sql string) string {
	h.T.Helper()
	req := engine.Request{SQL: sql, Label: label, RequestID: h.mark()}
	var got [2]string
	for i := range got {
		err := h.DB.Execute(h.T.Context(), id, req, func(r *engine.Result) error {
			got[i] += strings.Join(r.Warnings, "\n")
			return nil
		})
		if err != nil {
			h.T.Fatalf("%s: %v", sql, err)
		}
	}
	if got[0] != got[1] {
		h.T.Errorf("%s warns %q, but its repetition %q", sql, got[0], got[1])
	}
	return got[0]
}

func (h *historyFixture) wantWarning(id engine.Identity, want, label, sql string) {
	h.T.Helper()
	if got := h.warnings(id, label, sql); !strings.Contains(got, want) || want == "" && got != "" {
		h.T.Errorf("%s warns %q, want %q", sql, got, want)
	}
}

func TestUndo_statementsBeyondRows(t *testing.T) {
	h := newHistoryFixture(t, append(slices.Clone(roomStatements),
		"CREATE TABLE chat.t (id INT PRIMARY KEY, a INT, price DECIMAL(9, 2), at TIMESTAMP)")...)
	for i, c := range []struct{ sql, warning, refusal string }{
		{sql: "SHOW TABLES IN chat"},
		{sql: "ALTER TABLE chat.t MODIFY price DECIMAL(12, 2)", warning: "ALTER TABLE"},
		{sql: "CREATE INDEX i ON chat.t (at)", warning: "CREATE INDEX"},
		{sql: "ALTER TABLE chat.t CHANGE a b BIGINT", warning: "ALTER TABLE"},
		{sql: "ALTER GROUP 'room' DROP MEMBER 'bob'", warning: "ALTER GROUP"},
		{sql: "ALTER TABLE chat.t DROP COLUMN b", refusal: "ALTER TABLE"},
		{sql: "ALTER TABLE chat.t MODIFY price DECIMAL(9, 0)", refusal: "ALTER TABLE"},
		{sql: "ALTER TABLE chat.t SET (RETAIN = '1d', RETAIN_BY = 'at')", refusal: "ALTER TABLE"},
		{sql: "DROP USER 'bob'", refusal: "DROP USER"},
	} {
		undo := fmt.Sprintf("UNDO CHANGES LABEL '%d'", i)
		h.write(root, fmt.Sprint(i), fmt.Sprintf("INSERT INTO chat.lists (id) VALUES (%d); %s", i, c.sql))
		if c.refusal != "" {
			h.failsWith(root, fault.Unsupported, c.refusal, undo)
		} else {
			h.wantWarning(root, c.warning, "", undo)
		}
	}
	h.write(root, "a", "INSERT INTO chat.lists (id) VALUES (99)")
	for _, refused := range []string{"DROP TABLE chat.missing", "TRUNCATE chat.lists", "CREATE NAMESPACE chat"} {
		if _, err := h.send(root, engine.Request{SQL: refused, Label: "a"}); err == nil {
			t.Fatalf("%s has run", refused)
		}
	}
	h.wantWarning(root, "", "", undoA)
}

func TestUndo_underAPolicyThatCounts(t *testing.T) {
	h := newHistoryFixture(t, "CREATE TABLE chat.t (id INT PRIMARY KEY, pin BOOLEAN) WITH (HISTORY = '1d')",
		"CREATE POLICY one ON chat.t CHECK (NOT NEW.pin OR (SELECT COUNT(*) FROM t WHERE pin) < 1)")
	h.write(alice, "", "INSERT INTO chat.t VALUES (1, TRUE), (2, FALSE)")
	h.write(alice, "a", "UPDATE chat.t SET pin = NOT pin")
	h.wantWarning(alice, "", "", undoA)
	h.Want(alice, "1", "SELECT id FROM chat.t WHERE pin")
}

func TestUndo_afterACrashDuringADrop(t *testing.T) {
	for commands, done := 0, false; !done; commands++ {
		p := inMemoryPlanning(t, false)
		send := func(label, sql string) error {
			return p.x.Run(t.Context(), root, exec.Request{SQL: sql, Label: label}, func(*exec.Result) error { return nil })
		}
		p.run(root, "CREATE NAMESPACE n; CREATE TABLE n.t (id INT PRIMARY KEY) WITH (HISTORY = '1d'); CREATE TABLE n.u LIKE n.t")
		if err := send("a", "INSERT INTO n.t VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		p.log.left = make(chan struct{}, commands)
		for range commands {
			p.log.left <- struct{}{}
		}
		done = send("a", "DROP TABLE n.u") == nil
		p = start(t, p.db)
		if send("", "SELECT * FROM n.u") != nil && !fault.Is(send("", undoA), fault.Unsupported) {
			t.Fatalf("after %d commands, the table is gone and its label is not marked", commands)
		}
	}
}

func TestUndo_comparesValues(t *testing.T) {
	// A step is "label id text", "- id text" for an edit without a label, or "undo label".
	for name, c := range map[string]struct{ steps, want string }{
		"regenerated":                {"a 1 x, undo a, a 1 y", "1 old"},
		"regenerated twice":          {"a 2 x, undo a, a 2 x, undo a, a 2 y", "1 old"},
		"regenerated in other rows":  {"a 1 x, a 2 x, undo a, a 3 y", "1 old"},
		"edited after the undo":      {"a 1 x, undo a, - 1 mine, a 1 y", "1 mine"},
		"edited and then left alone": {"a 1 x, undo a, - 1 mine, a 2 y", "1 mine"},
		"edited and edited back":     {"a 1 x, - 1 mine, - 1 x", "1 old"},
		"edited within the label":    {"a 1 x, - 1 mine, a 1 y", ""},
		"edited to the old value":    {"a 1 x, - 1 old, a 2 y", ""},
		"edited after a redo":        {"a 1 x, undo a, undo not-a, - 1 mine, a 1 y", ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t)
			for step := range strings.SplitSeq("- 1 old, "+c.steps, ", ") {
				if s := strings.Fields(step); s[0] == "undo" {
					h.write(alice, "not-"+s[1], "UNDO CHANGES LABEL '"+s[1]+"'")
				} else {
					h.write(alice, strings.Trim(s[0], "-"), "REPLACE INTO chat.items VALUES ("+s[1]+", NULL, '"+s[2]+"')")
				}
			}
			if c.want == "" {
				h.Fails(alice, fault.UndoConflict, undoA)
				return
			}
			h.wantWarning(alice, "", "", undoA)
			h.Want(alice, c.want, "SELECT id, body FROM chat.items")
		})
	}
}

func TestUndo_warnsOfHalfATransfer(t *testing.T) {
	h := newHistoryFixture(t, "CREATE TABLE chat.accounts (id INT PRIMARY KEY, n INT) WITH (HISTORY = '1d')")
	h.write(alice, "", "INSERT INTO chat.accounts VALUES (1, 100), (2, 0)")
	h.write(alice, "a", "UPDATE chat.accounts SET n = n + IF(id = 1, -10, 10)")
	h.write(alice, "", "UPDATE chat.accounts SET n = n - 10 WHERE id = 2")
	h.wantWarning(alice, "chat.accounts with id = 2", "", "BEGIN; "+undoA+" SKIP CONFLICTS; COMMIT")
}

func TestUndo_largeStatements(t *testing.T) {
	for name, limit := range map[string]func(*engine.Options){
		"transaction": func(o *engine.Options) { o.Limits.TransactionBytes = 100 << 10 },
		"memory":      func(o *engine.Options) { o.MemoryLimits.User = 700 << 10 },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t)
			h.Close()
			limit(&h.Opts)
			h.Open()
			for i := range 20 {
				h.wantWarning(alice, "", fmt.Sprint("fill", i), fmt.Sprintf("INSERT INTO chat.items VALUES (%d, NULL, REPEAT('x', 10000))", i))
			}
			if name == "transaction" {
				h.wantWarning(alice, "too large to undo", "a", "DELETE FROM chat.items")
				h.failsWith(alice, fault.PayloadTooLarge, "outside a transaction", "BEGIN; "+undoA+"; COMMIT")
				h.Run(alice, undoA)
				h.Want(alice, "20", "SELECT COUNT(*) FROM chat.items")
			}
			h.wantWarning(alice, "too large to undo", "b", "UPDATE chat.items SET body = ''")
		})
	}
}

func TestLabel_warnsOfManySmallWrites(t *testing.T) {
	for name, sql := range map[string]string{
		"statements":            "INSERT INTO chat.lists (id) VALUES (%d)",
		"transactions":          "BEGIN; INSERT INTO chat.lists (id) VALUES (%d); COMMIT",
		"calls":                 "CALL chat.put(%d)",
		"calls in transactions": "BEGIN; CALL chat.put(%d); COMMIT",
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t,
				"CREATE PROCEDURE chat.put(k INT) SQL SECURITY INVOKER DO (INSERT INTO lists (id) VALUES (k))",
				"GRANT EXECUTE ON PROCEDURE chat.put TO user")
			h.Close()
			h.Opts.Limits.TransactionRows = 10
			h.Open()
			for i := range 10 {
				h.wantWarning(alice, "", "a", fmt.Sprintf(sql, 100+i))
			}
			h.wantWarning(alice, "too large to undo", "a", fmt.Sprintf(sql, 110))
			h.wantWarning(alice, "", "b", fmt.Sprintf(sql, 111))
			h.wantWarning(root, "", "a", fmt.Sprintf(sql, 112))
			h.Run(alice, undoA)
			h.wantWarning(alice, "", "a", fmt.Sprintf(sql, 113))
		})
	}
}

func TestLabel_warnsOfWritesThatCannotBeUndone(t *testing.T) {
	h := newHistoryFixture(t, `CREATE TABLE chat.plain (id INT PRIMARY KEY, FOREIGN KEY (id)
		REFERENCES chat.lists (id) ON DELETE CASCADE ENFORCED)`,
		"CREATE PROCEDURE chat.own() SQL SECURITY INVOKER DO (INSERT INTO plain VALUES (2); SELECT 1)",
		"CREATE PROCEDURE chat.other() DO (INSERT INTO lists (id) VALUES (3))")
	h.wantWarning(root, "", "a", "INSERT INTO chat.lists (id) VALUES (1), (2)")
	h.wantWarning(root, "", "", "INSERT INTO chat.plain VALUES (1)")
	h.wantWarning(root, "chat.plain has no HISTORY", "a", "DELETE FROM chat.lists WHERE id = 1")
	h.wantWarning(root, "chat.plain has no HISTORY", "a", "CALL chat.own()")
	h.wantWarning(root, "definer's rights", "a", "CALL chat.other()")
	h.wantWarning(root, "includes TRUNCATE", "a", "TRUNCATE chat.items")
}

func TestUndo_appliesThePresentRole(t *testing.T) {
	for name, c := range map[string]struct {
		sql     string
		allowed bool
	}{
		"another's row":            {"DELETE FROM chat.posts WHERE id = 1", false},
		"a row that is its parent": {"DELETE FROM chat.posts WHERE id = 5", false},
		"a replaced row":           {"DELETE FROM chat.posts WHERE id = 1; INSERT INTO chat.posts (id) VALUES (1)", false},
		"the child of an edit":     {"UPDATE chat.posts SET quote = 5 WHERE id = 3; DELETE FROM chat.posts WHERE id = 2", false},
		"an own row with cascades": {"DELETE FROM chat.posts WHERE id = 3", true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistoryFixture(t, append(slices.Clone(roomStatements), `CREATE TABLE chat.posts (
				id INT PRIMARY KEY, parent INT, quote INT, sender TEXT,
				FOREIGN KEY (parent) REFERENCES chat.posts (id) ON DELETE CASCADE ENFORCED,
				FOREIGN KEY (quote) REFERENCES chat.posts (id) ON DELETE SET NULL ENFORCED)
				WITH (AUTHOR = 'sender', HISTORY = '1d')`)...)
			const all, setRole = "SELECT * FROM chat.posts", "ALTER GROUP 'room' SET MEMBER 'bob' ROLE "
			bob := inRoom("bob")
			h.Run(bob, "INSERT INTO chat.posts (id) VALUES (3)")
			h.Run(inRoom("alice"), "INSERT INTO chat.posts (id, parent, quote) VALUES (2, 3, NULL), (1, 2, NULL), (4, NULL, 3), (5, 5, NULL)")
			before := h.Rows(bob, all)
			h.Run(root, setRole+"admin")
			h.write(bob, "a", c.sql)
			h.Run(root, setRole+"writer")
			if !c.allowed {
				h.Fails(bob, fault.PermissionDenied, undoA+" SKIP CONFLICTS")
				h.Run(root, setRole+"admin")
			}
			h.Run(bob, undoA)
			h.Want(bob, before, all)
		})
	}
}
