package run

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// collector compiles GROUP_CONCAT, JSON_ARRAYAGG and JSON_OBJECTAGG. Each item holds the
// arguments, followed by the keys of ORDER BY.
func (c *Compiler) collector(call *rel.Call, args []expr.Eval) *aggregator {
	evals := slices.Concat(args, c.CompileAll(rel.OrderExprs(call.OrderBy)))
	keys := sortKeys(call.OrderBy, nil)
	for i := range keys {
		keys[i].position = len(args) + i
	}
	join := joinArray
	switch call.Name {
	case "json_objectagg":
		join = joinObject
	case "group_concat":
		join = textJoiner(len(args), c.Compile(cmp.Or(call.Separator, expr.Const(value.NewText(",")))))
	}
	skipsNull := call.Name == "group_concat"
	return &aggregator{
		add: func(f *expr.Frame, a *accumulator) {
			item := make([]value.Value, len(evals))
			for i, eval := range evals {
				if item[i] = eval(f); skipsNull && i < len(args) && item[i].IsNull() {
					return
				}
			}
			// The result will take as much again.
			if extra, size := a.more(f), 2*(expr.SizeOf(item)+rowOverhead); f.Grow(size) {
				extra.items, extra.bytes = append(extra.items, item), extra.bytes+size
			}
		},
		result: func(f *expr.Frame, a *accumulator) value.Value {
			if a.extra == nil || len(a.extra.items) == 0 {
				return value.NullValue
			}
			if items := a.extra.items; len(keys) > 0 {
				slices.SortStableFunc(items, func(x, y []value.Value) int {
					if !f.Tick() {
						return 0
					}
					return compareRows(keys, x, y)
				})
			}
			f.TickBytes(a.extra.bytes)
			return join(f, a.extra.items)
		},
	}
}

func textJoiner(args int, separator expr.Eval) func(*expr.Frame, [][]value.Value) value.Value {
	return func(f *expr.Frame, items [][]value.Value) value.Value {
		sep := separator(f).Str()
		size := len(sep) * (len(items) - 1)
		for _, item := range items {
			for _, v := range item[:args] {
				size += len(v.Str())
			}
		}
		if size > f.Limits.String {
			return f.Failf(fault.ResultTooLarge, "the result of GROUP_CONCAT is %d bytes long, but the "+
				"limit is %d; narrow the WHERE clause or group by more columns", size, f.Limits.String)
		}
		var out strings.Builder
		out.Grow(size)
		for i, item := range items {
			if i > 0 {
				out.WriteString(sep)
			}
			for _, v := range item[:args] {
				out.WriteString(v.Str())
			}
		}
		return value.NewText(out.String())
	}
}

func appendJSON(dst []byte, v value.Value) []byte {
	if v.IsNull() {
		return append(dst, "null"...)
	}
	return append(dst, v.Str()...)
}

func joinArray(_ *expr.Frame, items [][]value.Value) value.Value {
	out := []byte{'['}
	for _, item := range items {
		out = append(appendJSON(out, item[0]), ',')
	}
	out[len(out)-1] = ']'
	return value.NewString(value.JSON, string(out))
}

// joinObject keeps the last value of each key.
func joinObject(f *expr.Frame, items [][]value.Value) value.Value {
	members := make(map[string]value.Value, len(items))
	for _, item := range items {
		if item[0].IsNull() {
			return f.Failf(fault.InvalidSQL, "a key of JSON_OBJECTAGG is NULL; filter out such rows")
		}
		members[item[0].Str()] = item[1]
	}
	out := []byte{'{'}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		out = append(appendJSON(append(value.AppendJSONString(out, key), ':'), members[key]), ',')
	}
	out[len(out)-1] = '}'
	return value.NewString(value.JSON, string(out))
}
