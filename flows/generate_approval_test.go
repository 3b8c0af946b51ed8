package flows_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func approvalFlow(tools string) string {
	return answerFlow(theQuestion + " TOOLS (" + tools + ") INTO asks.answer PARTS parts WHERE id = NEW.id AND question <> 'stop'")
}

// openApprovals starts an assistant whose model wants to store one note, which needs approval.
func openApprovals(t *testing.T, wrap func(*engine.Host)) *assistant {
	t.Helper()
	a := openAssistant(t, -1, wrap)
	a.noteOnce()
	a.run(root, "ALTER TABLE shop.asks ADD COLUMN parts JSON;"+approvalFlow("note WITH APPROVAL"))
	return a
}

func pendingApprovalSQL(turn int) string {
	return fmt.Sprint(`SELECT p.approval FROM shop.asks, JSON_TABLE(parts, '$[*]' COLUMNS (state TEXT PATH '$.state',
		approval TEXT PATH '$.approval.id')) p WHERE p.state = 'approval-requested' AND asks.id = `, turn)
}

// nextApproval waits until a turn shows an approval other than previous.
func (a *assistant) nextApproval(who engine.Identity, turn int, previous string) (id string) {
	a.t.Helper()
	a.await("a request for approval", func() bool {
		id = a.text(who, pendingApprovalSQL(turn))
		return id != "" && id != previous
	})
	return id
}

func (a *assistant) askForApproval(who engine.Identity, turn int) string {
	a.t.Helper()
	a.run(who, askSQL(turn))
	return a.nextApproval(who, turn, "")
}

func approveSQL(id string) string { return "APPROVE TOOL CALL '" + id + "'" }
func denySQL(id string) string    { return "DENY TOOL CALL '" + id + "'" }

// approveShownSQL approves the call that a turn shows.
func (a *assistant) approveShownSQL(who engine.Identity, turn int) string {
	id, part, _ := strings.Cut(a.text(who,
		fmt.Sprint("SELECT parts->>'$[1].approval.id', parts->'$[1]' FROM shop.asks WHERE id = ", turn)), "|")
	return approveSQL(id) + " SHOWN '" + part + "'"
}

func (a *assistant) wantNotCalled(who engine.Identity, turn int, reason string) {
	a.t.Helper()
	a.answers(who, turn, "Error: not called: "+reason+"|stop 20 10 1")
	a.expect(who, fmt.Sprint("SELECT parts->>'$[1].state', parts->>'$[1].approval.reason' FROM shop.asks WHERE id = ", turn),
		"output-denied|"+reason)
	a.expect(who, "SELECT COUNT(*) FROM shop.notes", "0")
}

// stopPolls sets the clock back once n runs wait, so that only a wake-up can continue them.
func (a *assistant) stopPolls(n int) {
	a.t.Helper()
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", fmt.Sprint(n))
	a.pass(-time.Hour)
}

