package modelapi

import (
	"encoding/json"
	"strings"
)

// partialBlock is a block whose contents may still be arriving.
type partialBlock struct {
	kind     BlockKind
	index    int
	text     strings.Builder
	call     *partialCall
	raw      json.RawMessage
	metadata metadata
	// returned is set if the block goes back to the model even if it needs no metadata for that.
	returned bool
}

func (d *decoder) addBlock(kind BlockKind) *partialBlock {
	d.current = &partialBlock{kind: kind, index: len(d.blocks)}
	if d.reserve(itemOverhead) {
		d.blocks = append(d.blocks, d.current)
	}
	return d.current
}

func (d *decoder) addOpaqueBlock(raw json.RawMessage) *partialBlock {
	b := d.addBlock(BlockOpaque)
	if b.returned = true; d.reserve(len(raw)) {
		b.raw = raw
	}
	return b
}

// addText appends a JSON string, which may be null or missing, to a block. It returns the text.
// The blocks have the answer in the order of its arrival, so a stray text extends the last one.
func (d *decoder) addText(b *partialBlock, value json.RawMessage) string {
	text := d.decodeText(value)
	if text == "" || !d.reserve(len(text)) {
		d.newText.WriteString(text)
		return text
	}
	switch last := d.lastText; {
	case last != nil && (b.kind != BlockText || b.index <= last.index):
		b = last
	case last != nil:
		d.addToAnswer(TextSeparator)
	case b.kind != BlockText:
		b = d.addBlock(BlockText)
	}
	d.lastText = b
	b.text.WriteString(text)
	d.addToAnswer(text)
	return text
}

// addThought appends reasoning to a block.
func (d *decoder) addThought(b *partialBlock, text string) {
	if d.addReasoning(text); d.err == nil {
		b.text.WriteString(text)
	}
}

// thinksSilently reports whether the model has begun to reason, or has announced more work in a
// commentary, and the latest event has shown none of it.
func (d *decoder) thinksSilently() bool {
	b := d.current
	return b != nil && d.reason == "" && (b.kind == BlockReasoning && d.newReasoning.Len() == 0 ||
		b.metadata.OpenAI.Phase == phaseCommentary)
}

// endFlatMessage makes the blocks of an API whose messages have one text and no order.
func (d *decoder) endFlatMessage(returnsReasoning bool, details []storedDetail) {
	add := func(kind BlockKind, text string) *partialBlock {
		b := &partialBlock{kind: kind}
		b.text.WriteString(text)
		d.blocks = append(d.blocks, b)
		return b
	}
	// DeepSeek needs even empty reasoning back with its calls.
	if d.reasoning.Len() > 0 || details != nil || returnsReasoning && len(d.calls) > 0 {
		b := add(BlockReasoning, d.reasoning.String())
		b.returned, b.metadata.OpenRouter.Details = returnsReasoning, details
		if details != nil && !returnsReasoning {
			b.metadata.Own.Form = formDetails
		}
	}
	if text, ok := d.think.reasoning(); ok {
		add(BlockReasoning, text).metadata.Own.Form = formThink
	}
	add(BlockText, d.text.String())
	for _, c := range d.calls {
		b := add(BlockCall, "")
		b.call = c
		b.takeExtraContent(c.extra)
	}
}

// message returns the message of a stream that has ended.
func (m Model) message(d *decoder, withCalls bool) Message {
	protocols[m.API].end(d)
	var blocks []Block
	usedIDs := make(map[string]bool)
	for _, p := range d.blocks {
		b := Block{Kind: p.kind, Text: p.text.String(), Raw: p.raw}
		switch {
		case p.kind == BlockCall && !withCalls:
			continue
		case p.kind == BlockCall:
			b.Call = p.call.complete(usedIDs)
			// The metadata marks an unusual id as the service's own.
			p.returned = p.returned || b.Call.ID == p.call.id && !m.validCallID(b.Call.ID)
		case p.kind == BlockText && b.Text == "" && p.metadata.Own.Signed != nil:
			b.Kind = BlockAside
		}
		switch {
		case !p.returned && p.metadata.isZero():
			if b.Kind == BlockReasoning && b.Text == "" {
				continue
			}
		case b.Kind == BlockCall:
			b.Call.Metadata = m.encodeMetadata(p.metadata)
		default:
			b.Metadata = m.encodeMetadata(p.metadata)
		}
		blocks = append(blocks, b)
	}
	return Message{Role: RoleAssistant}.WithBlocks(blocks)
}
