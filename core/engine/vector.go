package engine

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// appliedSeq returns the seq up to which a view has the changes of a shard.
func (e *Engine) appliedSeq(v *store.View, shard ident.ShardID) (clock.Seq, error) {
	part, err := e.machine.Partition(shard)
	if err != nil {
		return 0, err
	}
	return apply.AppliedSeq(v, part)
}
