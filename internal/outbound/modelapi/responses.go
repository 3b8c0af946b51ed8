package modelapi

import (
	"cmp"
	"encoding/json"
	"strings"
)

func responsesRequest(m Model, c *conversation) (string, object) {
	var input []any
	for _, t := range c.turns {
		for _, thought := range t.thoughts { // without an id, which could name a stored item
			input = append(input, object{"type": "reasoning", "summary": []any{},
				"encrypted_content": thought.OpenAI.Encrypted})
		}
		if input = append(input, t.state...); t.state == nil {
			input = append(input, responsesItems(t.Message)...)
		}
		for _, r := range t.results {
			input = append(input, object{"type": "function_call_output", "call_id": r.CallID,
				"output": r.resultText()})
		}
	}
	// By default, the service would store the conversation.
	body := object{"model": m.Name, "input": input, "stream": true, "store": false}
	if c.system != "" {
		body["instructions"] = c.system
	}
	if m.MaxTokens > 0 {
		body["max_output_tokens"] = m.MaxTokens
	}
	var tools []object
	for _, t := range c.tools { // strict would make optional parameters required
		tools = append(tools, merge(t.declare("parameters"), object{"type": "function", "strict": false}))
	}
	if tools != nil {
		body["tools"] = tools
	}
	return "/responses", body
}

func responsesText(text string) any { return object{"type": "input_text", "text": text} }

func responsesFile(f File) any {
	if f.MediaType == pdfType {
		return object{"type": "input_file", "filename": f.Name, "file_data": f.dataURL()}
	}
	return object{"type": "input_image", "image_url": f.dataURL(), "detail": "auto"}
}

func responsesItems(m Message) (items []any) {
	message := object{"type": "message", "role": m.Role, "content": m.Text} // llama.cpp needs the type
	if len(m.Files) > 0 {
		message["content"] = m.content(responsesFile, responsesText)
	}
	if m.Text != "" || len(m.Files) > 0 {
		items = append(items, message)
	}
	for _, c := range m.ToolCalls {
		items = append(items, object{"type": "function_call", "call_id": c.ID, "name": c.Name,
			"arguments": string(c.argumentObject())})
	}
	return items
}

// responsesItem is an item of a response's output.
type responsesItem struct {
	Type      string          `json:"type"`
	CallID    string          `json:"call_id"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
	Encrypted string          `json:"encrypted_content"`
	Content   []struct {
		Text    json.RawMessage `json:"text"`
		Refusal json.RawMessage `json:"refusal"`
	} `json:"content"`
}

// responsesState returns the output as it came. Reasoning without encrypted content refers to a
// stored response, as do the ids of the items after it, so then the message is rebuilt.
func responsesState(d *decoder, m Message) []any {
	calls := m.ToolCalls
	for _, raw := range d.items {
		var item responsesItem
		d.parse(string(raw), &item)
		if item.Type == "reasoning" && item.Encrypted == "" ||
			item.Type == "function_call" && item.CallID != calls[0].ID {
			return responsesItems(m)
		}
		if item.Type == "function_call" {
			calls = calls[1:]
		}
	}
	return anyList(d.items)
}

// isAsideEvent reports whether an event's delta is reasoning, the input of a tool, or sound.
func isAsideEvent(kind string) bool {
	return strings.HasPrefix(kind, "response.reasoning") || strings.Contains(kind, "_call") ||
		kind == "response.audio.delta"
}

func (d *decoder) decodeResponses(e event) {
	var v struct {
		Delta json.RawMessage `json:"delta"`
		Item  json.RawMessage `json:"item"`
	}
	switch e.kind {
	case "response.created":
		d.needsEnd = true
	case "response.output_text.delta", "response.refusal.delta":
		d.parse(e.data, &v)
		d.addText(v.Delta)
		d.refused = d.refused || e.kind == "response.refusal.delta"
	case "response.reasoning_summary_text.delta", "response.reasoning_text.delta":
		d.parse(e.data, &v)
		d.addReasoning(new(stringJoiner).decode(string(v.Delta)))
	case "response.function_call_arguments.delta", "response.custom_tool_call_input.delta":
		d.calledTool = true // the item's last event has the whole call
	case "response.output_item.done":
		d.parse(e.data, &v)
		d.addResponsesItem(v.Item)
	case "response.completed", "response.incomplete":
		d.endResponse(e)
	}
}

func (d *decoder) addResponsesItem(raw json.RawMessage) {
	var item responsesItem
	d.parse(string(raw), &item)
	d.keepItem(raw)
	if item.Type == "reasoning" && item.Encrypted != "" && d.err == nil {
		d.encrypted = append(d.encrypted, item.Encrypted)
	}
	if item.Type == "function_call" {
		d.addCall(item.CallID, item.Name, new(stringJoiner).decode(string(item.Arguments)))
	}
	if item.Type == "message" && !d.hasText { // it came without deltas
		for _, part := range item.Content {
			d.addText(part.Text)
			d.refused = d.addText(part.Refusal) != "" || d.refused
		}
	}
}

func (d *decoder) endResponse(e event) {
	var v struct {
		Response struct {
			Output     []json.RawMessage `json:"output"`
			Incomplete struct {
				Reason string `json:"reason"`
			} `json:"incomplete_details"`
			Usage struct {
				Input   count         `json:"input_tokens"`
				Output  count         `json:"output_tokens"`
				Details outputDetails `json:"output_tokens_details"`
				otherCounts
			} `json:"usage"`
		} `json:"response"`
	}
	d.parse(e.data, &v)
	r := v.Response
	d.closed, d.usage = true, r.Usage.complete(r.Usage.Input, r.Usage.Output, r.Usage.Details)
	d.reason = cmp.Or(r.Incomplete.Reason, strings.TrimPrefix(e.kind, "response."))
	if len(d.items) == 0 {
		for _, item := range r.Output {
			d.addResponsesItem(item)
		}
	}
}
