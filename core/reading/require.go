package reading

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
)

// Require is for a plan that reads shards without opening a table. It returns ErrAgain, which the
// plan must pass on to Read, unless the state has all that was answered on them.
func (s *State) Require(shards ...ident.ShardID) error { return s.RequireOwner("", shards...) }

// RequireOwner is Require for a plan that reads only one owner's rows and its own request's record.
func (s *State) RequireOwner(owner ident.UserID, shards ...ident.ShardID) error {
	w := s.waited
	if w == nil {
		return nil
	}
	for _, shard := range shards {
		if !w.mustAwait(readscope.Rows{Shard: shard, Owner: owner}) &&
			!slices.Contains(w.shards, shard) && !slices.Contains(w.missing, shard) {
			w.missing = append(w.missing, shard)
		}
	}
	if len(w.missing) > 0 || w.blocked {
		return ErrAgain
	}
	return nil
}
