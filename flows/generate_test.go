package flows_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

// assistant is a shop with a model, questions to answer and a tool that stores notes.
type assistant struct {
	*shop
	provider *modeltest.Server
	host     engine.Host
}

// openAssistant starts an assistant. wrap, which may be nil, changes the services for flows.
func openAssistant(t *testing.T, callsPerHour int, wrap func(*engine.Host)) *assistant {
	t.Helper()
	a := &assistant{provider: modeltest.Start(t)}
	models := engine.ModelOptions{Hosts: []string{a.provider.Host}, CallsPerHour: callsPerHour}
	a.shop = openShopOn(t, engine.Options{Models: models}, func(h *engine.Host) {
		if a.host = *h; wrap != nil {
			wrap(h)
		}
	})
	a.useAPI(modelapi.OpenAI)
	a.run(root, `CREATE TABLE shop.asks (id INT PRIMARY KEY, question TEXT, answer TEXT, outcome TEXT);
		CREATE TABLE shop.notes (id BIGINT AUTO_INCREMENT PRIMARY KEY, body TEXT, who TEXT);
		CREATE PROCEDURE shop.note(fact VARCHAR(20)) COMMENT 'Stores a fact.' DO (
			RAISE 'not that' WHEN fact = 'bad';
			INSERT INTO notes (body, who) VALUES (fact, CURRENT_USER()) RETURNING body, who);
		GRANT EXECUTE ON PROCEDURE shop.note TO user, writer`)
	return a
}

func (a *assistant) useAPI(api modelapi.API) {
	a.run(root, fmt.Sprintf("CREATE OR REPLACE MODEL chat WITH (api = '%s', url = '%s', name = 'n', secret = '%s')",
		api, a.provider.URL(api), modeltest.Secret))
}

const (
	theQuestion = "MESSAGES (SELECT 'user' AS role, NEW.question AS content)"
	intoAnswer  = " INTO asks.answer WHERE id = NEW.id"
	withNote    = theQuestion + " TOOLS (note)" + intoAnswer
)

// answerFlow returns a flow whose GENERATE has some clauses, and which stores the step's result.
func answerFlow(clauses string) string {
	return `CREATE OR REPLACE FLOW shop.answer ON INSERT OF shop.asks DO (
		STEP a WHEN NEW.question <> '' GENERATE USING chat ` + clauses + `;
		UPDATE asks SET outcome = CONCAT_WS(' ', STEP.a.finish_reason, STEP.a.input_tokens, STEP.a.output_tokens,
			STEP.a.tool_calls, STEP.a.error_code) WHERE id = NEW.id
	) WITH (backoff = '1ms', retries = 2)`
}

func askSQL(id int) string {
	return fmt.Sprintf("INSERT INTO shop.asks (id, question) VALUES (%d, 'why?')", id)
}

func (a *assistant) answers(who engine.Identity, id int, want string) {
	a.t.Helper()
	a.eventually(who, fmt.Sprint("SELECT COALESCE(answer, ''), outcome FROM shop.asks WHERE outcome IS NOT NULL AND id = ", id), want)
}

// lastMessages returns the messages of the latest request, one on each line.
func (a *assistant) lastMessages() string {
	requests := a.provider.Requests()
	var list []string
	for _, m := range requests[len(requests)-1].Messages {
		list = append(list, string(m.Role)+":"+m.Text)
	}
	return strings.Join(list, "\n")
}

func says(pieces ...string) modeltest.Reply { return modeltest.Reply{Text: pieces} }

// stalled returns a reply that waits after its first piece until resume is called.
func stalled(t *testing.T, r modeltest.Reply) (_ modeltest.Reply, resume func()) {
	resumed := make(chan struct{})
	r.Before = func(piece int) {
		if piece == 1 {
			select {
			case <-resumed:
			case <-t.Context().Done():
			}
		}
	}
	return r, func() { close(resumed) }
}

