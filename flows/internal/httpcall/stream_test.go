package httpcall_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

const (
	openAIText    = "$.choices[0].delta.content"
	helloEvent    = `data: {"choices":[{"delta":{"content":"hé"},"finish_reason":null}]}` + "\n\n"
	finishEvent   = `data: {"choices":[{"delta":{},"finish_reason":"stop"}]}` + "\n\n"
	startedEvents = "event: message_start\ndata: {\"type\":\"message_start\"}\n\ndata: {\"delta\":{\"text\":\"a\"}}\n\n"
)

const (
	geminiText = "$.candidates[0].content.parts[0].text"
	ollamaLine = `{"model":"m","message":{"content":"a"},"done":false}` + "\n"
)

var (
	responsesStream = asEvents(`{"type":"response.created"}`, `{"type":"response.reasoning_summary_text.delta","delta":"Hm."}`,
		`{"type":"response.reasoning_summary_text.done","text":"Hm."}`, `{"type":"response.output_text.delta","delta":"Hello"}`,
		`{"type":"response.function_call_arguments.delta","delta":"{}"}`, `{"type":"response.completed"}`)
	anthropicToolStream = asEvents(`{"type":"message_start"}`,
		`{"type":"content_block_delta","delta":{"type":"input_json_delta","partial_json":"{}"}}`,
		`{"type":"message_delta","delta":{"stop_reason":"tool_use"}}`, `{"type":"message_stop"}`)
)

func asEvents(data ...string) string { return "data: " + strings.Join(data, "\n\ndata: ") + "\n\n" }

func geminiParts(parts, reason string) string {
	return `{"candidates":[{"content":{"parts":[` + parts + `]},"finishReason":"` + reason + `"}]}`
}

