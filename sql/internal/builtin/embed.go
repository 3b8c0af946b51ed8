package builtin

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Embed and TryEmbed are the names of the functions that return the embedding of a text.
const (
	Embed    = "embed"
	TryEmbed = "try_embed"
)

var embedFunctions = []Def{embedDef(Embed), embedDef(TryEmbed)}

// oncePerStatement is EMBED's hidden last argument. A call without arguments keeps the Builder from
// making the embedding a constant of the plan, which all users share.
var oncePerStatement = &expr.Func{Name: "once",
	Call: func(*expr.Frame, []value.Value) value.Value { return value.NewBigInt(1) }}

func embedDef(name string) Def {
	fn := &expr.Func{Name: name, HiddenArgs: 1}
	fn.Call = func(f *expr.Frame, args []value.Value) value.Value {
		if f.Env.Embeddings == nil { // only in EXPLAIN, since an execution is refused when it starts
			return value.NullValue
		}
		key := result.EmbeddingKey{Model: args[0].Str(), Text: args[1].Str(), Try: name == TryEmbed}
		return (*f.Env.Embeddings).Embedding(key)
	}
	return Def{Name: name, Min: 2, Max: 2, Session: true,
		Build: func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
			operands := append(convertAll(b, args, expr.Text), expr.Call(oncePerStatement, expr.BigInt))
			return expr.Call(fn, embeddingType, operands...)
		}}
}
