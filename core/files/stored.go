package files

import "github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"

// Objects returns the objects that hold the content. It is for the engine's own use.
func (r *Reader) Objects() (shardfiles.Content, error) { return r.c.stored() }
