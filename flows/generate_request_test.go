package flows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

func TestGenerate_retriesAnInterruption(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(theQuestion+intoAnswer+" ON ERROR CONTINUE"))
	half := modeltest.Reply{Text: []string{"Take 2"}, Reason: "insufficient_system_resource"}
	a.provider.Script(half, says("Take 2 a week."), half, half, half)
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "Take 2 a week.|stop 10 5 0")
	a.run(alice, askSQL(2))
	a.answers(alice, 2, "Take 2|error 10 5 0 MODEL_UNAVAILABLE")
}

func TestGenerate_commentary(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.useAPI(modelapi.OpenAIResponses)
	for id, test := range []struct{ clauses, want string }{
		{theQuestion, "Let me see.\n\n{}"},
		{theQuestion + ` SCHEMA '{"type":"object"}'`, "{}"},
		{"MESSAGES (SELECT 'user' AS role, NEW.answer AS content)", "{}"}, // a rewrite
	} {
		a.run(root, answerFlow(test.clauses+intoAnswer))
		a.provider.Script(modeltest.Reply{Commentary: "Let me see.", Text: []string{"{}"}})
		a.run(alice, fmt.Sprintf("INSERT INTO shop.asks (id, question, answer) VALUES (%d, 'why?', 'A draft')", id))
		a.answers(alice, id, test.want+"|stop 10 5 0")
	}
}

func TestGenerate_cachedTokens(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, strings.Replace(answerFlow(withNote), "STEP.a.error_code", "STEP.a.cached_tokens", 1))
	usage := modelapi.Usage{InputTokens: 10, OutputTokens: 5, CachedTokens: 4}
	a.provider.Script(modeltest.Reply{ToolCalls: notes("a"), Usage: usage}, modeltest.Reply{Text: []string{"Done."}, Usage: usage})
	a.run(alice, askSQL(1))
	a.answers(alice, 1, "Done.|stop 20 10 1 8")
}

// thinking returns a reply that waits during its reasoning until resume is called.
func thinking(t *testing.T, r modeltest.Reply) (_ modeltest.Reply, resume func()) {
	wait, resume := stalled(t, r)
	r.Think = func() { wait.Before(1) }
	return r, resume
}

func TestGenerate_waitsForAThinkingModel(t *testing.T) {
	t.Parallel()
	a, alice, bob := openAssistant(t, 0, nil), user("alice"), user("bob")
	a.run(root, answerFlow(theQuestion+intoAnswer+" ON ERROR CONTINUE")+"; ALTER FLOW shop.answer SET (timeout = '2s', retries = 1)")
	for id, api := range []modelapi.API{modelapi.Anthropic, modelapi.OpenAIResponses, modelapi.OpenAIResponses} {
		a.useAPI(api)
		before := len(a.provider.Requests())
		slow, resume := thinking(t, modeltest.Reply{Reasoning: "Hmm.", Text: []string{"Because."}})
		if id == 2 { // it is silent after a commentary
			slow = modeltest.Reply{Commentary: "Because.", Think: slow.Think}
		}
		stuck, _ := stalled(t, says("Half", "!"))
		a.provider.Script(slow, stuck, says("Again."))
		a.run(alice, askSQL(id))
		a.await("the first request", func() bool { return len(a.provider.Requests()) > before })
		// This later request times out, so the first has been silent for longer.
		a.run(bob, askSQL(id))
		a.answers(bob, id, "Again.|stop 10 5 0")
		resume()
		a.answers(alice, id, "Because.|stop 10 5 0")
	}
}

func TestParts_withReasoning(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	const reasoning = "parts->>'$[1].state', parts->>'$[1].text', answer"
	c.define("STEP a" + strings.Replace(generateTurn, "PARTS parts", "PARTS parts WITH REASONING", 1))
	reply, finish := stalled(t, modeltest.Reply{Reasoning: "Hmm " + modeltest.Secret, Text: []string{"Be", "cause."}})
	reply, speak := thinking(t, reply)
	c.provider.Script(reply)
	c.ask(1, "one", "")
	c.has(1, reasoning, "streaming|Hmm ${secret}|")
	speak()
	c.has(1, reasoning, "done|Hmm ${secret}|Be")
	finish()
	c.has(1, "outcome, JSON_LENGTH(parts), "+reasoning, "stop 0 0|3|done|Hmm ${secret}|Because.")

	reply, _ = thinking(t, modeltest.Reply{Reasoning: "Unfinished."})
	c.provider.Script(reply)
	c.ask(2, "two", "")
	c.has(2, reasoning, "streaming|Unfinished.|")
	c.run(c.alice, "UPDATE shop.turns SET stopped = TRUE")
	c.has(2, "outcome, "+reasoning, "cancelled 0 0|done|Unfinished.|")
	c.ask(3, "three", "")
	if c.has(3, "outcome", "stop 0 0"); strings.Contains(c.lastBody(), "Unfinished") {
		t.Errorf("the model got %s", c.lastBody())
	}
}
