package flows

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// The conversation of an unfinished GENERATE step is stored among the results of the run's steps,
// so that it is counted, erased and backed up like them. Its name has upper-case letters, which
// that of a step can't have.
const (
	conversationPrefix = "CONVERSATION/" // the step's key follows
	conversationColumn = "v1"
)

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
}

// load reads the step's stored conversation, if it has one.
func (g *generation) load() error {
	stored, ok := g.run.Outputs[conversationPrefix+g.run.stepKey()]
	if !ok {
		g.RunID = g.run.ID
		return nil
	}
	_, text, err := stored[conversationColumn].decoded()
	if err == nil && json.Unmarshal([]byte(text), &g.conversation) != nil {
		return errStuck{"the stored conversation of the step can't be read; cancel the run"}
	}
	if g.History == nil { // no tool has been called, so a restore makes no difference
		g.RunID = g.run.ID
	}
	return err
}

// save makes the conversation durable.
func (g *generation) save() error { return g.store(&g.conversation, true) }

// store makes c the step's stored conversation. progressed gives the step new retries.
func (g *generation) store(c *conversation, progressed bool) error {
	t, r := g.stream, g.run
	c.RunID = r.ID
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	name, stored := conversationPrefix+r.stepKey(), record{
		conversationColumn: textCell(value.JSON, string(text))}
	t.mu.Lock()
	if err = t.grow(r, stored.size()-r.Outputs[name].size()); err == nil {
		if r.Outputs == nil {
			r.Outputs = make(map[string]record)
		}
		r.Outputs[name], r.unsavedRead, r.unchanged = stored, true, false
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

// dropConversations removes the stored conversations and restored results from a copy of a run.
func (r *run) dropConversations() {
	r.Outputs = maps.Clone(r.Outputs)
	maps.DeleteFunc(r.Outputs, func(name string, _ record) bool {
		return strings.HasPrefix(name, conversationPrefix) || strings.HasPrefix(name, resultPrefix)
	})
}

func (c *conversation) checkSize() error {
	text, err := json.Marshal(c)
	if len(text) > maxConversationBytes {
		return permanent(fault.New(fault.PayloadTooLarge, "the conversation with its tool calls has "+
			"%d bytes, over the limit of %d; select fewer messages, or lower ROUNDS", len(text),
			maxConversationBytes))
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
func (c *conversation) lastTurn() int {
	for i, m := range slices.Backward(c.History) {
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
	rows, size := 0, 0
	var refused error // the engine would report it as an error of the statement
	err := g.stream.eachRow(ctx, g.run, id, g.Messages, func(row record) error {
		var m modelapi.Message
		m, refused = messageOf(row)
		rows, size = rows+1, size+len(m.Text)
		switch {
		case refused != nil:
		case rows > maxMessages || size > maxMessageBytes:
			refused = fault.New(fault.PayloadTooLarge, "MESSAGES has more than %d rows or %d bytes; "+
				"select only the latest messages", maxMessages, maxMessageBytes)
		case strings.TrimSpace(m.Text) != "":
			g.History = append(g.History, m)
		}
		return refused
	})
	g.classifyOriginal()
	if last := g.lastTurn(); err == nil && (last < 0 || g.History[last].Role != modelapi.RoleUser) {
		refused = fault.New(fault.InvalidParameter, "there is nothing to answer: the last row of "+
			"MESSAGES that has content must have the role user; check the query's WHERE and ORDER BY")
	}
	if refused != nil {
		return permanent(refused)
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
	_, content, err := contentCell.decoded()
	if err != nil {
		return m, err
	}
	m = modelapi.Message{Role: modelapi.Role(roleCell.textual()),
		Text: strings.ToValidUTF8(content, "\uFFFD")}
	if m.Text != "" && m.Role != modelapi.RoleSystem && m.Role != modelapi.RoleUser &&
		m.Role != modelapi.RoleAssistant {
		return m, fault.New(fault.InvalidParameter, "a row of MESSAGES has the role %q; use system, "+
			"user or assistant, or leave the row out", fault.Excerpt(string(m.Role), 40))
	}
	return m, nil
}
