package commit

import (
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Savepoint is a state of a transaction that it can return to.
type Savepoint struct {
	set     writeset.Mark
	undo    int
	answers int
}

// Savepoint returns the transaction's present state, in constant time. Until it is released, the
// transaction saves what it overwrites.
func (tx *Transaction) Savepoint() *Savepoint {
	tx.savepoints++
	return &Savepoint{tx.set.Mark(), len(tx.undo), len(tx.outcome.Affected)}
}

// ReleaseSavepoints records that n savepoints will not be used again.
func (tx *Transaction) ReleaseSavepoints(n int) {
	if tx.savepoints -= n; tx.savepoints == 0 {
		tx.set.ForgetMarks()
		tx.undo = nil
	}
}

// SavedSize returns how much the transaction holds for a rollback to its savepoints.
func (tx *Transaction) SavedSize() Size {
	rows, bytes := tx.set.Saved()
	return Size{rows + len(tx.undo), bytes}
}

// RollbackTo undoes the statements since a savepoint, which were not added as repeatable. The
// savepoint stays valid, and later ones don't.
func (tx *Transaction) RollbackTo(sp *Savepoint) {
	tx.Undo(sp)
	tx.outcome.Affected = tx.outcome.Affected[:sp.answers]
}

// Undo is RollbackTo for a client's savepoint. It keeps the recorded results of the undone
// statements, because a repeated request runs those statements again.
func (tx *Transaction) Undo(sp *Savepoint) {
	tx.set.RollbackTo(sp.set)
	for _, undo := range slices.Backward(tx.undo[sp.undo:]) {
		undo()
	}
	tx.undo = slices.Delete(tx.undo, sp.undo, len(tx.undo))
	tx.rows.Store(int64(tx.set.Len() + len(tx.locks)))
	tx.bytes.Store(int64(tx.set.Bytes() + tx.lockBytes))
}

// saveCondition lets a rollback restore a condition of a shard, before it is set to next.
func (tx *Transaction) saveCondition(shard ident.ShardID, k lockKey, next *command.Write) {
	before, had := tx.conditions[shard][k]
	if tx.savepoints == 0 || had && reflect.DeepEqual(&before, next) {
		return
	}
	tx.undo = append(tx.undo, func() {
		if had {
			tx.conditions[shard][k] = before
		} else if delete(tx.conditions[shard], k); len(tx.conditions[shard]) == 0 {
			delete(tx.conditions, shard)
		}
	})
}
