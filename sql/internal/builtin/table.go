// Package builtin is the table of SQL's scalar functions, and their implementations.
//
// A function is a [Def], whose Build checks and converts the arguments and returns a typed
// expression. Aggregate and window functions are in package bind.
package builtin

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// Def defines a scalar function.
type Def struct {
	Name     string // in lower case
	Min, Max int    // number of arguments
	// Session is set if the result depends on more than the arguments, such as on the time,
	// on chance or on the session. Live queries and CHECK constraints can't use it.
	Session bool
	Build   func(b *expr.Builder, args []*expr.Expr) *expr.Expr
}

// Variadic is the Max of a function that takes any number of arguments.
const Variadic = math.MaxInt

// Besides the functions that users call by name, the table has these operators:
//
//	"like", "ilike"   (x, pattern[, escape])
//	"regexp"          (x, pattern)
//	"member of"       (x, array)
//	"char using utf16" (code, ...)
//
// An argument INTERVAL n unit is passed as two: n, and the unit in upper case as a constant.
// Only date_add, date_sub, adddate and subdate accept one, as their second argument. The
// operators x + INTERVAL and x - INTERVAL are "+ interval" and "- interval" (x, n, unit).
var table = index(conditionals, scalarFunctions, jsonFunctions, fileFunctions,
	connectionFunctions, snippetFunctions, callerFunctions, groupFunctions, embedFunctions)

func index(lists ...[]Def) map[string]*Def {
	byName := make(map[string]*Def)
	for _, list := range lists {
		for i := range list {
			byName[list[i].Name] = &list[i]
		}
	}
	return byName
}

// Lookup returns the function or operator with the given lower-case name, or nil.
func Lookup(name string) *Def { return table[name] }

// Functions returns the functions that users can call by name, sorted by name.
func Functions() []*Def {
	var list []*Def
	for _, name := range slices.Sorted(maps.Keys(table)) {
		if !strings.Contains(name, " ") && name != "like" && name != "ilike" && name != "regexp" {
			list = append(list, table[name])
		}
	}
	return list
}

// fixed defines a function with a fixed result type. Each argument is converted to the type
// at its position in params, or to the last one; the zero Type leaves an argument as it is.
func fixed(fn expr.Func, result expr.Type, minArgs, maxArgs int, params ...expr.Type) Def {
	return Def{Name: fn.Name, Min: minArgs, Max: maxArgs, Session: fn.Volatile,
		Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
			return expr.Call(&fn, result, convertAll(b, args, params...)...)
		}}
}

func convertAll(b *expr.Builder, args []*expr.Expr, params ...expr.Type) []*expr.Expr {
	converted := slices.Clone(args)
	for i, a := range args {
		if t := params[min(i, len(params)-1)]; t.Kind != value.Null {
			converted[i] = b.Convert(a, t)
		}
	}
	return converted
}

func coalesce(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	return b.Coalesce(besideEmbedding(b, args))
}

// besideEmbedding reads alternatives to an EMBEDDING as embeddings, as in COALESCE(v, '[0, 1]').
func besideEmbedding(b *expr.Builder, args []*expr.Expr) []*expr.Expr {
	for _, e := range args {
		if e.Type.Kind == value.Embedding {
			return convertAll(b, args, e.Type)
		}
	}
	return args
}

// conditionals are the functions that the Builder implements itself.
var conditionals = []Def{
	{Name: "coalesce", Min: 1, Max: Variadic, Build: coalesce},
	{Name: "ifnull", Min: 2, Max: 2, Build: coalesce},
	{Name: "if", Min: 3, Max: 3, Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		results := besideEmbedding(b, args[1:])
		return b.Case(args[:1], results[:1], results[1])
	}},
	{Name: "nullif", Min: 2, Max: 2, Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		return b.Let(b.Narrow(args[0]), func(x *expr.Expr) *expr.Expr {
			equal := b.Compare(expr.Eq, x, args[1])
			return b.Case([]*expr.Expr{equal}, []*expr.Expr{expr.Null(x.Type)}, x)
		})
	}},
	{Name: "isnull", Min: 1, Max: 1, Build: func(_ *expr.Builder, args []*expr.Expr) *expr.Expr {
		return expr.IsNull(args[0])
	}},
	{Name: "mod", Min: 2, Max: 2, Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		return b.Arithmetic("%", args[0], args[1])
	}},
}
