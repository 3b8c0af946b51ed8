package flows_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/live"
)

const generateTurn = ` GENERATE USING chat MESSAGES (
	SELECT 0 AS id, 'system' AS role, 'Be brief.' AS content, NULL AS parts, NULL AS file
	UNION ALL SELECT id, 'user', question, asked, file FROM turns
	UNION ALL SELECT id, 'assistant', answer, parts, NULL FROM turns ORDER BY id, role DESC)
	TOOLS (note) INTO turns.answer PARTS parts WHERE id = NEW.id AND NOT stopped ON ERROR CONTINUE;`

// turnChat is an assistant with which alice has a conversation. Rows that are stopped get no answer.
type turnChat struct {
	*assistant
	alice engine.Identity
}

func openTurnChat(t *testing.T, wrap func(*engine.Host)) turnChat {
	c := turnChat{openAssistant(t, 0, wrap), user("alice")}
	c.run(root, `CREATE TABLE shop.turns (id INT PRIMARY KEY, question TEXT, asked JSON, file TEXT,
		answer TEXT NOT NULL DEFAULT '', parts JSON, stopped BOOLEAN NOT NULL DEFAULT FALSE, outcome TEXT, label TEXT)`)
	c.define("STEP a" + generateTurn)
	return c
}

func (c turnChat) define(steps string) {
	c.run(root, `CREATE OR REPLACE FLOW shop.answer ON INSERT OF shop.turns WHEN NOT NEW.stopped DO (`+steps+`
		UPDATE turns SET label = STEP.a.label, outcome = CONCAT_WS(' ', STEP.a.finish_reason, STEP.a.omitted_turns,
			STEP.a.omitted_files, STEP.a.error_code, STEP.a.error_reason) WHERE id = NEW.id) WITH (backoff = '1ms', retries = 1)`)
}

func (c turnChat) ask(id int, question, file string) {
	c.run(c.alice, fmt.Sprintf("INSERT INTO shop.turns (id, question, file) VALUES (%d, '%s', '%s')", id, question, file))
}

func (c turnChat) has(id int, columns, want string) {
	c.t.Helper()
	c.eventually(c.alice, fmt.Sprint("SELECT ", columns, " FROM shop.turns WHERE id = ", id), want)
}

// shows waits for the parts of a turn, given as their texts, states and errors.
func (c turnChat) shows(id int, want string) {
	c.t.Helper()
	var got string
	defer func() {
		if got != want {
			c.t.Log("the parts are:", got)
		}
	}()
	c.await("the parts "+want, func() bool {
		var parts []struct{ Type, Text, State, ErrorText string }
		text := c.text(c.alice, fmt.Sprint("SELECT COALESCE(parts, '[]') FROM shop.turns WHERE id = ", id))
		if err := json.Unmarshal([]byte(text), &parts); err != nil {
			c.t.Fatal(err)
		}
		got = ""
		for _, p := range parts {
			switch p.Type {
			case "step-start":
				got += "/"
			case "tool-note":
				got += fmt.Sprintf("<%s>%.21s", p.State, p.ErrorText)
			case "text":
				got += p.Text
			}
		}
		return got == want
	})
}

func (c turnChat) sent(want ...string) {
	c.t.Helper()
	if got := c.lastMessages(); got != "system:Be brief.\n"+strings.Join(want, "\n") {
		c.t.Errorf("the model got:\n%.2000s\nwant %q", got, want)
	}
}

func (c turnChat) lastBody() string {
	requests := c.provider.Requests()
	return requests[len(requests)-1].Body
}

const resultOfA = `tool:[{"body":"a","who":"alice"}]`

func TestParts_goBackWithEachAPI(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	for _, api := range modelapi.APIs() {
		c.useAPI(api)
		c.provider.Script(modeltest.Reply{Reasoning: "Hmm.", Text: []string{"Wait."}, ToolCalls: notes("a")},
			says("Done ", modeltest.Secret))
		c.ask(1, "one", "")
		c.has(1, "outcome, parts->>'$[1].type'", "stop 0 0|reasoning")
		c.shows(1, "/Wait.<output-available>/Done ${secret}")
		c.ask(2, "two", "")
		c.has(2, "outcome", "stop 0 0")
		body := c.lastBody()
		if strings.Count(body, "Wait.") != 1 || !strings.Contains(body, "alice") ||
			api == modelapi.Anthropic && !strings.Contains(body, `"signature"`) {
			t.Errorf("%s got %s", api, body)
		}
		c.run(c.alice, "DELETE FROM shop.turns")
	}
}

