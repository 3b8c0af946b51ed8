package commit

import (
	"reflect"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Savepoint is a state of a transaction to which it can be rolled back.
type Savepoint struct {
	set     writeset.Mark
	undo    int
	answers int
}

// Savepoint returns the transaction's current state, in constant time. Until ReleaseSavepoints,
// the transaction keeps the previous version of each pending write that it replaces.
func (tx *Transaction) Savepoint() *Savepoint {
	tx.savepoints++
	return &Savepoint{tx.set.Mark(), len(tx.undo), len(tx.results.Affected)}
}

// ReleaseSavepoints records that n savepoints will not be used again.
func (tx *Transaction) ReleaseSavepoints(n int) {
	if tx.savepoints -= n; tx.savepoints == 0 {
		tx.set.ForgetMarks()
		tx.undo = nil
	}
}

// SavedSize returns the rows and bytes that the transaction retains for rollbacks to savepoints.
func (tx *Transaction) SavedSize() Size {
	rows, bytes := tx.set.Saved()
	return Size{rows + len(tx.undo), bytes}
}

// RollbackTo discards the writes and results of the statements since sp. They must have been added
// without saving their rows for a retry. sp stays valid, and later savepoints become invalid.
func (tx *Transaction) RollbackTo(sp *Savepoint) {
	tx.Undo(sp)
	tx.results.Affected = tx.results.Affected[:sp.answers]
}

// Undo discards the writes since sp, for ROLLBACK TO SAVEPOINT. Unlike RollbackTo, it keeps
// the saved results of those statements, because a retry of the transaction sends them again.
func (tx *Transaction) Undo(sp *Savepoint) {
	tx.set.RollbackTo(sp.set)
	for _, undo := range slices.Backward(tx.undo[sp.undo:]) {
		undo()
	}
	tx.undo = slices.Delete(tx.undo, sp.undo, len(tx.undo))
	tx.rows.Store(int64(tx.set.Len() + len(tx.locks)))
	tx.bytes.Store(int64(tx.set.Bytes() + tx.lockBytes))
}

// saveExtraWrite records how to restore an entry of tx.extraWrites that is about to be set to next.
func (tx *Transaction) saveExtraWrite(shard ident.ShardID, k lockKey, next *command.Write) {
	before, had := tx.extraWrites[shard][k]
	if tx.savepoints == 0 || had && reflect.DeepEqual(&before, next) {
		return
	}
	tx.undo = append(tx.undo, func() {
		if had {
			tx.extraWrites[shard][k] = before
		} else if delete(tx.extraWrites[shard], k); len(tx.extraWrites[shard]) == 0 {
			delete(tx.extraWrites, shard)
		}
	})
}
