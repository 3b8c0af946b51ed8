package flows_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Columns of SHOW CHANGES.
const (
	operationOfChange = 1
	oldRowOfChange    = 2
	newRowOfChange    = 3
	labelOfChange     = 4
)

// changes returns some columns of SHOW CHANGES, in the form of server.text.
func (s *server) changes(id engine.Identity, clauses string, columns ...int) string {
	s.t.Helper()
	var rows []string
	for _, r := range s.run(id, "SHOW CHANGES "+clauses).Rows {
		var cells []string
		for _, c := range columns {
			cells = append(cells, r[c].Text())
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return strings.Join(rows, " ")
}

func (s *server) wantChanges(id engine.Identity, want, clauses string, columns ...int) {
	s.t.Helper()
	if got := s.changes(id, clauses, columns...); got != want {
		s.t.Errorf("SHOW CHANGES %s:\n%s\nwant:\n%s", clauses, got, want)
	}
}

// deleteAndUndo deletes all of a user's rows of a table, and brings them back.
func (s *server) deleteAndUndo(id engine.Identity, table string) {
	s.t.Helper()
	for _, req := range []engine.Request{
		{SQL: "DELETE FROM " + table, Label: "wipe"}, {SQL: "UNDO CHANGES LABEL 'wipe'", Label: "back"},
	} {
		if err := s.Execute(s.t.Context(), id, req, func(*engine.Result) error { return nil }); err != nil {
			s.t.Fatalf("%s: %v", req.SQL, err)
		}
	}
}

func (a *assistant) undoableNotes() {
	a.run(root, `ALTER TABLE shop.notes SET (HISTORY = '7d');
		CREATE OR REPLACE PROCEDURE shop.note(fact TEXT) SQL SECURITY INVOKER DO (
			INSERT INTO notes (body, who) VALUES (fact, CURRENT_USER()) RETURNING body, who)`)
}

// labelFlow returns a flow that stores the finish reason and the label of its tools.
func labelFlow(tools string) string {
	return `CREATE OR REPLACE FLOW shop.answer ON INSERT OF shop.asks DO (
		STEP a GENERATE USING chat ` + theQuestion + tools + intoAnswer + ` ON ERROR CONTINUE;
		UPDATE asks SET outcome = CONCAT_WS(' ', STEP.a.finish_reason, STEP.a.error_code,
			REPLACE(STEP.a.label, RUN.id, 'RUN')) WHERE id = NEW.id
	) WITH (backoff = '1ms', retries = 1)`
}

func TestGenerate_toolsAreUndoneByTheirLabel(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.undoableNotes()
	a.run(root, labelFlow(" TOOLS (note)"))
	a.provider.Script(modeltest.Reply{ToolCalls: notes("a", "b")}, modeltest.Reply{Text: []string{"x"}, Cut: true},
		modeltest.Reply{ToolCalls: notes("c")}, says("Done."))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "Done.|stop flow-RUN-0")
	undo := "UNDO CHANGES LABEL 'flow-" + a.runWhere("TRUE") + "-0'"
	a.refuses(user("bob"), undo, fault.NotFound)
	// asks has no HISTORY, so the undo would be refused if the answer or a later step had the label.
	if got := a.text(alice, undo); !strings.HasSuffix(got, "|3|0|[]") {
		t.Errorf("the undo returns %s", got)
	}
	a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0")

	a.run(root, labelFlow(" TOOLS (note) ROUNDS 2 LABEL CONCAT('turn-', NEW.id)"))
	broken := modeltest.Reply{Text: []string{"x"}, Cut: true}
	a.provider.Script(modeltest.Reply{ToolCalls: notes("d")}, broken, broken)
	a.run(alice, askSQL(2))
	a.eventually(alice, "SELECT outcome FROM shop.asks WHERE id = 2", "error MODEL_UNAVAILABLE turn-2")
	a.wantChanges(alice, "INSERT", "LABEL 'turn-2'", operationOfChange)

	for i, c := range []struct{ tools, want string }{
		{"", "why?|stop"},
		{" TOOLS (note) LABEL NEW.answer", "|error INVALID_PARAMETER"},
		{" TOOLS (note) LABEL REPEAT('x', 129)", "|error INVALID_PARAMETER"},
	} {
		a.run(root, labelFlow(c.tools))
		a.run(alice, askSQL(i+3))
		a.answers(alice, i+3, c.want)
	}
	a.refuses(root, labelFlow(" LABEL 'x'"), fault.InvalidSQL)
	a.refuses(root, labelFlow(" TOOLS (note) LABEL"), fault.InvalidSQL)
	a.refuses(root, labelFlow(" TOOLS (note) LABEL NEW.missing"), fault.ColumnNotFound)
}

// statementWarnings returns the warnings of a dba's statement.
func (s *server) statementWarnings(sql string) (all string) {
	s.t.Helper()
	err := s.Execute(s.t.Context(), root, engine.Request{SQL: sql}, func(r *engine.Result) error {
		all += fmt.Sprint(r.Warnings)
		return nil
	})
	if err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
	return all
}

func TestGenerate_definersToolPreventsTheUndo(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.undoableNotes()
	a.run(root, `CREATE PROCEDURE shop.pay() DO (INSERT INTO notes (body) VALUES ('paid'));
		CREATE PROCEDURE shop.peek() DO (SELECT 1 AS n);
		GRANT EXECUTE ON PROCEDURE shop.pay TO user; GRANT EXECUTE ON PROCEDURE shop.peek TO user`)
	if got := a.statementWarnings(labelFlow(" TOOLS (note, peek, pay) LABEL NEW.id")); !strings.Contains(got, "shop.pay writes with") {
		t.Errorf("the warnings are %s", got)
	}
	for i, tool := range []string{"peek", "pay"} {
		a.provider.Script(modeltest.Reply{ToolCalls: append(notes("a"), modelapi.ToolCall{Name: tool})}, says("Done."))
		a.run(alice, askSQL(i))
		a.answers(alice, i, fmt.Sprint("Done.|stop ", i))
	}
	a.run(alice, "UNDO CHANGES LABEL '0'")
	a.refuses(alice, "UNDO CHANGES LABEL '1' SKIP CONFLICTS", fault.PermissionDenied)
	a.eventually(alice, "SELECT body FROM shop.notes ORDER BY id", "a paid")
}

func TestGenerate_restoredQuestionIsNotAnsweredAgain(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, `ALTER TABLE shop.asks SET (HISTORY = '7d');`+answerFlow(theQuestion+intoAnswer))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "why?|stop 10 5 0")
	a.deleteAndUndo(alice, "shop.asks")
	// An owner's runs keep their order, so the restored row has had its turn after the next answer.
	const completed = "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'"
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "why?|stop 10 5 0")
	a.eventually(root, completed, "2")
	a.run(root, "REPLAY FLOW shop.answer FROM 'earliest'")
	a.eventually(root, completed+" AND run_id LIKE '%-%-%-1'", "2")
	a.run(alice, askSQL(3))
	a.answers(alice, 3, "why?|stop 10 5 0")
	if n := len(a.provider.Requests()); n != 5 {
		t.Errorf("the model got %d requests, want 3 and 2 replayed ones", n)
	}
}