func TestApproval_onlyByItsUser(t *testing.T) {
	t.Parallel()
	a, alice, bob := openApprovals(t, nil), user("alice"), user("bob")
	a.run(root, "CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'; ALTER GROUP 'team' ADD MEMBER 'bob' ROLE admin")
	alice.Group, bob.Group = "team", "team"
	id := a.askForApproval(alice, 1)
	a.explains(a.runWhere("TRUE"), "step a has been waiting since TIME for its user to approve a tool call, which expires at TIME")
	readOnly := alice
	readOnly.ReadOnly = true
	for _, sql := range []string{approveSQL(id), denySQL(id)} {
		a.refuses(bob, sql, fault.NotFound)
		a.refuses(root, sql, fault.NotFound)
		a.refuses(root, "EXECUTE AS USER 'alice' ("+sql+")", fault.PermissionDenied)
		a.refuses(readOnly, sql, fault.PermissionDenied)
		a.refuses(alice, "BEGIN; "+sql+"; ROLLBACK", fault.Unsupported)
		a.refuses(root, "CREATE PROCEDURE shop.p() DO ("+sql+")", fault.Unsupported)
		if err := a.request(alice, engine.Request{SQL: sql, DryRun: true}); !fault.Is(err, fault.Unsupported) {
			t.Errorf("a dry run: %v", err)
		}
	}
	run, _, _ := strings.Cut(id, ".")
	for _, wrong := range []string{"", ".", run, run + ".", id + "A", id + `\0é`, "1-999-1.A", id + strings.Repeat("A", 9000)} {
		a.refuses(alice, approveSQL(wrong), fault.NotFound)
	}
	a.refuses(user("alice"), "CREATE FLOW shop.own ON RUN DO ("+approveSQL(id)+")", fault.PermissionDenied)
	if err := a.request(alice, engine.Request{SQL: approveSQL(id), Depth: 1}); !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("in a flow that is written in Go: %v", err)
	}

	a.run(bob, `UPDATE shop.asks SET parts = JSON_SET(parts, '$[1].state', 'approval-responded', '$[1].approval.approved', TRUE)`)
	a.eventually(alice, "SELECT parts->>'$[1].input.fact', parts->>'$[1].state' FROM shop.asks", "x|approval-requested")
	a.expect(alice, "SELECT COUNT(*) FROM shop.notes", "0")
	a.run(user("alice"), a.approveShownSQL(alice, 1)) // the id is enough to find the group
	a.answers(alice, 1, notedBy("alice"))

	backEnd := root
	backEnd.As = "alice"
	a.askForApproval(alice, 2)
	a.run(root, "ALTER GROUP 'team' DROP MEMBER 'alice'")
	a.run(backEnd, a.approveShownSQL(bob, 2))
	a.eventually(bob, "SELECT COUNT(outcome) FROM shop.asks", "2")
	a.expect(bob, "SELECT COUNT(*) FROM shop.notes", "1")
}

func (a *assistant) request(who engine.Identity, req engine.Request) error {
	return a.Execute(a.t.Context(), who, req, func(*engine.Result) error { return nil })
}

func TestApproval_forgedPartsAskAgain(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	id := a.askForApproval(alice, 1)
	decideForged := func(parts, decision string) {
		a.run(root, "ALTER FLOW shop.answer PAUSE")
		a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'running'", "0")
		a.run(alice, "UPDATE shop.asks SET parts = "+parts)
		a.refuses(alice, approveSQL(id), fault.NotFound)
		a.run(alice, decision)
		a.run(root, "ALTER FLOW shop.answer RESUME")
	}
	const otherInput = "JSON_SET(parts, '$[1].input.fact', 'forged')"
	for _, parts := range []string{otherInput, "JSON_SET(parts, '$[1].type', 'tool-harmless')", "JSON_REMOVE(parts, '$[1]')",
		"JSON_ARRAY(parts->'$[0]', JSON_SET(parts->'$[1]', '$.input', 1, '$.state', 'other'), parts->'$[1]')"} {
		decideForged(parts, "SELECT 1")
		id = a.nextApproval(alice, 1, id)
		a.expect(alice, "SELECT parts->>'$[1].type', parts->>'$[1].input.fact' FROM shop.asks", "tool-note|x")
	}
	decideForged(otherInput, "SELECT 1")
	renewed := a.nextApproval(alice, 1, id)
	a.refuses(alice, approveSQL(id), fault.NotFound) // the user may have read the forgery
	decideForged(otherInput, denySQL(renewed))
	a.wantNotCalled(alice, 1, "the user denied the call")
}

