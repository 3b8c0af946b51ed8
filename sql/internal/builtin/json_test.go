package builtin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

const jsonTestMemory = 1 << 20

// jsonColumn is a test argument of kind JSON.
func jsonColumn(text string) value.Value { return value.NewString(value.JSON, text) }

// compileJSON compiles a call whose arguments are in the frame's first registers. Each function
// in outer is then applied to the result.
func compileJSON(t testing.TB, name string, args []any, outer ...string) (expr.Eval, *expr.Frame) {
	t.Helper()
	values, err := value.InferAll(args)
	if err != nil {
		t.Fatal(err)
	}
	f := &expr.Frame{Ctx: t.Context(), Env: &result.Env{}, Limits: expr.Limits{Memory: jsonTestMemory, String: jsonTestMemory / 4}}
	b := &expr.Builder{Frame: f}
	var operands []*expr.Expr
	for _, v := range values {
		operands = append(operands, expr.Column(b.NewRegs(1), expr.TypeOf(v), "", false))
	}
	for _, name := range slices.Insert(outer, 0, name) {
		operands = []*expr.Expr{Lookup(name).Build(b, operands)}
	}
	c := expr.Compiler{Layout: expr.Layout{Regs: b.NumRegs()}}
	eval := c.Compile(operands[0])
	f.Allocate(c.Layout)
	copy(f.Regs, values)
	return eval, f
}

// evalJSON returns the result of a call as "kind text", "NULL", or an error code.
func evalJSON(t *testing.T, name string, args ...any) string {
	t.Helper()
	eval, f := compileJSON(t, name, args)
	switch v := eval(f); {
	case f.Err() != nil:
		return string(fault.CodeOf(f.Err()))
	case v.IsNull():
		return "NULL"
	default:
		return v.Kind().String() + " " + v.Text()
	}
}

func TestJSONFunctions(t *testing.T) {
	doc := jsonColumn(`{"b":[1.50,"x\n",{"z":1,"y":"xy"}],"aa":null,"n":9007199254740993}`)
	for _, test := range []struct {
		name string
		args []any
		want string
	}{
		{"json_array", nil, `Json []`},
		{"json_array", []any{1, "[]", nil, true, []byte{0, 255}, jsonColumn(`{"b":1,"a":2}`)},
			`Json [1,"[]",null,true,"base64:type15:AP8=",{"a":2,"b":1}]`},
		{"json_object", []any{"b", 1, 7, nil, "b", 2}, `Json {"7":null,"b":2}`},
		{"json_object", []any{nil, 1}, `INVALID_SQL`},
		{"json_object", []any{"a"}, `INVALID_SQL`},
		{"json_quote", []any{`<"`}, `Text "<\""`},
		{"json_quote", []any{1}, `TYPE_MISMATCH`},
		{"json_unquote", []any{`"\ud83d\ude0a"`}, `Text 😊`},
		{"json_unquote", []any{`[1,2]`}, `Text [1,2]`},
		{"json_unquote", []any{jsonColumn(`[1,2]`)}, `Text [1, 2]`},
		{"json_unquote", []any{`"\x"`}, `INVALID_SQL`},
		{"json_pretty", []any{`[1]`}, "Text [\n  1\n]"},
		{"json_valid", []any{`{"a": }`}, `Boolean false`},
		{"json_valid", []any{` 1 `}, `Boolean true`},
		{"json_valid", []any{1}, `Boolean false`},
		{"json_type", []any{nil}, `NULL`},
		{"json_type", []any{` null`}, `Text NULL`},
		{"json_type", []any{`-1`}, `Text INTEGER`},
		{"json_type", []any{`1.0`}, `Text DOUBLE`},
		{"json_type", []any{`18446744073709551615`}, `Text UNSIGNED INTEGER`},
		{"json_type", []any{1}, `INVALID_SQL`},
		{"json_depth", []any{doc}, `BigInt 4`},
		{"json_length", []any{doc}, `BigInt 3`},
		{"json_length", []any{doc, "$.aa"}, `BigInt 1`},
		{"json_length", []any{doc, "$.*"}, `INVALID_SQL`},
		{"json_length", []any{1}, `TYPE_MISMATCH`},
		{"json_keys", []any{doc}, `Json ["b","n","aa"]`},
		{"json_keys", []any{doc, "$.b"}, `NULL`},
		{"json_extract", []any{doc, "$.b[0]"}, `Json 1.5`},
		{"json_extract", []any{doc, "$.b[last]"}, `Json {"y":"xy","z":1}`},
		{"json_extract", []any{doc, "$.aa"}, `Json null`},
		{"json_extract", []any{doc, "$.missing"}, `NULL`},
		{"json_extract", []any{doc, "$.n", "$.missing", "$**.z"}, `Json [9007199254740993,1]`},
		{"json_extract", []any{doc, ""}, `INVALID_SQL`},
		{"json_extract", []any{`{"a": 1, `, "$.a"}, `INVALID_SQL`},
		{"json_extract", []any{`[1e999]`, "$"}, `VALUE_OUT_OF_RANGE`},
		{"json_value", []any{doc, "$.b[1]"}, "Text x\n"},
		{"json_value", []any{doc, "$.aa"}, `NULL`},
		{"json_contains", []any{doc, `1.5`, "$.b"}, `Boolean true`},
		{"json_contains", []any{doc, `{"n": 9007199254740992}`}, `Boolean false`},
		{"json_contains_path", []any{doc, "ONE", "$.x", "$**.z"}, `Boolean true`},
		{"json_contains_path", []any{doc, "all", "$.aa", "$.x"}, `Boolean false`},
		{"json_contains_path", []any{doc, "any", "$"}, `INVALID_SQL`},
		{"json_overlaps", []any{`[1,2]`, `2.0`}, `Boolean true`},
		{"member of", []any{2, `[1,2.0]`}, `Boolean true`},
		{"member of", []any{"2", `[1,2]`}, `Boolean false`},
		{"json_search", []any{doc, "one", "x%"}, `Json "$.b[1]"`},
		{"json_search", []any{doc, "all", "x_", nil, "$.b[2]", "$"}, `Json ["$.b[2].y","$.b[1]"]`},
		{"json_search", []any{doc, "all", "x|%", "|"}, `NULL`},
		{"json_search", []any{doc, "all", "x", "ab"}, `INVALID_SQL`},
		{"json_set", []any{`{"a":1}`, "$.a", nil, "$.b", "[]"}, `Json {"a":null,"b":"[]"}`},
		{"json_set", []any{`{}`, nil, 1}, `NULL`},
		{"json_set", []any{`{}`, "$.*", 1}, `INVALID_SQL`},
		{"json_set", []any{`{}`, "$.a", 1, "$.b"}, `INVALID_SQL`},
		{"json_insert", []any{`{"a":1}`, "$.a", 2, "$.b", 3}, `Json {"a":1,"b":3}`},
		{"json_replace", []any{`{"a":1}`, "$.a", 2, "$.b", 3}, `Json {"a":2}`},
		{"json_array_append", []any{`1`, "$", 2}, `Json [1,2]`},
		{"json_array_insert", []any{`[1]`, "$[0]", 2}, `Json [2,1]`},
		{"json_array_insert", []any{`[1]`, "$", 2}, `INVALID_SQL`},
		{"json_remove", []any{`[1,2,3]`, "$[0]", "$[0]"}, `Json [3]`},
		{"json_remove", []any{`[1]`, "$"}, `INVALID_SQL`},
		{"json_merge", []any{`null`, `[2]`, `3`}, `Json [null,2,3]`},
		{"json_merge_patch", []any{`{"a":null,"b":1}`, `{"b":null}`}, `Json {"a":null}`},
		{"json_merge_patch", []any{nil, `{"a":1}`}, `NULL`},
		{"json_merge_patch", []any{nil, `1`, `{"a":1}`}, `Json {"a":1}`},
	} {
		if got := evalJSON(t, test.name, test.args...); got != test.want {
			t.Errorf("%s%v = %s, want %s", test.name, test.args, got, test.want)
		}
	}
}

