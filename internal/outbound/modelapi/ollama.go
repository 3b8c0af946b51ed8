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
		messages = append(messages, ollamaMessage(t))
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

func ollamaMessage(t turn) any {
	if t.hasState {
		return t.blocks[0].Raw
	}
	o := object{"role": t.Role, "content": t.Text}
	if t.Role == RoleAssistant {
		o["content"] = t.flatContent()
	}
	for _, f := range t.Files {
		images, _ := o["images"].([][]byte)
		o["images"] = append(images, f.Data)
	}
	var calls []object
	for _, b := range t.blocks {
		if b.Kind == BlockCall {
			calls = append(calls,
				object{"function": object{"name": b.Call.Name, "arguments": b.Call.argumentObject()}})
			o["tool_calls"] = calls
		}
		if b.Kind == BlockReasoning && b.Own.Form == "" {
			o["thinking"] = b.Text
		}
	}
	return o
}

func (d *decoder) endOllama() { d.endFlatMessage(d.reasoning.Len() > 0, nil) }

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
