package flows_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// randomChat is a conversation with two models, which checks that its history only grows.
type randomChat struct {
	turnChat
	random   *rand.Rand
	checked  int                          // requests
	previous map[string][]json.RawMessage // the messages of each model's latest request
}

func TestParts_historyIsAppendOnly(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for _, api := range modelapi.APIs() {
		t.Run(string(api), func(t *testing.T) {
			t.Parallel()
			c := randomChat{turnChat: openTurnChat(t, nil), random: rand.New(rand.NewPCG(seed, 0)), previous: map[string][]json.RawMessage{}}
			c.useAPI(api)
			c.run(root, fmt.Sprintf(`CREATE MODEL spare WITH (api = '%s', url = '%s', name = 'spare', secret = '%s');
				CREATE PROCEDURE shop.look(z DOUBLE, a TEXT) DO (SELECT a AS z, z AS a, 1.50 AS price);
				GRANT EXECUTE ON PROCEDURE shop.look TO user`, api, c.provider.URL(api), modeltest.Secret))
			step := strings.Replace(generateTurn, "(note)", "(note WITH APPROVAL, look)", 1)
			c.define("STEP main" + step + "STEP a WHEN STEP.main.finish_reason = 'error'" + strings.Replace(step, "chat", "spare", 1))
			for id := 1; id <= 12; id++ {
				c.takeTurn(id)
				c.checkRequests()
				if c.random.IntN(6) == 0 {
					c.edit(id)
				}
			}
		})
	}
}

func (c *randomChat) reply() (r modeltest.Reply) {
	pick := func(texts ...string) string { return texts[c.random.IntN(len(texts))] }
	return modeltest.Reply{Reasoning: pick("", "Hmm <é>.\n"), Commentary: pick("", "One moment."),
		Text: []string{pick("Well", " \"A\" & ", "😀\n\n"), pick("so.", "done.\n")}}
}

func (c *randomChat) takeTurn(id int) {
	var decisions []func(string) string
	for range c.random.IntN(3) {
		r := c.reply()
		if c.random.IntN(2) == 0 {
			r.Text = nil
		}
		for range 1 + c.random.IntN(2) {
			call := modelapi.ToolCall{Name: "look", Arguments: []string{`{"z":1.50,"a":"<é>"}`, `{"z": 1e2, "a": "\u00e9"}`,
				`{"a":"\u2028\b","z":-0}`, `{"a":"","z":12345678901234567890123}`, `{"a":"x","z":1.0}`, `{"q":1}`}[c.random.IntN(6)]}
			switch c.random.IntN(4) {
			case 0:
				call.ID = "again" // as some providers number them
			case 1:
				call, decisions = notes("a")[0], append(decisions, []func(string) string{approveSQL, denySQL}[c.random.IntN(2)])
			}
			r.ToolCalls = append(r.ToolCalls, call)
		}
		c.provider.Script(r)
	}
	last, stop := c.reply(), false
	switch c.random.IntN(4) {
	case 0:
		last, _ = stalled(c.t.(*testing.T), says("Stopped", "!"))
		stop = true
	case 1:
		cut := modeltest.Reply{Text: []string{"Broken"}, Cut: true}
		c.provider.Script(cut, cut)
	}
	c.provider.Script(last)
	c.ask(id, fmt.Sprint("question ", id), "")
	approval := ""
	for _, decide := range decisions {
		previous := approval
		c.await("an approval", func() bool {
			approval = c.text(c.alice, strings.ReplaceAll(pendingApprovalSQL(id), "asks", "turns"))
			return approval != "" && approval != previous
		})
		c.run(c.alice, decide(approval))
	}
	if stop {
		c.has(id, "answer LIKE '%Stopped'", "true")
		c.run(c.alice, fmt.Sprint("UPDATE shop.turns SET stopped = TRUE WHERE id = ", id))
	}
	c.has(id, "outcome IS NOT NULL AND outcome NOT LIKE 'error%'", "true")
}

// edit changes a question. Only the messages before it must stay.
func (c *randomChat) edit(turns int) {
	id := 1 + c.random.IntN(turns)
	c.run(c.alice, fmt.Sprint("UPDATE shop.turns SET question = CONCAT(question, '!') WHERE id = ", id))
	for model, messages := range c.previous {
		at := slices.IndexFunc(messages, func(m json.RawMessage) bool {
			return strings.Contains(string(m), fmt.Sprint("question ", id))
		})
		if at >= 0 {
			c.previous[model] = messages[:at]
		}
	}
}

func (c *randomChat) checkRequests() {
	c.t.Helper()
	requests := c.provider.Requests()
	for _, r := range requests[c.checked:] {
		var body struct{ Messages, Input, Contents []json.RawMessage }
		if err := json.Unmarshal([]byte(r.Body), &body); err != nil {
			c.t.Fatal(err)
		}
		messages := slices.Concat(body.Messages, body.Input, body.Contents)
		for i, before := range c.previous[r.Model] {
			if i >= len(messages) || string(messages[i]) != string(before) {
				c.t.Fatalf("message %d was\n%s, and the next request is\n%s", i, before, r.Body)
			}
		}
		c.previous[r.Model] = messages
	}
	c.checked = len(requests)
}
