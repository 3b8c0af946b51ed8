package flows_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const (
	searchSecret = "key-of-the-service"
	withSearch   = theQuestion + " TOOLS (FLOW search) LABEL CONCAT('turn-', NEW.id)" + intoAnswer
	mayHaveActed = "It may have had an effect, so don't repeat it without checking."
)

// searcher is an assistant whose model searches for each question, and repeats the result. The tool
// calls a service, and stores the response as a note.
type searcher struct {
	*assistant
	url      string
	hanging  atomic.Int32  // requests for "slow" that wait for release
	release  chan struct{} // closed by the test
	requests sync.Map      // by webhook-id
}

func openSearcher(t *testing.T, wrap func(*engine.Host)) *searcher {
	t.Helper()
	s := &searcher{release: make(chan struct{})}
	url, host := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		s.requests.Store(r.Header.Get("webhook-id"), true)
		q := r.URL.Query().Get("q")
		switch q {
		case "slow":
			s.hanging.Add(1)
			defer s.hanging.Add(-1)
			select {
			case <-s.release:
			case <-r.Context().Done():
			}
		case "broken":
			w.WriteHeader(http.StatusBadGateway)
		case "echo":
			q = r.Header.Get("authorization")
		case "huge":
			q = strings.Repeat("x", 40_000)
		}
		fmt.Fprint(w, q)
	})
	s.assistant, s.url = openAssistant(t, -1, wrap), url
	s.opts.Hosts = []string{host}
	s.restart()
	s.run(root, "ALTER TABLE shop.notes SET (HISTORY = '7d')")
	s.defineSearch(s.request() + "; INSERT INTO notes (body, who) VALUES (STEP.r.body, CURRENT_USER()) RETURNING body, who")
	s.run(root, "ALTER FLOW shop.search SET (secret_key = '"+searchSecret+"'); "+answerFlow(withSearch)+
		"; CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'bob'")
	s.provider.Respond(func(r modeltest.Request) modeltest.Reply {
		last := r.Messages[len(r.Messages)-1]
		if last.Role == modelapi.RoleTool {
			return says(last.Text)
		}
		return modeltest.Reply{ToolCalls: searches(`{"q":"` + last.Text + `"}`)}
	})
	return s
}

func searches(arguments ...string) (calls []modelapi.ToolCall) {
	for _, text := range arguments {
		calls = append(calls, modelapi.ToolCall{Name: "search", Arguments: text})
	}
	return calls
}

func (s *searcher) request() string {
	return "STEP r HTTP GET CONCAT('" + s.url + "/?q=', EVENT.q) HEADERS (authorization = '${key}')"
}

func (s *searcher) defineSearch(steps string) {
	s.t.Helper()
	s.run(root, "CREATE OR REPLACE FLOW shop.search ON RUN (q VARCHAR(20)) COMMENT 'Searches.' DO ("+steps+
		") WITH (retries = 1, backoff = '1ms', timeout = '1h')")
}

func (s *searcher) search(who engine.Identity, id int, q string) {
	s.t.Helper()
	s.run(who, fmt.Sprintf("INSERT INTO shop.asks (id, question) VALUES (%d, '%s')", id, q))
}

func (s *searcher) awaitHanging(n int32) {
	s.t.Helper()
	s.await(fmt.Sprint(n, " open requests"), func() bool { return s.hanging.Load() == n })
}

func (s *searcher) expectCalls(want int) {
	s.t.Helper()
	got := 0
	for range s.requests.Range {
		got++
	}
	if got != want {
		s.t.Errorf("the service got %d calls, want %d", got, want)
	}
}

func (s *searcher) awaitEnd() {
	s.t.Helper()
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status NOT IN ('completed', 'cancelled', 'failed')", "0")
}

func foundBy(who, q string) string { return `[{"body":"` + q + `","who":"` + who + `"}]|stop 20 10 1` }

func bobInTeam() engine.Identity {
	bob := user("bob")
	bob.Group = "team"
	return bob
}

