package procedure

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// DecodingSize estimates the memory that NamedArguments needs for an object.
func DecodingSize(object value.Value) int64 {
	const copies, keyBytes = 4, 100
	return int64(copies*len(object.Str()) + keyBytes*strings.Count(object.Str(), ":"))
}

// NamedArguments returns the members of a JSON object in the order of the parameters. Strings are
// returned as text, and still have to be converted to their parameters' types. A parameter without
// a member gets its default.
func (p *Program) NamedArguments(object value.Value) ([]value.Value, error) {
	var text []byte
	if k := object.Kind(); k == value.Text || k == value.JSON {
		text = bytes.TrimSpace([]byte(object.Str()))
	}
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil, fault.New(fault.MalformedRequest, "the arguments must be a JSON object with a "+
			"member for each parameter (%s)", p.Signature())
	}
	var members map[string]json.RawMessage
	if err := wire.DecodeStrict(text, &members); err != nil {
		return nil, err
	}
	args, given := make([]value.Value, len(p.Params)), make([]bool, len(p.Params))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		i := slices.IndexFunc(p.Params, func(param ast.ProcedureParam) bool {
			return param.Name == strings.ToLower(name)
		})
		if i < 0 {
			return nil, fault.New(fault.InvalidParameter, "there is no parameter named %q; the "+
				"parameters are (%s)", fault.Excerpt(name, 64), p.Signature())
		}
		if given[i] {
			return nil, fault.New(fault.MalformedRequest, "argument %s is given twice, since names "+
				"ignore case; remove one", p.Params[i].Name)
		}
		var err error
		if args[i], err = argumentOf(&p.Params[i], members[name]); err != nil {
			return nil, err
		}
		given[i] = true
	}
	for i, param := range p.Params {
		if given[i] {
			continue
		}
		if param.Default == nil {
			return nil, fault.New(fault.InvalidParameter, "argument %s is missing; send a value or null "+
				"for each parameter that has no default (%s)", param.Name, p.Signature())
		}
		var err error
		if args[i], err = param.Default.Literal(param.Type); err != nil {
			return nil, err
		}
	}
	return args, nil
}

// MinArguments returns how many arguments a call by position needs.
func (p *Program) MinArguments() int {
	n := len(p.Params)
	for n > 0 && p.Params[n-1].Default != nil {
		n--
	}
	return n
}

// OmittedArguments returns the defaults that complete a call with n arguments by position.
func (p *Program) OmittedArguments(n int) (defaults []value.Value, _ error) {
	if least, most := p.MinArguments(), len(p.Params); n < least || n > most {
		expected := strconv.Itoa(most)
		if least < most {
			expected = strconv.Itoa(least) + " to " + expected
		}
		return nil, fault.New(fault.InvalidParameter,
			"wrong number of arguments: expected %s (%s), got %d", expected, p.Signature(), n)
	}
	for _, param := range p.Params[n:] {
		v, err := param.Default.Literal(param.Type)
		if err != nil {
			return nil, err
		}
		defaults = append(defaults, v)
	}
	return defaults, nil
}

// RequireRelease refuses the parameters of a procedure or flow if one has a default, as long as
// release 0.5 may have to read them.
func RequireRelease(ctx context.Context, t *system.Tables, params []ast.ProcedureParam) error {
	if !slices.ContainsFunc(params, func(p ast.ProcedureParam) bool { return p.Default != nil }) {
		return nil
	}
	return upgrade.Release06.Require(ctx, t, "a DEFAULT for a parameter")
}

// ConvertArgument converts a value to the type of parameter i. In JSON, BYTES are base64.
func (p *Program) ConvertArgument(i int, v value.Value, fromJSON bool) (value.Value, error) {
	param := &p.Params[i]
	v, err := (&result.Env{JSONParams: fromJSON}).ParamFor(param.Type.Kind, v)
	if err == nil {
		v, err = (&ddl.Column{Name: param.Name, Type: param.Type}).Assign(v)
	}
	if err == nil {
		return v, nil
	}
	e := fault.From(err)
	message := strings.Replace(e.Message, "column "+param.Name, "parameter "+param.Name, 1)
	if message == e.Message {
		message = "parameter " + param.Name + ": " + message
	}
	return v, fault.New(e.Code, "argument %d: %s", i+1, message)
}

// argumentOf converts a member of a JSON object. It is stricter than an assignment in SQL, which
// would round 1.5 for an INT and take the string "1" as the JSON number 1.
func argumentOf(param *ast.ProcedureParam, raw json.RawMessage) (v value.Value, err error) {
	kind := param.Type.Kind
	switch {
	case raw[0] == 'n':
		return value.NullValue, nil
	case kind == value.JSON:
		return value.Infer(raw)
	}
	// The first byte decides, since a decoded array or object takes many times its text.
	sent, fits := "a number", kind >= value.Int8 && kind <= value.Decimal
	switch raw[0] {
	case '"':
		sent, fits = "a string", kind != value.Bool
	case 't', 'f':
		sent, fits = "a boolean", kind == value.Bool
	case '[':
		sent, fits = "an array", kind == value.Embedding
	case '{':
		sent, fits = "an object", false
	}
	if !fits {
		return v, fault.New(fault.TypeMismatch, "argument %s is %s, but the parameter has the type %s",
			param.Name, sent, param.TypeText)
	}
	if raw[0] == '[' && bytes.Count(raw, []byte(",")) >= value.MaxEmbedding {
		return v, fault.New(fault.TypeMismatch, "argument %s has more than %d numbers", param.Name,
			value.MaxEmbedding)
	}
	var decoded any
	if err := wire.Decode(raw, &decoded); err != nil {
		return v, err
	}
	if v, err = value.Infer(decoded); err == nil && v.Kind() != value.Text {
		v, err = value.Convert(kind, v)
	}
	if err != nil {
		return v, fault.Wrap(fault.TypeMismatch, err, "argument %s", param.Name)
	}
	return v, nil
}