func TestFlow_seesUndo(t *testing.T) {
	t.Parallel()
	a, alice := openAPI(t, func(w http.ResponseWriter, _ *http.Request, _ int) {
		sendPiece(w, "a")
		sendPiece(w, "b")
		sendEvent(w, "[DONE]")
	}), user("alice")
	const stream = "HTTP POST 'API/%s' STREAM '$.choices[0].delta.content' INTO orders.state WHERE id = %s"
	a.run(root, "ALTER TABLE shop.orders SET (HISTORY = '7d'); CREATE TABLE shop.event (id INT PRIMARY KEY, label TEXT)")
	a.run(alice, "INSERT INTO shop.event VALUES (1, 'column')")
	a.define("CREATE FLOW shop.direct ON INSERT OF shop.orders WHEN NEW.n = 1 DO (" + fmt.Sprintf(stream, "direct", "NEW.id") + ")")
	a.define("CREATE FLOW shop.child ON RUN DO (" + fmt.Sprintf(stream, "child", "EVENT.id") + ")")
	a.run(root, "CREATE FLOW shop.middle ON RUN DO (RUN FLOW child WITH (id = EVENT.id))")
	if got := a.statementWarnings(`CREATE FLOW shop.parent ON INSERT OF shop.orders WHEN NEW.n = 2 DO (
		STEP child RUN FLOW middle WITH (id = NEW.id);
		STEP own SELECT event.label FROM event;
		INSERT INTO mails (about, text) VALUES (EVENT.undo, CONCAT_WS(',', STEP.own.label, EVENT.label, STEP.child.body)))`); got != "[]" {
		t.Errorf("the warnings are %s", got)
	}
	a.run(root, `CREATE FLOW shop.restored ON INSERT OF shop.orders WHEN EVENT.undo AND EVENT.label = 'back' DO (
		INSERT INTO sums VALUES (NEW.id, 0))`)
	a.run(alice, "INSERT INTO shop.orders (id, n) VALUES (1, 1), (2, 2)")
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", "4")
	a.wantChanges(alice, "INSERT INSERT UPDATE UPDATE", "IN shop.orders", operationOfChange)

	a.deleteAndUndo(alice, "shop.orders")
	a.eventually(alice, "SELECT about, text FROM shop.mails ORDER BY id", "0|column,ab 1|column,back")
	a.eventually(root, "SELECT id FROM shop.sums ORDER BY id", "1 2")
	a.run(alice, "INSERT INTO shop.orders (id, n) VALUES (3, 1)")
	a.eventually(alice, streamedText, "ab ab ab")
	if direct, child := len(a.callsTo("/direct")), len(a.callsTo("/child")); direct != 2 || child != 1 {
		t.Errorf("%d direct calls and %d by RUN FLOW, want 2 and 1", direct, child)
	}
}

