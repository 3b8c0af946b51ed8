package modelapi

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// metadata is the content of Block.Metadata and ToolCall.Metadata. It may be stored where users can
// edit it. Only single strings of it are sent, so it can't add a role, an address, or an item that
// just refers to something that the service has stored.
type metadata struct {
	Anthropic struct {
		Signature string `json:"signature,omitempty"`
		Redacted  string `json:"redactedData,omitempty"`
	} `json:"anthropic,omitzero"`
	OpenAI struct {
		Encrypted string `json:"reasoningEncryptedContent,omitempty"`
		Phase     string `json:"phase,omitempty"`
	} `json:"openai,omitzero"`
	Google struct {
		Signature string `json:"thoughtSignature"` // of a call
	} `json:"google,omitzero"`
	OpenRouter struct {
		Details []storedDetail `json:"reasoning_details"`
	} `json:"openrouter,omitzero"`
	Own struct {
		Model string        `json:"model"`
		Form  reasoningForm `json:"form,omitempty"`
		// These are for OpenAIResponses. Lengths are those of the texts in a reasoning item.
		Item    string `json:"item,omitempty"`
		Lengths []int  `json:"lengths,omitempty"`
		// Signed is for Gemini's texts and thoughts.
		Signed []signedRange `json:"signed,omitempty"`
	} `json:"kalamdb"`
}

// reasoningForm is how a text of reasoning has arrived, if not in the usual way of its API.
type reasoningForm string

const (
	formThink   reasoningForm = "think"   // between tags at the beginning of the content
	formDetails reasoningForm = "details" // only reasoning_details go back, not the text
	formContent reasoningForm = "content" // as an item's content, not its summary
)

// ownBlock is a block as it goes to the model that is being asked. Its metadata is zero if it is
// malformed or of another model.
type ownBlock struct {
	Block
	metadata
}

func (b ownBlock) isText() bool { return b.Kind == BlockText || b.Kind == BlockAside }

// tag identifies the model in metadata.
func (m Model) tag() string {
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(string(m.API)+" "+m.Name)))
}

func (meta metadata) isZero() bool { return reflect.ValueOf(meta).IsZero() }

func (m Model) encodeMetadata(meta metadata) json.RawMessage {
	meta.Own.Model = m.tag()
	data, _ := marshal(meta) // it has only strings and integers
	return data
}

// decodeMetadata returns false for metadata that is malformed or of another model.
func (m Model) decodeMetadata(data json.RawMessage) (meta metadata, ok bool) {
	if len(data) == 0 || json.Unmarshal(data, &meta) != nil || meta.Own.Model != m.tag() {
		return metadata{}, false
	}
	return meta, true
}

// ownBlocks returns the blocks of an assistant's message that go back to this model.
func (m Model) ownBlocks(message Message) (blocks []ownBlock) {
	for _, b := range message.Blocks() {
		if b.Kind == BlockCall {
			b.Metadata = b.Call.Metadata
		}
		meta, own := m.decodeMetadata(b.Metadata)
		block := ownBlock{b, meta}
		switch {
		case !own && (b.Kind == BlockReasoning || b.Kind == BlockOpaque):
			continue
		case block.isText() && strings.TrimSpace(b.Text) == "" && meta.Own.Signed == nil:
			continue // the APIs send blank texts, but refuse them
		case !own:
			block.Raw = nil
		}
		blocks = append(blocks, block)
	}
	// Without a call or a text after it, reasoning is refused.
	n := len(blocks)
	for n > 0 && blocks[n-1].Kind == BlockReasoning && len(message.ToolCalls) == 0 {
		n--
	}
	return blocks[:n]
}

// joinPlainTexts joins consecutive texts that have no metadata.
func joinPlainTexts(blocks []ownBlock) (joined []ownBlock) {
	other := func(b ownBlock) bool { return !b.isText() || b.Own.Model != "" }
	for len(blocks) > 0 {
		n := slices.IndexFunc(blocks, other)
		if n < 0 {
			n = len(blocks)
		}
		b := blocks[0]
		if n > 1 {
			b.Text = textOfBlocks(blocks[:n])
		}
		joined, blocks = append(joined, b), blocks[max(n, 1):]
	}
	return joined
}

func textOfBlocks(blocks []ownBlock) string {
	var texts []string
	for _, b := range blocks {
		if b.isText() {
			texts = append(texts, b.Text)
		}
	}
	return strings.Join(texts, TextSeparator)
}
