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
