package modelapi

import (
	"encoding/json"
	"slices"
	"strings"
)

// An assistant's message must go back to the service with the same bytes in every request. Any
// change ends the service's prompt cache there, and voids the signatures that cover it.
//
// A request is therefore always built from the message's blocks, both in the round after the
// message and in later turns. Sending the service's own items first was rejected: later turns come
// from a row that users can edit, so they must be rebuilt from single strings, and would differ.

// TextSeparator is between the text blocks of a message.
const TextSeparator = "\n\n"

// BlockKind is the kind of a Block.
type BlockKind string

// The kinds of blocks.
const (
	BlockReasoning BlockKind = "reasoning"
	BlockText      BlockKind = "text"
	BlockAside     BlockKind = "aside" // a text that the model gets back, but is not in Message.Text
	BlockCall      BlockKind = "call"
	BlockOpaque    BlockKind = "opaque" // an item of a type that this package doesn't know
)

// Block is a piece of an assistant's message.
type Block struct {
	Kind BlockKind `json:"kind"`
	Text string    `json:"text,omitempty"`
	// Metadata is the AI SDK's providerMetadata, which users may edit. A call has its own.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	Call     ToolCall        `json:"-"`
	// Raw is an opaque item, or the unknown extra_content of a call. It must never come from a user.
	Raw json.RawMessage `json:"raw,omitempty"`
}

// Thought is a block of reasoning. Without metadata it is not sent back.
type Thought struct {
	Text     string          `json:"text,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

// layoutEntry is a block without the contents that are in other fields of its message. Those
// fields are all that release 0.5 reads.
type layoutEntry struct {
	Block
	TextBytes int `json:"text_bytes,omitempty"`
}

// WithBlocks returns the message with other contents.
func (m Message) WithBlocks(blocks []Block) Message {
	m.Thoughts, m.ToolCalls, m.Layout = nil, nil, nil
	var texts []string
	for _, b := range blocks {
		entry := layoutEntry{Block: Block{Kind: b.Kind, Raw: b.Raw}}
		switch b.Kind {
		case BlockReasoning:
			m.Thoughts = append(m.Thoughts, Thought{b.Text, b.Metadata})
		case BlockCall:
			m.ToolCalls = append(m.ToolCalls, b.Call)
		case BlockText:
			if b.Text == "" {
				continue
			}
			texts, entry.TextBytes, entry.Metadata = append(texts, b.Text), len(b.Text), b.Metadata
		default:
			entry.Block = b
		}
		m.Layout = append(m.Layout, entry)
	}
	m.Text = strings.Join(texts, TextSeparator)
	return m
}

// Blocks returns the contents of the message in their order.
func (m Message) Blocks() (blocks []Block) {
	thoughts, text, calls := m.Thoughts, m.Text, m.ToolCalls
	for _, entry := range m.Layout {
		b := entry.Block
		switch {
		case b.Kind == BlockReasoning && len(thoughts) > 0:
			b.Text, b.Metadata, thoughts = thoughts[0].Text, thoughts[0].Metadata, thoughts[1:]
		case b.Kind == BlockCall && len(calls) > 0:
			b.Call, calls = calls[0], calls[1:]
		case b.Kind == BlockText && 0 < entry.TextBytes && entry.TextBytes <= len(text):
			b.Text, text = text[:entry.TextBytes], strings.TrimPrefix(text[entry.TextBytes:], TextSeparator)
		case b.Kind != BlockAside && b.Kind != BlockOpaque:
			continue
		}
		blocks = append(blocks, b)
	}
	for _, t := range thoughts { // the rest has no layout
		blocks = append(blocks, Block{Kind: BlockReasoning, Text: t.Text, Metadata: t.Metadata})
	}
	if text != "" {
		blocks = append(blocks, Block{Kind: BlockText, Text: text})
	}
	for _, c := range calls {
		blocks = append(blocks, Block{Kind: BlockCall, Call: c})
	}
	return blocks
}

// WithoutCalls returns the message without its tool calls.
func (m Message) WithoutCalls() Message {
	isCall := func(b Block) bool { return b.Kind == BlockCall }
	return m.WithBlocks(slices.DeleteFunc(m.Blocks(), isCall))
}

// WithoutCommentary turns the texts that the model has marked as commentary into asides.
func (m Message) WithoutCommentary() Message {
	blocks := m.Blocks()
	for i, b := range blocks {
		var meta metadata
		if b.Kind == BlockText && json.Unmarshal(b.Metadata, &meta) == nil &&
			meta.OpenAI.Phase == phaseCommentary {
			blocks[i].Kind = BlockAside
		}
	}
	return m.WithBlocks(blocks)
}

// WithText replaces the last text of the message, and turns the others into asides. For an empty
// text, all become asides.
func (m Message) WithText(text string) Message {
	blocks := m.Blocks()
	for i, b := range slices.Backward(blocks) {
		switch {
		case b.Kind != BlockText:
		case text == "":
			blocks[i].Kind = BlockAside
		default:
			blocks[i].Text, text = text, ""
		}
	}
	return m.WithBlocks(append(blocks, Block{Kind: BlockText, Text: text}))
}
