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
	question := c.question()
	for i, t := range c.turns {
		if i == question {
			markAnthropicCache(list.messages, c.cacheControl)
		}
		if t.Role == RoleUser {
			list.add("user", t.content(anthropicFile, textPart)...)
		}
		for _, b := range t.blocks {
			list.add("assistant", anthropicBlockOf(b))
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

// markAnthropicCache repeats the option cache_control at the end of the earlier turns. The option
// itself caches up to the end of the request, which is never found again if the app adds something
// to the current question only.
func markAnthropicCache(earlier []object, control any) {
	if len(earlier) == 0 || control == nil {
		return
	}
	blocks, _ := earlier[len(earlier)-1]["content"].([]any)
	if last, ok := blocks[len(blocks)-1].(object); ok {
		last["cache_control"] = control
	}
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

func anthropicBlockOf(b ownBlock) any {
	switch {
	case b.isText():
		return textPart(b.Text)
	case b.Kind == BlockCall:
		return object{"type": "tool_use", "id": anthropicID(b.Call.ID), "name": b.Call.Name,
			"input": b.Call.argumentObject()}
	case b.Kind == BlockOpaque:
		return b.Raw
	case b.Anthropic.Redacted != "":
		return object{"type": "redacted_thinking", "data": b.Anthropic.Redacted}
	}
	return object{"type": "thinking", "thinking": b.Text, "signature": b.Anthropic.Signature}
}

type anthropicProgress struct {
	blocks []*partialBlock // by the index in events
	usage  anthropicUsage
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
			d.extendBlock(new(partialBlock), v.Delta)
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
	b := d.current
	switch content.Type {
	case "text":
		if b == nil || b.kind != BlockText { // citations divide a sentence into several blocks
			b = d.addBlock(BlockText)
		}
	case "thinking", "redacted_thinking":
		if b = d.addBlock(BlockReasoning); d.reserve(len(content.Data)) {
			b.returned, b.metadata.Anthropic.Redacted = true, content.Data
		}
	case "tool_use":
		b = d.addBlock(BlockCall)
		b.call = d.addCall(content.ID, content.Name, string(content.Input))
	default:
		b = d.addOpaqueBlock(start)
	}
	if d.reserve(itemOverhead) {
		d.anthropic.blocks = append(d.anthropic.blocks, b)
	}
	if string(content.Text) == `""` {
		content.Text = nil
	}
	d.extendBlock(b, content)
}

func (d *decoder) extendBlock(b *partialBlock, c anthropicContent) {
	d.addText(b, c.Text)
	if b.kind == BlockReasoning {
		d.addThought(b, c.Thinking)
	}
	if c.Signature != "" && d.reserve(len(c.Signature)) {
		b.metadata.Anthropic.Signature = c.Signature
	}
	if b.call == nil {
		return
	}
	if piece := b.call.pieces.decode(string(c.PartialJSON)); piece != "" {
		if !b.call.hasDeltas { // they replace the input at the block's start
			b.call.arguments.Reset()
		}
		b.call.hasDeltas = true
		d.keep(&b.call.arguments, piece)
	}
}