var textStreams = []struct{ name, path, input, text, err string }{
	{"ends with DONE", openAIText, helloEvent + helloEvent + "data: [DONE]\n\n" + helloEvent, "héhé", ""},
	{"DONE without an empty line", openAIText, helloEvent + "data: [DONE]", "hé", ""},
	{"ends after a reason", openAIText, helloEvent + finishEvent, "hé", ""},
	{"cut between events", openAIText, helloEvent, "hé", modelapi.ErrCut.Error()},
	{"cut inside an event", "$.t", "data: {\"t\":\"a\"}\n\ndata: {\"t\":\"b", "a", modelapi.ErrCut.Error()},
	{"empty", openAIText, "", "", modelapi.ErrCut.Error()},
	{"an error member", openAIText, helloEvent + "data: {\"error\":{\"message\":\"busy\"}}\n\ndata: [DONE]\n\n", "hé", "busy"},
	{"an error event", openAIText, helloEvent + "event: error\ndata: busy\n\n", "hé", "busy"},
	{"an error field", openAIText, "error: busy\n\n", "", "busy"},
	{"named events", "$.delta.text", startedEvents + "event: message_stop\ndata: {}\n\n", "a", ""},
	{"named events that are cut", "$.delta.text", startedEvents, "a", modelapi.ErrCut.Error()},
	{"all line ends", "$.t", "\uFEFF: ping\r\rdata:{\"t\":\r\ndata: \"a\\n\"}\r\n\r\nid: 1\ndata: {\"t\":1,\"error\":null}\n\n", "a\n1", ""},
	{"plain text", "$", "data: a\ndata: b\n\ndata\n\ndata:  c\n\ndata: \"d\"\n\n", "a\nb cd", ""},
	{"DONE with a space", openAIText, helloEvent + "data: [DONE] \n\n", "hé", ""},
	{"the reason error", openAIText, helloEvent + strings.Replace(finishEvent, "stop", "error", 1), "hé", "reported an error"},
	{"a malformed event", openAIText, helloEvent + "data: {\"choi\n\n" + helloEvent + finishEvent, "hé", "not valid JSON"},
	{"a ping as data", openAIText, helloEvent + "data: ping\n\n" + finishEvent, "hé", ""},
	{"a split surrogate pair", "$.t", `data: {"t":"a\ud83d"}` + "\n\n" + `data: {"t":"\ude00b"}` + "\n\n", "a😀b", ""},
	{"another path", "$.text", helloEvent + finishEvent, "", modelapi.ErrNoText.Error()},
	{"all of Gemini's parts", geminiText, asEvents(geminiParts(`{"text":"hm","thought":true},{"text":"a"},{"text":"\ud83d"}`, ""),
		geminiParts(`{"functionCall":{"name":"f"}},{"text":"\ude00"}`, "STOP")), "a😀", ""},
	{"Gemini's path in another spelling", `$."candidates"[0].content.parts[ 0 ].text`,
		asEvents(geminiParts(`{"text":"a"},{"text":"b"}`, "STOP")), "ab", ""},
	{"Mistral's list of parts", openAIText, asEvents(`{"choices":[{"delta":{"content":[{"type":"thinking","thinking":[]},`+
		`{"type":"text","text":"a"}]}}]}`) + helloEvent + finishEvent, "ahé", ""},
	{"Gemini's second part", "$.candidates[0].content.parts[1].text", asEvents(geminiParts(`{"text":"a"},{"text":"b"}`, "STOP")), "b", ""},
	{"Gemini calls a tool", geminiText, asEvents(geminiParts(`{"functionCall":{"name":"f"}}`, "STOP")), "", ""},
	{"Gemini only thinks", geminiText, asEvents(geminiParts(`{"text":"hm","thought":true}`, "MAX_TOKENS")), "", "reason MAX_TOKENS"},
	{"Gemini blocks the prompt", geminiText, asEvents(`{"promptFeedback":{"blockReason":"SAFETY"}}`), "", "reason SAFETY"},
	{"Gemini is cut", geminiText, asEvents(geminiParts(`{"text":"a"}`, "")), "a", modelapi.ErrCut.Error()},
	{"Gemini's error outside of an event", geminiText,
		asEvents(geminiParts(`{"text":"a"}`, "")) + "{\n \"error\": {\n  \"message\": \"busy\"\n }\n}\n", "a", "busy"},
	{"only the answer of the Responses API", "$.delta", responsesStream, "Hello", ""},
	{"the whole reasoning of the Responses API", "$.text", responsesStream, "Hm.", ""},
	{"a wrong path for the Responses API", "$.delta.text", responsesStream, "", modelapi.ErrNoText.Error()},
	{"another service's deltas", "$.delta", asEvents(`{"type":"response.chunk","delta":"a"}`, `{"type":"reasoning","delta":"b"}`), "ab", ""},
	{"Anthropic calls a tool", "$.delta.text", anthropicToolStream, "", ""},
	{"Anthropic's tool arguments", "$.delta.partial_json", anthropicToolStream, "{}", ""},
	{"Anthropic refuses", "$.delta.text", strings.Replace(anthropicToolStream, "tool_use", "refusal", 1), "", "reason refusal"},
	{"OpenAI calls a tool", openAIText,
		asEvents(`{"choices":[{"delta":{"tool_calls":[{"index":0,"function":{"name":"f"}}]}}]}`) + finishEvent, "", ""},
	{"OpenAI's reasoning", "$.choices[0].delta.reasoning_content",
		asEvents(`{"choices":[{"delta":{"reasoning_content":"hm"}}]}`) + helloEvent + finishEvent, "hm", ""},
	{"Ollama", "$.message.content", ollamaLine + "\n" + strings.Replace(ollamaLine, "false", "true", 1), "aa", ""},
	{"Ollama is cut", "$.message.content", ollamaLine, "a", modelapi.ErrCut.Error()},
	{"Ollama's error", "$.message.content", ollamaLine + `{"error":"busy"}`, "a", "busy"},
	{"one JSON document", openAIText, `{"choices":[]}`, "", modelapi.ErrNotAStream.Error()},
}

func readStreamText(t *testing.T, from io.Reader, pathText string) (text string, err error) {
	t.Helper()
	path, err := jsonpath.Parse(pathText)
	if err != nil {
		t.Fatal(err)
	}
	err = modelapi.ReadText(from, path, func(piece string) error {
		text += piece
		return nil
	})
	return text, err
}

func TestReadText(t *testing.T) {
	for _, c := range textStreams {
		text, err := readStreamText(t, strings.NewReader(c.input), c.path)
		if text != c.text || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: got %q, %v; want %q, %s", c.name, text, err, c.text, c.err)
		}
	}
	if _, err := readStreamText(t, strings.NewReader("data: "+strings.Repeat("x", 5<<20)), "$"); !strings.Contains(fmt.Sprint(err), "limit") {
		t.Errorf("a large event: %v", err)
	}
}

// FuzzReadText checks that the result does not depend on how the input is split.
func FuzzReadText(f *testing.F) {
	for _, c := range textStreams {
		f.Add(c.input)
	}
	f.Fuzz(func(t *testing.T, input string) {
		for _, path := range []string{"$", "$.t", "$.delta", "$.message.content", openAIText, geminiText} {
			whole, errWhole := readStreamText(t, strings.NewReader(input), path)
			split, errSplit := readStreamText(t, iotest.OneByteReader(strings.NewReader(input)), path)
			if whole != split || fmt.Sprint(errWhole) != fmt.Sprint(errSplit) || !utf8.ValidString(whole) {
				t.Errorf("%s: %q, %v at once, but %q, %v byte by byte", path, whole, errWhole, split, errSplit)
			}
		}
	})
}
