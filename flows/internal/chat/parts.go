package chat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// Part is a part of the AI SDK's UIMessage; see docs/format/message-parts.md.
type Part struct {
	Type     string          `json:"type"`
	Turn     string          `json:"turn,omitempty"` // see flows/generate_claim.go
	State    string          `json:"state,omitempty"`
	Text     *string         `json:"text,omitempty"`
	Metadata json.RawMessage `json:"providerMetadata,omitempty"`

	OmitsReasoning bool `json:"omitsReasoning,omitempty"` // see modelapi.Message
	Aside          bool `json:"aside,omitempty"`          // the model wrote this reasoning as a text
	BeforeResults  bool `json:"beforeResults,omitempty"`  // it continues the message of a call

	ToolName     string          `json:"toolName,omitempty"` // of a dynamic-tool
	CallID       string          `json:"toolCallId,omitempty"`
	Input        json.RawMessage `json:"input,omitempty"`
	Output       json.RawMessage `json:"output,omitempty"`
	ErrorText    string          `json:"errorText,omitempty"`
	Approval     Approval        `json:"approval,omitzero"`
	CallMetadata json.RawMessage `json:"callProviderMetadata,omitempty"`
	// These are the texts that the model has seen, if Input and Output don't give them back.
	ExactInput  string `json:"exactInput,omitempty"`
	ExactOutput string `json:"exactOutput,omitempty"`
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
const TextSeparator = modelapi.TextSeparator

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
		blocks := m.Blocks()
		if m.Role == modelapi.RoleTool || len(blocks) == 0 {
			continue
		}
		parts = append(parts, Part{Type: "step-start", OmitsReasoning: m.OmitsReasoning})
		at := i + 1 // of the next call's result
		for _, b := range blocks {
			p := Part{Type: "reasoning", State: "done", Text: &b.Text, Metadata: b.Metadata,
				Aside: b.Kind == modelapi.BlockAside, BeforeResults: at > i+1}
			switch b.Kind {
			case modelapi.BlockOpaque: // a user could put anything there
				continue
			case modelapi.BlockText:
				p.Type = "text"
			case modelapi.BlockCall:
				p = callPart(b.Call, approvals[at], turn[min(at, len(turn)):])
				p.CallID = uniqueID(usedIDs, b.Call.ID)
				at++
			}
			parts = append(parts, p)
		}
	}
	return parts
}

// callPart returns the part of a call. rest begins with its result, or is empty.
func callPart(call modelapi.ToolCall, approval Approval, rest []modelapi.Message) Part {
	p := Part{Type: "tool-" + call.Name, Input: JSONOrString(call.Arguments),
		CallMetadata: call.Metadata, Approval: approval}
	if p.Input[0] == '{' && !survivesColumn(call.Arguments) {
		p.ExactInput = call.Arguments
	}
	if len(rest) == 0 {
		p.setState(nil)
		return p
	}
	result := rest[0]
	if p.setState(&result); p.State == "output-denied" ||
		p.State == "output-available" && !survivesColumn(result.Text) {
		p.ExactOutput = result.Text
	}
	return p
}

// WithUniqueCallIDs returns the next message of a turn with the ids that its parts will have.
func WithUniqueCallIDs(turn []modelapi.Message, next modelapi.Message) modelapi.Message {
	used := make(map[string]bool)
	for _, m := range turn {
		for _, call := range m.ToolCalls {
			uniqueID(used, call.ID)
		}
	}
	next.ToolCalls = slices.Clone(next.ToolCalls)
	for i, call := range next.ToolCalls {
		next.ToolCalls[i].ID = uniqueID(used, call.ID)
	}
	return next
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