func TestJSONExtract_PathChangesBetweenRows(t *testing.T) {
	eval, f := compileJSON(t, "json_extract", []any{`{"a":"a","b":"b"}`, "$"}, "json_unquote")
	for _, key := range []string{"a", "a", "b", "a"} {
		f.Regs[1] = value.NewText("$." + key)
		if got := eval(f); got != value.NewText(key) {
			t.Errorf("$.%s selects %q (%v)", key, got.Text(), f.Err())
		}
	}
}

func TestJSONExtract_DoesNotAllocateForScalars(t *testing.T) {
	eval, f := compileJSON(t, "json_extract", []any{jsonColumn(`{"n":[1],"q":"x"}`), "$.q"}, "json_unquote")
	if n := testing.AllocsPerRun(10, func() { eval(f) }); n != 0 || eval(f) != value.NewText("x") {
		t.Errorf("got %q with %v allocations, want x with none", eval(f).Text(), n)
	}
}

func TestJSONFunctions_RespectMemoryLimits(t *testing.T) {
	longKey := `{"` + strings.Repeat("k", 10_000) + `":[` + strings.Repeat(`"x",`, 1000) + `1]}`
	deep := strings.Repeat("[", 99) + strings.Repeat("1,", 5000) + "1" + strings.Repeat("]", 99)
	for name, args := range map[string][]any{
		"json_depth":   {"[" + strings.Repeat("{},", 10_000) + "1]"},
		"json_search":  {longKey, "all", "x"},
		"json_pretty":  {deep},
		"json_extract": append([]any{longKey}, slices.Repeat([]any{"$"}, 100)...),
		"json_array":   slices.Repeat([]any{longKey}, 30),
	} {
		if got := evalJSON(t, name, args...); got != string(fault.ResultTooLarge) {
			t.Errorf("%s returns %.40s, want RESULT_TOO_LARGE", name, got)
		}
	}
}

func TestJSONFunctions_ReleaseMemoryAfterEachRow(t *testing.T) {
	doc := jsonColumn("[" + strings.Repeat("{},", 200) + "1]")
	for _, name := range []string{"json_depth", "json_unquote"} {
		eval, f := compileJSON(t, name, []any{doc})
		for range 100 {
			eval(f)
		}
		if f.Err() != nil {
			t.Errorf("%s: %v", name, f.Err())
		}
	}
}

func TestJSONContains_CanBeCancelled(t *testing.T) {
	eval, f := compileJSON(t, "json_contains", []any{"[" + strings.Repeat("0,", 500) + "1]", "[" + strings.Repeat("1,", 500) + "1]"})
	ctx, cancel := context.WithCancel(t.Context())
	f.Ctx = ctx
	f.Poll() // so that the next check of the context happens inside the function
	cancel()
	if v := eval(f); !v.IsNull() || !errors.Is(f.Err(), context.Canceled) {
		t.Errorf("got %v and the error %v, want a cancellation", v, f.Err())
	}
}

func BenchmarkJSONExtractUnquoted(b *testing.B) {
	doc := jsonColumn(`{"limit":10,"q":"weather in Paris","filters":{"lang":"en","tags":["a","b"]}}`)
	eval, f := compileJSON(b, "json_extract", []any{doc, "$.q"}, "json_unquote")
	for b.Loop() {
		eval(f)
	}
}