func TestGenerate_messages(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, "CREATE MODEL mini WITH (api = 'ollama', url = '"+a.provider.URL(modelapi.Ollama)+"', name = 'n', dimensions = 4)")
	a.run(root, answerFlow(`MESSAGES (SELECT 0 AS n, 'system' AS role, 'Be brief.' AS content
		UNION ALL SELECT 1, 'system', CONCAT('dimensions: ', JSON_LENGTH(VECTOR_TO_STRING(EMBED('mini', NEW.question))))
		UNION ALL SELECT 2, 'unknown', NULL
		UNION ALL SELECT 3, 'user', question FROM asks
		UNION ALL SELECT 4, 'assistant', answer FROM asks ORDER BY n)`+intoAnswer))
	reply, resume := stalled(t, modeltest.Reply{Reasoning: "Hmm.", Finish: modelapi.FinishLength,
		Text: []string{"Because ", modeltest.Secret[:5], modeltest.Secret[5:], " s"}})
	a.provider.Script(reply)
	a.run(alice, "INSERT INTO shop.asks VALUES (1, 'why?', 'stale', NULL)")
	a.eventually(alice, "SELECT answer FROM shop.asks", "Because ")
	a.explains(a.runWhere("TRUE"), "step a has been streaming since TIME; each attempt times out after 30s of silence, "+
		"or 10m0s while the model thinks")
	resume()
	a.answers(alice, 1, "Because ${secret} s|length 10 5 0")
	if got := a.lastMessages(); got != "system:Be brief.\n\ndimensions: 4\nuser:why?" {
		t.Errorf("the model got %q", got)
	}
	for i, c := range []struct{ query, code string }{
		{"SELECT 'tool' AS role, 'x' AS content", "INVALID_PARAMETER"},
		{"SELECT 'assistant' AS role, 'x' AS content", "INVALID_PARAMETER"},
		{"SELECT 'user' AS role, ' ' AS content", "INVALID_PARAMETER"},
		{"SELECT 'user' AS role, 'x' AS text", "COLUMN_NOT_FOUND"},
		{"SELECT 'user' AS role, REPEAT('x', 600000) AS content FROM asks", "PAYLOAD_TOO_LARGE"},
	} {
		a.run(root, answerFlow("MESSAGES ("+c.query+")"+intoAnswer+" ON ERROR CONTINUE"))
		a.run(alice, askSQL(i+2))
		a.answers(alice, i+2, "|error 0 0 0 "+c.code)
	}
}

func TestGenerate_failures(t *testing.T) {
	t.Parallel()
	a, alice, bob := openAssistant(t, 3, nil), user("alice"), user("bob")
	a.run(root, answerFlow(theQuestion+intoAnswer+" ON ERROR CONTINUE"))

	// Refusals use up neither the retries nor the user's calls, but a broken answer uses both.
	busy := modeltest.Failure{Status: http.StatusTooManyRequests}
	a.provider.Fail(busy, busy, busy)
	a.provider.Script(modeltest.Reply{Text: []string{"wrong ", "start"}, Cut: true}, says("right"))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "right|stop 10 5 0")

	down := modeltest.Failure{Status: http.StatusInternalServerError}
	a.provider.Fail(down, down, down)
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "|error 0 0 0 MODEL_UNAVAILABLE")

	a.run(alice, askSQL(3))
	a.answers(alice, 3, "|error 0 0 0 RATE_LIMIT_EXCEEDED")
	if n := len(a.provider.Requests()); n != 8 {
		t.Errorf("%d requests, want 8", n)
	}

	a.run(root, answerFlow(theQuestion+intoAnswer))
	a.provider.Fail(modeltest.Failure{Status: http.StatusUnauthorized, Message: "wrong key " + modeltest.Secret})
	a.run(bob, askSQL(1))
	id := a.runWhere("status = 'failed' AND attempts = 1 AND error LIKE '%wrong key ***%'")
	a.run(root, "RETRY FLOW RUN '"+id+"'")
	a.answers(bob, 1, "why?|stop 10 5 0")

	a.run(root, "DROP MODEL chat")
	a.run(bob, askSQL(2))
	a.runWhere("status = 'failed' AND error LIKE '%model chat does not exist%'")
}

