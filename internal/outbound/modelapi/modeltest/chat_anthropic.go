package modeltest

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

type anthropicBlock struct {
	Type, Text, Thinking, Signature, ID, Name, Content string

	Source struct {
		Type      string
		MediaType string `json:"media_type"`
		Data      []byte
	}
	Cache   object `json:"cache_control"`
	Input   object
	CallID  string `json:"tool_use_id"`
	IsError bool   `json:"is_error"`
}

func parseAnthropic(x *exchange) error {
	var r struct {
		Model, System string
		Stream        bool
		Messages      []struct {
			Role    modelapi.Role
			Content []anthropicBlock
		}
		Tools []struct {
			Name, Description string
			Schema            object `json:"input_schema"`
		}
		Temperature float64
		Thinking    object
		Cache       object                        `json:"cache_control"`
		ToolChoice  object                        `json:"tool_choice"`
		MaxTokens   int                           `json:"max_tokens"`
		Output      struct{ Format outputFormat } `json:"output_config"`
	}
	switch err := x.decode(&r); {
	case err != nil:
		return err
	case !r.Stream:
		return errNoStream
	case x.r.Header.Get("Anthropic-Version") == "" || r.MaxTokens < 1:
		return errors.New("the header anthropic-version and max_tokens are required")
	case len(r.Messages)%2 == 0:
		return errors.New("the last message must be the user's")
	}
	if x.Model = r.Model; r.System != "" {
		x.addText(modelapi.RoleSystem, r.System)
	}
	ids := make(map[string]bool)
	for i, m := range r.Messages {
		if m.Role != []modelapi.Role{"user", "assistant"}[i%2] || len(m.Content) == 0 {
			return errors.New("messages must have content, and alternate between user and assistant")
		}
		mustReason := r.Thinking != nil && m.Content[0].Type != "thinking"
		for _, b := range m.Content {
			switch {
			case b.Type == "text" && strings.TrimSpace(b.Text) != "":
				x.addText(m.Role, b.Text)
			case (b.Type == "image" || b.Type == "document") && b.Source.Type == "base64":
				err := x.addFile("", b.Source.MediaType, b.Source.Data, b.Type == "document")
				if err != nil {
					return err
				}
			case b.Type == "thinking" && b.Signature == Signature:
			case b.Type == "thinking":
				return errors.New("invalid `signature` in `thinking` block")
			case b.Type == "tool_use" && b.Input != nil && validName.MatchString(b.ID) && !ids[b.ID] &&
				(!mustReason || i != len(r.Messages)-2 || !strings.HasSuffix(b.ID, afterReasoning)):
				ids[b.ID] = true
				x.addCall(b.ID, b.Name, encode(b.Input))
			case b.Type == "tool_result" && (b.Content != "" || !b.IsError):
				x.addResult(b.CallID, b.Content, b.IsError)
			default:
				return fmt.Errorf("messages.%d: a block of the type %q is empty, invalid, or lacks its "+
					"thinking", i, b.Type)
			}
		}
		x.endMessage(m.Role)
	}
	for _, t := range r.Tools {
		if err := x.addTool(t.Name, t.Schema); err != nil {
			return err
		}
	}
	if r.ToolChoice["type"] == "none" {
		x.Tools = nil
	}
	return x.setFormat(r.Output.Format)
}

func streamAnthropic(s *replyStream) {
	cached := s.Usage.CachedTokens
	s.send(object{"type": "message_start", "message": object{"id": "msg_1", "type": "message",
		"role": "assistant", "model": s.Model, "content": []object{}, "stop_reason": nil,
		"usage": object{"input_tokens": s.Usage.InputTokens - cached,
			"cache_read_input_tokens": cached, "output_tokens": 1}}})
	s.send(object{"type": "ping"})
	index := 0
	start := func(block object) {
		s.send(object{"type": "content_block_start", "index": index, "content_block": block})
	}
	delta := func(kind, member, text string) {
		s.send(object{"type": "content_block_delta", "index": index,
			"delta": object{"type": kind, member: text}})
	}
	stop := func() {
		s.send(object{"type": "content_block_stop", "index": index})
		index++
	}
	if s.Reasoning != "" {
		start(object{"type": "thinking", "thinking": "", "signature": ""})
		s.Think()
		delta("thinking_delta", "thinking", s.Reasoning)
		delta("signature_delta", "signature", Signature)
		stop()
	}
	start(object{"type": "text", "text": ""})
	if !s.sendText(func(piece string) { delta("text_delta", "text", piece) }) {
		return
	}
	stop()
	for _, c := range s.ToolCalls {
		start(object{"type": "tool_use", "id": c.ID, "name": c.Name, "input": object{}})
		delta("input_json_delta", "partial_json", "")
		for i := 0; i < 2 && c.Arguments != "{}"; i++ {
			delta("input_json_delta", "partial_json", half(c.Arguments, i))
		}
		stop()
	}
	s.send(object{"type": "message_delta",
		"delta": object{"stop_reason": s.reason("end_turn", "tool_use", "max_tokens", "refusal")},
		"usage": object{"input_tokens": nil, "output_tokens": s.Usage.OutputTokens}})
	s.send(object{"type": "message_stop"})
}