func TestFlowTool_defaults(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, "CREATE OR REPLACE FLOW shop.search ON RUN (q TEXT, n INT DEFAULT 3) DO (SELECT EVENT.q AS q, EVENT.n AS n)")
	s.provider.Script(modeltest.Reply{ToolCalls: searches(`{"q":"a"}`, `{"q":"b","n":null}`)}, modeltest.Reply{Text: []string{"done"}})
	s.search(alice, 1, "anything")
	s.await("the model gets the results", func() bool { return len(s.provider.Requests()) == 2 })
	got := s.provider.Requests()[1].Body
	for _, want := range []string{`"required":["q"]`, "omit it for the default", `n\":3`, `n\":null`} {
		if !strings.Contains(got, want) {
			t.Errorf("the model's request lacks %s: %s", want, got)
		}
	}
}

func TestFlowTool_argumentsAndResults(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.provider.Script(modeltest.Reply{ToolCalls: searches(`{}`, `{"q":1}`, `{"q":"a","owner":"bob"}`, `{"q":`,
		`{"q":"far too long for the parameter"}`, `{"q":"a&q=b#${key}'"}`, `{"q":"echo"}`)}, says("Done."))
	s.search(alice, 0, "x")
	s.answers(alice, 0, "Done.|stop 20 10 7")
	s.eventually(alice, "SELECT body, who FROM shop.notes ORDER BY id", "a&q=b#${key}'|alice ${key}|alice")
	s.expectCalls(2)
	if body := s.provider.Requests()[1].Body; !strings.Contains(body, "Searches.") ||
		!strings.Contains(body, `{"q":{"maxLength":20,"type":"string"}}`) || strings.Count(body, "Error: ") != 5 {
		t.Errorf("the model got %s", body)
	}
	s.run(root, "REVOKE INSERT ON shop.mails FROM user")
	for i, c := range []struct{ steps, q, want string }{
		{s.request(), "a", "Status 200\na"},
		{s.request() + "; SELECT STEP.r.body AS found", "huge", `[{"found":"xxxx`},
		{s.request(), "huge", "too large to show."},
		{strings.Replace(s.request(), "${key}", "${unset}", 1), "x",
			"Error: not called: the tool lacks a secret, which the app's developer has to set"},
		{s.request(), "broken", "Error: The service answered with status 502. " + mayHaveActed},
		{"SELECT EVENT.q UNION ALL SELECT 'b'", "a", `[{"q":"a"},{"q":"b"}]`},
		{"DELETE FROM notes", "a", `{"affected":2}`},
		{"CALL note(EVENT.q)", "bad", "Error: not that"},
		{s.request() + "; CALL note(EVENT.q)", "bad", "first steps took effect, and then: not that"},
		{`SELECT * FROM shop."bob".notes`, "a", "Error: "},
		{"INSERT INTO mails (about) VALUES (1)", "a", "Error: "},
	} {
		s.defineSearch(c.steps)
		s.search(alice, i+1, c.q)
		s.eventually(alice, "SELECT COUNT(*) FROM shop.asks WHERE outcome IS NULL", "0")
		if got := s.lastMessages(); !strings.Contains(got, c.want) {
			t.Errorf("%s: the model got %.300q, want %q", c.steps, got, c.want)
		}
	}
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "2")
	s.refuses(root, "RETRY FLOW shop.search", fault.InvalidParameter)
	s.run(root, "ALTER FLOW shop.search PAUSE")
	s.search(alice, 20, "a")
	s.answers(alice, 20, "Error: not called: the tool is turned off for now|stop 20 10 1")
	s.eventually(alice, "SELECT 2 * COUNT(*) FROM shop.asks", fmt.Sprint(len(s.provider.Requests()))) // none was repeated
}

