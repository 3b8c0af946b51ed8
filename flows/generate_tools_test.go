package flows_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// notes returns a call of the tool note for each fact.
func notes(facts ...string) (calls []modelapi.ToolCall) {
	for _, fact := range facts {
		calls = append(calls, modelapi.ToolCall{Name: "note", Arguments: `{"fact":"` + fact + `"}`})
	}
	return calls
}

// noteOnce makes the model store one note for each question, and then repeat the tool's result.
func (a *assistant) noteOnce() {
	a.provider.Respond(func(r modeltest.Request) modeltest.Reply {
		if last := r.Messages[len(r.Messages)-1]; last.Role == modelapi.RoleTool {
			return says(last.Text)
		}
		return modeltest.Reply{ToolCalls: notes("x")}
	})
}

func notedBy(who string) string { return `[{"body":"x","who":"` + who + `"}]|stop 20 10 1` }

// storedRuns returns the documents of all runs that are not final.
func (a *assistant) storedRuns() (all string) {
	a.t.Helper()
	db := a.host.DB
	v := db.View()
	defer v.Release()
	for shard := ident.SystemShard; shard <= db.Layout().Last(); shard++ {
		err := catalog.KeptOpenRuns.On(shard).Between(db, v, "", "~", false,
			func(_ string, _ clock.Seq, decode func(any) error) error {
				var doc map[string]any
				err := decode(&doc)
				all += fmt.Sprint(doc)
				return err
			})
		if err != nil {
			a.t.Fatal(err)
		}
	}
	return all
}

func TestGenerate_toolsWithEachAPI(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(theQuestion+" TOOLS (shop.note) ROUNDS 2"+intoAnswer))
	for i, api := range modelapi.APIs() {
		a.useAPI(api)
		a.provider.Script(modeltest.Reply{Reasoning: "Hmm.", Text: []string{"One moment."}, ToolCalls: notes("a", "b")},
			modeltest.Reply{ToolCalls: notes("c")}, says("Do", "ne."))
		a.run(alice, askSQL(i))
		a.answers(alice, i, "One moment.\n\nDone.|stop 30 15 3")
		a.eventually(alice, "SELECT body, who FROM shop.notes ORDER BY id", "a|alice b|alice c|alice")
		a.run(alice, "DELETE FROM shop.notes")
		requests := a.provider.Requests()[3*i:]
		if body := requests[0].Body; !strings.Contains(body, "Stores a fact.") ||
			!strings.Contains(body, `{"fact":{"maxLength":20,"type":"string"}},"required":["fact"]`) {
			t.Errorf("%s: the tool is not described in %s", api, body)
		}
		if len(requests[1].Tools) != 1 || len(requests[2].Tools) != 0 {
			t.Errorf("%s: the last rounds may call %v and %v", api, requests[1].Tools, requests[2].Tools)
		}
	}
}

func TestGenerate_toolErrorsAndLimits(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, `CREATE PROCEDURE shop.big() DO (SELECT 'a' AS v UNION ALL SELECT REPEAT('b', 40000));
		CREATE PROCEDURE shop.wipe() DO (DELETE FROM notes);
		CREATE PROCEDURE shop.unlisted() DO (DELETE FROM notes);
		CREATE PROCEDURE shop.peek() SQL SECURITY INVOKER DO (SELECT * FROM shop."bob".notes)`)
	for _, name := range []string{"big", "wipe", "unlisted", "peek"} {
		a.run(root, "GRANT EXECUTE ON PROCEDURE shop."+name+" TO user")
	}
	a.run(root, answerFlow(theQuestion+" TOOLS (note, big, wipe, peek) ROUNDS 1"+intoAnswer))
	cases := []struct{ tool, arguments, want string }{
		{"wipe", "", `{"affected":0}`},
		{"note", `{"fact":"bad"}`, "Error: not that"},
		{"note", `{"fact":1}`, "argument fact is a number"},
		{"note", `{"fact":`, "Error: "},
		{"note", `{}`, "argument fact is missing"},
		{"unlisted", `{}`, `there is no tool named "unlisted"`},
		{"peek", `{}`, "Error: "},
		{"big", `{}`, `[{"v":"a"}]` + "\nThe call succeeded"},
	}
	var calls []modelapi.ToolCall
	for _, c := range cases {
		calls = append(calls, modelapi.ToolCall{Name: c.tool, Arguments: c.arguments})
	}
	calls = append(calls, notes(slices.Repeat([]string{"x"}, 10)...)...)
	a.provider.Script(modeltest.Reply{ToolCalls: calls}, modeltest.Reply{Text: []string{"More."}, ToolCalls: notes("y")})
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "More.|tool_calls 20 10 18")
	a.eventually(alice, "SELECT body, COUNT(*) FROM shop.notes GROUP BY body", "x|8")
	results := a.provider.Requests()[1].Messages[2:]
	for i, c := range cases {
		if !strings.Contains(results[i].Text, c.want) {
			t.Errorf("%s(%s) returns %q, want %q", c.tool, c.arguments, results[i].Text, c.want)
		}
	}
}

