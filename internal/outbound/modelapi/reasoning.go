package modelapi

import (
	"encoding/json"
	"maps"
	"strings"
)

// Services with OpenAI's or Ollama's API also send reasoning in ways that those APIs don't have.

const (
	thinkStart = "<think>"
	thinkEnd   = "</think>"
	// maxLeadingSpace bounds the white space that may come before thinkStart.
	maxLeadingSpace = 64
)

type thinkPhase uint8

const (
	beforeThink thinkPhase = iota // the content so far may be the beginning of thinkStart
	inThink
	afterThink // white space is skipped
	inAnswer
)

// thinkBlock separates a <think> block at the beginning of the content from the answer. It is what
// an open model writes if its server doesn't do that.
type thinkBlock struct {
	phase thinkPhase
	held  strings.Builder // the content that is not part of the answer
	shown int             // the length of the reasoning that takeNew has returned
}

// reasoning returns the text between the tags so far, if the content has begun with a block.
func (b *thinkBlock) reasoning() (text string, ok bool) {
	_, text, ok = strings.Cut(b.held.String(), thinkStart)
	if b.phase != inThink {
		return strings.TrimSuffix(text, thinkEnd), ok
	}
	for n := len(thinkEnd) - 1; n > 0; n-- {
		if before, found := strings.CutSuffix(text, thinkEnd[:n]); found {
			return before, ok
		}
	}
	return text, ok
}

// takeNew returns the reasoning that has arrived since the last call.
func (b *thinkBlock) takeNew() string {
	text, _ := b.reasoning()
	added := text[min(b.shown, len(text)):]
	b.shown = len(text)
	return added
}

// flatContent returns the content of an assistant's turn as one text.
func (t turn) flatContent() string {
	for _, b := range t.blocks {
		if b.Kind == BlockReasoning && b.Own.Form == formThink {
			return thinkStart + b.Text + thinkEnd + textOfBlocks(t.blocks)
		}
	}
	return textOfBlocks(t.blocks)
}

// split takes the next piece of the content, and returns what it adds to the answer.
func (b *thinkBlock) split(piece string) (answer string) {
	if b.phase == inAnswer {
		return piece
	}
	if b.phase == afterThink {
		if piece = strings.TrimLeft(piece, " \t\r\n"); piece != "" {
			b.phase = inAnswer
		}
		return piece
	}
	searched := max(b.held.Len()-len(thinkEnd), 0)
	b.held.WriteString(piece)
	content := b.held.String()
	if b.phase == beforeThink {
		switch start := strings.TrimLeft(content, " \t\r\n"); {
		case len(content)-len(start) > maxLeadingSpace:
			return b.release()
		case strings.HasPrefix(start, thinkStart):
			b.phase = inThink
		case !strings.HasPrefix(thinkStart, start):
			return b.release()
		}
	}
	_, rest, ended := strings.Cut(content[searched:], thinkEnd)
	if !ended {
		return ""
	}
	b.held.Reset()
	b.held.WriteString(strings.TrimSuffix(content, rest))
	b.phase = afterThink
	return b.split(rest)
}

// finish returns the rest of the answer. A model that stops by itself within the block has only
// mentioned the tag.
func (b *thinkBlock) finish(reason FinishReason) (answer string) {
	if b.phase == beforeThink || b.phase == inThink && reason == FinishStop {
		return b.release()
	}
	return ""
}

func (b *thinkBlock) release() string {
	content := b.held.String()
	*b = thinkBlock{phase: inAnswer}
	return content
}

// addContent adds a message's content to the answer, without the reasoning in it.
func (d *decoder) addContent(content json.RawMessage) {
	pieces, ok := textParts(content)
	if !ok {
		pieces = []json.RawMessage{content}
	}
	for _, piece := range pieces {
		if text := d.decodeText(piece); d.reserve(len(text)) {
			d.addToAnswer(d.think.split(text))
			d.newReasoning.WriteString(d.think.takeNew())
		}
	}
}

// endContent is called once the finish reason is known.
func (d *decoder) endContent() { d.addToAnswer(d.think.finish(d.finishReason())) }

// textParts returns the strings of the answer, if a content is a list of parts. Mistral sends
// reasoning as a part of another type.
func textParts(content json.RawMessage) (texts []json.RawMessage, ok bool) {
	var parts []struct {
		Type string          `json:"type"`
		Text json.RawMessage `json:"text"`
	}
	if len(content) == 0 || content[0] != '[' || json.Unmarshal(content, &parts) != nil {
		return nil, false
	}
	for _, part := range parts {
		if part.Type == "text" {
			texts = append(texts, part.Text)
		}
	}
	return texts, true
}

// reasoningDetail is an item of OpenRouter's reasoning_details, which must come back with the
// results of tools. A text or summary arrives in pieces, and its signature last.
type reasoningDetail struct {
	members object
	text    strings.Builder
}

// storedDetail is a complete reasoningDetail, with the members that OpenRouter documents.
type storedDetail struct {
	Data      string `json:"data,omitempty"`
	Format    string `json:"format,omitempty"`
	ID        string `json:"id,omitempty"`
	Index     *int   `json:"index,omitempty"`
	Signature string `json:"signature,omitempty"`
	Summary   string `json:"summary,omitempty"`
	Text      string `json:"text,omitempty"`
	Type      string `json:"type,omitempty"`
}

func (d *decoder) storedDetails() (details []storedDetail) {
	for _, detail := range d.openAI.details {
		var stored storedDetail
		data, _ := marshal(detail.members) // they were decoded from JSON
		_ = json.Unmarshal(data, &stored)  // a member of another type is left out
		details = append(details, stored)
	}
	return details
}

// detailText has the member that arrives in pieces, by the type of the item.
var detailText = map[string]string{"reasoning.text": "text", "reasoning.summary": "summary"}

func (d *decoder) addReasoningDetail(raw json.RawMessage) {
	var members object
	if d.parse(string(raw), &members); members == nil {
		return
	}
	maps.DeleteFunc(members, func(_ string, v any) bool { return v == nil || v == "" })
	kind, _ := members["type"].(string)
	index, _ := members["index"].(float64)
	text, _ := members[detailText[kind]].(string)
	var last *reasoningDetail
	if n := len(d.openAI.details); n > 0 && detailText[kind] != "" {
		last = d.openAI.details[n-1]
		lastIndex, _ := last.members["index"].(float64)
		if last.members["type"] != kind || lastIndex != index || last.members["signature"] != nil {
			last = nil
		}
	}
	size := len(text) // the other members are repeated with each piece
	if last == nil || text == "" || members["signature"] != nil {
		size = itemOverhead + len(raw)
	} else {
		members = nil
	}
	if !d.reserve(size) {
		return
	}
	if last == nil {
		last = &reasoningDetail{members: object{}}
		d.openAI.details = append(d.openAI.details, last)
	}
	last.text.WriteString(text)
	if maps.Copy(last.members, members); detailText[kind] != "" {
		last.members[detailText[kind]] = last.text.String()
	}
}
