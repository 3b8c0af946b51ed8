package chat

// These tests are in the package so that they can convert parts without a table.

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

const (
	arguments = `{"z":1.50,"a":"<é>"}`
	quoted    = `"{\"z\":1.50,\"a\":\"<é>\"}"`
	result    = `[{"z":1.50,"a":"\u00e9"}]`
)

func anthropicBlock(index int, block string) string {
	return fmt.Sprintf(`{"type":"content_block_start","index":%d,"content_block":%s}`, index, block)
}

func responsesItem(item string) string {
	return `{"type":"response.output_item.done","item":` + item + `}`
}

// messages has streams with all that a service wants back, and the form in which it must get that.
var messages = []struct {
	api    modelapi.API
	events []string
	want   string
}{
	{modelapi.OpenAI, []string{`{"choices":[{"delta":{"content":"<think>hm</think>a","reasoning_content":"r","reasoning_details":` +
		`[{"type":"reasoning.encrypted","data":"d","index":0}],"tool_calls":[{"id":"call_` + strings.Repeat("x", 40) + `","function":` +
		`{"name":"f","arguments":` + quoted + `},"extra_content":{"google":{"thought_signature":"s"}}}]},"finish_reason":"tool_calls"}]}`},
		`{"content":"<think>hm</think>a","reasoning_content":"r","reasoning_details":[{"data":"d","index":0,"type":"reasoning.encrypted"}],` +
			`"role":"assistant","tool_calls":[{"extra_content":{"google":{"thought_signature":"s"}},"function":{"arguments":` + quoted +
			`,"name":"f"},"id":"call_xxxx`},
	{modelapi.OpenAIResponses, []string{
		responsesItem(`{"type":"reasoning","id":"rs_1","encrypted_content":"e","summary":[{"text":"h"},{"text":"m"}]}`),
		responsesItem(`{"type":"message","id":"msg_1","phase":"commentary","content":[{"text":"a"}]}`),
		responsesItem(`{"type":"reasoning","id":"rs_2","encrypted_content":"e2","summary":[]}`),
		responsesItem(`{"type":"function_call","id":"fc_1","call_id":"1","name":"f","arguments":` + quoted + `}`),
		`{"type":"response.completed"}`},
		`{"encrypted_content":"e","id":"rs_1","summary":[{"text":"h","type":"summary_text"},{"text":"m","type":"summary_text"}],` +
			`"type":"reasoning"},` +
			`{"content":[{"annotations":[],"text":"a","type":"output_text"}],"id":"msg_1","phase":"commentary","role":"assistant",` +
			`"status":"completed","type":"message"},{"encrypted_content":"e2","id":"rs_2","summary":[],"type":"reasoning"},` +
			`{"arguments":` + quoted + `,"call_id":"1","id":"fc_1","name":"f","type":"function_call"}`},
	{modelapi.Anthropic, []string{
		anthropicBlock(0, `{"type":"text","text":"a"}`), anthropicBlock(1, `{"type":"thinking","thinking":"hm","signature":"s"}`),
		anthropicBlock(2, `{"type":"tool_use","id":"1","name":"f","input":`+arguments+`}`),
		anthropicBlock(3, `{"type":"redacted_thinking","data":"d"}`), anthropicBlock(4, `{"type":"text","text":"b"}`),
		`{"type":"message_delta","delta":{"stop_reason":"tool_use"}}`, `{"type":"message_stop"}`},
		`[{"text":"a","type":"text"},{"signature":"s","thinking":"hm","type":"thinking"},{"id":"1","input":` + arguments +
			`,"name":"f","type":"tool_use"},{"data":"d","type":"redacted_thinking"},{"text":"b","type":"text"}]`},
	{modelapi.Gemini, []string{`{"candidates":[{"content":{"parts":[{"text":"hm","thought":true},{"text":"a"},{"text":"é"},` +
		`{"text":"b","thoughtSignature":"s1"},{"text":"c"},{"functionCall":{"name":"f","args":` + arguments + `},"thoughtSignature":"s2"},` +
		`{"text":"","thoughtSignature":"s3"}]},"finishReason":"STOP"}]}`},
		`[{"text":"hm","thought":true},{"text":"aé"},{"text":"b","thoughtSignature":"s1"},{"text":"c"},{"functionCall":{"args":` + arguments +
			`,"name":"f"},"thoughtSignature":"s2"},{"text":"","thoughtSignature":"s3"}]`},
	{modelapi.Ollama, []string{`{"message":{"content":"a","thinking":"hm","tool_calls":[{"function":{"name":"f","arguments":` + arguments +
		`}}]},"done":true}`},
		`{"content":"a","role":"assistant","thinking":"hm","tool_calls":[{"function":{"arguments":` + arguments + `,"name":"f"}}]}`},
}