func TestGenerate_toolsRunAsTheWriter(t *testing.T) {
	t.Parallel()
	a, alice, bob := openAssistant(t, 0, nil), user("alice"), user("bob")
	a.noteOnce()
	a.run(root, answerFlow(withNote+" ON ERROR CONTINUE")+`;
		CREATE PROCEDURE shop.ask_alice(n INT) DO (INSERT INTO @user('alice').asks (id, question) VALUES (n, 'x'));
		GRANT EXECUTE ON PROCEDURE shop.ask_alice TO user;
		CREATE FLOW shop.relay ON INSERT OF shop.orders DO (INSERT INTO asks (id, question) VALUES (NEW.id, 'x'));
		CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'; ALTER GROUP 'team' ADD MEMBER 'bob'`)
	const refused = "|error 0 0 0 PERMISSION_DENIED"
	forAlice := engine.Identity{Caller: "root", Role: ident.RoleDBA, As: "alice"}
	for i, c := range []struct {
		who       engine.Identity
		sql, want string
	}{
		{alice, askSQL(0), notedBy("alice")},
		{root, `INSERT INTO shop."alice".asks (id, question) VALUES (1, 'x')`, refused},
		{forAlice, askSQL(2), notedBy("alice")},
		{bob, "CALL shop.ask_alice(3)", notedBy("bob")},
		{root, "CALL shop.ask_alice(4)", refused},
		{alice, "BEGIN; " + askSQL(5) + "; COMMIT", notedBy("alice")},
		{bob, "BEGIN; INSERT INTO shop.mails (about) VALUES (1); CALL shop.ask_alice(6); COMMIT", notedBy("bob")},
		{alice, "INSERT INTO shop.orders (id) VALUES (7)", refused},
		{root, "BEGIN; EXECUTE AS USER 'bob' (" + askSQL(8) + "); CALL shop.ask_alice(8); COMMIT", refused},
	} {
		a.run(c.who, c.sql)
		a.answers(alice, i, c.want)
	}
	a.eventually(bob, "SELECT COUNT(*) FROM shop.notes", "2")

	bob.Group, alice.Group = "team", "team"
	a.run(bob, askSQL(1))
	a.answers(alice, 1, notedBy("bob"))
	a.eventually(alice, "SELECT who FROM shop.notes", "bob")

	newcomer := engine.Identity{Caller: "root", Role: ident.RoleDBA, As: "no_account"}
	a.run(newcomer, askSQL(1))
	a.answers(newcomer, 1, notedBy("no_account"))

	a.run(root, "REPLAY FLOW shop.answer FROM 'earliest'")
	a.answers(alice, 1, strings.TrimSuffix(notedBy("bob"), "|stop 20 10 1")+refused)
	a.eventually(alice, "SELECT who FROM shop.notes", "bob")
}

func TestGenerate_importCallsNoTools(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.noteOnce()
	a.run(alice, askSQL(1))
	export := a.run(alice, "EXPORT USER DATA").Rows[0]
	a.run(root, "WAIT FOR JOB '"+export[1].Str()+"'")
	a.run(alice, "DELETE FROM shop.asks")
	a.run(root, answerFlow(withNote+" ON ERROR CONTINUE"))
	a.run(alice, "IMPORT USER DATA FROM '"+export[0].Str()+"'")
	a.eventually(alice, "SELECT id FROM shop.asks", "1")
	a.run(alice, askSQL(2)) // an owner's runs are in order
	a.answers(alice, 2, notedBy("alice"))
	a.expect(alice, "SELECT id FROM shop.asks WHERE outcome IS NULL", "1")
	a.expect(alice, "SELECT COUNT(*) FROM shop.notes", "1")
}

