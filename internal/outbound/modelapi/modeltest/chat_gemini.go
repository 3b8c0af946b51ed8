package modeltest

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

type geminiContent struct {
	Role  string
	Parts []struct {
		Text, ThoughtSignature string
		Thought                bool
		FunctionCall           *struct {
			ID, Name string
			Args     object
		}
		InlineData *struct {
			MimeType string
			Data     []byte
		}
		FunctionResponse *struct {
			ID, Name string
			Response object
		}
	}
}

func parseGemini(x *exchange) error {
	var r struct {
		Contents          []geminiContent
		SystemInstruction geminiContent
		Tools             []struct {
			FunctionDeclarations []struct {
				Name, Description    string
				ParametersJSONSchema object
			}
		}
		ToolConfig       struct{ FunctionCallingConfig struct{ Mode string } }
		GenerationConfig object
		SafetySettings   []object
	}
	switch err := x.decode(&r); {
	case err != nil:
		return err
	case x.r.URL.Query().Get("alt") != "sse":
		return errNoStream
	case len(r.Contents)%2 == 0:
		return errors.New("the last content must be the user's")
	}
	for _, part := range r.SystemInstruction.Parts {
		x.addText(modelapi.RoleSystem, part.Text)
	}
	for i, c := range r.Contents {
		if c.Role != []string{"user", "model"}[i%2] || len(c.Parts) == 0 {
			return errors.New("contents must have parts, and alternate between user and model")
		}
		if err := x.addGeminiParts(c, []modelapi.Role{"user", "assistant"}[i%2]); err != nil {
			return fmt.Errorf("contents[%d]: %w", i, err)
		}
	}
	for _, t := range r.Tools {
		for _, f := range t.FunctionDeclarations {
			if err := x.addTool(f.Name, f.ParametersJSONSchema); err != nil {
				return err
			}
		}
	}
	if schema := r.GenerationConfig["responseJsonSchema"]; schema != nil {
		if x.Schema = encode(schema); r.GenerationConfig["responseMimeType"] != "application/json" ||
			x.Tools != nil && strings.HasPrefix(x.Model, "gemini-2") {
			return errors.New("the response mime type must be application/json, without function calling")
		}
	}
	if r.ToolConfig.FunctionCallingConfig.Mode == "NONE" {
		x.Tools = nil
	}
	return nil
}

// addGeminiParts adds the messages of a content. A name is part of an id, since both must match.
func (x *exchange) addGeminiParts(c geminiContent, role modelapi.Role) error {
	signed := false
	for _, p := range c.Parts {
		switch call, result := p.FunctionCall, p.FunctionResponse; {
		case p.InlineData != nil:
			f := p.InlineData
			if err := x.addFile("", f.MimeType, f.Data, f.MimeType == pdfType); err != nil {
				return err
			}
		case call != nil:
			signed = signed || p.ThoughtSignature == Signature ||
				p.ThoughtSignature == "skip_thought_signature_validator"
			if !signed {
				return errors.New("the first function call has no valid thought signature")
			}
			x.addCall(call.Name+call.ID, call.Name, encode(call.Args))
		case result != nil && result.Response["error"] != nil:
			x.addResult(result.Name+result.ID, fmt.Sprint(result.Response["error"]), true)
		case result != nil && result.Response != nil:
			x.addResult(result.Name+result.ID, fmt.Sprint(result.Response["output"]), false)
		case p.Text == "" && p.ThoughtSignature == "":
			return errors.New("a part has no data")
		case p.Text != "" && !p.Thought:
			x.addText(role, p.Text)
		}
	}
	x.endMessage(role)
	return nil
}

func streamGemini(s *replyStream) {
	usage := object{"promptTokenCount": s.Usage.InputTokens,
		"cachedContentTokenCount": s.Usage.CachedTokens}
	send := func(candidate object, parts ...object) {
		candidate["index"], candidate["content"] = 0, object{"role": "model", "parts": parts}
		s.send(object{"candidates": []object{candidate}, "usageMetadata": usage})
	}
	if s.Reasoning != "" {
		send(object{}, object{"text": s.Reasoning, "thought": true})
		s.Think()
	}
	if !s.sendText(func(piece string) {
		send(object{}, object{"text": half(piece, 0)}, object{"text": half(piece, 1)})
	}) {
		return
	}
	for i, c := range s.ToolCalls {
		part := object{"functionCall": object{"name": c.Name, "args": json.RawMessage(c.Arguments)}}
		if i == 0 {
			part["thoughtSignature"] = Signature
		}
		send(object{}, part)
	}
	thoughts := s.Usage.OutputTokens / 2
	usage["thoughtsTokenCount"] = thoughts
	usage["candidatesTokenCount"] = s.Usage.OutputTokens - thoughts
	send(object{"finishReason": s.reason("STOP", "STOP", "MAX_TOKENS", "SAFETY")}, object{"text": ""})
}
