package modelapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Role is the author of a message.
type Role string

// The roles.
const (
	RoleSystem    Role = "system"
	RoleUser      Role = "user"
	RoleAssistant Role = "assistant"
	RoleTool      Role = "tool" // the result of a call in the preceding message of the assistant
)

// Prompt is the input of Generate.
type Prompt struct {
	Messages []Message
	Tools    []Tool
	// NoToolCalls makes the model answer with text, as in the last of a limited number of rounds.
	NoToolCalls bool
	// Schema is empty or a JSON schema for the answer. Not all services enforce it, so the caller
	// must validate the answer.
	Schema json.RawMessage
	// NoTruncation makes Ollama report a full context instead of dropping text.
	NoTruncation bool
	// ShowReasoning asks OpenAIResponses and Gemini for a summary of the reasoning.
	ShowReasoning bool
}

// Message is a message of a conversation. It can be stored as JSON.
type Message struct {
	Role Role   `json:"role"`
	Text string `json:"text,omitempty"`

	Files []File `json:"-"` // for RoleUser

	// These are for RoleAssistant. Use Blocks and WithBlocks to keep their order.
	Thoughts  []Thought     `json:"thoughts,omitempty"`
	ToolCalls []ToolCall    `json:"tool_calls,omitempty"`
	Layout    []layoutEntry `json:"layout,omitempty"`
	State     *State        `json:"state,omitempty"`
	// OmitsReasoning is set if the service has refused the reasoning of earlier messages, so that this
	// one was written without it. Later requests leave it out too.
	OmitsReasoning bool `json:"omits_reasoning,omitempty"`

	// These are for RoleTool.
	CallID  string `json:"call_id,omitempty"`
	IsError bool   `json:"is_error,omitempty"`
}

// ToolCall is a model's request to run a tool.
type ToolCall struct {
	ID string `json:"id"` // unique in its message
	// Name and Arguments are as the model wrote them. So the tool may not exist, and the arguments,
	// which should be a JSON object, may be any text.
	Name      string `json:"name"`
	Arguments string `json:"arguments"`
	// Metadata is like that of a Block.
	Metadata json.RawMessage `json:"metadata,omitempty"`
}

// State is a message with tool calls in its API's own format, as releases up to 0.5 have stored it
// in runs. It replaces the message's blocks in requests to the same model.
type State struct {
	API   API               `json:"api"`
	Model string            `json:"model"`
	Items []json.RawMessage `json:"items"`
}

// Tool is a function that a model may call.
type Tool struct {
	// Name has at most 64 ASCII letters, digits, underscores and hyphens, and begins with a letter or
	// an underscore. That is what all APIs accept.
	Name        string
	Description string
	// Parameters is a JSON schema of the type object, or empty for a tool without parameters.
	Parameters json.RawMessage
}