func TestGenerate_lostRightsHold(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"REVOKE EXECUTE ON PROCEDURE shop.note FROM writer": "stop",
		"ALTER GROUP 'team' DROP MEMBER 'bob'":              "stop",
		"ALTER USER 'bob' ACCOUNT LOCK":                     "error",
		"DROP USER 'bob'":                                   "error",
		"DROP PROCEDURE shop.note":                          "error",
	} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			a, bob := openAssistant(t, 0, nil), user("bob")
			a.run(root, answerFlow(withNote+" ON ERROR CONTINUE")+"; CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'bob'")
			reply, resume := stalled(t, modeltest.Reply{Text: []string{"one", "two"}, ToolCalls: notes("x")})
			a.provider.Script(reply)
			bob.Group = "team"
			a.run(bob, askSQL(1))
			a.eventually(bob, "SELECT answer FROM shop.asks", "one")
			a.run(root, change)
			resume()
			a.eventually(root, "SELECT SUBSTRING_INDEX(outcome, ' ', 1) FROM shop.*.asks", want)
			a.eventually(root, "SELECT COUNT(*) FROM shop.*.notes", "0")
		})
	}
}

// TestGenerate_crashAnywhere stops the server at each statement and each stored change of a run. The
// model's calls differ in each request, so the notes must be those of the conversation that ends.
func TestGenerate_crashAnywhere(t *testing.T) { testGenerateCrashAnywhere(t, true) }

func TestGenerate_crashAnywhere_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testGenerateCrashAnywhere(t, false)
}

func testGenerateCrashAnywhere(t *testing.T, small bool) {
	t.Parallel()
	var countdown, serial atomic.Int32
	var crashed atomic.Bool
	crash := func(ctx context.Context) error {
		if crashed.Load() || countdown.Add(-1) == 0 {
			crashed.Store(true)
			<-ctx.Done()
		}
		return ctx.Err()
	}
	a, alice := openAssistant(t, -1, func(h *engine.Host) {
		crashed.Store(false)
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if strings.HasPrefix(req.SQL, "SELECT") || crash(ctx) == nil {
				return err
			}
			return ctx.Err()
		}
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(ctx context.Context, c *command.Command) error {
			if slices.ContainsFunc(c.Writes, func(w command.Write) bool { return w.Table == catalog.KeptOpenRuns.Table().ID }) {
				return crash(ctx)
			}
			return nil
		}})
	}), user("alice")
	a.undoableNotes()
	a.provider.Respond(func(r modeltest.Request) modeltest.Reply {
		var results []string
		for _, m := range r.Messages {
			if m.Role == modelapi.RoleTool {
				results = append(results, strings.Split(m.Text, `"`)[3])
			}
		}
		switch n := serial.Add(1); len(results) {
		case 0:
			return modeltest.Reply{Text: []string{"A"}, ToolCalls: notes(fmt.Sprint(n, "a"), fmt.Sprint(n, "b"))}
		case 2:
			return modeltest.Reply{Text: []string{"B"}, ToolCalls: notes(fmt.Sprint(n, "c"))}
		}
		return says(strings.Join(results, " "))
	})
	a.run(root, answerFlow(theQuestion+" TOOLS (note) LABEL UUID()"+intoAnswer))
	stride := 1
	if small {
		stride = 5
	}
	for at := 1; ; at += stride {
		countdown.Store(int32(at))
		a.run(alice, askSQL(at))
		a.await("a crash or the end", func() bool {
			return crashed.Load() || a.text(root, "SELECT 1 FROM system.flow_runs WHERE status <> 'completed'") == "" &&
				a.text(alice, "SELECT 1 FROM shop.asks WHERE outcome IS NULL") == ""
		})
		if countdown.Swap(-1) > 0 {
			if at < 15 {
				t.Errorf("the run has only %d places to crash at", at)
			}
			return
		}
		a.restart()
		a.eventually(alice, "SELECT COUNT(*) FROM shop.asks WHERE outcome IS NULL", "0")
		a.answers(alice, at, "A\n\nB\n\n"+a.text(alice, "SELECT body FROM shop.notes ORDER BY id")+"|stop 30 15 3")
		a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status <> 'completed'", "0")
		a.run(alice, "UNDO CHANGES LABEL '"+a.changes(alice, "IN shop.notes LIMIT 1", labelOfChange)+"'")
		a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0") // all calls had that label
	}
}