func TestGenerate_deletedRowStopsAnswerAndTools(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(withNote))
	reply, resume := stalled(t, modeltest.Reply{Text: []string{"one", ""}, ToolCalls: notes("x")})
	a.provider.Script(reply)
	a.run(alice, askSQL(1))
	a.eventually(alice, "SELECT answer FROM shop.asks", "one")
	a.run(alice, "DELETE FROM shop.asks")
	resume()
	a.eventually(root, "SELECT output->>'$.finish_reason' FROM system.flow_steps WHERE step = 'a'", "cancelled")
	a.eventually(alice, "SELECT COUNT(*) FROM shop.notes", "0")
}

func TestGenerate_answerDoesNotReachTheNextOwnerOfAnID(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	appending, release := make(chan struct{}), make(chan struct{})
	a, alice := openAssistant(t, 0, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if strings.Contains(req.SQL, "CONCAT(`answer`") && !held.Swap(true) {
				close(appending) // which also holds up the periodic check of the row
				select {
				case <-release:
				case <-ctx.Done():
				}
			}
			return err
		}
	}), user("alice")
	a.run(root, answerFlow(theQuestion+intoAnswer+" ON ERROR CONTINUE"))
	reply, resume := stalled(t, says("one", " private"))
	a.provider.Script(reply)
	a.run(alice, askSQL(1))
	<-appending
	a.completes("ERASE USER 'alice'")
	a.run(root, "CREATE USER 'alice' WITH PASSWORD 'another password'")
	a.run(alice, "INSERT INTO shop.asks VALUES (1, '', 'mine', NULL)")
	resume()
	close(release)
	a.answers(alice, 1, "mine|") // an owner's runs are in order, so the first has ended
}

func TestGenerate_ownFlowNeedsExecute(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(alice, answerFlow(withNote+" ON ERROR CONTINUE"))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "|error 0 0 0 PERMISSION_DENIED")

	a.run(root, "GRANT EXECUTE ON MODEL chat TO user")
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "why?|stop 10 5 0")

	// Alice's flow must not get the rights of bob, whose call writes to her rows.
	a.run(root, `CREATE PROCEDURE shop.poke() DO (INSERT INTO @user('alice').asks (id, question) VALUES (3, 'x'));
		GRANT EXECUTE ON PROCEDURE shop.poke TO user`)
	a.run(user("bob"), "CALL shop.poke()")
	a.answers(alice, 3, "|error 0 0 0 PERMISSION_DENIED")

	a.run(root, "REVOKE EXECUTE ON PROCEDURE shop.note FROM user")
	a.run(alice, askSQL(4))
	a.answers(alice, 4, "|error 0 0 0 PERMISSION_DENIED")
	if n := len(a.provider.Requests()); n != 1 {
		t.Errorf("%d requests, want 1", n)
	}
}

