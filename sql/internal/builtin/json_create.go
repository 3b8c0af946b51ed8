package builtin

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

// array is JSON_ARRAY(value, ...).
func (c *jsonCall) array(args []value.Value) value.Value {
	text, ok := c.resultBuffer(args)
	if !ok {
		return value.NullValue
	}
	text = append(text, '[')
	for i, v := range args {
		if i > 0 {
			text = append(text, ',')
		}
		text = c.appendValue(text, v)
	}
	return value.NewString(value.JSON, string(append(text, ']')))
}

// object is JSON_OBJECT(key, value, ...). The last of duplicate keys wins.
func (c *jsonCall) object(args []value.Value) value.Value {
	type member struct {
		key   string
		value value.Value
	}
	members := make([]member, 0, 8)
	for i := len(args) - 2; i >= 0; i -= 2 { // backwards, because CompactFunc keeps the first
		if args[i].IsNull() {
			return c.frame.Failf(fault.InvalidSQL,
				"JSON_OBJECT requires keys that are not NULL, but argument %d is NULL", i+1)
		}
		members = append(members, member{args[i].Str(), args[i+1]})
	}
	slices.SortStableFunc(members, func(a, b member) int { return strings.Compare(a.key, b.key) })
	members = slices.CompactFunc(members, func(a, b member) bool { return a.key == b.key })

	text, ok := c.resultBuffer(args)
	if !ok {
		return value.NullValue
	}
	text = append(text, '{')
	for i, m := range members {
		if i > 0 {
			text = append(text, ',')
		}
		text = c.appendValue(append(value.AppendJSONString(text, m.key), ':'), m.value)
	}
	return value.NewString(value.JSON, string(append(text, '}')))
}

// resultBuffer returns an empty buffer for an array or object made of args.
func (c *jsonCall) resultBuffer(args []value.Value) (buf []byte, ok bool) {
	size := 0
	for _, v := range args {
		size += len(v.Str())
	}
	if !c.frame.Fits(c.name, int64(size)) {
		return nil, false
	}
	return make([]byte, 0, size+len("null,")*len(args)+len("[]")), true
}

func (c *jsonCall) appendValue(dst []byte, v value.Value) []byte {
	if v.IsNull() {
		return append(dst, "null"...)
	}
	return append(dst, c.normalize(v.Str()).Str()...)
}

// pretty is JSON_PRETTY(doc).
func (c *jsonCall) pretty(args []value.Value) value.Value {
	doc, ok := c.parse(args[0].Str())
	if !ok || !c.frame.Fits(c.name, int64(jsondoc.TextSize(doc, jsondoc.PrettyIndent))) {
		return value.NullValue
	}
	return value.NewText(string(jsondoc.AppendPretty(nil, doc)))
}

func buildJSONQuote(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	arg := args[0]
	if arg.Type.Kind == value.UUID {
		arg = b.Convert(arg, expr.Text)
	}
	if t := arg.Type; !t.IsString() && t.Kind != value.Enum && t.Kind != value.Null {
		return b.Errorf(fault.TypeMismatch, "JSON_QUOTE requires a text argument, not %s",
			t.Kind.SQL())
	}
	quote := func(_ *expr.Frame, v value.Value) value.Value {
		return value.NewText(string(value.AppendJSONString(nil, v.Str())))
	}
	return expr.Call(&expr.Func{Name: "json_quote", Unary: quote, Total: true}, expr.Text, arg)
}

func buildJSONUnquote(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	arg, impl := args[0], unquoteJSONValue
	if arg.Type.Kind != value.JSON {
		arg, impl = b.Convert(arg, expr.Text), unquoteJSONText
	}
	return expr.Call(&expr.Func{Name: "json_unquote", Unary: impl, Total: true}, expr.Text, arg)
}

func unquoteJSONValue(f *expr.Frame, v value.Value) value.Value {
	c := jsonCall{frame: f, name: "JSON_UNQUOTE"}
	text := c.unquoted(v.Str())
	if c.held > 0 {
		f.Shrink(c.held)
	}
	return text
}

// unquoteJSONText returns text unchanged unless it starts and ends with a double quote.
func unquoteJSONText(f *expr.Frame, v value.Value) value.Value {
	s := v.Str()
	if len(s) < 2 || s[0] != '"' || s[len(s)-1] != '"' {
		return v
	}
	if err := jsondoc.Validate(s, nil); err != nil {
		return f.Failf(fault.InvalidSQL, "JSON_UNQUOTE requires a valid JSON string, not %s: %s",
			fault.Excerpt(s, maxJSONExcerpt), fault.From(err).Message)
	}
	return value.NewText(jsondoc.Unquote(s))
}
