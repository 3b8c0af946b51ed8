package modelapi

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// The phases of a message.
const (
	phaseCommentary = "commentary"
	phaseFinal      = "final_answer"
)

var itemID = regexp.MustCompile(`^[!-~]+$`)

func responsesRequest(m Model, c *conversation) (string, object) {
	var input []any
	usedIDs := make(map[string]bool)
	for _, t := range c.turns {
		if t.Role == RoleUser { // llama.cpp needs the type
			input = append(input, object{"type": "message", "role": t.Role,
				"content": c.openAIQuestion(t, responsesFile, responsesText)})
		}
		withIDs := claimItemIDs(t.blocks, usedIDs)
		for _, b := range t.blocks {
			input = append(input, responsesItemOf(b, withIDs))
		}
		for _, r := range t.results {
			input = append(input, object{"type": "function_call_output", "call_id": r.CallID,
				"output": r.resultText()})
		}
	}
	// By default, the service would store the conversation.
	body := object{"model": m.Name, "input": input, "stream": true, "store": false}
	if c.system != "" {
		body["instructions"] = c.system
	}
	if m.MaxTokens > 0 {
		body["max_output_tokens"] = m.MaxTokens
	}
	if c.asksForSummary {
		body["reasoning"] = object{"summary": "auto"}
	}
	var tools []object
	for _, t := range c.tools { // strict would make optional parameters required
		tools = append(tools, merge(t.declare("parameters"), object{"type": "function", "strict": false}))
	}
	if tools != nil {
		body["tools"] = tools
	}
	return "/responses", body
}

func responsesText(text string) any { return object{"type": "input_text", "text": text} }

func responsesFile(f File) any {
	if f.MediaType == pdfType {
		return object{"type": "input_file", "filename": f.Name, "file_data": f.dataURL()}
	}
	return object{"type": "input_image", "image_url": f.dataURL(), "detail": "auto"}
}

// claimItemIDs reports whether a message's items can have their ids, and marks those as used. By
// them the service pairs reasoning with the next item, so it takes all or none.
func claimItemIDs(blocks []ownBlock, used map[string]bool) bool {
	for _, b := range blocks {
		if b.Kind != BlockOpaque && (!itemID.MatchString(b.Own.Item) || used[b.Own.Item]) {
			return false
		}
		used[b.Own.Item] = true
	}
	return true
}

func responsesItemOf(b ownBlock, withID bool) any {
	var item object
	switch b.Kind {
	case BlockOpaque:
		return b.Raw
	case BlockCall:
		item = object{"type": "function_call", "call_id": b.Call.ID, "name": b.Call.Name,
			"arguments": string(b.Call.argumentObject())}
	case BlockReasoning:
		item = object{"type": "reasoning", "encrypted_content": b.OpenAI.Encrypted,
			"summary": b.reasoningTexts("summary_text")}
		if b.Own.Form == formContent {
			item["summary"], item["content"] = []object{}, b.reasoningTexts("reasoning_text")
		}
	default:
		item = object{"type": "message", "role": RoleAssistant, "content": b.Text}
		if withID {
			item["status"] = "completed"
			item["content"] = []object{{"type": "output_text", "text": b.Text, "annotations": []any{}}}
		}
		if phase := b.OpenAI.Phase; phase == phaseCommentary || phase == phaseFinal {
			item["phase"] = phase
		}
	}
	if withID {
		item["id"] = b.Own.Item
	}
	return item
}

// reasoningTexts returns the texts of a reasoning item, or none if they were edited.
func (b ownBlock) reasoningTexts(kind string) []object {
	texts, rest := []object{}, b.Text
	for _, n := range b.Own.Lengths {
		if n <= 0 || n > len(rest) || !utf8.ValidString(rest[:n]) {
			return []object{}
		}
		texts = append(texts, object{"type": kind, "text": rest[:n]})
		rest = strings.TrimPrefix(rest[n:], TextSeparator)
	}
	if rest != "" {
		return []object{}
	}
	return texts
}
