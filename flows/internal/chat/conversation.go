// Package chat holds the conversation of a GENERATE step. It builds the conversation
// from the rows of MESSAGES, shortens it, stores it in the run, and converts it to
// and from the parts of the AI SDK; see docs/format/message-parts.md.
//
// It calls no model, executes no SQL and starts no goroutines.
package chat

import (
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// conversationColumn is the only column of a stored conversation.
const conversationColumn = "v1"

const (
	maxMessages     = 1000
	maxMessageBytes = 1 << 20 // of all rows of MESSAGES
	// maxConversationBytes bounds a conversation up to the model's last message, as JSON.
	maxConversationBytes = 4 << 20
)

// Conversation is the progress of a GENERATE step; see docs/format/flows.md.
type Conversation struct {
	RunID        string             `json:"run"` // a restore gives the run another one
	History      []modelapi.Message `json:"messages"`
	Text         string             `json:"text,omitempty"` // of the row
	ToolLabel    string             `json:"label,omitempty"`
	ToolRounds   int                `json:"rounds"`
	ToolCalls    int64              `json:"tool_calls"`
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`
	CachedTokens int64              `json:"cached_tokens,omitempty"`

	// See flows/generate_original.go.
	Original *string               `json:"original,omitempty"`
	Rewrites bool                  `json:"rewrites,omitempty"`
	Finish   modelapi.FinishReason `json:"finish,omitempty"` // set once a rewrite has its answer

	// These are for a step with PARTS.
	TurnStart    int              `json:"turn_start,omitempty"` // in History
	RowKey       []flowrun.Cell   `json:"row_key,omitempty"`
	Decisions    map[int]Approval `json:"approvals,omitempty"` // see PartsOf
	Files        map[int]string   `json:"files,omitempty"`     // ids, by the index in History
	NoOldFiles   bool             `json:"no_old_files,omitempty"`
	OmittedTurns int              `json:"omitted_turns,omitempty"`
}

// Read decodes a stored conversation. It does nothing for nil.
func (c *Conversation) Read(stored flowrun.Record) error {
	_, text, err := stored[conversationColumn].Decoded()
	if stored != nil && err == nil && json.Unmarshal([]byte(text), c) != nil {
		return flowrun.StuckError("the stored conversation of the step can't be read; cancel the run")
	}
	return err
}

// Record returns the conversation in the form that Read decodes.
func (c *Conversation) Record() (flowrun.Record, error) {
	text, err := json.Marshal(c)
	return flowrun.Record{conversationColumn: flowrun.TextCell(value.JSON, string(text))}, err
}

// CheckSize fails a conversation that has outgrown its limit.
func (c *Conversation) CheckSize() error {
	text, err := json.Marshal(c)
	if len(text) > maxConversationBytes {
		return flowrun.Permanent(fault.New(fault.PayloadTooLarge, "the conversation with its tool "+
			"calls has %d bytes, over the limit of %d; select fewer messages, or lower ROUNDS",
			len(text), maxConversationBytes))
	}
	return err
}

// PendingCalls returns the calls of the model's last message, and how many of them have a result.
func (c *Conversation) PendingCalls() (calls []modelapi.ToolCall, answered int) {
	for _, m := range slices.Backward(c.History) {
		if m.Role != modelapi.RoleTool {
			return m.ToolCalls, answered
		}
		answered++
	}
	return nil, 0
}

// Turn returns the messages after the selected ones, for a step with PARTS.
func (c *Conversation) Turn() []modelapi.Message {
	if c.TurnStart == 0 {
		return nil
	}
	return slices.Clip(c.History[c.TurnStart:])
}

// SetApproval notes the approval of call number n of the current round.
func (c *Conversation) SetApproval(n int, a Approval) {
	if c.Decisions == nil {
		c.Decisions = make(map[int]Approval)
	}
	_, answered := c.PendingCalls()
	c.Decisions[len(c.Turn())-answered+n] = a
}

// ClosedTurn returns the turn with a result for each call. calling is set if the
// first call without a result may have been sent.
func (c *Conversation) ClosedTurn(calling bool) []modelapi.Message {
	turn := c.Turn()
	calls, answered := c.PendingCalls()
	for i, call := range calls[answered:] {
		result := modelapi.Message{Role: modelapi.RoleTool, CallID: call.ID, IsError: true,
			Text: notCalled}
		if a := c.Decisions[len(turn)]; i == 0 && calling && !a.Undecided() && !a.denied() {
			result.Text = outcomeUnknown
		}
		turn = append(turn, result)
	}
	return turn
}

// Shorten removes about the older half of the earlier turns, or more if there are many. It
// reports whether there were any.
func (c *Conversation) Shorten() bool {
	const manyTurns = 32
	var all, turns turnCounter
	for _, m := range c.History {
		all.next(m.Role)
	}
	earlier := int(all) - 1
	omit := earlier - earlier/2
	if earlier > manyTurns {
		omit = earlier - earlier/4
	}
	omit -= omit % StepUpTo((earlier-omit)/2)
	var kept []modelapi.Message
	files := make(map[int]string)
	for i, m := range c.History {
		if n := turns.next(m.Role); n > 0 && n <= omit {
			c.TurnStart--
			continue
		}
		if file := c.Files[i]; file != "" {
			files[len(kept)] = file
		}
		kept = append(kept, m)
	}
	c.History, c.Files, c.OmittedTurns = kept, files, c.OmittedTurns+omit
	return omit > 0
}

// LastTurn returns the index of the last message that is not an instruction, or -1.
func LastTurn(messages []modelapi.Message) int {
	for i, m := range slices.Backward(messages) {
		if m.Role != modelapi.RoleSystem {
			return i
		}
	}
	return -1
}
