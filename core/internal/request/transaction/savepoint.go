package transaction

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// maxSavepoints bounds the savepoints that a transaction has at one time.
const maxSavepoints = 10_000

// savepoint is a named state of a transaction.
type savepoint struct {
	name        string
	state       *commit.Savepoint
	claims      constraints.Savepoint
	afterCommit int   // the length of Transaction.AfterCommit
	temporary   int   // from temporary.Tables.Savepoint
	bytes       int64 // of the savepoint itself
}

// UnknownSavepoint returns the error for the name of a savepoint that does not exist.
func UnknownSavepoint(name string) error {
	return fault.New(fault.NotFound, "savepoint %s does not exist", name).
		WithMySQL(fault.MySQLUnknownSavepoint)
}

// RunSavepoint runs SAVEPOINT, ROLLBACK TO SAVEPOINT or RELEASE SAVEPOINT, and returns its message.
func (s *State) RunSavepoint(statement dialect.Node) (string, error) {
	tx := s.Tx
	if tx == nil {
		return "", ErrNotOpen
	}
	defer tx.SettleMemory()
	switch n := statement.(type) {
	case *ast.Savepoint:
		return "savepoint " + n.Name + " set", tx.addSavepoint(n.Name, s.Temporary().Savepoint())
	case *ast.RollbackToSavepoint:
		i := tx.savepointIndex(n.Name)
		if i < 0 {
			return "", UnknownSavepoint(n.Name)
		}
		tx.dropSavepoints(i+1, len(tx.savepoints))
		tx.Undo(tx.savepoints[i].state)
		tx.Claims.Undo(tx.savepoints[i].claims)
		s.Temporary().RollbackTo(tx.savepoints[i].temporary)
		tx.AfterCommit = tx.AfterCommit[:tx.savepoints[i].afterCommit]
		return "rolled back to savepoint " + n.Name, nil
	case *ast.ReleaseSavepoint:
		i := tx.savepointIndex(n.Name)
		if i < 0 {
			return "", UnknownSavepoint(n.Name)
		}
		tx.dropSavepoints(i, len(tx.savepoints))
		return "savepoint " + n.Name + " released", nil
	}
	return "", fault.New(fault.Internal, "%T is not a statement about a savepoint", statement)
}

func (tx *Transaction) savepointIndex(name string) int {
	return slices.IndexFunc(tx.savepoints, func(sp savepoint) bool { return sp.name == name })
}

func (tx *Transaction) addSavepoint(name string, temporary int) error {
	replaced := tx.savepointIndex(name)
	if replaced < 0 && len(tx.savepoints) >= maxSavepoints {
		return fault.New(fault.PayloadTooLarge, "a transaction can have at most %d savepoints; "+
			"release those that you no longer need", maxSavepoints)
	}
	bytes := int64(tx.Claims.Len()+1)*PendingRowBytes + int64(len(name))
	if err := tx.Memory.Resize(tx.MemorySize() + bytes); err != nil {
		return err
	}
	if replaced >= 0 {
		tx.dropSavepoints(replaced, replaced+1)
	}
	name = strings.Clone(name) // which is part of the request's text
	tx.savepoints = append(tx.savepoints,
		savepoint{name, tx.Savepoint(), tx.Claims.Savepoint(), len(tx.AfterCommit), temporary, bytes})
	tx.savepointBytes += bytes
	return nil
}

func (tx *Transaction) dropSavepoints(from, to int) {
	for _, sp := range tx.savepoints[from:to] {
		tx.savepointBytes -= sp.bytes
	}
	tx.savepoints = slices.Delete(tx.savepoints, from, to)
	tx.ReleaseSavepoints(to - from)
}