// throughColumn returns a turn as a later one reads it from its row, after an edit of the parts.
func throughColumn(t *testing.T, turn []modelapi.Message, edit *strings.Replacer) []modelapi.Message {
	t.Helper()
	text, err := json.Marshal(PartsOf(turn, nil))
	if err != nil {
		t.Fatal(err)
	}
	row := modelapi.Message{Role: modelapi.RoleAssistant, Text: TextOfTurn(turn)}
	return messagesOfParts(row, ParseParts(edit.Replace(string(text))))
}

func TestParts_giveTheSameRequest(t *testing.T) {
	for _, test := range messages {
		bodies := make(chan string, 1)
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			bodies <- string(body)
			fmt.Fprint(w, "data: "+strings.Join(test.events, "\n\ndata: ")+"\n\n")
		}))
		t.Cleanup(service.Close)
		ask := func(turn []modelapi.Message) (modelapi.Message, string) {
			prompt := modelapi.Prompt{Messages: slices.Concat([]modelapi.Message{{Role: modelapi.RoleUser, Text: "?"}}, turn)}
			answer, err := modelapi.Model{API: test.api, URL: service.URL, Name: "m"}.Generate(t.Context(), service.Client(), prompt,
				func(modelapi.Delta) error { return nil })
			if err != nil {
				t.Fatal(test.api, err)
			}
			return answer.Message, <-bodies
		}
		m, _ := ask(nil)
		for _, m := range []modelapi.Message{m, m.WithText("")} { // the latter as with a schema
			turn := []modelapi.Message{m, {Role: modelapi.RoleTool, CallID: m.ToolCalls[0].ID, Text: result}}
			_, first := ask(turn)
			_, later := ask(throughColumn(t, turn, strings.NewReplacer()))
			if !strings.Contains(first, test.want) || later != first {
				t.Errorf("%s got\n%s, and later\n%s, want\n%s", test.api, first, later, test.want)
			}
		}
	}
}

func TestParts_anEditedValueReplacesItsExactText(t *testing.T) {
	turn := []modelapi.Message{
		{Role: modelapi.RoleAssistant, ToolCalls: []modelapi.ToolCall{{ID: "1", Name: "f", Arguments: `{"z":1,"a":2}`}}},
		{Role: modelapi.RoleTool, CallID: "1", Text: `{"z":1,"a":2}`}}
	got := throughColumn(t, turn, strings.NewReplacer(`"a":2`, `"a":3`))
	if want := `{"a":3,"z":1}`; got[0].ToolCalls[0].Arguments != want || got[1].Text != want {
		t.Errorf("got %+v", got)
	}
}

// A window that moves with each turn would never be found in a provider's cache.
func TestConversation_omitsTurnsInSteps(t *testing.T) {
	omitted, shortened := make(map[int]bool), make(map[int]bool)
	for turns := 600; turns < 640; turns++ {
		s := Selection{WithParts: true}
		for i := range 2*turns + 1 {
			role := []modelapi.Role{modelapi.RoleUser, modelapi.RoleAssistant}[i%2]
			if err := s.keep(selectedRow{role: role, messages: []modelapi.Message{{Role: role, Text: "x"}}}); err != nil {
				t.Fatal(err)
			}
		}
		var c Conversation
		c.AddSelection(&s)
		if omitted[c.OmittedTurns] = true; len(c.History) < maxMessages*7/8 {
			t.Errorf("only %d messages are left of %d turns", len(c.History), turns)
		}
		c.Shorten()
		shortened[c.OmittedTurns] = true
	}
	if len(omitted) > 3 || len(shortened) > 4 {
		t.Errorf("the first turns were %v, and in a full context %v", omitted, shortened)
	}
}