func TestParts_liveRestartAndStop(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	sub, err := c.Subscribe(t.Context(), c.alice, engine.Subscription{SQL: "SELECT id, answer, parts FROM shop.turns"})
	if err != nil {
		t.Fatal(err)
	}
	changesOf(t, sub)
	lost, _ := stalled(t, says("Lost", "!"))
	half, _ := stalled(t, says("Half", "!"))
	c.provider.Script(modeltest.Reply{Text: []string{"Wait."}, ToolCalls: notes("a", "bad")}, lost, half)
	question := strings.Repeat("?", 1024) // a smaller row is sent whole
	c.ask(1, question, "")
	c.await("the text as a delta", func() bool {
		changes := changesOf(t, sub)
		last := len(changes) - 1
		return last >= 0 && changes[last].Append != nil && changes[last].Append.Text == "\n\nLost"
	})
	sub.Close(live.Unsubscribed)
	c.shows(1, "/Wait.<output-available><output-error>not that")
	c.restart()
	c.has(1, "answer", "Wait.\n\nHalf")
	c.run(c.alice, "UPDATE shop.turns SET stopped = TRUE")
	c.has(1, "outcome", "cancelled 0 0")
	c.shows(1, "/Wait.<output-available><output-error>not that/Half")
	c.ask(2, "two", "")
	c.has(2, "outcome", "stop 0 0")
	c.sent("user:"+question, "assistant:Wait.", resultOfA, "tool:Error: not that", "assistant:Half", "user:two")
	c.eventually(c.alice, "SELECT body FROM shop.notes", "a")
}

func TestParts_endDuringACall(t *testing.T) {
	t.Parallel()
	const skipped, unknown = "<output-error>not called: the turn ", "/<output-error>the turn ended during"
	proceed := make(chan error)
	c := openTurnChat(t, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if err := run(ctx, id, req, sink); err != nil || !strings.HasPrefix(req.SQL, "CALL") {
				return err
			}
			select {
			case err := <-proceed:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	begin := func(id int) {
		c.provider.Script(modeltest.Reply{ToolCalls: notes("a", "b")})
		c.ask(id, "go", "")
		c.shows(id, "/<input-available><input-available>")
		c.eventually(c.alice, "SELECT COUNT(*) FROM shop.notes", fmt.Sprint(id))
	}
	begin(1)
	c.run(root, "CANCEL FLOW RUN '"+c.runWhere("TRUE")+"'")
	c.shows(1, unknown+skipped)

	begin(2)
	c.run(c.alice, "UPDATE shop.turns SET stopped = TRUE")
	proceed <- nil
	c.shows(2, "/<output-available>"+skipped)

	begin(3)
	c.run(c.alice, "UPDATE shop.turns SET stopped = TRUE, parts = '[]'")
	proceed <- nil
	c.has(3, "outcome, parts", "cancelled 0 0|[]")

	begin(4)
	for range 2 {
		proceed <- fault.New(fault.Internal, "the answer was lost")
	}
	c.shows(4, unknown+skipped)
}

func TestParts_fallback(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	c.define("STEP main" + generateTurn + "UPDATE turns SET parts = '[]'; WAIT '1h';" +
		"STEP a WHEN STEP.main.finish_reason = 'error'" + generateTurn +
		"INSERT INTO notes (body) VALUES (IF(STEP.a.label = STEP.main.label, 'same', 'other'));")
	cut := modeltest.Reply{Text: []string{"Broken"}, Cut: true}
	c.provider.Script(modeltest.Reply{Text: []string{"Wait."}, ToolCalls: notes("a")}, cut, cut,
		modeltest.Reply{ToolCalls: notes("b")}, says("Done."))
	c.ask(1, "one", "")
	c.await("the wait to be stored", func() bool { return strings.Contains(c.storedRuns(), "state:waiting") })
	c.useAPI(modelapi.Anthropic)
	c.pass(2 * time.Hour)
	c.restart()
	c.has(1, "outcome, answer", "stop 0 0|Wait.\n\nDone.")
	c.shows(1, "/Wait.<output-available>/<output-available>/Done.")
	c.eventually(c.alice, "SELECT body FROM shop.notes ORDER BY id", "a b same")
	if got := c.lastMessages(); !strings.Contains(got, resultOfA) || strings.Contains(got, "Broken") {
		t.Errorf("the fallback got %s", got)
	}
}

func TestParts_writtenByUsers(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	url, _ := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("an address was fetched") })
	const call = `{"type":"tool-note","toolCallId":"c","input":{"fact":"x"},"state":`
	for i, parts := range []string{`null`, `"text"`, `{"type":"text"}`, `[1,null,[],{"type":7},{"type":"text"}]`,
		`[{"type":"text","text":"mine","role":"system"},{"type":"file","mediaType":"image/png","url":"` + url + `"}]`,
		`[` + call + `"input-available"},` + call + `"approval-requested"},` + call + `"input-streaming"}]`,
		`[` + call + `"approval-responded","approval":{"id":"x","approved":true}},` + call + `"output-denied"}]`,
		`[{"type":"tool-no such!","input":3,"state":"output-available"},{"type":"dynamic-tool"},{"type":"tool-"}]`,
		`[{"type":"reasoning","text":"","providerMetadata":{"anthropic":{"signature":"x"},"role":"RAW"}},` + call + `""}]`,
	} {
		c.run(c.alice, fmt.Sprintf("INSERT INTO shop.turns (id, asked, parts, stopped) VALUES (%d, '%s', '%[2]s', TRUE)", i+1, parts))
	}
	for i, api := range modelapi.APIs() {
		c.useAPI(api)
		c.ask(100+i, "next", "")
		c.has(100+i, "outcome", "stop 0 0")
		if got, body := c.lastMessages(), c.lastBody(); !strings.HasPrefix(got, "system:Be brief.\nuser:mine\n") ||
			strings.Count(got, "\ntool:") != 6 || strings.Contains(body, url) || strings.Contains(body, "RAW") {
			t.Errorf("%s got %s", api, body)
		}
	}
	c.eventually(c.alice, "SELECT COUNT(*) FROM shop.notes", "0")
}