func TestApproval_unusualArgumentsAreNoForgery(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	for turn, test := range [][2]string{{"", ""},
		{"z DECIMAL(3, 1), a JSON, b DOUBLE, t TEXT",
			`{"z":1.50,"a":[1e3,-0,0.1234567890123456789],"b":123456789012345678901234,"t":"<\u00e9\u0000"}`},
		{"fact LONGTEXT", `{"fact":"` + strings.Repeat("é", 100_000) + `"}`}} {
		a.run(root, "CREATE OR REPLACE PROCEDURE shop.note("+test[0]+") DO (SELECT 1)")
		arguments := test[1]
		a.provider.Script(modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "note", Arguments: arguments}}}, says("Done."))
		t.Logf("arguments %.40s", arguments)
		id := a.askForApproval(alice, turn)
		a.runWhere("status = 'waiting'")
		part := a.text(alice, fmt.Sprint("SELECT parts->'$[1]' FROM shop.asks WHERE id = ", turn))
		if err := a.request(alice, engine.Request{SQL: "APPROVE TOOL CALL $1 SHOWN $2",
			Params: []value.Value{value.NewText(id), value.NewText(part)}}); err != nil {
			t.Fatal(err)
		}
		a.answers(alice, turn, "Done.|stop 20 10 1")
	}
}

func TestApproval_notForUnusableArguments(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	a.run(root, "CREATE OR REPLACE PROCEDURE shop.note(n DECIMAL(10, 2)) DO (SELECT n)")
	for turn, arguments := range []string{`{"n":1.999}`, `{"N":"1.999"}`, `{"n":"many"}`, `{"other":1}`, `{"n":1e999}`} {
		a.provider.Script(modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "note", Arguments: arguments}}}, says("Done."))
		a.run(alice, askSQL(turn))
		a.answers(alice, turn, "Done.|stop 20 10 1")
	}
	a.expect(alice, "SELECT DISTINCT parts->>'$[1].state' FROM shop.asks", "output-error")
}

func TestApproval_oneDecisionForEachCall(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	a.provider.Respond(func(r modeltest.Request) modeltest.Reply {
		if len(r.Messages) > 1 {
			return says("Done.")
		}
		return modeltest.Reply{ToolCalls: append(notes("a", "b", "c"),
			modelapi.ToolCall{Name: "note", Arguments: `{"fact":"shown","fact":"used"}`})}
	})
	first := a.askForApproval(alice, 1)
	for range 2 {
		if err := a.request(alice, engine.Request{SQL: approveSQL(first), RequestID: "again"}); err != nil {
			t.Fatal(err)
		}
	}
	second := a.nextApproval(alice, 1, first)
	a.refuses(alice, approveSQL(first), fault.NotFound)
	a.run(alice, denySQL(second))
	a.refuses(alice, approveSQL(second), fault.NotFound)

	third := a.nextApproval(alice, 1, second)
	var clients sync.WaitGroup
	winners := make(chan string, 8)
	for range cap(winners) / 2 {
		for sql, stored := range map[string]string{approveSQL(third): "a c", denySQL(third): "a"} {
			clients.Go(func() {
				if err := a.request(alice, engine.Request{SQL: sql}); err == nil {
					winners <- stored
				} else if !fault.Is(err, fault.NotFound) {
					t.Error(err)
				}
			})
		}
	}
	if clients.Wait(); len(winners) != 1 {
		t.Fatalf("%d decisions were accepted", len(winners))
	}
	a.answers(alice, 1, "Done.|stop 20 10 4") // nobody is asked about ambiguous arguments
	a.expect(alice, "SELECT body FROM shop.notes ORDER BY id", <-winners)
	a.await("the removal of the decisions", func() bool { a.trim(); return a.storedRuns() == "" })
}

func TestApproval_holdsNoSlotAndNeedsNoPoll(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	a.run(root, "ALTER FLOW shop.answer SET (concurrency = 1)")
	var ids []string
	for turn := range 4 {
		ids = append(ids, a.askForApproval(alice, turn))
	}
	a.stopPolls(4)
	a.run(alice, denySQL(ids[3]))
	a.wantNotCalled(alice, 3, "the user denied the call")
	a.stopPolls(3)
	a.run(alice, "UPDATE shop.asks SET question = 'stop' WHERE id = 2; DELETE FROM shop.asks WHERE id = 1")
	a.answers(alice, 2, "|cancelled 10 5 0")
	a.wantStates("answer", "completed|3 waiting|1")
	a.expect(alice, pendingApprovalSQL(2), "")
	a.refuses(alice, approveSQL(ids[2]), fault.NotFound)
	a.stopPolls(1)
	a.run(alice, approveSQL(ids[0]))
	a.answers(alice, 0, notedBy("alice"))
}

