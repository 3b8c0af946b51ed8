package result

import "github.com/kalamdb/kalamdb-go/commons/value"

// EmbeddingKey is the arguments of a call of EMBED.
type EmbeddingKey struct {
	Model, Text string
	Try         bool // the function is TRY_EMBED
}

// Embeddings has the values of EMBED. The query engine never waits for a model.
type Embeddings interface {
	// Require is called before an execution reads rows. It returns an error unless all values are
	// there. The caller of the engine may then compute them, and run the statement again.
	Require(env *Env, keys []EmbeddingKey) error
	// Embedding returns a value that Require has accepted, and otherwise NULL. It is safe for
	// concurrent use.
	Embedding(key EmbeddingKey) value.Value
}