func TestGenerate_definition(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, 0, nil)
	for clauses, code := range map[string]fault.Code{
		"MESSAGES (DELETE FROM asks)" + intoAnswer:                 fault.InvalidSQL,
		"MESSAGES (SELECT NEW.nothing)" + intoAnswer:               fault.ColumnNotFound,
		theQuestion + " INTO asks.answer WHERE id = STEP.later.id": fault.InvalidSQL,
		theQuestion + " INTO asks.answer WHERE ON ERROR CONTINUE":  fault.InvalidSQL,
		theQuestion + intoAnswer + " ON ERROR STOP":                fault.InvalidSQL,
		theQuestion + " TOOLS ()" + intoAnswer:                     fault.InvalidSQL,
		theQuestion + " TOOLS (note, other.note)" + intoAnswer:     fault.InvalidParameter,
		theQuestion + " TOOLS (note) ROUNDS 21" + intoAnswer:       fault.InvalidSQL,
		theQuestion: fault.InvalidSQL,
	} {
		a.refuses(root, answerFlow(clauses), code)
	}
	a.refuses(root, "CREATE FLOW shop.f ON RUN DO (GENERATE USING chat MESSAGES (SELECT 1) TOOLS (note) "+
		"INTO asks.answer WHERE id = 1)", fault.InvalidSQL)

	a.run(root, "CREATE PROCEDURE shop.closed() DO (SELECT 1)")
	for _, c := range [][2]string{
		{answerFlow("MESSAGES (SELECT question FROM asks)" + intoAnswer), "needs the columns role and content"},
		{answerFlow(theQuestion + " INTO asks.id WHERE id = 1"), "GENERATE needs a TEXT column"},
		{answerFlow(theQuestion + " INTO gone.answer WHERE id = 1"), "shop.gone"},
		{answerFlow(theQuestion + " TOOLS (gone)" + intoAnswer), "procedure shop.gone does not exist"},
		{answerFlow(theQuestion + " TOOLS (closed)" + intoAnswer), "nobody has EXECUTE on shop.closed"},
		{strings.Replace(answerFlow(withNote), "chat", "gone", 1), "model gone does not exist"},
		{answerFlow(withNote), ""},
		{"DROP PROCEDURE shop.note", "flow shop.answer (step a) is now invalid"},
		{"ALTER TABLE shop.asks RENAME COLUMN answer TO reply", "flow shop.answer (step a)"},
	} {
		got := strings.Join(a.run(root, c[0]).Warnings, "\n")
		if !strings.Contains(got, c[1]) || c[1] == "" && got != "" {
			t.Errorf("%s warns %q, want %q", c[0], got, c[1])
		}
	}
	if got := a.text(root, "SELECT * FROM system.flows"); !strings.Contains(got, withNote) {
		t.Errorf("system.flows has %s", got)
	}
}

func TestGenerate_manual(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	schema := sqlBlocks(t, "background/generate.md", "example")[0]
	a.run(root, "DROP MODEL chat")
	a.run(root, strings.NewReplacer("https://api.openai.com/v1", a.provider.URL(modelapi.OpenAI),
		"sk-...", modeltest.Secret).Replace(schema))
	a.provider.Script(modeltest.Reply{ToolCalls: []modelapi.ToolCall{{Name: "add_todo", Arguments: `{"task":"milk"}`}}},
		says("Added."), says("Bye."))
	a.run(alice, "INSERT INTO app.messages (content) VALUES ('Buy milk.')")
	a.eventually(alice, "SELECT content, title FROM app.messages, app.todos WHERE state = 'stop'", "Added.|milk")
	a.run(alice, "INSERT INTO app.messages (content) VALUES ('Thanks.')")
	a.eventually(alice, "SELECT content FROM app.messages WHERE state = 'stop' ORDER BY id", "Added. Bye.")
	if got := a.lastMessages(); got != "system:Be brief.\nuser:Buy milk.\nassistant:Added.\nuser:Thanks." {
		t.Errorf("the model got %q", got)
	}
}

func TestDropModel_warnsOfItsUsers(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, 0, nil)
	for _, name := range []string{"mini", "unused"} {
		a.run(root, "CREATE MODEL "+name+" WITH (api = 'ollama', url = '"+a.provider.URL(modelapi.Ollama)+"', name = 'n', dimensions = 4)")
	}
	a.run(root, "CREATE PROCEDURE shop.find(words TEXT) DO (SELECT 'EMBED(''unused'', 1)'; STEP v SELECT embed('Mini', words))")
	a.run(root, answerFlow("MESSAGES (SELECT 'user' AS role, VECTOR_TO_STRING(EMBED('mini', NEW.question)) AS content)"+intoAnswer))
	const flow = "flow shop.answer (step a) is now invalid: model %s does not exist; replace or drop the flow"
	for _, c := range [][2]string{
		{"unused", ""},
		{"mini", fmt.Sprintf(flow, "mini") +
			"\nprocedure shop.find (step v) is now invalid: model mini does not exist; replace or drop the procedure"},
		{"Chat", fmt.Sprintf(flow, "chat")},
		{"IF EXISTS chat", ""},
	} {
		if got := strings.Join(a.run(root, "DROP MODEL "+c[0]).Warnings, "\n"); got != c[1] {
			t.Errorf("DROP MODEL %s warns %q, want %q", c[0], got, c[1])
		}
	}
}

