package modelapi

// These tests are in the package so that they can decode streams without a server.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

func events(data ...string) string { return "data: " + strings.Join(data, "\n\ndata: ") + "\n\n" }

func choice(delta, reason string) string {
	return `{"choices":[{"delta":{` + delta + `},"finish_reason":"` + reason + `"}]}`
}

func anthropicStream(reason string, blocks ...string) string {
	return events(`{"type":"message_start","message":{"usage":{"input_tokens":1,"cache_creation_input_tokens":2}}}`) + events(blocks...) +
		events(`{"type":"message_delta","delta":{"stop_reason":"`+reason+`"},"usage":{"output_tokens":4}}`, `{"type":"message_stop"}`)
}

const toolBlock = `{"type":"content_block_start","index":0,"content_block":{"type":"tool_use","id":"1","name":"f","input":{"a":1}}}`

const callOfF = `"tool_calls":[{"id":"1","function":{"name":"f"}}]`

// recordings has what the mock doesn't send. The words of want must occur in the summary, in order.
var recordings = []struct {
	api         API
	input, want string
}{
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":909,"total_tokens":939,"completion_tokens_details":{"reasoning_tokens":900}}}`), "{30 909}"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":9,"total_tokens":939,"completion_tokens_details":{"reasoning_tokens":900}}}`), "{30 909}"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":9,"total_tokens":939}}`), "{30 909}"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":9,"completion_tokens_details":{"reasoning_tokens":900}}}`), "{30 909}"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":9,"total_tokens":39,"cache_read_input_tokens":20}}`), "{30 9}"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"completion_tokens":9,"total_tokens":59,"cache_read_input_tokens":20}}`), "{50 9} cached=20"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"prompt_tokens_details":{"cached_tokens":8}}}`), "{30 0} cached=8"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30,"prompt_tokens_details":null,"prompt_cache_hit_tokens":99}}`),
		"cached=30"},
	{OpenAIResponses, events(`{"type":"response.completed","response":{"usage":{"input_tokens":9,` +
		`"input_tokens_details":{"cached_tokens":8}}}}`),
		"{9 0} cached=8"},
	{Anthropic, anthropicStream("end_turn", `{"type":"message_delta","usage":{"cache_read_input_tokens":5}}`), "{8 4} cached=5"},
	{Gemini, events(`{"candidates":[{"finishReason":"STOP"}],"usageMetadata":{"promptTokenCount":7,"cachedContentTokenCount":4}}`),
		"{7 0} cached=4"},
	{OpenAI, events(choice("", "stop"), `{"usage":{"prompt_tokens":30.0,"completion_tokens":9.0}}`), "{30 9}"},
	{OpenAI, events(choice("", "stop"), `{"x_groq":{"usage":{"prompt_tokens":30,"completion_tokens":9}}}`), "{30 9}"},
	{OpenAIResponses, events(`{"type":"response.completed","response":{"usage":{"input_tokens":30,"output_tokens":9,"total_tokens":939}}}`), "{30 909}"},
	{OpenAI, events(choice(`"refusal":"No."`, ""), "ping", choice("", "stop"), "[DONE]"), `refusal "No."`},
	{OpenAI, events(choice(`"content":"\ud83d"`, ""), choice(`"content":"\ude00"`, "eos")), `other "😀"`},
	{OpenAI, events(choice(`"content":"a"`, ""), "[DONE]"), "retry: the stream ended"},
	{OpenAI, events(choice(`"content":"a"`, ""), `{"choi`, choice("", "stop")), "retry: an event is not valid"},
	{OpenAI, events(choice(`"content":[1]`, "stop")), "final: an event has a text that"},
	{OpenAI, events(choice("", "tool_calls")), "retry: the model wrote an invalid"},
	{OpenAI, events(choice(`"tool_calls":[{"id":"","function":{"name":"f","arguments":"{}"},"extra_content":{"s":1}},`+
		`{"id":"","function":{"name":"g","arguments":"{\"a"}}]`, "stop")), `tool_calls "" f({}) g({"a) {0 0} "extra_content":{"s":1}`},
	{OpenAI, events(choice(`"tool_calls":[{"index":0,"id":"1","function":{"name":"f","arguments":"{"}}]`, ""),
		choice(`"tool_calls":[{"index":0,"id":"1","function":{"name":"f","arguments":"}"}}]`, ""),
		choice(`"tool_calls":[{"index":0,"id":"2","function":{"name":"g"}}]`, "tool_calls")), `f({}) g({})`},
	{OpenAI, events(choice(`"tool_calls":[{"index":0,"id":"1","function":{"name":"f","arguments":"{"}}]`, ""),
		choice(`"tool_calls":[{"index":1,"function":{"arguments":"}"}}]`, "tool_calls")), `f({})`},
	{OpenAI, events(choice(`"tool_calls":[{"index":0,"function":{"name":"f","arguments":"{\"a\":"}}]`, ""),
		choice(`"tool_calls":[{"index":0,"function":{"name":"f","arguments":"{}}"}}]`, ""),
		choice(`"tool_calls":[{"index":0,"function":{"name":"f","arguments":"{}"}}]`, "tool_calls")), `f({"a":{}}) f({})`},
	{OpenAI, events(choice(`"content":[{"type":"thinking","thinking":[{"type":"text","text":"hm"}]},{"type":"text","text":"a"}]`, ""),
		choice(`"content":"b"`, "stop")), `stop "ab"`},
	{OpenAI, events(choice(`"reasoning_details":[{"type":"reasoning.text","text":"h","index":0,"signature":""}]`, ""),
		choice(`"reasoning_details":[{"type":"reasoning.text","text":"m","index":0}]`, ""),
		choice(`"reasoning_details":[{"type":"reasoning.text","signature":"s","index":0},{"type":"reasoning.text","text":"2"}]`, ""),
		choice(`"reasoning_details":[{"type":"reasoning.encrypted","data":"x"},{"type":"reasoning.encrypted","data":"y"}],`+callOfF, "stop")),
		`"reasoning_details":[{"index":0,"signature":"s","text":"hm","type":"reasoning.text"},{"text":"2","type":"reasoning.text"},` +
			`{"data":"x","type":"reasoning.encrypted"},{"data":"y","type":"reasoning.encrypted"}]`},
	{OpenAI, events(choice(`"content":"<think>hm</think>a",`+callOfF, "stop")), `tool_calls "a" f({}) "content": think hm /think a"`},
	{Ollama, `{"model":"m","message":{"content":"<think>hm</think> a"},"done":true}`, `stop "a"`},
	{Ollama, `{"model":"m","message":{"content":"<"},"done":true}`, `stop "<"`},
	{OpenAI, `{"error":{"code":"insufficient_quota","message":"pay"}}`, "final: the service reported an error: pay"},
	{OpenAIResponses, events(`{"type":"response.refusal.delta","delta":"No."}`, `{"type":"response.completed"}`), `refusal "No."`},
	{OpenAIResponses, events(`{"type":"response.incomplete","response":{"incomplete_details":{"reason":"content_filter"},` +
		`"output":[{"type":"message","content":[{"text":"a"}]}]}}`), `content_filter "a"`},
	{OpenAIResponses, events(`{"type":"response.completed","response":{"output":[{"type":"reasoning","id":"rs"},` +
		`{"type":"function_call","id":"fc","call_id":"1","name":"f","arguments":"{}"}]}}`),
		`"type":"message"},{"arguments":"{}","call_id":"1","name":"f","type":"function_call"},`},
	{OpenAI, events(choice(`"content":"Take 2"`, "insufficient_system_resource")), "retry: the service interrupted"},
	{OpenAIResponses, events(`{"type":"response.completed","response":{"status":"cancelled"}}`), "retry: the service interrupted"},
	{OpenAIResponses, events(`{"type":"response.completed","response":{"status":"incomplete"}}`), `other ""`},
	{OpenAIResponses, events(`{"type":"response.incomplete","response":{"incomplete_details":{"reason":"reasoning_deadline_exceeded"}}}`),
		"final: the service interrupted"},
	// All items end together, as in llama.cpp.
	{OpenAIResponses, events(`{"type":"response.output_item.added","item":{"type":"message"}}`,
		`{"type":"response.output_text.delta","delta":"a"}`,
		`{"type":"response.output_item.added","item":{"type":"message"}}`, `{"type":"response.output_text.delta","delta":"b"}`,
		`{"type":"response.completed","response":{"output":[{"type":"message","phase":"commentary","content":[{"text":"a"}]},`+
			`{"type":"message","content":[{"text":"b"}]},{"type":"new","a":1},{"type":"function_call","call_id":"1","name":"f"}]}}`),
		`"a\n\nb" {"content":"a","phase":"commentary", {"content":"b","role" {"type":"new","a":1} "function_call"`},
	{OpenAIResponses, events(`{"type":"error","code":"invalid_prompt","message":"no"}`), "final: the service reported an error: no"},
	{Anthropic, anthropicStream("tool_use", toolBlock, `{"type":"new","delta":1}`,
		`{"type":"content_block_start","index":1,"content_block":{"type":"redacted_thinking","data":"x"}}`),
		`f({"a":1}) {3 4} {"data":"x","type":"redacted_thinking"}`},
	{Anthropic, anthropicStream("schema_enforcement_failed", toolBlock), "retry: the model wrote an invalid"},
	{Anthropic, anthropicStream("refusal", toolBlock), `refusal "" {3 4}`},
	{Anthropic, anthropicStream("end_turn", `{"type":"content_block_delta","index":3}`), "final: an event continues"},
	{Anthropic, events(`{"type":"error","error":{"type":"overloaded_error","message":"busy"}}`), "retry: the service reported an error: busy"},
	{Gemini, events(`{"promptFeedback":{"blockReason":"OTHER"},"usageMetadata":{"promptTokenCount":7}}`), `content_filter "" {7 0}`},
	{Gemini, events(`{"candidates":[{"finishReason":"MALFORMED_FUNCTION_CALL"}]}`), "retry: the model wrote an invalid"},
	{Gemini, events(`{"candidates":[{"content":{"parts":[{"functionCall":{"id":"1","name":"f"}},{"text":"","thoughtSignature":"s"}]},` +
		`"finishReason":"STOP"}]}`), `f({}) {"text":"","thoughtSignature":"s"}`},
	{Ollama, `{"model":"m","message":{"content":"a"},"done":false}` + "\n" + `{"model":"m","mess`, "retry: the stream ended"},
	{Ollama, `{"model":"m","message":{"content":"a"},"done":true,"eval_count":2}`, `stop "a" {0 2}`},
}