func TestParts_fullContext(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	c.provider.SetContext(1500)
	for id := 1; id <= 8; id++ {
		c.run(c.alice, fmt.Sprintf(`INSERT INTO shop.turns (id, question, answer, parts, stopped) VALUES (%d, 'q%[1]d',
			REPEAT('x', 1000), '[{"type":"tool-note","state":"output-available","output":"ok"}]', TRUE)`, id))
	}
	c.provider.Script(modeltest.Reply{ToolCalls: notes("a")}, says("Done."))
	c.ask(9, "now", "")
	c.has(9, "outcome", "stop 7 0")
	c.shows(9, "/<output-available>/Done.")
	c.sent("user:q8", "assistant:", "tool:ok", "assistant:"+strings.Repeat("x", 1000), "user:now", "assistant:", resultOfA)
	if n := len(c.provider.Requests()); n > 5 {
		t.Errorf("it took %d requests", n)
	}
	c.ask(10, strings.Repeat("y", 2000), "")
	c.has(10, "outcome", "error 9 0 INVALID_PARAMETER model_context_full")
	c.ask(11, "short", "")
	c.has(11, "outcome", "stop 10 0")
	c.run(c.alice, "INSERT INTO shop.turns (id, question) VALUES (12, REPEAT('z', 1048576))")
	c.has(12, "outcome", "error 12 0 PAYLOAD_TOO_LARGE")
	c.ask(13, "short", "")
	c.has(13, "outcome", "stop 12 0")
	c.sent("user:short")
}

func TestParts_busyProviderUsesUpRetries(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	busy := modeltest.Failure{Status: http.StatusTooManyRequests}
	c.provider.Fail(busy, busy)
	c.ask(1, "one", "")
	c.has(1, "outcome", "error 0 0 MODEL_UNAVAILABLE")
}

