package modeltest

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

func parseResponses(x *exchange) error {
	var r struct {
		Model, Instructions string
		Stream, Store       bool
		Include             []string
		Input               []struct {
			Type, ID, Status, Name, Arguments, Phase string
			Role                                     modelapi.Role
			Content                                  any
			Output                                   *string
			Summary                                  []object
			CallID                                   string `json:"call_id"`
			Encrypted                                string `json:"encrypted_content"`
		}
		Tools []struct {
			Type, Name, Description string
			Parameters              object
			Strict                  bool
		}
		Temperature float64
		Reasoning   object
		Cache       object `json:"prompt_cache_options"`
		Text        struct{ Format outputFormat }
		ToolChoice  any  `json:"tool_choice"`
		MaxTokens   *int `json:"max_output_tokens"`
	}
	switch err := x.decode(&r); {
	case err != nil:
		return err
	case !r.Stream:
		return errNoStream
	case r.MaxTokens != nil && *r.MaxTokens < 16:
		return errors.New("max_output_tokens must be at least 16")
	}
	if x.Model = r.Model; r.Instructions != "" {
		x.addText(modelapi.RoleSystem, r.Instructions)
	}
	reasoned := false
	for _, item := range r.Input {
		switch text, err := x.readContent(item.Content); {
		case err != nil:
			return err
		case item.Type == "message" || item.Type == "" && item.Role != modelapi.RoleAssistant:
			x.addText(item.Role, text)
		case item.Type == "reasoning" && item.Summary != nil && item.Encrypted == Signature:
			reasoned = true
		case item.Type == "function_call" && (reasoned || !strings.HasSuffix(item.ID, afterReasoning)):
			x.addCall(item.CallID, item.Name, item.Arguments)
		case item.Type == "function_call_output" && item.Output != nil:
			x.addResult(item.CallID, *item.Output, false)
			reasoned = false
		default:
			return fmt.Errorf("the item %q of the type %q is incomplete, or lacks its reasoning", item.ID,
				item.Type)
		}
	}
	for _, t := range r.Tools {
		if err := x.addTool(t.Name, t.Parameters); err != nil {
			return err
		}
	}
	return errors.Join(x.chooseTools(r.ToolChoice), x.setFormat(r.Text.Format))
}

// responseWriter numbers the events and collects the items of a response.
type responseWriter struct {
	*replyStream
	sequence int
	output   []object
}

func (w *responseWriter) event(kind string, members object) {
	members["type"], members["sequence_number"] = "response."+kind, w.sequence
	if members["response"] == nil {
		members["output_index"] = len(w.output)
	}
	w.sequence++
	w.send(members)
}

// done completes an item with more members.
func (w *responseWriter) done(item, more object) {
	maps.Copy(item, more)
	w.event("output_item.done", object{"item": item})
	w.output = append(w.output, item)
}

func streamResponses(s *replyStream) {
	w := &responseWriter{replyStream: s, output: []object{}}
	response := object{"id": "resp_1", "object": "response", "model": s.Model,
		"status": "in_progress", "output": w.output, "error": nil, "incomplete_details": nil}
	w.event("created", object{"response": response})
	if s.Reasoning != "" {
		w.sendReasoning()
	}
	if s.Commentary != "" {
		w.sendMessage("commentary", func(send func(string)) bool { send(s.Commentary); return true })
		s.Think()
	}
	if len(w.Text) == 0 && !w.sendText(nil) ||
		len(w.Text) > 0 && !w.sendMessage("final_answer", w.sendText) {
		return
	}
	for _, c := range s.ToolCalls {
		item := object{"type": "function_call", "id": "fc_" + c.ID, "call_id": c.ID, "name": c.Name,
			"arguments": ""}
		w.event("output_item.added", object{"item": item})
		for i := range 2 {
			w.event("function_call_arguments.delta", object{"item_id": item["id"],
				"delta": half(c.Arguments, i)})
		}
		w.done(item, object{"arguments": c.Arguments, "status": "completed"})
	}
	status := "completed"
	if reason := s.reason("", "", "max_output_tokens", "content_filter"); reason != "" {
		status, response["incomplete_details"] = "incomplete", object{"reason": reason}
	}
	response["status"], response["output"] = status, w.output
	response["usage"] = object{"input_tokens": s.Usage.InputTokens,
		"output_tokens":        s.Usage.OutputTokens,
		"input_tokens_details": object{"cached_tokens": s.Usage.CachedTokens}}
	w.event(status, object{"response": response})
}

func (w *responseWriter) sendReasoning() {
	item := object{"type": "reasoning", "id": "rs_1", "summary": []object{}}
	w.event("output_item.added", object{"item": item})
	w.Think()
	w.event("reasoning_summary_part.added", object{"item_id": "rs_1", "summary_index": 0,
		"part": object{"type": "summary_text", "text": ""}})
	w.event("reasoning_summary_text.delta", object{"item_id": "rs_1", "summary_index": 0,
		"delta": w.Reasoning})
	item["encrypted_content"] = Signature
	w.done(item, object{"summary": []object{{"type": "summary_text", "text": w.Reasoning}}})
}

func (w *responseWriter) sendMessage(phase string, sendText func(send func(piece string)) bool) (
	continues bool,
) {
	id, text := "msg_"+phase, ""
	item := object{"type": "message", "id": id, "role": "assistant", "phase": phase,
		"content": []object{}}
	part := object{"type": "output_text", "text": "", "annotations": []object{}}
	w.event("output_item.added", object{"item": item})
	w.event("content_part.added", object{"item_id": id, "content_index": 0, "part": part})
	if !sendText(func(piece string) {
		text += piece
		w.event("output_text.delta", object{"item_id": id, "content_index": 0, "delta": piece})
	}) {
		return false
	}
	part["text"] = text
	w.event("output_text.done", object{"item_id": id, "content_index": 0, "text": text})
	w.done(item, object{"content": []object{part}, "status": "completed"})
	return true
}
