package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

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