// oldVersions returns the number of overwritten versions of alice's rows in a table of the shop.
func (a *assistant) oldVersions(name string) (n int) {
	a.t.Helper()
	def, err := a.host.Catalog.Snapshot().Table("shop", name)
	if err != nil {
		a.t.Fatal(err)
	}
	v := a.host.DB.View()
	defer v.Release()
	part, _ := v.Partition(def.Partition(def.ShardIn(a.host.DB.Layout(), "alice")))
	prefix := row.VersionKey("alice", nil, 0)
	prefix = prefix[:len(prefix)-8] // without the seq
	it := v.Scan(part, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
	for it.Next() {
		n++
	}
	if err := it.Close(); err != nil {
		a.t.Fatal(err)
	}
	return n
}

func TestGenerate_answerIsOneChange(t *testing.T) {
	t.Parallel()
	const embedded = ", e EMBEDDING(4) EMBED answer USING mini"
	for name, c := range map[string]struct {
		column, before string
		fillInPause    bool
		versions       int
	}{
		"empty":    {"NOT NULL DEFAULT ''", `""`, false, 1},
		"null":     {"", "null", false, 2},
		"embedded": {"NOT NULL DEFAULT ''" + embedded, `""`, false, 1},
		"paused":   {"NOT NULL DEFAULT ''" + embedded, `""`, true, 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, alice := openAssistant(t, 0, nil), user("alice")
			a.run(root, "CREATE MODEL mini WITH (api = 'ollama', url = '"+a.provider.URL(modelapi.Ollama)+`', name = 'n', dimensions = 4);
				CREATE TABLE shop.turns (id INT PRIMARY KEY, answer TEXT `+c.column+`) WITH (HISTORY = '7d');
				CREATE FLOW shop.f ON INSERT OF shop.turns DO (GENERATE USING chat
					MESSAGES (SELECT 'user' AS role, 'why?' AS content) INTO turns.answer WHERE id = NEW.id)`)
			next := make(chan struct{}, 3)
			a.provider.Script(modeltest.Reply{Text: []string{"a", "b", "c"}, Before: func(piece int) {
				if piece == 1 || piece == 2 {
					select {
					case <-next:
					case <-t.Context().Done():
					}
				}
			}})
			a.run(alice, "INSERT INTO shop.turns (id) VALUES (1)")
			for _, text := range []string{"a", "ab", "abc"} {
				a.eventually(alice, "SELECT answer FROM shop.turns", text)
				if c.fillInPause && text == "a" {
					a.await("the vector", func() bool {
						a.pass(time.Second)
						return a.text(alice, "SELECT COUNT(e) FROM shop.turns") == "1"
					})
				}
				a.wantChanges(alice, `|{"id":1,"answer":`+c.before+`} {"id":1,"answer":`+c.before+`}|{"id":1,"answer":"`+text+`"}`,
					"IN shop.turns", oldRowOfChange, newRowOfChange)
				next <- struct{}{}
			}
			a.runWhere("status = 'completed'")
			if n := a.oldVersions("turns"); n != c.versions {
				t.Errorf("%d old versions, want %d", n, c.versions)
			}
			a.wantChanges(alice, "INSERT UPDATE", "IN shop.turns", operationOfChange)
		})
	}
}

func TestGenerate_warnsOfAVersionForEachPiece(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, 0, nil)
	a.run(root, "ALTER TABLE shop.asks ADD edited DATETIME ON UPDATE CURRENT_TIMESTAMP")
	if got := a.statementWarnings(labelFlow("")); got != "[]" {
		t.Errorf("without HISTORY, the warnings are %s", got)
	}
	a.run(root, "ALTER TABLE shop.asks SET (HISTORY = '7d')")
	if got := a.statementWarnings(labelFlow("")); !strings.Contains(got, "also changes column edited") {
		t.Errorf("the warnings are %s", got)
	}
}