func TestFlowTool_definitions(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, "CREATE USER 'worker' WITH PASSWORD 'password of worker' ROLE service")
	for _, who := range []engine.Identity{alice, {Caller: "worker", Role: "service"}} {
		s.refuses(who, "CREATE FLOW shop.mine ON RUN () DO (SELECT 1)", fault.PermissionDenied)
		s.refuses(who, strings.Replace(answerFlow(withSearch), "shop.answer", "shop.mine", 1), fault.PermissionDenied)
	}
	for definition, code := range map[string]fault.Code{
		"(owner TEXT) DO (SELECT 1)":                              fault.InvalidSQL,
		"(q TEXT) AS USER 'bob' DO (SELECT 1)":                    fault.Unsupported,
		"(q TEXT) DO (EXECUTE AS USER EVENT.q (SELECT 1))":        fault.Unsupported,
		"(q TEXT) DO (EXECUTE IN GROUP EVENT.q (SELECT 1))":       fault.Unsupported,
		"(q TEXT) DO (ALTER GROUP 'team' ADD MEMBER EVENT.q)":     fault.Unsupported,
		"(q TEXT) DO (PUSH TO USER EVENT.q BODY 'x')":             fault.Unsupported,
		"(q TEXT) DO (RUN FLOW other)":                            fault.Unsupported,
		"(q TEXT) DO (HTTP GET CONCAT('" + s.url + "', EVENT.q))": fault.InvalidParameter,
	} {
		s.refuses(root, "CREATE FLOW shop.other ON RUN "+definition, code)
	}
	s.refuses(root, "RUN FLOW shop.search WITH (q = 'a')", fault.InvalidParameter)
	for _, c := range [][2]string{
		{"CREATE FLOW shop.other ON RUN (q TEXT) DO (SELECT EVENT.typo)", "EVENT.typo does not exist"},
		{"DROP FLOW shop.search", "shop.answer"},
		{answerFlow(withSearch + " ON ERROR CONTINUE"), "is not a tool"},
	} {
		if got := fmt.Sprint(s.run(root, c[0]).Warnings); !strings.Contains(got, c[1]) {
			t.Errorf("%s warns %s", c[0], got)
		}
	}
	s.run(user("bob"), "CREATE FLOW shop.search ON RUN DO (SELECT EVENT.q)")
	s.search(alice, 1, "a")
	s.answers(alice, 1, "|error 0 0 0 NOT_FOUND")
}

func TestFlowTool_waitsWithoutASlot(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, "ALTER FLOW shop.answer SET (concurrency = 1)")
	s.search(alice, 1, "slow")
	s.awaitHanging(1)
	s.search(bobInTeam(), 1, "a")
	s.answers(bobInTeam(), 1, foundBy("bob", "a"))

	// The result outlives the tool's run, which expires at once.
	s.run(root, "ALTER FLOW shop.answer PAUSE")
	close(s.release)
	s.runWhere("owner_id = 'alice' AND status = 'completed'")
	s.pass(48 * time.Hour)
	s.trim()
	s.run(root, "ALTER FLOW shop.answer RESUME")
	s.answers(alice, 1, foundBy("alice", "slow"))
	s.expectCalls(2)
}

func TestFlowTool_stop(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	for i, stop := range []func(){
		func() { s.run(alice, "DELETE FROM shop.asks") },
		func() { s.run(root, "CANCEL FLOW RUN '"+s.runWhere("status = 'waiting'")+"'") },
		func() { s.run(root, "CANCEL FLOW RUN '"+s.runWhere("status = 'running' AND step = 'r'")+"'") },
		func() { s.run(root, "DROP FLOW shop.search"); s.defineSearch("SELECT 1"); s.pass(time.Minute) },
	} {
		s.search(alice, i, "slow")
		s.awaitHanging(1)
		s.runWhere("status = 'waiting'")
		stop()
		s.awaitHanging(0)
		s.awaitEnd()
	}
	s.answers(alice, 2, "Error: The call was cancelled. "+mayHaveActed+"|stop 20 10 1")
	s.answers(alice, 3, "Error: The call was interrupted. "+mayHaveActed+"|stop 20 10 1")
	s.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0")
	if s.trim(); s.storedRuns() != "" {
		t.Errorf("left over: %s", s.storedRuns())
	}
}

