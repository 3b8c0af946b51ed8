package modelapi

import (
	"cmp"
	"encoding/json"
	"strings"
)

// foreignSignature is Gemini's documented signature for a call that another model made.
const foreignSignature = "skip_thought_signature_validator"

func geminiRequest(m Model, c *conversation) (string, object) {
	list := alternation{partsMember: "parts", textPart: geminiText}
	for _, t := range c.turns {
		switch {
		case t.Role == RoleUser:
			list.add("user", t.content(geminiFile, geminiText)...)
		case t.state != nil:
			list.add("model", t.state...)
		default:
			list.add("model", geminiParts(t)...)
		}
		for i, r := range t.results {
			response := object{"output": r.Text}
			if r.IsError {
				response = object{"error": r.Text}
			}
			list.add("user", object{"functionResponse": geminiFunction(t.ToolCalls[i], "response",
				response)})
		}
	}
	body := object{"contents": list.messages}
	if c.system != "" {
		body["systemInstruction"] = object{"parts": []any{geminiText(c.system)}}
	}
	if m.MaxTokens > 0 {
		body["generationConfig"] = object{"maxOutputTokens": m.MaxTokens}
	}
	var tools []object
	for _, t := range c.tools { // "parameters" would take only a subset of JSON Schema
		tools = append(tools, t.declare("parametersJsonSchema"))
	}
	if tools != nil {
		body["tools"] = []object{{"functionDeclarations": tools}}
	}
	return m.geminiPath("streamGenerateContent") + "?alt=sse", body
}

func forbidGeminiCalls(body object) {
	body["toolConfig"] = object{"functionCallingConfig": object{"mode": "NONE"}}
}

func geminiText(text string) any { return object{"text": text} }

func geminiFile(f File) any {
	return object{"inlineData": object{"mimeType": f.MediaType, "data": f.Data}}
}

func geminiParts(t turn) []any {
	parts := t.content(geminiFile, geminiText)
	for i, c := range t.ToolCalls {
		part := object{"functionCall": geminiFunction(c, "args", c.argumentObject())}
		if i == 0 {
			part["thoughtSignature"] = cmp.Or(t.signature, foreignSignature)
		}
		parts = append(parts, part)
	}
	return parts
}

// geminiFunction returns a call or its response, with the id only if a service chose that.
func geminiFunction(c ToolCall, member string, value any) object {
	o := object{"name": c.Name, member: value}
	if !strings.HasPrefix(c.ID, ownIDPrefix) {
		o["id"] = c.ID
	}
	return o
}

// geminiState returns the parts as they came, since a signature must stay in its part.
func geminiState(d *decoder, _ Message) []any { return anyList(d.items) }

func (d *decoder) decodeGemini(e event) {
	if e.notJSON {
		return
	}
	var v struct {
		Candidates []struct {
			Index   int `json:"index"`
			Content struct {
				Parts []json.RawMessage `json:"parts"`
			} `json:"content"`
			FinishReason string `json:"finishReason"`
		} `json:"candidates"`
		Feedback struct {
			BlockReason string `json:"blockReason"`
		} `json:"promptFeedback"`
		Usage *struct {
			Prompt     int64 `json:"promptTokenCount"`
			ToolPrompt int64 `json:"toolUsePromptTokenCount"`
			Candidates int64 `json:"candidatesTokenCount"`
			Thoughts   int64 `json:"thoughtsTokenCount"`
			Cached     int64 `json:"cachedContentTokenCount"`
		} `json:"usageMetadata"`
	}
	d.parse(e.data, &v)
	if u := v.Usage; u != nil && u.Prompt > 0 {
		d.usage = Usage{u.Prompt + u.ToolPrompt, u.Candidates + u.Thoughts, u.Cached}.checked()
	}
	if reason := v.Feedback.BlockReason; reason != "" {
		d.reason, d.blocked, d.finished = reason, true, true
	}
	for _, candidate := range v.Candidates {
		d.needsEnd, d.finished = true, d.finished || candidate.FinishReason != ""
		if candidate.Index != 0 {
			continue
		}
		d.reason = cmp.Or(candidate.FinishReason, d.reason)
		for _, part := range candidate.Content.Parts {
			d.addGeminiPart(part)
		}
	}
}

func (d *decoder) addGeminiPart(raw json.RawMessage) {
	var part struct {
		Text      json.RawMessage `json:"text"`
		Thought   bool            `json:"thought"`
		Signature string          `json:"thoughtSignature"`
		Call      *struct {
			ID   string          `json:"id"`
			Name string          `json:"name"`
			Args json.RawMessage `json:"args"`
		} `json:"functionCall"`
	}
	d.parse(string(raw), &part)
	switch {
	case part.Call != nil:
		call := d.addCall(part.Call.ID, part.Call.Name, string(part.Call.Args))
		call.metadata.Google.Signature = part.Signature
	case part.Thought:
		d.addReasoning(new(stringJoiner).decode(string(part.Text)))
	default:
		d.addText(part.Text)
	}
	if string(part.Text) != `""` || part.Signature != "" { // the API refuses an empty part
		d.keepItem(raw)
	}
}
