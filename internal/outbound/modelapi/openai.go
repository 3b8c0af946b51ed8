package modelapi

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
)

// OpenAI's newer models refuse max_tokens, and many services that copy its API know nothing else.
var (
	openAIHost  = regexp.MustCompile(`^https://[^/]*\.(openai|azure)\.com(/|$)`)
	openAIModel = regexp.MustCompile(`^(o\d|gpt-\d)`)
)

var breakpointModel = regexp.MustCompile(`^gpt-(5\.[6-9]|5\.\d\d|[6-9]|\d\d)\b`)

// marksQuestions reports whether each question gets a breakpoint for OpenAI's prompt cache.
//
// Newer models match their cache only at breakpoints, and set one by themselves. That one is never
// found again if the app adds something to the current question only, such as memories.
func (m Model) marksQuestions(options object) bool {
	if option, ok := options["prompt_cache_options"]; ok {
		return option != nil
	}
	return strings.HasPrefix(m.URL, "https://api.openai.com/") && breakpointModel.MatchString(m.Name)
}

func (m Model) isOpenAI() bool {
	return openAIHost.MatchString(m.URL) || openAIModel.MatchString(m.Name)
}

func openAIRequest(m Model, c *conversation) (string, object) {
	var messages []any
	if c.system != "" {
		messages = append(messages, object{"role": "system", "content": c.system})
	}
	for i, t := range c.turns {
		if t.Role == RoleUser && i > 0 && c.turns[i-1].results != nil &&
			mistralModel.MatchString(m.Name) { // which refuses a question directly after a result
			messages = append(messages, object{"role": "assistant", "content": "(No answer.)"})
		}
		switch {
		case t.hasState:
			messages = append(messages, t.blocks[0].Raw)
		case t.Role == RoleAssistant:
			messages = append(messages, m.openAIAnswer(t, c.needsReasoning))
		default:
			messages = append(messages,
				object{"role": t.Role, "content": c.openAIQuestion(t, m.openAIFile, textPart)})
		}
		for _, r := range t.results {
			messages = append(messages, object{"role": "tool", "tool_call_id": r.CallID,
				"content": r.resultText()})
		}
	}
	body := object{"model": m.Name, "messages": messages, "stream": true,
		"stream_options": object{"include_usage": true}}
	if m.MaxTokens > 0 && m.isOpenAI() {
		body["max_completion_tokens"] = m.MaxTokens
	} else if m.MaxTokens > 0 {
		body["max_tokens"] = m.MaxTokens
	}
	addFunctionTools(body, c.tools)
	return "/chat/completions", body
}

// openAIQuestion returns the content of a user's turn in both of OpenAI's APIs.
func (c *conversation) openAIQuestion(t turn, file func(File) any, text func(string) any) any {
	if len(t.Files) == 0 && !c.marksQuestions {
		return t.Text
	}
	parts := t.content(file, text)
	if last, ok := parts[len(parts)-1].(object); ok && c.marksQuestions {
		last["prompt_cache_breakpoint"] = object{"mode": "explicit"}
	}
	return parts
}

func (m Model) openAIAnswer(t turn, needsReasoning bool) object {
	o := object{"role": t.Role, "content": nil}
	if content := t.flatContent(); content != "" {
		o["content"] = content
	}
	var calls []object
	for _, b := range t.blocks {
		if b.Kind == BlockCall {
			calls = append(calls, m.openAICall(b, calls == nil))
			o["tool_calls"] = calls
		}
		if b.Kind == BlockReasoning && b.Own.Form == "" {
			o["reasoning_content"] = b.Text
		}
		if b.Kind == BlockReasoning && b.OpenRouter.Details != nil {
			o["reasoning_details"] = b.OpenRouter.Details
		}
	}
	if text, _ := o["reasoning_content"].(string); text == "" && needsReasoning {
		o["reasoning_content"] = " "
	}
	return o
}

func (m Model) openAICall(b ownBlock, first bool) object {
	call := object{"id": b.Call.ID, "type": "function",
		"function": object{"name": b.Call.Name, "arguments": string(b.Call.argumentObject())}}
	signature := b.Google.Signature
	if first && strings.Contains(m.URL, ".googleapis.com/") {
		signature = cmp.Or(signature, foreignSignature)
	}
	if b.Raw != nil {
		call["extra_content"] = b.Raw
	} else if signature != "" {
		call["extra_content"] = object{"google": object{"thought_signature": signature}}
	}
	return call
}

// textPart returns a text in the format of OpenAI and Anthropic.
func textPart(text string) any { return object{"type": "text", "text": text} }

func (m Model) openAIFile(f File) any {
	switch {
	case f.MediaType != pdfType:
		return object{"type": "image_url", "image_url": object{"url": f.dataURL()}}
	case strings.Contains(m.URL, ".mistral.ai/"):
		return object{"type": "document_url", "document_url": f.dataURL()}
	}
	return object{"type": "file", "file": object{"filename": f.Name, "file_data": f.dataURL()}}
}

// addFunctionTools adds tools in the format of OpenAI and Ollama.
func addFunctionTools(body object, tools []Tool) {
	var list []object
	for _, t := range tools {
		list = append(list, object{"type": "function", "function": t.declare("parameters")})
	}
	if list != nil {
		body["tools"] = list
	}
}

