package chat

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// ParseParts returns the parts that can be read. A user may have written anything.
func ParseParts(text string) (parts []Part) {
	const maxParts = 10_000
	d := json.NewDecoder(strings.NewReader(text))
	if first, err := d.Token(); err != nil || first != json.Delim('[') {
		return nil
	}
	for n := 0; n < maxParts && d.More(); n++ {
		var p Part
		if d.Decode(&p) == nil {
			parts = append(parts, p)
		}
	}
	return parts
}

// messagesOfParts converts a row of MESSAGES, given its role and content. Only the assistant's has
// reasoning and calls, and each of those gets a result.
func messagesOfParts(row modelapi.Message, parts []Part) (messages []modelapi.Message) {
	m, usedIDs := modelapi.Message{Role: row.Role}, make(map[string]bool)
	var blocks []modelapi.Block
	var results []modelapi.Message
	endMessage := func() {
		if m = m.WithBlocks(blocks); m.Text != "" || results != nil {
			messages = append(append(messages, m), results...)
		}
		m, blocks, results = modelapi.Message{Role: row.Role}, nil, nil
	}
	for _, p := range parts {
		if p.Type == "step-start" || p.Text != nil && results != nil && !p.BeforeResults {
			endMessage()
			m.OmitsReasoning = p.OmitsReasoning
		}
		b, ok := p.block()
		if !ok || row.Role != modelapi.RoleAssistant && b.Kind != modelapi.BlockText {
			continue
		}
		if b.Kind == modelapi.BlockCall {
			b.Call.ID = uniqueID(usedIDs, p.CallID)
			results = append(results, p.result(b.Call.ID))
		}
		blocks = append(blocks, b)
	}
	endMessage()
	if row.Role != modelapi.RoleAssistant {
		row.Text, messages = cmp.Or(row.Text, TextOfTurn(messages)), nil
	}
	if row.Text = TextAfter(messages, row.Text); strings.TrimSpace(row.Text) != "" {
		messages = append(messages, row)
	}
	return messages
}

// block returns false for a part that the model doesn't get.
func (p *Part) block() (b modelapi.Block, ok bool) {
	name, isCall := strings.CutPrefix(p.Type, "tool-")
	if p.Type == "dynamic-tool" {
		name, isCall = p.ToolName, true
	}
	switch {
	case isCall:
		call := modelapi.ToolCall{Name: name, Arguments: "{}", Metadata: p.CallMetadata}
		if bytes.HasPrefix(p.Input, []byte("{")) {
			call.Arguments = exactText(p.Input, p.ExactInput)
		}
		return modelapi.Block{Kind: modelapi.BlockCall, Call: call},
			name != "" && p.State != "input-streaming"
	case p.Text == nil || p.Type != "text" && p.Type != "reasoning":
		return b, false
	case p.Type == "text":
		b.Kind = modelapi.BlockText
	case p.Aside:
		b.Kind = modelapi.BlockAside
	default:
		b.Kind = modelapi.BlockReasoning
	}
	b.Text, b.Metadata = *p.Text, p.Metadata
	return b, true
}

func (p *Part) result(callID string) modelapi.Message {
	m := modelapi.Message{Role: modelapi.RoleTool, CallID: callID, IsError: true}
	switch {
	case p.State == "output-available":
		m.Text, m.IsError = exactText(p.Output, p.ExactOutput), false
	case p.State == "output-error":
		m.Text = cmp.Or(p.ErrorText, "the call failed")
	case p.State == "output-denied" || p.Approval.denied():
		m.Text = cmp.Or(p.ExactOutput, notApproved)
	case p.State == "approval-requested":
		m.Text = "not called so far: the user has been asked to approve it"
	default:
		m.Text = outcomeUnknown
	}
	return m
}

// repeatedBytes returns the size of the values that the part has twice, and the model gets once.
func (p *Part) repeatedBytes() int {
	return min(len(p.Input), len(p.ExactInput)) + min(len(p.Output), len(p.ExactOutput))
}