func TestApproval_changesMeanwhile(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	id := a.askForApproval(alice, 1)
	a.run(root, "CREATE OR REPLACE PROCEDURE shop.note(fact TEXT) DO (INSERT INTO notes (body) VALUES (UPPER(fact)))")
	a.run(alice, approveSQL(id))
	a.wantNotCalled(alice, 1, "the tool was changed while the call waited for approval")

	id = a.askForApproval(alice, 2)
	a.run(root, "ALTER FLOW shop.answer PAUSE")
	a.run(alice, approveSQL(id)+"; UPDATE shop.asks SET question = 'stop' WHERE id = 2")
	a.run(root, "ALTER FLOW shop.answer RESUME")
	a.answers(alice, 2, "|cancelled 10 5 0")

	id = a.askForApproval(alice, 3)
	a.cancel(strings.Split(id, ".")[0])
	if err := a.request(alice, engine.Request{SQL: approveSQL(id)}); !fault.Is(err, fault.NotFound) ||
		!strings.Contains(err.Error(), "ask your question again") {
		t.Errorf("after CANCEL: %v", err)
	}

	id = a.askForApproval(alice, 4)
	a.run(root, approvalFlow("note")) // the run keeps its version
	a.pass(25 * time.Hour)
	a.refuses(alice, approveSQL(id), fault.NotFound)
	a.wantNotCalled(alice, 4, "the call was not approved in time")

	a.run(root, approvalFlow("note WITH APPROVAL"))
	id = a.askForApproval(alice, 5)
	a.run(root, "ALTER FLOW shop.answer PAUSE")
	a.run(alice, approveSQL(id))
	a.erase("alice")
	if stored := a.storedRuns(); stored != "" {
		t.Errorf("the erasure has left %s", stored)
	}
}

func TestApproval_restartAndSplit(t *testing.T) {
	t.Parallel()
	a := openApprovals(t, nil)
	var users []engine.Identity
	var ids []string
	for i := range 12 {
		users = append(users, user(fmt.Sprint("u", i)))
		ids = append(ids, a.askForApproval(users[i], 1))
	}
	a.run(root, "ALTER FLOW shop.answer PAUSE")
	for i, who := range users {
		if i == len(users)/2 {
			a.split()
			a.restart()
		}
		a.run(who, approveSQL(ids[i]))
	}
	a.run(root, "ALTER FLOW shop.answer RESUME")
	for _, who := range users {
		a.answers(who, 1, notedBy(string(who.Caller)))
	}
	a.expect(root, "SELECT COUNT(*) FROM shop.*.notes", fmt.Sprint(len(users)))
}

