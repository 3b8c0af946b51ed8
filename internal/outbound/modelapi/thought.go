package modelapi

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// Thought is a piece of a model's reasoning. Unlike a State, it may be stored where users can edit
// it: only single strings of it are sent, so it can't add a role, an address or a reference to
// something that the service has stored.
type Thought struct {
	Text string `json:"text,omitempty"`
	// Metadata is the AI SDK's providerMetadata. A thought without it is not sent back.
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

// metadata is the content of Thought.Metadata and ToolCall.Metadata.
type metadata struct {
	Anthropic struct {
		Signature string `json:"signature,omitempty"`
		Redacted  string `json:"redactedData,omitempty"`
	} `json:"anthropic,omitzero"`
	OpenAI struct {
		Encrypted string `json:"reasoningEncryptedContent"`
	} `json:"openai,omitzero"`
	Google struct {
		Signature string `json:"thoughtSignature"`
	} `json:"google,omitzero"`
	Own struct {
		Model string `json:"model"`
	} `json:"kalamdb"`
}

// ownThought is a Thought of the model that is being asked.
type ownThought struct {
	text string
	metadata
}

// tag identifies the model in metadata.
func (m Model) tag() string {
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(string(m.API)+" "+m.Name)))
}

func (m Model) encodeMetadata(meta metadata) json.RawMessage {
	meta.Own.Model = m.tag()
	data, _ := marshal(meta) // it has only strings
	return data
}

// decodeMetadata returns false for metadata that is malformed or of another model.
func (m Model) decodeMetadata(data json.RawMessage) (meta metadata, ok bool) {
	ok = json.Unmarshal(data, &meta) == nil && meta.Own.Model == m.tag()
	return meta, ok
}

// thoughts returns the reasoning of a complete answer.
func (m Model) thoughts(d *decoder) (list []Thought) {
	for _, b := range d.anthropic.blocks {
		var meta metadata
		meta.Anthropic.Signature, meta.Anthropic.Redacted = b.signature, b.redacted
		if b.kind == "thinking" || b.kind == "redacted_thinking" {
			list = append(list, Thought{b.text.String(), m.encodeMetadata(meta)})
		}
	}
	text := d.reasoning.String()
	for _, encrypted := range d.encrypted {
		var meta metadata
		meta.OpenAI.Encrypted = encrypted
		list, text = append(list, Thought{text, m.encodeMetadata(meta)}), ""
	}
	switch {
	case list != nil || text == "":
		return list
	case d.openAI.returnReasoning || m.API == Ollama:
		return []Thought{{text, m.encodeMetadata(metadata{})}}
	}
	return []Thought{{Text: text}}
}

// restoreReasoning gives an assistant's turn the reasoning that goes back to this model.
func (m Model) restoreReasoning(t *turn) {
	if s := t.State; s != nil && s.API == m.API && s.Model == m.Name && t.results != nil {
		t.state = anyList(s.Items)
		return
	}
	for _, thought := range t.Thoughts {
		if meta, ok := m.decodeMetadata(thought.Metadata); ok {
			t.thoughts = append(t.thoughts, ownThought{thought.Text, meta})
		}
	}
	if len(t.ToolCalls) > 0 { // Gemini signs only the first
		if meta, ok := m.decodeMetadata(t.ToolCalls[0].Metadata); ok {
			t.signature = meta.Google.Signature
		}
	}
}
