package modeltest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

var errNoStream = errors.New("this server only streams")

type functionTool struct {
	Type     string
	Function struct {
		Name, Description string
		Parameters        object
	}
}

func (x *exchange) addFunctionTools(tools []functionTool) error {
	for _, t := range tools {
		if t.Type != "function" {
			return fmt.Errorf("unknown type of tool %q", t.Type)
		}
		if err := x.addTool(t.Function.Name, t.Function.Parameters); err != nil {
			return err
		}
	}
	return nil
}

// chooseTools applies OpenAI's tool_choice.
func (x *exchange) chooseTools(choice any) error {
	if choice != nil && len(x.Tools) == 0 {
		return errors.New("tool_choice needs tools")
	}
	if choice == "none" {
		x.Tools = nil
	}
	return nil
}

func parseOpenAI(x *exchange) error {
	var r struct {
		Model    string
		Stream   bool
		Messages []struct {
			Role      modelapi.Role
			Content   any
			Reasoning *string `json:"reasoning_content"`
			CallID    string  `json:"tool_call_id"`
			ToolCalls []struct {
				ID, Type string
				Function struct{ Name, Arguments string }
			} `json:"tool_calls"`
		}
		Tools               []functionTool
		Temperature, Seed   float64
		ToolChoice          any    `json:"tool_choice"`
		Cache               object `json:"prompt_cache_options"`
		StreamOptions       object `json:"stream_options"`
		MaxTokens           int    `json:"max_tokens"`
		MaxCompletionTokens int    `json:"max_completion_tokens"`
		Format              struct {
			Type   string
			Schema outputFormat `json:"json_schema"`
		} `json:"response_format"`
	}
	switch err := x.decode(&r); {
	case err != nil:
		return err
	case !r.Stream:
		return errNoStream
	case r.Tools != nil && len(r.Tools) == 0:
		return errors.New("tools must not be empty")
	case r.MaxTokens != 0 && strings.HasPrefix(r.Model, "gpt-5"):
		return errors.New("this model takes max_completion_tokens instead of max_tokens")
	}
	x.Model = r.Model
	deepSeek, mistral := strings.HasPrefix(r.Model, "deepseek"), strings.HasPrefix(r.Model, "mistral")
	if deepSeek && r.Format.Type == "json_schema" {
		return errors.New("this response_format type is unavailable")
	}
	for i, m := range r.Messages {
		switch text, err := x.readContent(m.Content); {
		case err != nil:
			return err
		case m.Content == nil && len(m.ToolCalls) == 0:
			return errors.New("content must be a string")
		case deepSeek && r.Tools != nil && m.Role == modelapi.RoleAssistant && m.Reasoning == nil:
			return errors.New("`reasoning_content` must be passed back")
		case mistral && m.Role == modelapi.RoleUser && i > 0 && r.Messages[i-1].CallID != "":
			return errors.New("the role user can't follow the role tool")
		case mistral && m.Role == modelapi.RoleTool && len(m.CallID) != 9:
			return errors.New("the id of a call must have 9 characters")
		case m.Role == modelapi.RoleTool:
			x.addResult(m.CallID, text, false)
		case m.Content != nil:
			x.addText(m.Role, text)
		}
		for _, c := range m.ToolCalls {
			if c.Type != "function" || c.ID == "" || len(c.ID) > 40 {
				return errors.New("a call needs the type function and an id of at most 40 characters")
			}
			x.addCall(c.ID, c.Function.Name, c.Function.Arguments)
		}
	}
	return errors.Join(x.addFunctionTools(r.Tools), x.chooseTools(r.ToolChoice),
		x.setFormat(r.Format.Schema))
}

func streamOpenAI(s *replyStream) {
	chunk := func(usage any, choices ...object) {
		s.send(object{"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1,
			"model": s.Model, "choices": append([]object{}, choices...), "usage": usage})
	}
	delta := func(d object) { chunk(nil, object{"index": 0, "delta": d, "finish_reason": nil}) }
	delta(object{"role": "assistant", "content": "", "refusal": nil})
	if s.Reasoning != "" {
		delta(object{"reasoning_content": s.Reasoning})
		s.Think()
	}
	if !s.sendText(func(piece string) { delta(object{"content": piece}) }) {
		return
	}
	for i, c := range s.ToolCalls {
		delta(object{"tool_calls": []object{{"index": i, "id": c.ID, "type": "function",
			"function": object{"name": c.Name, "arguments": half(c.Arguments, 0)}}}})
	}
	for i, c := range s.ToolCalls {
		delta(object{"tool_calls": []object{{"index": i,
			"function": object{"arguments": half(c.Arguments, 1)}}}})
	}
	chunk(nil, object{"index": 0, "delta": object{},
		"finish_reason": s.reason("stop", "tool_calls", "length", "content_filter")})
	if u := s.Usage; strings.Contains(s.Body, `"include_usage":true`) {
		chunk(object{"prompt_tokens": u.InputTokens, "completion_tokens": u.OutputTokens,
			"total_tokens":          u.InputTokens + u.OutputTokens,
			"prompt_tokens_details": object{"cached_tokens": u.CachedTokens}})
	}
	s.write("data: [DONE]\n\n")
}

func parseOllama(x *exchange) error {
	var r struct {
		Model    string
		Stream   *bool
		Messages []struct {
			Role              modelapi.Role
			Content, Thinking string
			Images            [][]byte
			ToolName          string `json:"tool_name"`
			ToolCalls         []struct {
				Function struct {
					Name      string
					Arguments object
				}
			} `json:"tool_calls"`
		}
		Tools           []functionTool
		Options         object
		Think, Format   any
		Truncate, Shift bool
		KeepAlive       any `json:"keep_alive"`
	}
	if err := x.decode(&r); err != nil {
		return err
	}
	if x.Model = r.Model; r.Stream != nil && !*r.Stream {
		return errNoStream
	}
	for _, m := range r.Messages { // names stand in for ids
		for _, image := range m.Images {
			if err := x.addFile("", http.DetectContentType(image), image, false); err != nil {
				return err
			}
		}
		if m.Role == modelapi.RoleTool {
			x.addResult(m.ToolName, m.Content, false)
		} else {
			x.addText(m.Role, m.Content)
		}
		for _, c := range m.ToolCalls {
			x.addCall(c.Function.Name, c.Function.Name, encode(c.Function.Arguments))
		}
	}
	if r.Format != nil { // its grammar leaves no way to call a tool
		x.Schema, r.Tools = encode(r.Format), nil
	}
	return x.addFunctionTools(r.Tools)
}

func streamOllama(s *replyStream) {
	line := func(text, member string, value any) object {
		message := object{"role": "assistant", "content": text}
		if member != "" {
			message[member] = value
		}
		return object{"model": s.Model, "created_at": "2026-01-01T00:00:00Z", "message": message,
			"done": false}
	}
	if s.Reasoning != "" {
		s.send(line("", "thinking", s.Reasoning))
		s.Think()
	}
	if !s.sendText(func(piece string) { s.send(line(piece, "", nil)) }) {
		return
	}
	for _, c := range s.ToolCalls {
		s.send(line("", "tool_calls", []object{{"function": object{"name": c.Name,
			"arguments": json.RawMessage(c.Arguments)}}}))
	}
	last := line("", "", nil)
	last["done"], last["done_reason"] = true, s.reason("stop", "stop", "length", "stop")
	last["prompt_eval_count"], last["eval_count"] = s.Usage.InputTokens, s.Usage.OutputTokens
	s.send(last)
}