func TestParts_areOptIn(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(`MESSAGES (SELECT 1 AS n, 'user' AS role, REPEAT('x', 100) AS content, NULL AS parts, NULL AS file
		UNION ALL SELECT 2, 'assistant', 'a', '[{"type":"text","text":"b"}]', NULL
		UNION ALL SELECT 3, 'user', 'c', NULL, 'missing' ORDER BY n)`+intoAnswer+" ON ERROR CONTINUE"))
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "c|stop 10 5 0")
	if got := a.lastMessages(); !strings.HasSuffix(got, "assistant:a\nuser:c") {
		t.Errorf("the model got %s", got)
	}
	a.provider.SetContext(50)
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "|error 0 0 0 INVALID_PARAMETER")
	a.run(root, answerFlow(theQuestion+" INTO asks.answer PARTS question WHERE id = NEW.id ON ERROR CONTINUE"))
	a.run(alice, askSQL(3))
	a.answers(alice, 3, "|error 0 0 0 INVALID_PARAMETER")
}

func (c turnChat) upload(who engine.Identity, path, mediaType, data string) string {
	sent := files.Sent{Ref: files.Ref{Namespace: "shop", Path: path}, Type: mediaType}
	if _, err := c.Files().Put(c.t.Context(), who, sent, -1, strings.NewReader(data)); err != nil {
		c.t.Fatal(err)
	}
	return c.text(who, "SELECT id FROM shop.user_files WHERE path = '"+path+"'")
}

func TestParts_leaveOutOldFilesInSteps(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	small := c.upload(c.alice, "a.json", "application/json", `{"a": 1}`)
	for id := 1; id <= 29; id++ {
		c.ask(id, "and this?", small)
		c.has(id, "outcome", fmt.Sprint("stop 0 ", (max(0, id-20)+7)/8*8))
	}
	c.run(c.alice, "DELETE FROM shop.turns")
	large := c.upload(c.alice, "a.png", "image/png", modeltest.PNG+strings.Repeat(" ", modelapi.MaxFileBytes*2/5))
	for i, omitted := range []int{0, 0, 2, 2} {
		c.ask(30+i, "and this?", large)
		c.has(30+i, "outcome", fmt.Sprint("stop 0 ", omitted))
	}
}

func TestParts_emptyQuestionRepeatsNothing(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	c.ask(1, "one", "")
	c.has(1, "outcome", "stop 0 0")
	for i, question := range []string{"", "  "} {
		c.ask(2+i, question, "")
		c.has(2+i, "outcome", "error 0 0 INVALID_PARAMETER")
	}
	c.ask(4, "four", "")
	if c.has(4, "outcome", "stop 0 0"); len(c.provider.Requests()) != 2 {
		t.Errorf("the model got %d requests, want 2", len(c.provider.Requests()))
	}
}

func TestParts_answered(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	c.useAPI(modelapi.OpenAIResponses)
	c.define("STEP a" + generateTurn + "UPDATE turns SET asked = JSON_ARRAY(STEP.a.answered) WHERE id = NEW.id;")
	c.provider.Script(modeltest.Reply{Commentary: "Let me see.", Text: []string{"Yes."}}, modeltest.Reply{Commentary: "Let me see."},
		modeltest.Reply{Text: []string{"Wait."}, ToolCalls: notes("a")}, modeltest.Reply{Reasoning: "Hmm."})
	for id, want := range []string{"[true]", "[false]", "[false]"} {
		c.ask(id+1, "why?", "")
		c.has(id+1, "outcome, asked", "stop 0 0|"+want)
	}
}