func TestFlowTool_lostRights(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"ALTER GROUP 'team' DROP MEMBER 'bob'", "ALTER USER 'bob' ACCOUNT LOCK", "ERASE USER 'bob'",
		"ALTER GROUP 'team' SET MEMBER 'bob' ROLE reader"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			s := openSearcher(t, nil)
			s.defineSearch("WAIT '1h'; HTTP POST '" + s.url + "'")
			s.search(bobInTeam(), 1, "a")
			s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "2")
			if s.run(root, change); strings.HasPrefix(change, "ERASE") {
				s.await("the erasure", func() bool { return !strings.Contains(s.storedRuns(), "shop.search") })
			}
			s.pass(time.Hour)
			s.awaitEnd()
			s.expectCalls(0)
		})
	}
}

func TestFlowTool_undo(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.search(alice, 1, "a")
	s.answers(alice, 1, foundBy("alice", "a"))
	for _, dry := range []bool{true, false} {
		warnings := ""
		err := s.host.Run(t.Context(), alice, engine.Request{SQL: "UNDO CHANGES LABEL 'turn-1'", DryRun: dry},
			func(res *exec.Result) error {
				warnings += fmt.Sprint(res.Warnings)
				return nil
			})
		if err != nil || !strings.Contains(warnings, labels.OutsideCallStays) {
			t.Errorf("with dry run %v: %v, %s", dry, err, warnings)
		}
	}
	s.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0")
	s.search(alice, 2, "broken")
	s.runWhere("status = 'failed'")
	if _, err := s.Query(t.Context(), alice, "UNDO CHANGES LABEL 'turn-2'"); !strings.Contains(fmt.Sprint(err), labels.OutsideCallStays) {
		t.Errorf("without rows: %v", err)
	}
}

func TestFlowTool_approval(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, "ALTER TABLE shop.asks ADD COLUMN parts JSON; "+
		answerFlow(theQuestion+" TOOLS (FLOW search WITH APPROVAL) INTO asks.answer PARTS parts WHERE id = NEW.id"))
	for i, verb := range []string{"DENY", "APPROVE"} {
		s.search(alice, i, "slow")
		where := fmt.Sprint(" FROM shop.asks WHERE id = ", i)
		s.eventually(alice, "SELECT parts->>'$[1].state'"+where, "approval-requested")
		s.expectCalls(0)
		s.run(alice, verb+" TOOL CALL '"+s.text(alice, "SELECT parts->>'$[1].approval.id'"+where)+"'")
	}
	s.awaitHanging(1)
	s.restart()
	close(s.release)
	s.answers(alice, 1, foundBy("alice", "slow"))
	s.expectCalls(1)
}

func TestFlowTool_thatAsksAgainEnds(t *testing.T) {
	t.Parallel()
	s := openSearcher(t, nil)
	s.defineSearch("INSERT INTO asks (id, question) SELECT MAX(id) + 1, 'a' FROM asks")
	s.search(user("alice"), 1, "a")
	s.runWhere("status = 'failed' AND error LIKE '%triggered itself%'")
}

// TestFlowTool_crashAnywhere stops the server before each stored change of the two runs.
func TestFlowTool_crashAnywhere(t *testing.T) {
	t.Parallel()
	var countdown atomic.Int32
	var crashed atomic.Bool
	s, alice := openSearcher(t, func(h *engine.Host) {
		crashed.Store(false)
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(ctx context.Context, c *command.Command) error {
			if slices.ContainsFunc(c.Writes, func(w command.Write) bool { return w.Table == catalog.KeptOpenRuns.Table().ID }) &&
				(crashed.Load() || countdown.Add(-1) == 0) {
				crashed.Store(true)
				<-ctx.Done()
			}
			return ctx.Err()
		}})
	}), user("alice")
	for at := 1; at <= 10; at++ {
		countdown.Store(int32(at))
		s.search(alice, at, "a")
		s.await("a crash or the end", func() bool {
			return crashed.Load() || s.text(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'") == fmt.Sprint(2*at)
		})
		countdown.Store(-1)
		s.restart()
		s.answers(alice, at, foundBy("alice", "a"))
		s.awaitEnd()
		s.eventually(alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(at))
		s.expectCalls(at)
	}
}

