package flows

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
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

// conversation is the progress of a GENERATE step; see docs/format/flows.md.
type conversation struct {
	RunID        string             `json:"run"` // a restore gives the run another one
	History      []modelapi.Message `json:"messages"`
	Text         string             `json:"text,omitempty"` // of the row
	ToolLabel    string             `json:"label,omitempty"`
	ToolRounds   int                `json:"rounds"`
	ToolCalls    int64              `json:"tool_calls"`
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`

	// See generate_original.go.
	Original *string               `json:"original,omitempty"`
	Rewrites bool                  `json:"rewrites,omitempty"`
	Finish   modelapi.FinishReason `json:"finish,omitempty"` // set once a rewrite has its answer

	// These are for a step with PARTS.
	TurnStart    int                  `json:"turn_start,omitempty"` // in History
	RowKey       []cell               `json:"row_key,omitempty"`
	Decisions    map[int]approvalPart `json:"approvals,omitempty"` // see partsOf
	Files        map[int]string       `json:"files,omitempty"`     // ids, by the index in History
	NoOldFiles   bool                 `json:"no_old_files,omitempty"`
	OmittedTurns int                  `json:"omitted_turns,omitempty"`
}

// load reads the step's stored conversation, if it has one.
func (g *generation) load() error {
	err := g.read(g.run.Outputs[flowrun.ConversationPrefix+g.run.stepKey()])
	if g.History == nil { // no tool has been called, so a restore makes no difference
		g.RunID = g.run.ID
	}
	calls, answered := g.pendingCalls()
	g.calling = answered < len(calls)
	return err
}

// read decodes a stored conversation. It does nothing for nil.
func (c *conversation) read(stored record) error {
	_, text, err := stored[conversationColumn].Decoded()
	if stored != nil && err == nil && json.Unmarshal([]byte(text), c) != nil {
		return errStuck("the stored conversation of the step can't be read; cancel the run")
	}
	return err
}

// save makes the conversation durable.
func (g *generation) save() error { return g.store(&g.conversation, true) }

// store makes c the step's stored conversation. progressed gives the step new retries.
func (g *generation) store(c *conversation, progressed bool) error {
	return g.put(flowrun.ConversationPrefix+g.run.stepKey(), c, progressed)
}

func (g *generation) put(name string, c *conversation, progressed bool) error {
	t, r := g.stream, g.run
	c.RunID = r.ID
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	stored := record{conversationColumn: flowrun.TextCell(value.JSON, string(text))}
	t.mu.Lock()
	if err = t.grow(r, stored.Size()-r.Outputs[name].Size()); err == nil {
		r.SetOutput(name, stored)
		r.unsavedRead, r.unchanged = true, false
		if progressed {
			r.Attempts, r.refusals = 0, 0 // each request and each call has the flow's retries
		}
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}
	return t.record(r)
}

// dropOutput removes one of a run's results. REQUIRES: t.mu is held.
func (t *stream) dropOutput(r *run, name string) {
	t.resize(r, -r.Outputs[name].Size())
	delete(r.Outputs, name)
}

func (c *conversation) checkSize() error {
	text, err := json.Marshal(c)
	if len(text) > maxConversationBytes {
		return flowrun.Permanent(fault.New(fault.PayloadTooLarge, "the conversation with its tool "+
			"calls has %d bytes, over the limit of %d; select fewer messages, or lower ROUNDS",
			len(text), maxConversationBytes))
	}
	return err
}

// pendingCalls returns the calls of the model's last message, and how many of them have a result.
func (c *conversation) pendingCalls() (calls []modelapi.ToolCall, answered int) {
	for _, m := range slices.Backward(c.History) {
		if m.Role != modelapi.RoleTool {
			return m.ToolCalls, answered
		}
		answered++
	}
	return nil, 0
}

// lastTurn returns the index of the last message that is not an instruction, or -1.
func lastTurn(messages []modelapi.Message) int {
	for i, m := range slices.Backward(messages) {
		if m.Role != modelapi.RoleSystem {
			return i
		}
	}
	return -1
}

// selectMessages begins the conversation with the rows of MESSAGES.
func (g *generation) selectMessages(ctx context.Context, id session.Identity) error {
	ctx, cancel := g.run.withTimeout(ctx)
	defer cancel()
	s := selection{withParts: g.Parts != ""}
	var refused error // the engine would report it as an error of the statement
	err := g.stream.eachRow(ctx, g.run, id, g.Messages, func(row record) error {
		refused = s.add(row)
		return refused
	})
	g.Files, g.OmittedTurns = make(map[int]string), s.omitted
	for _, row := range s.rows {
		if row.file != "" {
			g.Files[len(g.History)] = row.file
		}
		g.History = append(g.History, row.messages...)
	}
	if s.answer == nil {
		g.classifyOriginal()
	}
	switch last := lastTurn(g.History); {
	case err != nil:
	case s.skipping:
		refused = errLongMessages
	case last < 0 || g.History[last].Role != modelapi.RoleUser:
		refused = fault.New(fault.InvalidParameter, "there is nothing to answer: the last row of "+
			"MESSAGES that has content must have the role user; check the query's WHERE and ORDER BY")
	}
	if refused != nil {
		return flowrun.Permanent(refused)
	}
	return err
}

var errMessageColumns = fault.New(fault.ColumnNotFound, "MESSAGES needs the columns role and "+
	"content; name them with AS, as in SELECT role, text AS content")

// messageOf converts a row of MESSAGES. Its text is empty if the content is NULL.
func messageOf(row record) (m modelapi.Message, err error) {
	roleCell, hasRole := row["role"]
	contentCell, hasContent := row["content"]
	if !hasRole || !hasContent {
		return m, errMessageColumns
	}
	_, content, err := contentCell.Decoded()
	return modelapi.Message{Role: modelapi.Role(roleCell.Textual()),
		Text: strings.ToValidUTF8(content, "\uFFFD")}, err
}

func checkRole(role modelapi.Role) error {
	if role != modelapi.RoleSystem && role != modelapi.RoleUser && role != modelapi.RoleAssistant {
		return fault.New(fault.InvalidParameter, "a row of MESSAGES has the role %q; use system, "+
			"user or assistant, or leave the row out", fault.Excerpt(string(role), 40))
	}
	return nil
}
