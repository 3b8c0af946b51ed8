package modeltest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// Signature is the signed or encrypted state that comes with a reply's reasoning, and with Gemini's
// tool calls.
const Signature = "c2lnbmF0dXJl"

// Reply is a scripted answer.
type Reply struct {
	Reasoning string
	// Commentary is a message before the text, and only OpenAIResponses has it.
	Commentary string
	Text       []string // one event for each piece
	// ToolCalls need no ids. Their arguments must be JSON objects.
	ToolCalls []modelapi.ToolCall
	// Finish is empty for a normal end, FinishLength or FinishFiltered. Anthropic reports the latter
	// as a refusal, and Ollama can't report it.
	Finish modelapi.FinishReason
	// Reason replaces the API's own word for the end.
	Reason string
	// Usage is by default 10 input tokens and 5 output tokens. Ollama reports no cached ones.
	Usage modelapi.Usage
	// Before is called before each piece of Text. It may block.
	Before func(piece int)
	// Think follows reasoning and commentary, and may block. Anthropic and OpenAIResponses have then
	// only announced it.
	Think func()
	// After the text, Error sends an error in the API's format, and Cut just ends the response.
	Error *Failure
	Cut   bool
}

// Script sets the replies to the next valid requests for an answer.
func (s *Server) Script(replies ...Reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replies = append(s.replies, replies...)
}

// Respond sets the function that replies when no scripted reply is left. Without one, the server
// repeats the last message.
func (s *Server) Respond(responder func(Request) Reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.responder = responder
}

// replyStream writes a reply.
type replyStream struct {
	*exchange
	Reply
}

func (s *Server) chat(parse func(*exchange) error, write func(*replyStream)) func(*exchange) error {
	return func(x *exchange) error {
		if err := parse(x); err != nil {
			return err
		}
		if err := x.checkConversation(); err != nil || !s.admit(x) || !s.fitContext(x) {
			return err
		}
		x.w.Header().Set("Content-Type", "text/event-stream")
		if x.API == modelapi.Ollama {
			x.w.Header().Set("Content-Type", "application/x-ndjson")
		}
		write(&replyStream{x, s.nextReply(x.Request)})
		return nil
	}
}

func (s *Server) nextReply(request Request) Reply {
	r := Reply{Text: strings.SplitAfter(request.Messages[len(request.Messages)-1].Text, " ")}
	s.mu.Lock()
	responder, serial := s.responder, len(s.requests)
	if len(s.replies) > 0 {
		r, s.replies, responder = s.replies[0], s.replies[1:], nil
	}
	s.mu.Unlock()
	if responder != nil {
		r = responder(request)
	}
	r.Usage = cmp.Or(r.Usage, modelapi.Usage{InputTokens: 10, OutputTokens: 5})
	if r.Think == nil {
		r.Think = func() {}
	}
	r.ToolCalls = slices.Clone(r.ToolCalls)
	for i := range r.ToolCalls {
		id := fmt.Sprintf("call_%d_%d", serial, i)
		if r.Reasoning != "" {
			id += afterReasoning
		}
		r.ToolCalls[i].ID = cmp.Or(r.ToolCalls[i].ID, id)
	}
	return r
}

// afterReasoning ends the id of a call that must come back with its reasoning.
const afterReasoning = "_reasoned"

var validName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// checkConversation applies the rules that the APIs share.
func (x *exchange) checkConversation() error {
	if x.Model == "" || len(x.Messages) == 0 {
		return errors.New("a model and messages are required")
	}
	var open []modelapi.ToolCall
	for _, m := range x.Messages {
		for _, c := range m.ToolCalls {
			if !validName.MatchString(c.Name) {
				return fmt.Errorf("a call has the invalid name %q", c.Name)
			}
		}
		i := slices.IndexFunc(open, func(c modelapi.ToolCall) bool { return c.ID == m.CallID })
		switch {
		case m.Role == modelapi.RoleTool && i < 0:
			return fmt.Errorf("the result %q belongs to no call", m.CallID)
		case m.Role == modelapi.RoleTool:
			open = slices.Delete(open, i, i+1)
		case m.Role != modelapi.RoleSystem && m.Role != modelapi.RoleUser &&
			m.Role != modelapi.RoleAssistant:
			return fmt.Errorf("unknown role %q", m.Role)
		case len(open) > 0:
			return fmt.Errorf("the call %q must be followed by its result", open[0].ID)
		default:
			open = slices.Clone(m.ToolCalls)
		}
	}
	if len(open) > 0 {
		return fmt.Errorf("the call %q has no result", open[0].ID)
	}
	return nil
}

func (x *exchange) addTool(name string, schema object) error {
	if !validName.MatchString(name) || slices.Contains(x.Tools, name) || schema["type"] != "object" {
		return fmt.Errorf("the tool %q needs a valid name of its own and a schema of an object", name)
	}
	x.Tools = append(x.Tools, name)
	return nil
}

func (x *exchange) addText(role modelapi.Role, text string) {
	x.Messages = append(x.Messages, modelapi.Message{Role: role, Text: text, Files: x.files})
	x.files = nil
}

// addCall adds a call to the assistant's current message.
func (x *exchange) addCall(id, name, arguments string) {
	if n := len(x.Messages); n == 0 || x.Messages[n-1].Role != modelapi.RoleAssistant {
		x.addText(modelapi.RoleAssistant, "")
	}
	m := &x.Messages[len(x.Messages)-1]
	m.ToolCalls = append(m.ToolCalls, modelapi.ToolCall{ID: id, Name: name, Arguments: arguments})
}

func (x *exchange) addResult(id, text string, isError bool) {
	x.Messages = append(x.Messages, modelapi.Message{Role: modelapi.RoleTool, CallID: id, Text: text,
		IsError: isError})
}

func (s *replyStream) write(text string) {
	fmt.Fprint(s.w, text)
	s.w.(http.Flusher).Flush()
}

// send writes an event with the API's framing.
func (s *replyStream) send(event object) {
	switch s.API {
	case modelapi.Ollama:
		s.write(encode(event) + "\n")
	case modelapi.Gemini:
		s.write("data: " + encode(event) + "\r\n\r\n")
	case modelapi.OpenAI:
		s.write("data: " + encode(event) + "\n\n")
	default:
		s.write(fmt.Sprintf("event: %s\ndata: %s\n\n", event["type"], encode(event)))
	}
}

// sendText passes on the pieces of the text, and reports whether the reply continues after them.
func (s *replyStream) sendText(send func(piece string)) bool {
	for i, piece := range s.Text {
		if s.Before != nil {
			s.Before(i)
		}
		send(piece)
	}
	if s.Error == nil {
		return !s.Cut
	}
	switch body := errorBody(s.API, *s.Error); s.API {
	case modelapi.Gemini:
		s.write(encode(body))
	case modelapi.OpenAIResponses:
		s.send(object{"type": "response.failed",
			"response": object{"status": "failed", "output": []any{}, "error": body["error"]}})
	default:
		s.send(body)
	}
	return false
}

// reason returns the one of an API's finish reasons that applies.
func (s *replyStream) reason(stop, toolCalls, length, filtered string) string {
	switch {
	case s.Reason != "":
		return s.Reason
	case s.Finish == modelapi.FinishLength:
		return length
	case s.Finish == modelapi.FinishFiltered:
		return filtered
	case len(s.ToolCalls) > 0:
		return toolCalls
	}
	return stop
}

// half returns the first or second half of a text, for i 0 or 1.
func half(text string, i int) string {
	runes := []rune(text)
	return string([][]rune{runes[:len(runes)/2], runes[len(runes)/2:]}[i])
}
