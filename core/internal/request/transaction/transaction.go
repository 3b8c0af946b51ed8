package transaction

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

// ErrNotOpen is the error of a statement that needs a transaction.
var ErrNotOpen = fault.New(fault.InvalidSQL, "no transaction is open; send BEGIN first")

// Transaction reads one state, with its own writes over it.
type Transaction struct {
	*commit.Transaction
	Reads  *reading.Frozen
	Memory memory.Account
	Claims constraints.Claims // on AUTO_INCREMENT values

	AfterCommit []func() error    // called once the writes are applied
	Calls       map[Call]struct{} // that COMMIT must authorize again

	id      string
	caller  ident.UserID
	started time.Time
	expiry  *time.Timer

	heldShards []ident.ShardID // on this node when it began; see State.ExplainMove

	savepoints     []savepoint
	savepointBytes int64

	locking *lockingTransaction // nil outside MySQL mode
}

// Call is a CALL whose writes a transaction holds.
type Call struct {
	Key    string // of the procedure
	Caller session.Identity
	Member ident.MemberRole
	Role   ident.Role // that the steps had
}

// IsLocking reports whether the transaction belongs to a MySQL session. Its statements read the
// newest state instead of Reads.
func (tx *Transaction) IsLocking() bool { return tx.locking != nil }

// A commit copies each write into the command, the store's batch and the changes for live
// queries. That can't be refused halfway, so it is charged before the commit starts.
const (
	commitCopies   = 3
	commitRowBytes = 600
)

// PendingRowBytes is the memory of a write set for each row, apart from keys and values.
const PendingRowBytes = 300

// CommitSize returns the memory that is needed to commit rows.
func CommitSize(rows, bytes int) int64 {
	return int64(rows)*commitRowBytes + int64(bytes)*commitCopies
}

// PendingSize returns the memory that a transaction holds for rows, and needs to commit them.
func PendingSize(rows, bytes int) int64 {
	return int64(rows)*PendingRowBytes + int64(bytes) + CommitSize(rows, bytes)
}

// MemorySize returns the memory that the transaction should be charged.
func (tx *Transaction) MemorySize() int64 {
	size, saved := tx.Size(), tx.SavedSize()
	n := PendingSize(size.Rows, size.Bytes+tx.ReadBytes()) + tx.savepointBytes +
		int64(saved.Rows)*PendingRowBytes + int64(saved.Bytes)
	if tx.locking != nil {
		locks, _ := tx.locking.holder.Counts()
		n += int64(locks)*lockBytes + tx.locking.holder.KeyBytes() + tx.locking.claimBytes
	}
	return n
}

// SettleMemory corrects the charge after a statement, which may have reserved more.
func (tx *Transaction) SettleMemory() { tx.Memory.Set(tx.MemorySize()) }

// ChargeLocks charges the open transaction for the rows that a SELECT ... FOR UPDATE has locked.
// Locks can't be taken back, so a refusal rolls the transaction back.
func (s *State) ChargeLocks() error {
	tx := s.Tx
	if tx == nil {
		return nil
	}
	err := tx.Memory.Resize(tx.MemorySize())
	if err == nil {
		return nil
	}
	refusal := fault.Wrap(fault.Internal, err, "the transaction was rolled back")
	s.End(refusal)
	return refusal
}