func TestGenerate_tokens(t *testing.T) {
	t.Parallel()
	const usage = "SELECT SUM(calls), SUM(input_tokens), SUM(output_tokens) FROM system.model_usage"
	a, alice, bob := openAssistant(t, 0, nil), user("alice"), user("bob")
	a.run(root, answerFlow(withNote))
	a.provider.Script(modeltest.Reply{ToolCalls: notes("x")}, says("done"))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "done|stop 20 10 1")
	a.eventually(alice, usage, "2|20|10")

	// A broken answer and its stopped retry are estimated.
	a.run(root, answerFlow(theQuestion+intoAnswer+" ON ERROR CONTINUE"))
	reply, _ := stalled(t, says(strings.Repeat("word", 100), "more"))
	a.provider.Script(modeltest.Reply{Text: []string{"half", ""}, Cut: true}, reply)
	a.run(bob, askSQL(1))
	a.eventually(bob, "SELECT LENGTH(answer) FROM shop.asks", "400")
	a.run(bob, "DELETE FROM shop.asks")
	a.eventually(bob, usage, "2|10|101")

	a.run(root, "ALTER MODEL chat SET (daily_tokens = 100)")
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "|error 0 0 0 RATE_LIMIT_EXCEEDED")
}

func TestGenerate_inputOverTheWholeCap(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, "ALTER MODEL chat SET (daily_tokens = 1000)")
	a.run(root, answerFlow("MESSAGES (SELECT 'user' AS role, REPEAT('word', IF(NEW.id = 1, 1000, 900)) AS content)"+
		intoAnswer+" ON ERROR CONTINUE"))
	a.provider.Script(says("fits"))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "|error 0 0 0 INVALID_PARAMETER")
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "fits|stop 10 5 0")
	if n := len(a.provider.Requests()); n != 1 {
		t.Errorf("the provider got %d requests, want 1", n)
	}
}

func TestGenerate_errorReasons(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, "ALTER TABLE shop.asks ADD COLUMN parts JSON")
	a.run(root, strings.Replace(answerFlow(theQuestion+" INTO asks.answer PARTS parts WHERE id = NEW.id ON ERROR CONTINUE"),
		"error_code", "error_code, STEP.a.error_reason", 1))
	id := 0
	for want, failure := range map[string]modeltest.Failure{
		"INVALID_PARAMETER model_context_full":   {Status: 429, Message: "Request too large"},
		"INVALID_PARAMETER model_content_filter": {Status: 400, Code: "content_filter"},
		"PRECONDITION_FAILED model_balance":      {Status: 200, Body: ": wait\n\n" + `data: {"error":{"code":402}}` + "\n\n"},
		"INVALID_PARAMETER":                      {Status: 400},
	} {
		id++
		a.provider.Fail(failure)
		a.run(alice, askSQL(id))
		a.answers(alice, id, "|error 0 0 0 "+want)
	}
}

func TestGenerate_stopsWhileWaitingForRetry(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(theQuestion+intoAnswer+" AND question <> 'stop'"))
	for id, restart := range []bool{false, true} {
		a.provider.Fail(modeltest.Failure{Status: 429, Header: http.Header{"Retry-After": {"3600"}}})
		a.run(alice, askSQL(id))
		const retrying = "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'retrying'"
		if a.eventually(root, retrying, "1"); restart {
			a.restart()
			a.eventually(root, retrying, "1")
		}
		a.run(alice, "UPDATE shop.asks SET question = 'stop'")
		a.answers(alice, id, "|cancelled 0 0 0")
	}
}