// The second call is approved in the backup, and both are made after it.
func TestApproval_restoreAsksAgain(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	ids := []string{a.askForApproval(alice, 0), a.askForApproval(alice, 1)}
	a.stopPolls(2)
	a.run(root, "ALTER FLOW shop.answer PAUSE; CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	a.pass(time.Hour)
	a.run(alice, approveSQL(ids[1]))
	a.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	a.run(root, "ALTER FLOW shop.answer RESUME")
	a.run(alice, approveSQL(ids[0]))
	a.wantStates("answer", "completed|2")
	a.run(root, "DROP NAMESPACE shop CASCADE")
	a.completes("RESTORE NAMESPACE shop FROM STORAGE safe")
	a.run(root, "ALTER FLOW shop.answer RESUME")
	for turn, old := range ids {
		id := a.nextApproval(alice, turn, old)
		a.refuses(alice, approveSQL(old), fault.NotFound)
		a.expect(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(turn))
		a.run(alice, approveSQL(id))
		a.answers(alice, turn, notedBy("alice"))
	}
}

func TestApproval_restoreDuringTheCall(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	a, alice := openApprovals(t, func(h *engine.Host) {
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
	a.run(alice, approveSQL(a.askForApproval(alice, 1)))
	a.await("the call", held.Load)
	a.expect(alice, "SELECT parts->>'$[1].state' FROM shop.asks", "approval-responded")
	a.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	a.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	a.run(root, "DROP NAMESPACE shop CASCADE")
	a.completes("RESTORE NAMESPACE shop FROM STORAGE safe")
	a.eventually(alice, "SELECT LEFT(answer, 23) FROM shop.asks WHERE outcome IS NOT NULL", "The server was restored")
	a.expect(alice, "SELECT COUNT(*) FROM shop.notes", "1")
}

// The server stops after each write of a run's step, and before each change of its document.
func TestApproval_crashAnywhere_system(t *testing.T) {
	t.Parallel()
	var countdown atomic.Int32
	var crashed atomic.Bool
	crash := func(ctx context.Context) error {
		if crashed.Load() || countdown.Add(-1) == 0 {
			crashed.Store(true)
			<-ctx.Done()
		}
		return ctx.Err()
	}
	isDecision := func(w command.Write) bool { return strings.Contains(string(w.PK), "/approval/") }
	isRun := func(w command.Write) bool { return w.Table == catalog.KeptOpenRuns.Table().ID }
	a, alice := openApprovals(t, func(h *engine.Host) {
		crashed.Store(false)
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if err := run(ctx, id, req, sink); strings.HasPrefix(req.SQL, "SELECT") || crash(ctx) == nil {
				return err
			}
			return ctx.Err()
		}
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(ctx context.Context, c *command.Command) error {
			if slices.ContainsFunc(c.Writes, isRun) && !slices.ContainsFunc(c.Writes, isDecision) {
				return crash(ctx)
			}
			return nil
		}})
	}), user("alice")
	for at := 1; countdown.Load() <= 0; at++ {
		countdown.Store(int32(at))
		a.run(alice, askSQL(at))
		approved := false
		a.await("the end of the run", func() bool {
			if crashed.Load() {
				a.restart()
			}
			if id := a.text(alice, pendingApprovalSQL(at)); id != "" && !approved {
				a.expect(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(at-1))
				a.run(alice, approveSQL(id))
				approved = true
			}
			return approved && a.text(root, "SELECT 1 FROM system.flow_runs WHERE status <> 'completed'") == ""
		})
		a.answers(alice, at, notedBy("alice"))
		a.expect(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(at))
	}
}

func TestApproval_waitingWritesNothing(t *testing.T) {
	t.Parallel()
	var checks atomic.Int32
	a, alice := openApprovals(t, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			defer checks.Add(1)
			return run(ctx, id, req, sink)
		}
	}), user("alice")
	a.askForApproval(alice, 1)
	seq := a.text(alice, "SELECT _seq FROM shop.asks")
	checks.Store(0)
	a.await("some polls", func() bool { return checks.Load() > 8 })
	a.expect(alice, "SELECT _seq FROM shop.asks", seq)
}

func TestApproval_ofAFlow(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	const tool = "CREATE OR REPLACE FLOW shop.note ON RUN (fact TEXT) DO (INSERT INTO notes (body) VALUES (%s(EVENT.fact)));"
	a.run(root, fmt.Sprintf(tool, "LOWER")+approvalFlow("FLOW note WITH APPROVAL"))
	id := a.askForApproval(alice, 1)
	a.run(root, fmt.Sprintf(tool, "UPPER"))
	a.run(alice, approveSQL(id))
	a.wantNotCalled(alice, 1, "the tool was changed while the call waited for approval")
	a.run(alice, approveSQL(a.askForApproval(alice, 2)))
	a.eventually(alice, "SELECT body FROM shop.notes, shop.asks WHERE asks.id = 2 AND outcome IS NOT NULL", "X")
}

