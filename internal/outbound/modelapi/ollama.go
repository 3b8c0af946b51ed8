package modelapi

import (
	"cmp"
	"encoding/json"
)

func ollamaRequest(m Model, c *conversation) (string, object) {
	var messages []any
	if c.system != "" {
		messages = append(messages, object{"role": "system", "content": c.system})
	}
	for _, t := range c.turns {
		if messages = append(messages, t.state...); t.state == nil {
			message := ollamaMessage(t.Message)
			if t.thoughts != nil {
				message["thinking"] = t.thoughts[0].text
			}
			messages = append(messages, message)
		}
		for i, r := range t.results {
			messages = append(messages, object{"role": "tool", "tool_name": t.ToolCalls[i].Name,
				"content": r.resultText()})
		}
	}
	body := object{"model": m.Name, "messages": messages, "stream": true}
	if m.MaxTokens > 0 {
		body["options"] = object{"num_predict": m.MaxTokens}
	}
	if c.noTruncation {
		body["truncate"], body["shift"] = false, false
	}
	addFunctionTools(body, c.tools)
	return "/chat", body
}

// forbidOllamaCalls removes the tools, since the API has no tool_choice.
func forbidOllamaCalls(body object) { delete(body, "tools") }

func ollamaMessage(m Message) object {
	o := object{"role": m.Role, "content": m.Text}
	for _, f := range m.Files {
		images, _ := o["images"].([][]byte)
		o["images"] = append(images, f.Data)
	}
	var calls []object
	for _, c := range m.ToolCalls {
		calls = append(calls, object{"function": object{"name": c.Name, "arguments": c.argumentObject()}})
	}
	if calls != nil {
		o["tool_calls"] = calls
	}
	return o
}

func ollamaState(d *decoder, m Message) []any {
	m.Text = d.think.held.String() + m.Text
	o := ollamaMessage(m)
	if d.reasoning.Len() > 0 {
		o["thinking"] = d.reasoning.String()
	}
	return []any{o}
}

func (d *decoder) decodeOllama(e event) {
	var v struct {
		Message struct {
			Content   json.RawMessage `json:"content"`
			Thinking  string          `json:"thinking"`
			ToolCalls []struct {
				ID       string `json:"id"`
				Function struct {
					Name      string          `json:"name"`
					Arguments json.RawMessage `json:"arguments"`
				} `json:"function"`
			} `json:"tool_calls"`
		} `json:"message"`
		Done   bool   `json:"done"`
		Reason string `json:"done_reason"`
		Input  int64  `json:"prompt_eval_count"`
		Output int64  `json:"eval_count"`
	}
	d.parse(e.data, &v)
	d.needsEnd = true
	d.addReasoning(v.Message.Thinking)
	d.addContent(v.Message.Content)
	for _, c := range v.Message.ToolCalls {
		d.addCall(c.ID, c.Function.Name, string(c.Function.Arguments))
	}
	if v.Done {
		d.closed, d.reason = true, cmp.Or(v.Reason, "stop")
		d.usage = Usage{InputTokens: v.Input, OutputTokens: v.Output}.checked()
		d.endContent()
	}
}
