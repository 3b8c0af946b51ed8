package builtin

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

// jsonFunctions are the functions that create, search and modify JSON.
var jsonFunctions = []Def{
	jsonSignature{result: expr.JSON, rest: "v", acceptsNull: true}.
		define("json_array", 0, Variadic, (*jsonCall).array),
	jsonSignature{result: expr.JSON, rest: "tv", acceptsNull: true}.
		define("json_object", 0, Variadic, (*jsonCall).object),
	{Name: "json_quote", Min: 1, Max: 1, Build: buildJSONQuote},
	{Name: "json_unquote", Min: 1, Max: 1, Build: buildJSONUnquote},
	jsonSignature{result: expr.Text, first: "D"}.define("json_pretty", 1, 1, (*jsonCall).pretty),

	{Name: "json_valid", Min: 1, Max: 1, Build: buildJSONValid},
	jsonSignature{result: expr.Text, first: "D"}.define("json_type", 1, 1, (*jsonCall).typeName),
	jsonSignature{result: expr.BigInt, first: "D"}.define("json_depth", 1, 1, (*jsonCall).depth),
	jsonSignature{result: expr.BigInt, first: "dt"}.define("json_length", 1, 2, (*jsonCall).length),
	jsonSignature{result: expr.JSON, first: "dt"}.define("json_keys", 1, 2, (*jsonCall).keys),

	jsonSignature{result: expr.JSON, first: "d", rest: "t"}.
		define("json_extract", 2, Variadic, (*jsonCall).extract),
	jsonSignature{result: expr.Text, first: "dt"}.define("json_value", 2, 2, (*jsonCall).value),
	jsonSignature{result: expr.Bool, first: "dct"}.
		define("json_contains", 2, 3, (*jsonCall).contains),
	jsonSignature{result: expr.Bool, first: "d", rest: "t"}.
		define("json_contains_path", 3, Variadic, (*jsonCall).containsPath),
	jsonSignature{result: expr.Bool, first: "DD"}.
		define("json_overlaps", 2, 2, (*jsonCall).overlaps),
	jsonSignature{result: expr.Bool, first: "vc"}.define("member of", 2, 2, (*jsonCall).memberOf),
	{Name: "json_search", Min: 3, Max: Variadic, Build: buildJSONSearch},

	defineJSONEdit("json_set", jsonpath.Path.Set),
	defineJSONEdit("json_insert", jsonpath.Path.Insert),
	defineJSONEdit("json_replace", jsonpath.Path.Replace),
	defineJSONEdit("json_array_append", jsonpath.Path.ArrayAppend),
	defineJSONEdit("json_array_insert", jsonpath.Path.ArrayInsert),
	jsonSignature{result: expr.JSON, first: "d", rest: "t"}.
		define("json_remove", 2, Variadic, (*jsonCall).remove),
	jsonSignature{result: expr.JSON, rest: "d"}.
		define("json_merge", 2, Variadic, (*jsonCall).mergePreserve),
	jsonSignature{result: expr.JSON, rest: "d"}.
		define("json_merge_preserve", 2, Variadic, (*jsonCall).mergePreserve),
	jsonSignature{result: expr.JSON, rest: "d", acceptsNull: true}.
		define("json_merge_patch", 2, Variadic, (*jsonCall).mergePatch),
}

// jsonSignature describes the types of a JSON function. Each parameter is one letter:
//
//	d  a document: JSON, or text that contains JSON; any other type is a TYPE_MISMATCH
//	D  the same, but any other type is INVALID_SQL
//	c  a document; any other type is first converted to text
//	v  a value to be put in a document, so that text becomes a JSON string
//	t  text, such as a path or a key
//
// Unlike in MySQL, a BOOLEAN, DECIMAL, DATE or TIME is also a document, as it was in release 0.2.
type jsonSignature struct {
	result      expr.Type
	first       string // the leading parameters
	rest        string // a group of parameters that repeats after them
	acceptsNull bool
}

// jsonImpl computes a JSON function.
type jsonImpl func(c *jsonCall, args []value.Value) value.Value

func (s jsonSignature) define(name string, minArgs, maxArgs int, impl jsonImpl) Def {
	upper := strings.ToUpper(name)
	fn := &expr.Func{Name: name, Infix: name == "member of", AcceptsNull: s.acceptsNull,
		Prepare: func() expr.Impl { return prepareJSONCall(upper, impl) }}
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		if len(s.rest) > 1 && (len(args)-len(s.first))%len(s.rest) != 0 {
			return b.Errorf(fault.InvalidSQL, "wrong number of arguments for %s: got %d; "+
				"each key or path must be followed by a value", upper, len(args))
		}
		converted := make([]*expr.Expr, len(args))
		for i, arg := range args {
			converted[i] = convertJSONArgument(b, upper, s.parameter(i), arg)
		}
		return expr.Call(fn, s.result, converted...)
	}
	return Def{Name: name, Min: minArgs, Max: maxArgs, Build: build}
}

func (s jsonSignature) parameter(i int) byte {
	if i < len(s.first) {
		return s.first[i]
	}
	return s.rest[(i-len(s.first))%len(s.rest)]
}

// convertJSONArgument converts arg for a parameter of a jsonSignature. A document stays text if
// it is text, so that the function can name itself in the error if the text is not valid.
func convertJSONArgument(b *expr.Builder, name string, parameter byte, arg *expr.Expr) *expr.Expr {
	switch kind := arg.Type.Kind; {
	case parameter == 't':
		return b.Convert(arg, expr.Text)
	case parameter == 'v', kind == value.JSON, kind == value.Embedding, kind == value.File,
		kind == value.Bool, kind == value.Decimal, kind == value.Date, kind == value.Time:
		return b.ToJSON(arg)
	case parameter == 'c', arg.Type.IsString(), kind == value.Enum, kind == value.Null:
		return b.Convert(arg, expr.Text)
	}
	code := fault.TypeMismatch
	if parameter == 'D' {
		code = fault.InvalidSQL
	}
	return b.Errorf(code, "%s requires a JSON argument, not %s", name, arg.Type.Kind.SQL())
}