func TestApproval_manual(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, strings.Join(sqlBlocks(t, "background/tools.md", "example"), ""))
	a.run(root, "CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'; GRANT EXECUTE ON PROCEDURE app.delete_todo TO writer")
	alice.Group = "team"
	a.provider.Script(modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "delete_todo", Arguments: `{"task":"milk"}`}}}, says("Done."))
	a.run(alice, "INSERT INTO app.todos VALUES ('milk'); INSERT INTO app.turns (question) VALUES ('No milk.')")
	a.eventually(alice, "SELECT parts->>'$[1].state' FROM app.turns", "approval-requested")
	a.refuses(alice, "UPDATE app.turns SET parts = '[]'", fault.PermissionDenied)
	a.refuses(alice, "INSERT INTO app.turns (parts) VALUES ('[]')", fault.PermissionDenied)
	a.run(alice, approveSQL(a.text(alice, "SELECT parts->>'$[1].approval.id' FROM app.turns"))+
		" SHOWN '"+a.text(alice, "SELECT parts->'$[1]' FROM app.turns")+"'")
	a.eventually(alice, "SELECT answer, (SELECT COUNT(*) FROM app.todos) FROM app.turns", "Done.|0")
}

func TestApproval_forgedCopyInAnotherRow(t *testing.T) {
	t.Parallel()
	a, alice, bob := openApprovals(t, nil), user("alice"), user("bob")
	a.run(root, "CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'alice'; ALTER GROUP 'team' ADD MEMBER 'bob'")
	alice.Group, bob.Group = "team", "team"
	id := a.askForApproval(alice, 1)
	a.refuses(alice, approveSQL(id), fault.InvalidParameter)
	for _, change := range []string{"'$[1].input.fact', 'harmless'", "'$[1].type', 'tool-harmless'"} {
		a.run(bob, "INSERT INTO shop.asks (id, parts) SELECT 2, JSON_SET(parts, "+change+") FROM shop.asks")
		approve := a.approveShownSQL(alice, 2)
		a.run(bob, "DELETE FROM shop.asks WHERE id = 2")
		a.refuses(alice, approve, fault.PreconditionFailed)
	}
	for _, part := range []string{"{", "null", "{}", "[]"} {
		a.refuses(alice, approveSQL(id)+" SHOWN '"+part+"'", fault.PreconditionFailed)
	}
	a.run(alice, a.approveShownSQL(alice, 1))
	a.answers(alice, 1, notedBy("alice"))
}

func TestApproval_refusedAfterAnEdit(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	for turn, edit := range []string{"UPDATE shop.asks SET question = 'stop'", "UPDATE shop.asks SET parts = NULL", "DELETE FROM shop.asks"} {
		id := a.askForApproval(alice, turn)
		a.run(root, "ALTER FLOW shop.answer PAUSE") // so that the run does not notice first
		a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'running'", "0")
		a.run(alice, edit)
		a.refuses(alice, approveSQL(id), fault.NotFound)
		a.run(root, "ALTER FLOW shop.answer RESUME")
	}
}

func TestApproval_inALoop(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	const turns = 34 // more than a page of the loop
	a.run(root, `DROP FLOW shop.answer; CREATE FLOW shop.answer ON INSERT OF shop.orders DO (
		FOR EACH q IN (SELECT id FROM asks ORDER BY id) DO (GENERATE USING chat MESSAGES (SELECT 'user' AS role, 'why?' AS content)
			TOOLS (note WITH APPROVAL) INTO asks.answer PARTS parts WHERE id = EACH.q.id))`)
	for turn := range turns {
		a.run(alice, askSQL(turn))
	}
	a.run(alice, "INSERT INTO shop.orders (id) VALUES (1)")
	for turn := range turns {
		id := a.nextApproval(alice, turn, "")
		a.expect(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(turn))
		a.run(alice, approveSQL(id))
	}
	a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(turns))
}

func TestApproval_cancelClosesTheRequest(t *testing.T) {
	t.Parallel()
	a, alice := openApprovals(t, nil), user("alice")
	id := a.askForApproval(alice, 1)
	a.stopPolls(1)
	a.cancel(strings.Split(id, ".")[0])
	a.expect(alice, "SELECT parts->>'$[1].state', parts->>'$[1].errorText' FROM shop.asks", "output-error|not called: the turn ended first")
}
