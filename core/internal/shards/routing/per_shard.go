package routing

import (
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// PerShard has a T for each shard, which is created at its first use. It is safe for concurrent
// use.
type PerShard[T any] struct {
	// New returns a shard's value, which may be discarded. If it is nil, values start as zero.
	New    func(ident.ShardID) *T
	values sync.Map
}

// Of returns the value of a shard.
func (v *PerShard[T]) Of(s ident.ShardID) *T {
	found, ok := v.values.Load(s)
	if !ok {
		value := new(T)
		if v.New != nil {
			value = v.New(s)
		}
		found, _ = v.values.LoadOrStore(s, value)
	}
	return found.(*T)
}
