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

// aboutAnswer returns a flow that sends the model an expression over the column that it writes.
func aboutAnswer(expression string) string {
	return answerFlow("MESSAGES (SELECT 'user' AS role, CONCAT('Fix: ', " + expression +
		") AS content FROM asks WHERE id = NEW.id)" + intoAnswer + " ON ERROR CONTINUE")
}

func draftSQL(id int) string {
	return fmt.Sprintf("INSERT INTO shop.asks VALUES (%d, 'why?', 'my draft', NULL)", id)
}

func (a *assistant) wantPrompts(n int, want string) {
	a.t.Helper()
	requests := a.provider.Requests()
	for i, r := range requests {
		if got := r.Messages[0].Text; got != want || len(requests) != n {
			a.t.Errorf("request %d of %d has %q, want %d with %q", i, len(requests), got, n, want)
		}
	}
}

var brokenReply = modeltest.Reply{Text: []string{"wrong ", "start"}, Cut: true}

func TestGenerate_rewrite(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, aboutAnswer("answer"))
	for i, c := range []struct {
		replies []modeltest.Reply
		want    string
	}{
		{[]modeltest.Reply{brokenReply, says("My ", "draft.")}, "My draft.|stop 10 5 0"},
		{[]modeltest.Reply{brokenReply, brokenReply, brokenReply}, "my draft|error 8 3 0 MODEL_UNAVAILABLE"},
		{[]modeltest.Reply{{Text: []string{"My"}, Finish: modelapi.FinishLength}}, "my draft|length 10 5 0"},
	} {
		a.provider.Script(c.replies...)
		a.run(alice, draftSQL(i))
		a.answers(alice, i, c.want)
	}
	reply, resume := stalled(t, says("too ", "late"))
	a.provider.Script(reply)
	a.run(alice, draftSQL(3))
	a.await("the request", func() bool { return len(a.provider.Requests()) == 7 })
	a.run(alice, "UPDATE shop.asks SET answer = UPPER(answer) WHERE id = 3")
	resume()
	a.answers(alice, 3, "MY DRAFT|cancelled 10 5 0")
	a.wantPrompts(7, "Fix: my draft")
}

// An answer that is cut off replaces a placeholder, but not a text that the model was sent.
func TestGenerate_recognizesARewrite(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ original, expression, left string }{
		{"my draft", "TO_BASE64(answer)", "my draft"},
		{"my draft", "LEFT(NEW.answer, 4)", "my draft"},
		{"milk\neggs", "JSON_QUOTE('Milk\neggs')", "milk\neggs"},
		{"...", "'hmm... why'", "My"},
		{"Thinking...", "'I was thinking of Rome', DATE_FORMAT(NOW(6), '%f')", "My"},
	} {
		t.Run(c.expression, func(t *testing.T) {
			t.Parallel()
			a, alice := openAssistant(t, 0, nil), user("alice")
			a.run(root, aboutAnswer(c.expression))
			a.provider.Script(modeltest.Reply{Text: []string{"My"}, Finish: modelapi.FinishLength}, says("My ", "draft."))
			for i, want := range []string{c.left + "|length 10 5 0", "My draft.|stop 10 5 0"} {
				a.run(alice, strings.Replace(draftSQL(i), "my draft", c.original, 1))
				a.answers(alice, i, want)
			}
		})
	}
}

func TestGenerate_rewritesOnce(t *testing.T) {
	t.Parallel()
	var lost atomic.Bool
	a, alice := openAssistant(t, 0, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if strings.Contains(req.SQL, "SET `answer`") && !lost.Swap(true) {
				return fault.New(fault.NoQuorum, "the response was lost")
			}
			return err
		}
	}), user("alice")
	a.run(root, aboutAnswer("answer"))
	a.run(alice, draftSQL(1))
	a.answers(alice, 1, "Fix: my draft|stop 10 5 0")
	a.wantPrompts(1, "Fix: my draft")
}

func TestGenerate_originalOutlivesARestartAndAFailure(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ insert, expression, meanwhile, prompt, left string }{
		"rewritten": {draftSQL(1), "answer", "my draft", "Fix: my draft", "my draft"},
		"replaced":  {draftSQL(1), "id", "one", "Fix: 1", "my draft"},
		"disguised": {draftSQL(1), "REVERSE(answer)", "my draft", "Fix: tfard ym", "my draft"},
		"NULL":      {askSQL(1), "answer, '.'", "one", "Fix: .", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, alice := openAssistant(t, 0, nil), user("alice")
			a.run(root, aboutAnswer(c.expression))
			started := make(chan struct{})
			reply, _ := stalled(t, says("one", "two"))
			a.provider.Respond(func(modeltest.Request) modeltest.Reply {
				close(started)
				return reply
			})
			a.run(alice, c.insert)
			<-started
			a.eventually(alice, "SELECT answer FROM shop.asks", c.meanwhile)
			a.provider.Fail(modeltest.Failure{Status: http.StatusUnauthorized})
			a.restart()
			a.answers(alice, 1, c.left+"|error 0 0 0 PRECONDITION_FAILED")
			a.wantPrompts(2, c.prompt)
		})
	}
}

func TestStream_warnsOfReadingItsTarget(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	got := a.run(root, strings.ReplaceAll(streamFlow, "API", a.url)).Warnings
	if !strings.Contains(fmt.Sprint(got), "empties column state") {
		t.Errorf("the warnings are %q", got)
	}
}