var toolName = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_-]{0,63}$`)

// conversation is a prompt in the form that all APIs accept.
type conversation struct {
	system string
	turns  []turn // none is empty, and the last one is the user's or has results
	tools  []Tool
	schema json.RawMessage // for the service to enforce

	noToolCalls, noTruncation bool
	asksForSummary            bool // of the reasoning
	needsReasoning            bool // each message of the assistant must have reasoning_content
	droppedReasoning          bool // after a refusal

	marksQuestions bool // for OpenAI's prompt cache
	cacheControl   any  // the option for Anthropic's
}

// turn is a message of the user or the assistant.
type turn struct {
	Message
	results []Message // one for each call, in the same order

	// These are for the assistant.
	blocks   []ownBlock
	hasState bool // the blocks are the items of a State
}

func (m Model) newConversation(p Prompt) (c *conversation, err error) {
	c = &conversation{noToolCalls: p.NoToolCalls, noTruncation: p.NoTruncation}
	options, _ := m.options() // checked by Validate
	c.marksQuestions, c.cacheControl = m.marksQuestions(options), options["cache_control"]
	c.asksForSummary = p.ShowReasoning && (m.API == OpenAIResponses || m.API == Gemini)
	if c.tools, err = checkTools(p.Tools); err != nil {
		return nil, err
	}
	var system []string
	for rest := p.Messages; len(rest) > 0; {
		t := turn{Message: rest[0]}
		if rest = rest[1:]; len(t.ToolCalls) == 0 && strings.TrimSpace(t.Text) == "" {
			t.Text = ""
		}
		switch {
		case t.Role == RoleTool:
			return nil, fmt.Errorf("the result %q doesn't follow a message with that tool call", t.CallID)
		case t.Role != RoleSystem && t.Role != RoleUser && t.Role != RoleAssistant:
			return nil, fmt.Errorf("a message's role must be system, user, assistant or tool, not %q",
				t.Role)
		case len(t.ToolCalls) > 0:
			if rest, err = t.takeResults(rest); err != nil {
				return nil, err
			}
			c.turns = append(c.turns, t)
		case t.Text == "" && len(t.Files) == 0:
		case t.Role == RoleSystem:
			system = append(system, t.Text)
		default:
			c.turns = append(c.turns, t)
		}
	}
	if n := len(c.turns); n == 0 || c.turns[n-1].Role != RoleUser && c.turns[n-1].results == nil {
		return nil, errors.New("there is nothing to answer: the last message that is not empty must " +
			"be the user's or the result of a tool; check the order of the messages")
	}
	if len(p.Schema) > 0 {
		system = append(system, schemaInstruction+string(p.Schema))
		if len(c.tools) == 0 || p.NoToolCalls || m.callsToolsWithSchema() {
			c.schema = p.Schema
		}
	}
	m.prepareAnswers(c.turns)
	c.system, c.turns = strings.Join(system, "\n\n"), joinTexts(c.turns)
	return c, nil
}

// prepareAnswers gives the assistant's turns their blocks. The result for a turn doesn't depend on
// the later ones, unless one of those omits reasoning.
func (m Model) prepareAnswers(turns []turn) {
	ids, withReasoning := callIDs{used: make(map[string]bool)}, 0
	for i := range turns {
		t := &turns[i]
		if t.Role != RoleAssistant {
			continue
		}
		s := t.State
		t.hasState = s != nil && s.API == m.API && s.Model == m.Name && len(s.Items) > 0
		m.repairCalls(t, &ids)
		if t.blocks = m.ownBlocks(t.Message); t.hasState {
			t.blocks = nil
			for _, item := range s.Items {
				t.blocks = append(t.blocks, ownBlock{Block: Block{Kind: BlockOpaque, Raw: item}})
			}
		}
		if t.OmitsReasoning {
			dropReasoning(turns[withReasoning:i])
			withReasoning = i
		}
	}
}

// takeResults takes the results of the turn's calls from the following messages.
func (t *turn) takeResults(messages []Message) (rest []Message, err error) {
	if t.Role != RoleAssistant {
		return nil, fmt.Errorf("a message with the role %s can't have tool calls", t.Role)
	}
	byID := make(map[string]Message)
	n := 0
	for ; n < len(messages) && messages[n].Role == RoleTool; n++ {
		byID[messages[n].CallID] = messages[n]
	}
	for _, call := range t.ToolCalls {
		result, ok := byID[call.ID]
		if !ok || call.ID == "" {
			return nil, fmt.Errorf("the call %q of the tool %s has no result", call.ID, call.Name)
		}
		delete(byID, call.ID)
		t.results = append(t.results, result)
	}
	if n > len(t.ToolCalls) {
		return nil, fmt.Errorf("there are more results than tool calls: %d and %d", n, len(t.ToolCalls))
	}
	return messages[n:], nil
}

// joinTexts joins consecutive texts of one role, since many models demand that roles alternate.
func joinTexts(turns []turn) (joined []turn) {
	for len(turns) > 0 {
		t, n := turns[0], 1
		texts := []string{t.Text}
		for ; t.results == nil && n < len(turns) && turns[n].Role == t.Role &&
			turns[n].results == nil; n++ {
			texts, t.Files = append(texts, turns[n].Text), slices.Concat(t.Files, turns[n].Files)
			t.blocks = append(t.blocks, turns[n].blocks...)
		}
		texts = slices.DeleteFunc(texts, func(text string) bool { return text == "" })
		t.Text, t.blocks = strings.Join(texts, TextSeparator), joinPlainTexts(t.blocks)
		joined, turns = append(joined, t), turns[n:]
	}
	return joined
}

// question returns the index of the user's last turn, or 0 if there is none.
func (c *conversation) question() int {
	for i, t := range slices.Backward(c.turns) {
		if t.Role == RoleUser {
			return i
		}
	}
	return 0
}

func checkTools(tools []Tool) (checked []Tool, err error) {
	seen := make(map[string]bool)
	for _, t := range tools {
		if len(t.Parameters) == 0 {
			t.Parameters = json.RawMessage(`{"type":"object","properties":{}}`)
		}
		var schema struct {
			Type string `json:"type"`
		}
		switch {
		case !toolName.MatchString(t.Name):
			return nil, fmt.Errorf("%q is not a valid name for a tool; use at most 64 letters, digits, "+
				"underscores and hyphens", t.Name)
		case seen[t.Name]:
			return nil, fmt.Errorf("two tools have the name %s", t.Name)
		case json.Unmarshal(t.Parameters, &schema) != nil || schema.Type != "object":
			return nil, fmt.Errorf("the parameters of the tool %s must be a JSON schema of the type "+
				"object", t.Name)
		}
		seen[t.Name], checked = true, append(checked, t)
	}
	return checked, nil
}

// declare returns the tool as an object with its schema under the given name.
func (t Tool) declare(schemaMember string) object {
	o := object{"name": t.Name, schemaMember: t.Parameters}
	if t.Description != "" {
		o["description"] = t.Description
	}
	return o
}

// argumentObject returns the arguments, or an empty object if they are not one.
func (c ToolCall) argumentObject() json.RawMessage {
	if text := strings.TrimSpace(c.Arguments); strings.HasPrefix(text, "{") &&
		json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return json.RawMessage("{}")
}

// resultText returns a tool's result for the APIs that have no flag for errors.
func (m Message) resultText() string {
	if m.IsError {
		return "Error: " + m.Text
	}
	return m.Text
}

// alternation builds the messages of an API whose roles alternate, beginning with the user.
type alternation struct {
	partsMember string
	textPart    func(string) any
	messages    []object
}

// openingText goes before a conversation that begins with the assistant, such as its greeting.
const openingText = "(The conversation begins.)"

func (a *alternation) add(role string, parts ...any) {
	if len(parts) == 0 {
		return
	}
	if len(a.messages) == 0 && role != "user" {
		a.add("user", a.textPart(openingText))
	}
	if n := len(a.messages); n == 0 || a.messages[n-1]["role"] != role {
		a.messages = append(a.messages, object{"role": role})
	}
	last := a.messages[len(a.messages)-1]
	before, _ := last[a.partsMember].([]any)
	last[a.partsMember] = append(before, parts...)
}
