package engine

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// requireEmbeddings returns an error unless the values of the statement's calls of EMBED are there.
func (x *execution) requireEmbeddings() error {
	args := x.plan.embedArgs
	if len(args) == 0 {
		return nil
	}
	if x.Env.Embeddings == nil {
		return fault.New(fault.Unsupported, "EMBED is not supported here; call it in a SELECT, "+
			"INSERT, UPDATE, DELETE or CALL")
	}
	var keys []result.EmbeddingKey
	for i := 0; i < len(args); i += 2 {
		model, text := args[i](&x.Frame), args[i+1](&x.Frame)
		switch {
		case x.Err() != nil:
			return x.Err()
		case model.IsNull():
			return fault.New(fault.InvalidParameter,
				"the first argument of EMBED is NULL; give the name of a model")
		case !text.IsNull() && text.Str() != "":
			keys = append(keys, result.EmbeddingKey{Model: model.Str(), Text: text.Str(),
				Try: x.plan.embedTries[i/2]})
		}
	}
	if err := x.Env.LoadGroupRole(); err != nil { // it may have the grant
		return err
	}
	return (*x.Env.Embeddings).Require(x.Env, keys)
}
