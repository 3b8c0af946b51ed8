package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// CheckToolArguments returns a refusal for the model if an argument of a procedure may have lost
// digits, and so could select the wrong row. It leaves all other mistakes to the CALL.
func (s *Service) CheckToolArguments(name, arguments string) (refusal string, err error) {
	params, _, err := s.ToolParams(name)
	return refuseInexact(params, arguments), err
}

// ToolParams returns the parameters of a procedure, and whether it exists.
func (s *Service) ToolParams(name string) (params []ast.ProcedureParam, found bool, err error) {
	var d procedure.Definition
	seq, err := s.deps.Tables.Get(catalog.KeptProcedures, name, &d)
	if seq == 0 || err != nil {
		return nil, false, err
	}
	p, err := d.Compile()
	if err != nil {
		return nil, false, err
	}
	return p.Params, true, nil
}

// ToolArguments converts a model's arguments as CALL ... USING does, or returns a refusal for it.
// It never rounds an exact number, since a user may approve the one that the model has sent.
func (*Service) ToolArguments(params []ast.ProcedureParam, arguments string) (
	args []value.Value, refusal string,
) {
	if refusal := refuseInexact(params, arguments); refusal != "" {
		return nil, refusal
	}
	p := procedure.Program{Params: params}
	args, err := p.NamedArguments(value.NewText(cmp.Or(strings.TrimSpace(arguments), "{}")))
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = p.ConvertArgument(i, args[i], true)
	}
	if err != nil {
		return nil, fault.From(err).Message
	}
	var members map[string]json.RawMessage
	_ = json.Unmarshal([]byte(arguments), &members) // fails only if there are none
	for member, raw := range members {
		for i, param := range params {
			if strings.ToLower(member) == param.Name && isRounded(param.Type.Kind, raw, args[i]) {
				return nil, fmt.Sprintf("not called: argument %s would be rounded to %s; send a value "+
					"that fits %s", param.Name, args[i].Text(), param.TypeText)
			}
		}
	}
	return args, ""
}

func isRounded(kind value.Kind, sent json.RawMessage, converted value.Value) bool {
	if kind == value.Float32 || kind == value.Float64 || kind == value.Text {
		return false
	}
	before, isNumber := new(big.Rat).SetString(strings.Trim(string(sent), `" `))
	after, ok := new(big.Rat).SetString(converted.Text())
	return isNumber && ok && before.Cmp(after) != 0
}

func refuseInexact(params []ast.ProcedureParam, arguments string) string {
	var members map[string]json.RawMessage
	if json.Unmarshal([]byte(arguments), &members) != nil {
		return ""
	}
	for _, param := range params {
		for member, raw := range members {
			if strings.ToLower(member) == param.Name && isInexact(param.Type.Kind, raw) {
				return fmt.Sprintf("not called: argument %s (%s) has a number that may be rounded; send "+
					"it as a string, with exactly its original digits", param.Name, param.TypeText)
			}
		}
	}
	return ""
}

// isInexact reports whether an argument may have been rounded, or would be by the CALL.
func isInexact(kind value.Kind, raw json.RawMessage) bool {
	var text string
	switch {
	case kind == value.JSON:
		return modelapi.FindNumber(string(raw), modelapi.MayBeRoundedID) != ""
	case kind != value.Int64 && kind != value.Uint64 && kind != value.Decimal:
		return false
	case json.Unmarshal(raw, &text) != nil:
		return modelapi.MayBeRounded(json.Number(raw))
	case strings.ContainsAny(text, "eE") && modelapi.MayBeRounded(json.Number(text)):
		return true
	}
	_, fraction, _ := strings.Cut(text, ".")
	return kind != value.Decimal && strings.Trim(fraction, "0") != ""
}
