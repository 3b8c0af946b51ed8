package modelapi

import (
	"cmp"
	"encoding/json"
	"strings"
)

// responsesItem is an item of a response's output.
type responsesItem struct {
	Type      string          `json:"type"`
	ID        string          `json:"id"`
	Phase     string          `json:"phase"`
	CallID    string          `json:"call_id"`
	Name      string          `json:"name"`
	Arguments json.RawMessage `json:"arguments"`
	Encrypted string          `json:"encrypted_content"`
	Summary   []responsesPart `json:"summary"`
	Content   []responsesPart `json:"content"`
}

type responsesPart struct {
	Text    json.RawMessage `json:"text"`
	Refusal json.RawMessage `json:"refusal"`
}

type responsesProgress struct {
	// open has the blocks whose items are not done, oldest first. Some servers end all items
	// together, and some give each event another id, so events are matched by their order.
	open               map[BlockKind][]*partialBlock
	hasDone, hasDeltas bool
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
	case "response.output_item.added":
		d.parse(e.data, &v)
		d.startResponsesItem(v.Item)
	case "response.output_text.delta", "response.refusal.delta":
		d.parse(e.data, &v)
		d.addText(d.latestOpen(BlockText), v.Delta)
		d.responses.hasDeltas = true
		d.refused = d.refused || e.kind == "response.refusal.delta"
	case "response.reasoning_summary_part.added":
		if b := d.latestOpen(BlockReasoning); b.text.Len() > 0 {
			d.addThought(b, TextSeparator)
		}
	case "response.reasoning_summary_text.delta", "response.reasoning_text.delta":
		d.parse(e.data, &v)
		d.addThought(d.latestOpen(BlockReasoning), new(stringJoiner).decode(string(v.Delta)))
	case "response.function_call_arguments.delta", "response.custom_tool_call_input.delta":
		d.calledTool = true // the item's last event has the whole call
	case "response.output_item.done":
		d.parse(e.data, &v)
		d.endResponsesItem(v.Item)
	case "response.completed", "response.incomplete":
		d.endResponse(e)
	}
}

func (d *decoder) openItem(kind BlockKind) *partialBlock {
	b, p := d.addBlock(kind), &d.responses
	if p.open == nil {
		p.open = make(map[BlockKind][]*partialBlock)
	}
	if d.err == nil {
		p.open[kind] = append(p.open[kind], b)
	}
	return b
}

// latestOpen returns the block that deltas of a kind extend.
func (d *decoder) latestOpen(kind BlockKind) *partialBlock {
	if open := d.responses.open[kind]; len(open) > 0 {
		return open[len(open)-1]
	}
	return d.openItem(kind)
}

// closeOldest returns the block of an item that is done.
func (d *decoder) closeOldest(kind BlockKind) *partialBlock {
	open := d.responses.open[kind]
	if len(open) == 0 {
		return d.addBlock(kind)
	}
	d.responses.open[kind] = open[1:]
	return open[0]
}

func (d *decoder) startResponsesItem(raw json.RawMessage) {
	var item struct {
		Type  string `json:"type"`
		Phase string `json:"phase"`
	}
	_ = json.Unmarshal(raw, &item) // the item's last event is checked
	switch item.Type {
	case "message":
		if b := d.openItem(BlockText); d.reserve(len(item.Phase)) {
			b.metadata.OpenAI.Phase = item.Phase
		}
	case "reasoning":
		d.openItem(BlockReasoning)
	default:
		d.current = nil
	}
}

func (d *decoder) endResponsesItem(raw json.RawMessage) {
	var item responsesItem
	d.parse(string(raw), &item)
	d.responses.hasDone = true
	if !d.reserve(len(item.ID) + len(item.Phase) + len(item.Encrypted)) {
		item.ID, item.Phase, item.Encrypted = "", "", ""
	}
	var b *partialBlock
	switch item.Type {
	case "message":
		b = d.closeOldest(BlockText)
		b.metadata.OpenAI.Phase = cmp.Or(item.Phase, b.metadata.OpenAI.Phase)
		d.addUnstreamedText(b, item.Content)
	case "reasoning":
		b = d.closeOldest(BlockReasoning)
		d.endReasoningItem(b, item)
	case "function_call":
		b = d.addBlock(BlockCall)
		b.call = d.addCall(item.CallID, item.Name, new(stringJoiner).decode(string(item.Arguments)))
	default:
		d.addOpaqueBlock(raw)
		return
	}
	b.metadata.Own.Item = item.ID
}

// addUnstreamedText adds the content of a message that came without deltas.
func (d *decoder) addUnstreamedText(b *partialBlock, content []responsesPart) {
	if b.text.Len() > 0 ||
		d.responses.hasDeltas && strings.HasSuffix(d.text.String(), strings.Join(textsOf(content), "")) {
		return
	}
	for _, part := range content {
		d.addText(b, part.Text)
		d.refused = d.addText(b, part.Refusal) != "" || d.refused
	}
}

func textsOf(parts []responsesPart) (texts []string) {
	for _, part := range parts {
		var j stringJoiner
		if text := j.decode(string(part.Text)) + j.decode(string(part.Refusal)); text != "" {
			texts = append(texts, text)
		}
	}
	return texts
}

func (d *decoder) endReasoningItem(b *partialBlock, item responsesItem) {
	if b.metadata.OpenAI.Encrypted = item.Encrypted; item.Encrypted == "" {
		return
	}
	texts := textsOf(item.Summary)
	if content := textsOf(item.Content); texts == nil && content != nil {
		texts, b.metadata.Own.Form = content, formContent
	}
	whole := strings.Join(texts, TextSeparator)
	if texts == nil || !d.reserve(max(len(whole)-b.text.Len(), 0)+itemOverhead*len(texts)) {
		return
	}
	b.text.Reset()
	b.text.WriteString(whole)
	for _, text := range texts {
		b.metadata.Own.Lengths = append(b.metadata.Own.Lengths, len(text))
	}
}

func (d *decoder) endResponse(e event) {
	var v struct {
		Response struct {
			Status     string            `json:"status"`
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
	if r.Status != "incomplete" && finishReasons[r.Status] != finishInterrupted {
		r.Status = strings.TrimPrefix(e.kind, "response.")
	}
	if d.reason = cmp.Or(r.Incomplete.Reason, r.Status); !d.responses.hasDone {
		for _, item := range r.Output {
			d.endResponsesItem(item)
		}
	}
}

// endResponses keeps the ids of items only where they pair encrypted reasoning with what follows.
// Other reasoning refers to a stored response, as do the ids of the items after it.
func (d *decoder) endResponses() {
	encrypted, stored := false, false
	for _, b := range d.blocks {
		if b.kind == BlockReasoning {
			has := b.metadata.OpenAI.Encrypted != ""
			encrypted, stored = encrypted || has, stored || !has
		}
	}
	for _, b := range d.blocks {
		if stored || !encrypted {
			b.metadata.Own.Item = ""
		}
	}
}
