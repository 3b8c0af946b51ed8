package engine

import (
	"context"
	"strings"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression"
	"github.com/dolthub/go-mysql-server/sql/transform"
	"github.com/dolthub/go-mysql-server/sql/types"
)

// Parsed JSON takes up to fifty times the memory of its text. These are the bytes that Go needs
// for each part, apart from the contents of strings.
const (
	jsonObjectBytes  = 336 // a map with room for eight members
	jsonArrayBytes   = 40
	jsonElementBytes = 40 // an interface in a slice that grew, and the value that it points to
	jsonMemberBytes  = 24 // in addition, for the key
)

// minChargedJSON is the length of text from which parsing is charged.
const minChargedJSON = 256

// parsedSize estimates the memory needed to parse a JSON text.
func parsedSize[T string | []byte](text T) int64 {
	n := 2 * int64(len(text)) // the decoder's buffer, and the strings
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			n += jsonObjectBytes
		case '[':
			n += jsonArrayBytes
		case ',':
			n += jsonElementBytes
		case ':':
			n += jsonMemberBytes
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		}
	}
	return n
}

// unparsedJSON returns the text of a JSON value that is parsed on demand, and false for any other
// value.
func unparsedJSON(v any) ([]byte, bool) {
	doc, ok := v.(types.JSONBytes)
	if !ok {
		return nil, false
	}
	text, err := doc.GetBytes(context.Background())
	return text, err == nil
}

// treeSize returns the memory of a parsed JSON value. A value may hold the same part many times,
// so the walk ends after a number of steps.
func treeSize(v any, steps *int) (n int64) {
	if *steps--; *steps < 0 {
		return 0
	}
	switch v := v.(type) {
	case map[string]any:
		n = jsonObjectBytes
		for k, x := range v {
			n += jsonMemberBytes + int64(len(k)) + treeSize(x, steps)
		}
		return n + int64(max(len(v)-1, 0))*jsonElementBytes
	case []any:
		n = jsonArrayBytes
		for _, x := range v {
			n += jsonElementBytes + treeSize(x, steps)
		}
	case string:
		n = int64(len(v))
	}
	return n
}

// chargeParsing charges the statement for parsing v, before that happens. parser identifies the
// expression that does it. An expression holds one document at a time, so it is charged only for
// its largest.
func chargeParsing(ctx *gms.Context, parser, v any) error {
	var size int64
	if text, ok := unparsedJSON(v); ok {
		v = text
	}
	switch text := v.(type) {
	case string:
		if len(text) >= minChargedJSON {
			size = parsedSize(text)
		}
	case []byte:
		if len(text) >= minChargedJSON {
			size = parsedSize(text)
		}
	}
	if run := of(ctx); run != nil && size > 0 {
		return run.chargePeak(parser, size, true)
	}
	return nil
}

// parsesText lists the functions that parse text arguments as JSON, apart from those that charge
// for it themselves. The other JSON functions parse only arguments of type JSON.
var parsesText = map[string]bool{
	"json_depth": true, "json_type": true, "json_valid": true, "json_overlaps": true,
	"json_search": true, "json_pretty": true, memberOf: true,
}

// meterJSON wraps the arguments that the library parses as JSON in a jsonInput.
func meterJSON(ctx *gms.Context, e gms.Expression) (gms.Expression, transform.TreeIdentity, error) {
	text := false
	switch e := e.(type) {
	case *jsonFunction, gms.Aggregation, gms.WindowAggregation:
		return e, transform.SameTree, nil
	case *expression.Convert:
		if text = types.IsJSON(e.Type(ctx)); !text {
			return e, transform.SameTree, nil
		}
	case gms.FunctionExpression:
		name := e.FunctionName()
		text = parsesText[name]
		if !text && (!strings.HasPrefix(name, "json_") || name == "json_unquote") {
			return e, transform.SameTree, nil
		}
	default:
		return e, transform.SameTree, nil
	}
	return replaceChildren(ctx, e, func(c gms.Expression, t gms.Type) gms.Expression {
		switch c := c.(type) {
		case *searched, *jsonFunction, *jsonInput:
			return nil
		case *expression.Literal:
			if valueSize(c.Value()) < minChargedJSON {
				return nil
			}
		}
		if types.IsJSON(t) || text && types.IsText(t) {
			return &jsonInput{c}
		}
		return nil
	})
}

// jsonInput is an argument that is about to be parsed as JSON.
type jsonInput struct{ gms.Expression }

var _ gms.CollationCoercible = (*jsonInput)(nil)

// Eval implements gms.Expression.
func (j *jsonInput) Eval(ctx *gms.Context, r gms.Row) (any, error) {
	v, err := j.Expression.Eval(ctx, r)
	if err != nil {
		return nil, err
	}
	return v, chargeParsing(ctx, j, v)
}

// Children implements gms.Expression.
func (j *jsonInput) Children() []gms.Expression { return []gms.Expression{j.Expression} }

// WithChildren implements gms.Expression.
func (j *jsonInput) WithChildren(
	_ *gms.Context, children ...gms.Expression,
) (gms.Expression, error) {
	if len(children) != 1 {
		return nil, gms.ErrInvalidChildrenNumber.New(j, len(children), 1)
	}
	return &jsonInput{children[0]}, nil
}

// CollationCoercibility implements gms.CollationCoercible.
func (j *jsonInput) CollationCoercibility(ctx *gms.Context) (gms.CollationID, byte) {
	return gms.GetCoercibility(ctx, j.Expression)
}

// parsedRowSize returns the additional memory of a row once its JSON values have been parsed.
func parsedRowSize(r gms.Row) (n int64) {
	for _, v := range r {
		if text, ok := unparsedJSON(v); ok {
			n += parsedSize(text)
		}
	}
	return n
}