// TestGenerate_deadLetterKeepsItsConversation retries after the requests' records have expired, with
// a version that has a new first step. One that would begin the conversation again is refused.
func TestGenerate_deadLetterKeepsItsConversation(t *testing.T) {
	t.Parallel()
	a, alice, bob := openAssistant(t, 0, nil), user("alice"), user("bob")
	a.noteOnce()
	a.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		if len(r.Messages) > 1 {
			return &modeltest.Failure{Status: http.StatusUnauthorized}
		}
		return nil
	})
	a.run(root, answerFlow(withNote)+"; CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'bob'")
	bob.Group = "team"
	a.run(alice, askSQL(1))
	a.run(bob, askSQL(1))
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "2")
	a.provider.OnRequest(nil)
	a.pass(48 * time.Hour)
	a.run(root, strings.NewReplacer("STEP a", "STEP b", "STEP.a", "STEP.b").Replace(answerFlow(withNote+" ON ERROR CONTINUE")))
	a.refuses(root, "RETRY FLOW shop.answer CURRENT VERSION", fault.InvalidParameter)
	a.run(root, strings.Replace(answerFlow(withNote), "STEP a", "STEP first SELECT 1; STEP a", 1))
	a.run(root, "RETRY FLOW RUN '"+a.runWhere("owner_id = 'alice'")+"' CURRENT VERSION")
	a.answers(alice, 1, notedBy("alice"))
	a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "1")

	a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", "1")
	if stored := a.storedRuns(); !strings.Contains(stored, "why?") || !strings.Contains(stored, "CONVERSATION") {
		t.Fatalf("the group's run has no conversation: %s", stored)
	}
	a.run(root, "ERASE USER 'bob'")
	a.await("the erasure", func() bool { return !strings.Contains(a.storedRuns(), "bob") })
	if stored := a.storedRuns(); stored == "" || strings.Contains(stored, "CONVERSATION") {
		t.Errorf("after the erasure, the group's run is %q", stored)
	}
}

func TestGenerate_toolThatAsksAgainEnds(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	a := openAssistant(t, 0, nil)
	a.noteOnce()
	a.run(root, `CREATE OR REPLACE PROCEDURE shop.note(fact TEXT) DO (
		INSERT INTO asks (id, question) SELECT MAX(id) + 1, fact FROM asks);`+answerFlow(withNote))
	a.run(user("alice"), askSQL(1))
	a.runWhere("status = 'failed' AND error LIKE '%triggered itself%'")
	a.eventually(user("alice"), "SELECT COUNT(outcome) FROM shop.asks", "16")
}

// TestGenerate_restoreDuringACall backs up after a tool's write, before its result is stored.
func TestGenerate_restoreDuringACall(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	a, alice := openAssistant(t, 0, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if strings.HasPrefix(req.SQL, "CALL") && !held.Swap(true) {
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
	}), user("alice")
	a.undoableNotes()
	a.run(root, answerFlow(withNote)+"; CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	a.provider.Script(modeltest.Reply{ToolCalls: notes("a", "b")}, says("Done."))
	a.run(alice, askSQL(1))
	a.await("the first call", held.Load)
	a.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	a.run(root, "DROP NAMESPACE shop CASCADE")
	a.completes("RESTORE NAMESPACE shop FROM STORAGE safe")
	a.answers(alice, 1, "Done.|stop 20 10 2")
	a.eventually(alice, "SELECT body FROM shop.notes ORDER BY id", "a b")
	a.run(alice, "UNDO CHANGES LABEL '"+a.changes(alice, "IN shop.notes LIMIT 1", labelOfChange)+"'")
	a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0")
	if got := a.lastMessages(); !strings.Contains(got, "tool:The server was restored") {
		t.Errorf("the model got %q", got)
	}
}

func TestGenerate_longIDs(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, `CREATE PROCEDURE shop.forget(note BIGINT, fee DECIMAL(30, 9), weight DOUBLE) DO (
		DELETE FROM notes WHERE id = note RETURNING id); GRANT EXECUTE ON PROCEDURE shop.forget TO user`)
	a.run(root, answerFlow(theQuestion+" TOOLS (forget)"+intoAnswer))
	a.run(alice, "INSERT INTO shop.notes (id) VALUES (2), (926698508755402753), (926698508755402800)")
	var calls []modelapi.ToolCall
	for _, arguments := range []string{`926698508755402800, "fee": 1`, `"9.266985087554028e17", "fee": 1`,
		`"1.5", "fee": 1`, `2, "fee": 1234567890.1234567`, `"926698508755402753", "fee": "1234567890.1234567"`} {
		calls = append(calls, modelapi.ToolCall{Name: "forget", Arguments: `{"weight": 1e18, "note": ` + arguments + "}"})
	}
	a.provider.Script(modeltest.Reply{ToolCalls: calls}, says("Done."))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "Done.|stop 20 10 5")
	a.eventually(alice, "SELECT id FROM shop.notes", "2 926698508755402800")
	if got := a.lastMessages(); strings.Count(got, "may be rounded") != 4 || !strings.HasSuffix(got, `[{"id":"926698508755402753"}]`) {
		t.Errorf("the model got %s", got)
	}
	if body := a.provider.Requests()[0].Body; strings.Count(body, `"type":"string"`) != 2 {
		t.Errorf("BIGINT and DECIMAL are not strings in %s", body)
	}
}
