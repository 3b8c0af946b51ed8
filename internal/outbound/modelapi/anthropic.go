package modelapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// defaultAnthropicTokens is for a model without MaxTokens, since the API demands a limit.
const defaultAnthropicTokens = 4096

var (
	anthropicEvents = map[string]bool{"message_start": true, "content_block_start": true,
		"content_block_delta": true, "message_delta": true, "message_stop": true}

	// notInAnthropicID matches what other services allow in the id of a call.
	notInAnthropicID = regexp.MustCompile(`[^a-zA-Z0-9_-]`)
)

func anthropicRequest(m Model, c *conversation) (string, object) {
	list := alternation{partsMember: "content", textPart: textPart}
	for _, t := range c.turns {
		if list.add(string(t.Role), t.state...); t.state == nil {
			for _, thought := range t.thoughts {
				list.add("assistant", anthropicThinking(thought))
			}
			list.add(string(t.Role), t.content(anthropicFile, textPart)...)
			for _, call := range t.ToolCalls {
				list.add("assistant", anthropicCall(call))
			}
		}
		for _, r := range t.results {
			block := object{"type": "tool_result", "tool_use_id": anthropicID(r.CallID)}
			if r.IsError {
				block["is_error"], block["content"] = true, "Error" // it must not be empty
			}
			if strings.TrimSpace(r.Text) != "" {
				block["content"] = r.Text
			}
			list.add("user", block)
		}
	}
	body := object{"model": m.Name, "messages": list.messages, "stream": true,
		"max_tokens": cmp.Or(m.MaxTokens, defaultAnthropicTokens)}
	if c.system != "" {
		body["system"] = c.system
	}
	var tools []object
	for _, t := range c.tools {
		tools = append(tools, t.declare("input_schema"))
	}
	if tools != nil {
		body["tools"] = tools
	} else if slices.ContainsFunc(c.turns, func(t turn) bool { return t.results != nil }) {
		// Some hosts of this API refuse earlier calls in a request without tools.
		body["tools"] = []object{{"name": "none", "input_schema": object{"type": "object"}}}
		forbidAnthropicCalls(body)
	}
	return "/messages", body
}

func forbidAnthropicCalls(body object) { body["tool_choice"] = object{"type": "none"} }

func anthropicID(id string) string { return notInAnthropicID.ReplaceAllString(id, "_") }

func anthropicFile(f File) any {
	source := object{"type": "base64", "media_type": f.MediaType, "data": f.Data}
	if f.MediaType == pdfType {
		return object{"type": "document", "source": source}
	}
	return object{"type": "image", "source": source}
}

func anthropicThinking(t ownThought) any {
	if t.Anthropic.Redacted != "" {
		return object{"type": "redacted_thinking", "data": t.Anthropic.Redacted}
	}
	return object{"type": "thinking", "thinking": t.text, "signature": t.Anthropic.Signature}
}

func anthropicCall(c ToolCall) any {
	return object{"type": "tool_use", "id": anthropicID(c.ID), "name": c.Name,
		"input": c.argumentObject()}
}

func anthropicState(d *decoder, m Message) (blocks []any) {
	calls := m.ToolCalls
	for _, b := range d.anthropic.blocks {
		switch text := b.text.String(); b.kind {
		case "text":
			if strings.TrimSpace(text) != "" { // the API sends empty blocks, but refuses them
				blocks = append(blocks, textPart(text))
			}
		case "thinking":
			blocks = append(blocks, object{"type": b.kind, "thinking": text, "signature": b.signature})
		case "tool_use":
			blocks, calls = append(blocks, anthropicCall(calls[0])), calls[1:]
		default: // such as redacted_thinking
			blocks = append(blocks, b.start)
		}
	}
	return blocks
}

type anthropicProgress struct {
	blocks []*anthropicBlock
	usage  anthropicUsage
}

type anthropicBlock struct {
	start           json.RawMessage
	kind, signature string
	redacted        string
	text            strings.Builder
	call            *partialCall
	hasDeltas       bool
}

// anthropicUsage has totals. An event omits those that it doesn't change.
type anthropicUsage struct {
	Input      int64 `json:"input_tokens"`
	CacheWrite int64 `json:"cache_creation_input_tokens"`
	CacheRead  int64 `json:"cache_read_input_tokens"`
	Output     int64 `json:"output_tokens"`
}

// anthropicContent is the start of a block, or a delta of a block or of the message.
type anthropicContent struct {
	Type        string          `json:"type"`
	ID          string          `json:"id"`
	Name        string          `json:"name"`
	Input       json.RawMessage `json:"input"`
	Text        json.RawMessage `json:"text"`
	PartialJSON json.RawMessage `json:"partial_json"`
	Thinking    string          `json:"thinking"`
	Signature   string          `json:"signature"`
	Data        string          `json:"data"`
	StopReason  string          `json:"stop_reason"`
}

func (d *decoder) decodeAnthropic(e event) {
	if !anthropicEvents[e.kind] {
		return // the API may add kinds of events
	}
	var v struct {
		Index   int              `json:"index"`
		Block   json.RawMessage  `json:"content_block"`
		Delta   anthropicContent `json:"delta"`
		Usage   *anthropicUsage  `json:"usage"`
		Message struct {
			Usage *anthropicUsage `json:"usage"`
		} `json:"message"`
	}
	p := &d.anthropic
	v.Usage, v.Message.Usage = &p.usage, &p.usage
	d.parse(e.data, &v)
	d.usage = Usage{p.usage.Input + p.usage.CacheWrite + p.usage.CacheRead, p.usage.Output,
		p.usage.CacheRead}.checked()
	switch e.kind {
	case "message_start":
		d.needsEnd = true
	case "content_block_start":
		d.startBlock(v.Block)
	case "content_block_delta":
		if v.Index < 0 || v.Index >= len(p.blocks) {
			d.fail(errors.New("an event continues a block that has not begun"))
			d.extendBlock(&anthropicBlock{}, v.Delta)
			return
		}
		d.extendBlock(p.blocks[v.Index], v.Delta)
	case "message_delta":
		d.reason = cmp.Or(v.Delta.StopReason, d.reason)
	case "message_stop":
		d.closed = true
	}
}

func (d *decoder) startBlock(start json.RawMessage) {
	var content anthropicContent
	d.parse(string(start), &content)
	b := &anthropicBlock{start: start, kind: content.Type, redacted: content.Data}
	if d.reserve(itemOverhead + len(start)) {
		d.anthropic.blocks = append(d.anthropic.blocks, b)
	}
	if b.kind == "tool_use" {
		b.call = d.addCall(content.ID, content.Name, string(content.Input))
	}
	if string(content.Text) == `""` {
		content.Text = nil
	}
	d.extendBlock(b, content)
}

func (d *decoder) extendBlock(b *anthropicBlock, c anthropicContent) {
	d.keep(&b.text, d.addText(c.Text)+c.Thinking)
	d.addReasoning(c.Thinking)
	if c.Signature != "" && d.reserve(len(c.Signature)) {
		b.signature = c.Signature
	}
	if b.call == nil {
		return
	}
	if piece := b.call.pieces.decode(string(c.PartialJSON)); piece != "" {
		if !b.hasDeltas { // they replace the input at the block's start
			b.call.arguments.Reset()
		}
		b.hasDeltas = true
		d.keep(&b.call.arguments, piece)
	}
}
