package group

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// ExistsSince reports whether a group exists, and was created before a seq of its shard. If it was
// not, a change with that seq belongs to a dropped group with the same id.
func (r Reader) ExistsSince(v *store.View, g ident.GroupID, seq clock.Seq) (bool, error) {
	found, stored, err := r.find(v, g)
	if found == nil {
		return false, err
	}
	// A restored group may come from a server whose clock was ahead.
	return seq >= min(found.Begun, stored), nil
}
