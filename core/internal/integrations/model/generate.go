package model

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// minMaskedInAnswer keeps a placeholder such as "none" from garbling answers.
const minMaskedInAnswer = 8

// defaultAnswerTokens is reserved for the answer of a model without max_tokens.
const defaultAnswerTokens = 4096

// Generate makes one attempt to get the next message, and counts its tokens but no call. The usage
// has estimates for what the provider did not report. It calls onEvent for each event of the
// response. Neither the deltas nor the answer have the secret. If the request fails, the error is a
// *modelapi.Error, which [Handle.Fault] converts for the caller.
func (h *Handle) Generate(ctx context.Context, prompt modelapi.Prompt,
	onEvent func(modelapi.Delta) error,
) (modelapi.Answer, error) {
	s, secrets := h.service, map[string]string{"secret": h.secret}
	var held modelapi.Delta
	emit := func(d modelapi.Delta, more bool) error {
		d.Text, held.Text = outbound.Mask(held.Text+d.Text, secrets, minMaskedInAnswer, more)
		d.Reasoning, held.Reasoning = outbound.Mask(held.Reasoning+d.Reasoning, secrets,
			minMaskedInAnswer, more)
		return onEvent(d)
	}
	size, began := promptBytes(prompt), false
	if refusal := h.CheckInput(size); refusal != nil {
		return modelapi.Answer{}, refusal
	}
	settle, err := h.reserve(ctx, h.callerEntry(int64(size+cmp.Or(h.MaxTokens, defaultAnswerTokens))))
	if err != nil {
		return modelapi.Answer{}, err
	}
	s.calls.Add(1)
	answer, err := h.endpoint(h.secret).Generate(ctx, s.client, prompt, func(d modelapi.Delta) error {
		began = began || !d.KeepAlive
		return emit(d, true)
	})
	if began || ctx.Err() != nil || answer.Usage != (modelapi.Usage{}) || answer.UncountedBytes > 0 {
		answer.Usage = withEstimates(answer.Usage, size, answer.UncountedBytes)
	}
	defer settle(answer.Usage)
	if err == nil {
		answer.Message = maskMessage(answer.Message, secrets)
		return answer, emit(modelapi.Delta{}, false)
	}
	if !errors.Is(context.Cause(ctx), context.Canceled) { // or the caller has stopped it
		s.failures.Add(1)
		h.noteGenerateFailure(err, prompt, began)
	}
	return answer, err
}

func maskMessage(m modelapi.Message, secrets map[string]string) modelapi.Message {
	blocks := m.Blocks()
	for i, b := range blocks {
		blocks[i].Text, _ = outbound.Mask(b.Text, secrets, minMaskedInAnswer, false)
		meta, _ := outbound.Mask(string(b.Metadata), secrets, minMaskedInAnswer, false)
		if blocks[i].Metadata = nil; json.Valid([]byte(meta)) { // it may repeat the reasoning
			blocks[i].Metadata = []byte(meta)
		}
	}
	return m.WithBlocks(blocks)
}

// promptBytes returns the size of the texts that the model reads.
func promptBytes(p modelapi.Prompt) (n int) {
	const framing = 16 // a role and separators
	for _, m := range p.Messages {
		n += framing + len(m.Text)
		for _, f := range m.Files {
			n += f.TextBytes()
		}
		for _, thought := range m.Thoughts {
			n += len(thought.Text) + len(thought.Metadata)
		}
		for _, c := range m.ToolCalls {
			n += framing + len(c.Name) + len(c.Arguments)
		}
	}
	for _, t := range p.Tools {
		n += framing + len(t.Name) + len(t.Description) + len(t.Parameters)
	}
	return n + 2*len(p.Schema) // as an instruction, and as the format
}

// Tool describes the procedure with a full name to the model. granted reports whether anyone has
// EXECUTE on it. A caller who needs grants learns only of the procedures that users may call.
func (h *Handle) Tool(name string) (tool modelapi.Tool, granted bool, err error) {
	var d procedure.Definition
	seq, err := h.service.deps.Tables.Get(catalog.KeptProcedures, name, &d)
	switch {
	case err != nil:
		return tool, false, err
	case needsGrant(h.caller.Rights) && !slices.Contains(d.Grants, procedure.GranteeUser) &&
		!d.AdmitsVisitors():
		return tool, false, fault.New(fault.PermissionDenied, "procedure %s does not exist, or you "+
			"have no EXECUTE on it; a dba can allow it with GRANT EXECUTE ON PROCEDURE", name)
	case seq == 0:
		return tool, false, procedure.NotFound(name)
	}
	p, err := d.Compile()
	if err != nil {
		return tool, false, err
	}
	tool, err = h.service.DescribeTool(d.Name, p.Comment, p.Params)
	return tool, len(d.Grants) > 0, err
}

// DescribeTool describes a procedure or flow to a model.
func (*Service) DescribeTool(name, comment string, params []ast.ProcedureParam) (
	tool modelapi.Tool, err error,
) {
	properties, required := make(map[string]any), []string{}
	for i := range params {
		schema := schemaOf(&params[i])
		properties[params[i].Name] = schema
		if d := params[i].Default; d == nil {
			required = append(required, params[i].Name)
		} else { // in words, because not every provider accepts the keyword "default"
			about, _ := schema["description"].(string)
			schema["description"] = strings.TrimPrefix(about+"; omit it for the default, "+
				fault.Excerpt(d.SQL(), 64), "; ")
		}
	}
	tool = modelapi.Tool{Name: name, Description: comment}
	tool.Parameters, err = json.Marshal(
		map[string]any{"type": "object", "properties": properties, "required": required})
	return tool, err
}

// schemaOf returns the JSON schema of the arguments that CALL ... USING accepts for a parameter.
func schemaOf(p *ast.ProcedureParam) map[string]any {
	switch kind := p.Type.Kind; {
	case kind == value.Bool:
		return map[string]any{"type": "boolean"}
	case kind == value.Int64 || kind == value.Uint64: // some providers keep numbers as doubles
		return map[string]any{"type": "string", "description": "an integer, with all of its digits"}
	case kind == value.Decimal:
		return map[string]any{"type": "string", "description": "a number of the SQL type " + p.TypeText}
	case kind >= value.Int8 && kind <= value.Uint64:
		return map[string]any{"type": "integer"}
	case kind == value.Float32 || kind == value.Float64:
		return map[string]any{"type": "number"}
	case kind == value.Enum:
		return map[string]any{"type": "string", "enum": p.Type.Labels}
	case kind == value.Embedding:
		return map[string]any{"type": "array", "items": map[string]any{"type": "number"}}
	case kind == value.JSON:
		return map[string]any{"description": "any JSON value, with integers of over 15 digits as strings"}
	case kind == value.Bytes:
		return map[string]any{"type": "string", "description": "bytes in base64"}
	case kind != value.Text:
		return map[string]any{"type": "string", "description": "a value of the SQL type " + p.TypeText}
	case p.Type.Length > 0:
		return map[string]any{"type": "string", "maxLength": p.Type.Length}
	}
	return map[string]any{"type": "string"}
}
