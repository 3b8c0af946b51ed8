package chat

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// Part is a part of the AI SDK's UIMessage; see docs/format/message-parts.md.
type Part struct {
	Type     string          `json:"type"`
	Turn     string          `json:"turn,omitempty"` // see flows/generate_claim.go
	State    string          `json:"state,omitempty"`
	Text     *string         `json:"text,omitempty"`
	Metadata json.RawMessage `json:"providerMetadata,omitempty"`

	ToolName     string          `json:"toolName,omitempty"` // of a dynamic-tool
	CallID       string          `json:"toolCallId,omitempty"`
	Input        json.RawMessage `json:"input,omitempty"`
	Output       json.RawMessage `json:"output,omitempty"`
	ErrorText    string          `json:"errorText,omitempty"`
	Approval     Approval        `json:"approval,omitzero"`
	CallMetadata json.RawMessage `json:"callProviderMetadata,omitempty"`
}

// Approval is the member approval of a tool's part.
type Approval struct {
	ID       string `json:"id"`
	Approved *bool  `json:"approved,omitempty"` // nil until the user has decided
	Reason   string `json:"reason,omitempty"`
}

// Undecided reports whether the user has been asked, and has not answered.
func (a Approval) Undecided() bool { return a.ID != "" && a.Approved == nil }

func (a Approval) denied() bool { return a.Approved != nil && !*a.Approved }

// TextSeparator is between the texts of a turn in its text column.
const TextSeparator = "\n\n"

// The results of calls that have none of their own.
const (
	notCalled      = "not called: the turn ended first"
	notApproved    = "not called: the user did not approve it"
	outcomeUnknown = "the turn ended during this call, so it is unknown whether it took effect; " +
		"don't repeat it without checking"
)

// PartsOf converts the messages of a turn. The key of an approval is the index of its result.
func PartsOf(turn []modelapi.Message, approvals map[int]Approval) []Part {
	parts, usedIDs := []Part{}, make(map[string]bool)
	for i, m := range turn {
		if m.Role == modelapi.RoleTool || len(m.Text)+len(m.Thoughts)+len(m.ToolCalls) == 0 {
			continue
		}
		parts = append(parts, Part{Type: "step-start"})
		for _, t := range m.Thoughts {
			parts = append(parts,
				Part{Type: "reasoning", State: "done", Text: &t.Text, Metadata: t.Metadata})
		}
		if m.Text != "" {
			parts = append(parts, Part{Type: "text", State: "done", Text: &m.Text})
		}
		for n, call := range m.ToolCalls {
			p := Part{Type: "tool-" + call.Name, CallID: uniqueID(usedIDs, call.ID),
				Input: JSONOrString(call.Arguments), CallMetadata: call.Metadata, Approval: approvals[i+1+n]}
			var result *modelapi.Message
			if i+1+n < len(turn) {
				result = &turn[i+1+n]
			}
			p.setState(result)
			parts = append(parts, p)
		}
	}
	return parts
}

// setState completes the part of a call. result is nil if it has none yet.
func (p *Part) setState(result *modelapi.Message) {
	if result != nil && p.Approval.Undecided() { // the SDK has no such state
		p.Approval = Approval{}
	}
	switch {
	case p.Approval.denied():
		p.State = "output-denied"
	case result != nil && result.IsError:
		p.State, p.ErrorText = "output-error", result.Text
	case result != nil:
		p.State, p.Output = "output-available", JSONOrString(result.Text)
	case p.Approval.Undecided():
		p.State = "approval-requested"
	case p.Approval.ID != "":
		p.State = "approval-responded"
	default:
		p.State = "input-available"
	}
}

// uniqueID returns id, or another if it is empty or used. Some providers repeat ids in each round.
func uniqueID(used map[string]bool, id string) string {
	for id == "" || used[id] {
		id = fmt.Sprint(id, "_", len(used))
	}
	used[id] = true
	return id
}

// JSONOrString returns text as it is if a JSON column accepts it at the depth of a part's member.
func JSONOrString(text string) json.RawMessage {
	_, err := value.Parse(value.JSON, "[["+text+"]]")
	if err == nil && json.Unmarshal([]byte(text), new(any)) == nil { // SQL refuses 1e999 too
		return json.RawMessage(text)
	}
	return value.AppendJSONString(nil, strings.ToValidUTF8(text, "\uFFFD"))
}

// TextOfTurn returns what the text column has for some messages.
func TextOfTurn(turn []modelapi.Message) string {
	var texts []string
	for _, m := range turn {
		if m.Role != modelapi.RoleTool && m.Text != "" {
			texts = append(texts, m.Text)
		}
	}
	return strings.Join(texts, TextSeparator)
}

// TextAfter returns what a text column has in addition to the texts of a turn.
func TextAfter(turn []modelapi.Message, column string) string {
	known := TextOfTurn(turn)
	if known == "" {
		return column
	}
	if rest, ok := strings.CutPrefix(column, known); ok {
		return strings.TrimPrefix(rest, TextSeparator)
	}
	return ""
}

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
	var texts []string
	var results []modelapi.Message
	endMessage := func() {
		if m.Text = strings.Join(texts, TextSeparator); m.Text != "" || results != nil {
			messages = append(append(messages, m), results...)
		}
		m, texts, results = modelapi.Message{Role: row.Role}, nil, nil
	}
	for _, p := range parts {
		name, isCall := strings.CutPrefix(p.Type, "tool-")
		if p.Type == "dynamic-tool" {
			name, isCall = p.ToolName, true
		}
		if p.Type == "step-start" || p.Text != nil && results != nil {
			endMessage()
		}
		switch {
		case p.Type == "text" && p.Text != nil && *p.Text != "":
			texts = append(texts, *p.Text)
		case row.Role != modelapi.RoleAssistant:
		case p.Type == "reasoning" && p.Text != nil:
			m.Thoughts = append(m.Thoughts, modelapi.Thought{Text: *p.Text, Metadata: p.Metadata})
		case isCall && name != "" && p.State != "input-streaming":
			p.CallID = uniqueID(usedIDs, p.CallID)
			m.ToolCalls, results = append(m.ToolCalls, p.call(name)), append(results, p.result())
		}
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

func (p *Part) call(name string) modelapi.ToolCall {
	call := modelapi.ToolCall{ID: p.CallID, Name: name, Arguments: "{}", Metadata: p.CallMetadata}
	if bytes.HasPrefix(p.Input, []byte("{")) {
		call.Arguments = textOfJSON(p.Input)
	}
	return call
}

func (p *Part) result() modelapi.Message {
	m := modelapi.Message{Role: modelapi.RoleTool, CallID: p.CallID, IsError: true}
	switch {
	case p.State == "output-available":
		m.Text, m.IsError = textOfJSON(p.Output), false
	case p.State == "output-error":
		m.Text = cmp.Or(p.ErrorText, "the call failed")
	case p.State == "output-denied" || p.Approval.denied():
		m.Text = notApproved
	case p.State == "approval-requested":
		m.Text = "not called so far: the user has been asked to approve it"
	default:
		m.Text = outcomeUnknown
	}
	return m
}

// textOfJSON reverses JSONOrString. Its result is never empty.
func textOfJSON(raw json.RawMessage) (text string) {
	if json.Unmarshal(raw, &text) == nil && text != "" {
		return text
	}
	var compact bytes.Buffer
	if json.Compact(&compact, raw) != nil { // the member is missing
		return "null"
	}
	return compact.String()
}
