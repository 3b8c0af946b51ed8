package engine

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/vector"
	"github.com/kalamdb/kalamdb-go/store"
)

// UseVectorIndexes lets the engine keep the arrays of vector indexes in memory, and the bounds of
// deleted rows, and so ties it to one database. Without it, every search reads all rows. applied
// returns the seq up to which a view has the changes of a shard. The database engine calls it
// before the first statement; programs don't need it.
func (e *Engine) UseVectorIndexes(
	budget *memory.Budget, applied func(*store.View, ident.ShardID) (clock.Seq, error),
) {
	e.vectors = vector.NewCache(budget, applied)
	e.deletedRuns = scan.NewDeletedRuns(applied)
}

// ForgetOwners drops what is cached about owners whose rows were erased.
func (e *Engine) ForgetOwners(owners []ident.UserID) {
	if e.vectors != nil {
		e.vectors.Forget(owners)
		e.deletedRuns.Clear()
	}
}