func forbidOpenAICalls(body object) { body["tool_choice"] = "none" }

func (d *decoder) endOpenAI() { d.endFlatMessage(d.openAI.returnReasoning, d.storedDetails()) }

// takeExtraContent keeps the extra_content of a call, which is usually Gemini's signature.
func (b *partialBlock) takeExtraContent(extra json.RawMessage) {
	var content struct {
		Google struct {
			Signature string `json:"thought_signature"`
		} `json:"google"`
	}
	if json.Unmarshal(extra, &content) == nil && content.Google.Signature != "" {
		b.metadata.Google.Signature = content.Google.Signature
	} else if extra != nil {
		b.raw, b.returned = extra, true
	}
}

type openAIProgress struct {
	callAt          map[int]*partialCall // by the index in events
	returnReasoning bool                 // services that send reasoning_content need it back
	details         []*reasoningDetail
}

type openAICallDelta struct {
	Index    *int   `json:"index"`
	ID       string `json:"id"`
	Function struct {
		Name      string          `json:"name"`
		Arguments json.RawMessage `json:"arguments"`
	} `json:"function"`
	Extra json.RawMessage `json:"extra_content"`
}

func (d *decoder) decodeOpenAI(e event) {
	if e.notJSON {
		return
	}
	var chunk struct {
		Choices []struct {
			Index int `json:"index"`
			Delta struct {
				Content          json.RawMessage   `json:"content"`
				Refusal          json.RawMessage   `json:"refusal"`
				Reasoning        string            `json:"reasoning"`
				ReasoningContent *string           `json:"reasoning_content"`
				ReasoningDetails []json.RawMessage `json:"reasoning_details"`
				ToolCalls        []openAICallDelta `json:"tool_calls"`
			} `json:"delta"`
			FinishReason string `json:"finish_reason"`
		} `json:"choices"`
		Usage chatUsage `json:"usage"`
		Groq  struct {
			Usage chatUsage `json:"usage"`
		} `json:"x_groq"`
	}
	d.parse(e.data, &chunk)
	if u := cmp.Or(chunk.Usage, chunk.Groq.Usage); u.Input > 0 || u.Output > 0 {
		d.usage = u.complete(u.Input, u.Output, u.Details)
	}
	for _, choice := range chunk.Choices {
		d.needsEnd, d.finished = true, d.finished || choice.FinishReason != ""
		if choice.Index != 0 {
			continue
		}
		delta := choice.Delta
		d.reason = cmp.Or(choice.FinishReason, d.reason)
		if text := delta.ReasoningContent; text != nil { // DeepSeek needs even an empty one back
			d.openAI.returnReasoning, delta.Reasoning = true, cmp.Or(*text, delta.Reasoning)
		}
		d.addReasoning(delta.Reasoning)
		for _, detail := range delta.ReasoningDetails {
			d.addReasoningDetail(detail)
		}
		d.addContent(delta.Content)
		if text := d.decodeText(delta.Refusal); text != "" && d.reserve(len(text)) {
			d.addToAnswer(text)
			d.refused = true
		}
		for _, call := range delta.ToolCalls {
			d.addCallDelta(call)
		}
		if choice.FinishReason != "" {
			d.endContent()
		}
	}
}

// follows reports whether a delta begins another call than c, which has the same index. Some
// services give all calls the index 0 or none, and some also give them no id.
func (delta *openAICallDelta) follows(c *partialCall) bool {
	switch {
	case delta.Function.Name == "" || c.name == "":
		return false
	case delta.ID != "":
		return delta.ID != c.id
	case delta.Index == nil:
		return true
	}
	next := new(stringJoiner).decode(string(delta.Function.Arguments))
	return c.id == "" && strings.HasPrefix(next, "{") && json.Valid([]byte(c.arguments.String()))
}

// addCallDelta begins or continues the call at the delta's index.
func (d *decoder) addCallDelta(delta openAICallDelta) {
	index, name := 0, delta.Function.Name
	if delta.Index != nil {
		index = *delta.Index
	}
	c := d.openAI.callAt[index]
	if last := len(d.calls) - 1; c == nil && last >= 0 && delta.ID == "" && name == "" &&
		!d.calls[last].mayBeComplete() { // some services give each piece another index
		c = d.calls[last]
	}
	if c == nil || delta.follows(c) {
		if c = d.addCall(delta.ID, name, ""); d.err != nil {
			return
		}
		if d.openAI.callAt == nil {
			d.openAI.callAt = make(map[int]*partialCall)
		}
		d.openAI.callAt[index] = c
	}
	if (c.id == "" || c.name == "") && d.reserve(len(delta.ID)+len(name)) {
		c.id, c.name = cmp.Or(c.id, delta.ID), cmp.Or(c.name, name)
	}
	if len(delta.Extra) > 0 && string(delta.Extra) != "null" && d.reserve(len(delta.Extra)) {
		c.extra = delta.Extra
	}
	d.keep(&c.arguments, c.pieces.decode(string(delta.Function.Arguments)))
}
