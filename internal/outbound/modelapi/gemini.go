package modelapi

import (
	"cmp"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// foreignSignature is Gemini's documented signature for a call that another model made.
const foreignSignature = "skip_thought_signature_validator"

func geminiRequest(m Model, c *conversation) (string, object) {
	list := alternation{partsMember: "parts", textPart: geminiText}
	for _, t := range c.turns {
		if t.Role == RoleUser {
			list.add("user", t.content(geminiFile, geminiText)...)
		}
		list.add("model", geminiParts(t.blocks)...)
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
	if c.asksForSummary {
		merge(body, object{"generationConfig": object{"thinkingConfig": object{"includeThoughts": true}}})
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

func geminiParts(blocks []ownBlock) (parts []any) {
	defaultSignature := foreignSignature // only the first call needs one
	for _, b := range blocks {
		switch b.Kind {
		case BlockOpaque:
			parts = append(parts, b.Raw)
		case BlockCall:
			part := object{"functionCall": geminiFunction(b.Call, "args", b.Call.argumentObject())}
			if signature := cmp.Or(b.Google.Signature, defaultSignature); signature != "" {
				part["thoughtSignature"] = signature
			}
			parts, defaultSignature = append(parts, part), ""
		default:
			parts = append(parts, geminiTexts(b)...)
		}
	}
	return parts
}

// signedRange is a piece of a block's text that came as a part with a signature. It may be empty.
type signedRange struct {
	From      int    `json:"from"`
	To        int    `json:"to"`
	Signature string `json:"signature"`
}

// geminiTexts returns the parts of a text or thought. A signature must stay in its own part.
func geminiTexts(b ownBlock) (parts []any) {
	add := func(text, signature string) {
		part := object{"text": text}
		if b.Kind == BlockReasoning {
			part["thought"] = true
		}
		if signature != "" {
			part["thoughtSignature"] = signature
		}
		if text != "" || signature != "" { // the API refuses an empty part
			parts = append(parts, part)
		}
	}
	at := 0
	for _, r := range b.Own.Signed {
		if r.From < at || r.To < r.From || r.To > len(b.Text) ||
			!utf8.ValidString(b.Text[at:r.From]) || !utf8.ValidString(b.Text[r.From:r.To]) {
			break // the text was edited
		}
		add(b.Text[at:r.From], "")
		add(b.Text[r.From:r.To], r.Signature)
		at = r.To
	}
	add(b.Text[at:], "")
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
	if !d.reserve(len(part.Signature)) {
		part.Signature = ""
	}
	switch {
	case part.Call != nil:
		b := d.addBlock(BlockCall)
		b.call = d.addCall(part.Call.ID, part.Call.Name, string(part.Call.Args))
		b.metadata.Google.Signature = part.Signature
	case part.Thought:
		b := d.current
		if b == nil || b.kind != BlockReasoning {
			b = d.addBlock(BlockReasoning)
		}
		from := b.text.Len()
		d.addThought(b, new(stringJoiner).decode(string(part.Text)))
		b.returned = true
		d.sign(b, from, part.Signature)
	case part.Text != nil || part.Signature != "" && len(members(raw)) == 1:
		b := d.geminiTextBlock()
		from := b.text.Len()
		d.addText(b, part.Text)
		d.sign(b, from, part.Signature)
	case len(members(raw)) > 0:
		d.addOpaqueBlock(raw)
	}
}

func members(raw json.RawMessage) (all map[string]json.RawMessage) {
	_ = json.Unmarshal(raw, &all) // any other value has none
	return all
}

// geminiTextBlock returns the block for the next text. Thoughts may come in the middle of a
// sentence, so they don't end one.
func (d *decoder) geminiTextBlock() *partialBlock {
	if d.current != nil && d.current.kind == BlockText {
		return d.current
	}
	if n := len(d.blocks); n > 1 && d.blocks[n-1].kind == BlockReasoning &&
		d.blocks[n-2] == d.lastText {
		return d.lastText
	}
	return d.addBlock(BlockText)
}

// sign gives the end of a block's text a signature, unless that is empty.
func (d *decoder) sign(b *partialBlock, from int, signature string) {
	if signature != "" && d.reserve(itemOverhead) {
		b.metadata.Own.Signed = append(b.metadata.Own.Signed, signedRange{from, b.text.Len(), signature})
	}
}