func summarize(t *testing.T, api API, from io.Reader) (summary string, a Answer) {
	t.Helper()
	streamed := ""
	a, err := Model{API: api}.readAnswer(t.Context(), from, func(d Delta) error {
		streamed += d.Text
		return nil
	})
	if e, ok := errors.AsType[*Error](err); ok {
		return map[bool]string{true: "retry: ", false: "final: "}[e.Retryable] + e.Message, a
	}
	if err != nil || streamed != a.Text || !utf8.ValidString(a.Text) || (a.Finish == FinishToolCalls) != (len(a.ToolCalls) > 0) {
		t.Errorf("%s: %v, with the deltas %q for %+v", api, err, streamed, a)
	}
	summary = fmt.Sprintf("%s %q", a.Finish, a.Text)
	for _, c := range a.ToolCalls {
		summary += fmt.Sprintf(" %s(%s)", c.Name, c.Arguments)
	}
	return fmt.Sprintf("%s {%d %d} cached=%d", summary, a.Usage.InputTokens, a.Usage.OutputTokens, a.Usage.CachedTokens), a
}

// nextRequest returns the body of the request with the results of a message's calls.
func nextRequest(t *testing.T, m Model, message Message) string {
	t.Helper()
	p := Prompt{Messages: []Message{{Role: RoleUser, Text: "?"}, message}}
	for _, call := range message.ToolCalls {
		p.Messages = append(p.Messages, Message{Role: RoleTool, CallID: call.ID})
	}
	c, err := m.newConversation(p)
	if err != nil {
		t.Fatal(err)
	}
	_, request := protocols[m.API].request(m, c)
	body, err := marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestModel_marksQuestionsAtOpenAI(t *testing.T) {
	const url = "https://api.openai.com/v1"
	for m, want := range map[Model]bool{
		{URL: url, Name: "gpt-6-luna"}: true, {URL: url, Name: "gpt-5.6-sol"}: true, {URL: url, Name: "gpt-5.5"}: false,
		{URL: url, Name: "gpt-6-luna", Options: `{"prompt_cache_options":null}`}: false,
		{URL: "https://example.com/v1", Name: "gpt-6-luna"}:                      false,
	} {
		m.API = OpenAIResponses // the request is only built
		if body := nextRequest(t, m, Message{Role: RoleUser}); strings.Contains(body, "prompt_cache_breakpoint") != want {
			t.Errorf("%+v gets %s", m, body)
		}
	}
}

// Releases up to 0.5 have stored such messages in runs that wait for a tool.
func TestModel_sendsAStoredState(t *testing.T) {
	for _, api := range APIs() {
		var m Message
		stored := `{"role":"assistant","text":"rebuilt","tool_calls":[{"id":"a b","name":"f","arguments":"{}"}],` +
			`"state":{"api":"` + string(api) + `","model":"m","items":[{"stored":1}]}}`
		if err := json.Unmarshal([]byte(stored), &m); err != nil {
			t.Fatal(err)
		}
		own, other := nextRequest(t, Model{API: api, Name: "m"}, m), nextRequest(t, Model{API: api}, m)
		if !strings.Contains(own, `{"stored":1}`) || strings.Contains(own, "rebuilt") || strings.Contains(own, ownIDPrefix) ||
			strings.Contains(other, "stored") || !strings.Contains(other, "rebuilt") {
			t.Errorf("%s: its model got %s, and another %s", api, own, other)
		}
	}
}

func TestDecoder(t *testing.T) {
	for _, c := range recordings {
		got, a := summarize(t, c.api, strings.NewReader(c.input))
		if a.ToolCalls != nil {
			got += " " + nextRequest(t, Model{API: c.api}, a.Message)
		}
		rest := got
		for word := range strings.FieldsSeq(c.want) {
			var ok bool
			if _, rest, ok = strings.Cut(rest, word); !ok {
				t.Errorf("%s: got %s, want %s, for %s", c.api, got, c.want, c.input)
				break
			}
		}
	}
	long := events(choice(`"reasoning":"`+strings.Repeat("x", 1<<20)+`"`, ""))
	if got, _ := summarize(t, OpenAI, strings.NewReader(strings.Repeat(long, 9))); !strings.HasPrefix(got, "final: the answer is larger") {
		t.Errorf("endless reasoning: %s", got)
	}
}

func TestDecoder_thinkBlock(t *testing.T) {
	for _, c := range []struct{ content, reason, want string }{
		{"\n<think>a < b</think>\n\nYes. </think>", "stop", "Yes. </think>"},
		{"<think></think>", "stop", ""},
		{"<think>cut short", "length", ""},
		{"<think> is the tag.", "stop", "<think> is the tag."},
		{"Use <think>a</think>.", "stop", "Use <think>a</think>."},
		{" <thing>", "stop", " <thing>"},
		{"<thi", "length", "<thi"},
	} {
		for size := 1; size <= len(c.content); size++ {
			input := ""
			for piece := range slices.Chunk([]byte(c.content), size) {
				input += events(choice(fmt.Sprintf(`"content":%q`, piece), ""))
			}
			if _, a := summarize(t, OpenAI, strings.NewReader(input+events(choice("", c.reason)))); a.Text != c.want {
				t.Errorf("%q in pieces of %d: got %q, want %q", c.content, size, a.Text, c.want)
			}
		}
	}
}

func TestDecoder_keepAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		go func() {
			for _, reason := range []string{"", "stop"} {
				for range 15 {
					<-time.After(59 * time.Second)
					fmt.Fprint(w, ": waiting\n\n")
				}
				fmt.Fprint(w, events(choice("", reason)))
			}
			w.Close()
		}()
		counts := make(map[bool]int)
		_, err := Model{API: OpenAI}.readAnswer(t.Context(), r, func(d Delta) error {
			counts[d.KeepAlive]++
			return nil
		})
		if err != nil || counts[true] != 20 || counts[false] != 2 {
			t.Errorf("got %v and %v, want 10 comments before each of 2 events", counts, err)
		}
	})
}

// FuzzDecoder checks that the result is consistent, and does not depend on how the input is split.
func FuzzDecoder(f *testing.F) {
	for _, c := range recordings {
		f.Add(c.input)
	}
	f.Fuzz(func(t *testing.T, input string) {
		for _, api := range APIs() {
			whole, a := summarize(t, api, strings.NewReader(input))
			if a.ToolCalls != nil {
				nextRequest(t, Model{API: api}, a.Message)
			}
			if split, _ := summarize(t, api, iotest.OneByteReader(strings.NewReader(input))); whole != split {
				t.Errorf("%s: %s at once, but %s byte by byte", api, whole, split)
			}
		}
	})
}