// TestFlowTool_restore backs up during a call, which the restore must not make again.
func TestFlowTool_restore(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.defineSearch("INSERT INTO notes (body) VALUES (EVENT.q); " + s.request())
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	s.search(alice, 1, "slow")
	s.awaitHanging(1)
	s.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.awaitHanging(0)
	close(s.release)
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe")
	s.answers(alice, 1, "Error: The call was interrupted. "+mayHaveActed+"|stop 20 10 1")
	s.eventually(alice, "SELECT body FROM shop.notes", "slow")
	s.expectCalls(1)
}

func TestFlowTool_sameWebhookIDAfterRestore(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"');"+
		"ALTER TABLE shop.asks ADD COLUMN parts JSON;"+approvalFlow("FLOW search WITH APPROVAL"))
	s.search(alice, 1, "x")
	id := s.nextApproval(alice, 1, "")
	s.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	s.run(alice, approveSQL(id))
	s.eventually(alice, "SELECT body FROM shop.notes", "x")
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe")
	s.run(alice, approveSQL(s.nextApproval(alice, 1, id)))
	s.eventually(alice, "SELECT body FROM shop.notes", "x")
	s.expectCalls(1)
}

func TestFlow_keepTexts(t *testing.T) {
	t.Parallel()
	s, alice := openSearcher(t, nil), user("alice")
	s.run(root, `ALTER FLOW shop.answer SET (keep_texts = false);
		CREATE FLOW shop.expire ON INSERT OF shop.asks DO (WAIT '1h'; SELECT NEW.id) WITH (keep_texts = false);
		CREATE FLOW shop.copy ON INSERT OF shop.asks WHEN NEW.id = 1 DO (
			SELECT NEW.question; INSERT INTO later VALUES (NEW.id); INSERT INTO later VALUES (NEW.question)
		) WITH (keep_texts = false, retries = 0)`)
	s.refuses(root, "ALTER FLOW shop.copy SET (keep_texts = 'maybe')", fault.InvalidParameter)
	s.provider.OnRequest(func(r modeltest.Request) *modeltest.Failure {
		if len(r.Messages) > 1 && r.Messages[0].Text == "broken" {
			return &modeltest.Failure{Status: http.StatusUnauthorized}
		}
		return nil
	})
	s.search(alice, 1, "private")
	s.search(alice, 2, "broken")
	s.answers(alice, 1, foundBy("alice", "private"))
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY 1 ORDER BY 1", "completed|2 failed|3 waiting|2")
	stored, db := s.storedRuns(), s.host.DB
	v := db.View()
	err := catalog.KeptRuns.On(db.Layout().Of("alice")).Between(db, v, "", "~", false,
		func(_ string, _ clock.Seq, decode func(any) error) error {
			var doc any
			defer func() { stored += fmt.Sprint(doc) }()
			return decode(&doc)
		})
	if v.Release(); err != nil || strings.Contains(stored, "private") || strings.Contains(stored, "broken") ||
		!strings.Contains(stored, "t:stop") || !strings.Contains(stored, "TABLE_NOT_FOUND") {
		t.Errorf("%v; the runs are %s", err, stored)
	}

	s.run(root, "CREATE TABLE shop.later (v TEXT PRIMARY KEY); RETRY FLOW shop.copy; RETRY FLOW shop.answer")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "3")
	s.eventually(alice, "SELECT v FROM shop.later", "1")
	s.expectCalls(2)
}