func TestParts_files(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	upload := c.upload
	const encoded = "iVBORw0KGg"
	image := upload(c.alice, "a.png", "image/png", modeltest.PNG)
	reply, resume := stalled(t, says("A ", "cat."))
	c.provider.Script(modeltest.Reply{ToolCalls: notes("a")}, reply)
	c.ask(1, "", image)
	c.has(1, "answer", "A ")
	if stored := c.storedRuns(); !strings.Contains(c.lastBody(), encoded) || strings.Contains(stored, encoded) {
		t.Errorf("the model got %s, and the run has %s", c.lastBody(), stored)
	}
	resume()
	c.has(1, "outcome", "stop 0 0")
	url, _ := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("an address was fetched") })
	for i, test := range []struct{ file, outcome string }{
		{upload(user("bob"), "b.png", "image/png", modeltest.PNG), "error 0 0 FILE_NOT_FOUND"},
		{url, "error 0 0 FILE_NOT_FOUND"},
		{upload(c.alice, "a.zip", "application/zip", "PK"), "error 0 0 INVALID_PARAMETER model_file"},
		{upload(c.alice, "a.pdf", "application/pdf", modeltest.PDF+strings.Repeat(" ", modelapi.MaxFileBytes)),
			"error 0 0 PAYLOAD_TOO_LARGE model_file"},
		{"", "stop 0 4"},
		{upload(c.alice, "damaged.png", "image/png", "no image"), "error 0 0 INVALID_PARAMETER model_file"},
		{upload(c.alice, "image.pdf", "application/pdf", modeltest.PNG), "error 0 0 INVALID_PARAMETER model_file"},
		{image, "stop 0 6"},
	} {
		c.ask(i+2, "and this?", test.file)
		c.has(i+2, "outcome", test.outcome)
	}
	c.run(c.alice, "DELETE FROM shop.turns WHERE id > 1")
	c.ask(10, "Latin-1", upload(c.alice, "a.csv", "text/csv", "caf\xe9"))
	c.has(10, "outcome", "error 0 0 INVALID_PARAMETER model_file")
	broken := modeltest.Failure{Status: http.StatusInternalServerError}
	c.provider.Fail(broken)
	c.ask(11, "a retry keeps the image", "")
	c.has(11, "outcome", "stop 0 1")
	for i, failures := range [][]modeltest.Failure{{broken, broken}, {{Status: http.StatusBadRequest}}} {
		c.provider.Fail(failures...)
		c.ask(12+i, "the image is left out", "")
		c.has(12+i, "outcome", "stop 0 2")
	}
	c.run(c.alice, "DELETE FROM shop.turns WHERE id > 1")
	c.run(root, "REVOKE SELECT ON shop.user_files FROM user")
	c.ask(20, "again", image)
	c.has(20, "outcome", "error 0 0 PERMISSION_DENIED")
	c.run(root, "GRANT SELECT ON shop.user_files TO user")
	c.run(c.alice, "DELETE FROM shop.user_files")
	c.ask(21, "and now?", "")
	c.has(21, "outcome", "stop 0 2")
}

func TestGenerate_schema(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	url, _ := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("a reference was fetched") })
	flow := func(schema string) string {
		return answerFlow(theQuestion + " TOOLS (note) SCHEMA '" + schema + "'" + intoAnswer + " ON ERROR CONTINUE")
	}
	for _, schema := range []string{`{"type":"thing"}`, `{"required":1}`, `{"pattern":"("}`, `{"$ref":"` + url + `"}`,
		`{"$schema":"` + url + `"}`, `{"$ref":"#"}`, `{"$REF":"#"}`, `{"$dynamicRef":"#"}`, `{"$ref":"#/$defs/none"}`,
		`{"$defs":{"a":{"$ref":"#/$defs/a"}}}`, `{"Definitions":{"a":{"$ref":"#/definitions/a"}}}`, `{"allOf":[null]}`,
	} {
		a.refuses(root, flow(schema), fault.InvalidParameter)
	}
	a.run(root, flow(`{"type":"object","properties":{"n":{"$ref":"#/$defs/n"}},"$defs":{"n":{"type":"integer"}}}`))
	for id, test := range []struct {
		replies []modeltest.Reply
		want    string
	}{
		{[]modeltest.Reply{{Text: []string{"Wait."}, ToolCalls: notes("a")}, says(`{"n":1}`)}, `{"n":1}|stop 20 10 1`},
		{[]modeltest.Reply{says("Two."), says("```json\n{\"n\":2}\n```")}, `{"n":2}|stop 20 10 0`},
		{[]modeltest.Reply{says(`{"n":"x","n":1}`), says(`{"n":4}`)}, `{"n":4}|stop 20 10 0`},
		{[]modeltest.Reply{says("x"), says(`{"n":"3"}`)}, `{"n":"3"}|error 20 10 0 PRECONDITION_FAILED`},
		{[]modeltest.Reply{{Text: []string{"{"}, Finish: modelapi.FinishLength}}, `{|error 10 5 0 PRECONDITION_FAILED`},
	} {
		a.provider.Script(test.replies...)
		a.run(alice, askSQL(id))
		a.answers(alice, id, test.want)
	}
	if r := a.provider.Requests()[3]; len(r.Schema) == 0 || len(r.Tools) > 0 {
		t.Errorf("the second chance was %s", r.Body)
	}
}
