package transaction

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// A transaction stays on the node where it began, but a shard may leave that node. The client then
// gets TRANSACTION_CONFLICT, which it retries, and can always end the transaction.

// heldShards returns the shards of a cluster that this node has.
func (m *Manager) heldShards() (held []ident.ShardID) {
	if m.Reader.Alone() {
		return nil
	}
	for s := ident.SystemShard; s <= m.Reader.DB.Layout().Last(); s++ {
		if m.Reader.Log.Holds(s) {
			held = append(held, s)
		}
	}
	return held
}

// ErrMovedAndRolledBack is the error of a transaction that ended because a shard left its node.
var ErrMovedAndRolledBack = fault.New(fault.TransactionConflict, "a shard moved to another node "+
	"during the transaction, which was rolled back; run it again")

// hasLostShard reports whether a shard has left this node since a transaction began. It must not
// follow that shard, because its locks have stayed behind.
func (m *Manager) hasLostShard(tx *Transaction) bool {
	return slices.ContainsFunc(tx.heldShards, func(shard ident.ShardID) bool {
		return !m.Reader.Log.Holds(shard)
	})
}

// BeganWith reports whether this node had a shard when the transaction began.
func (tx *Transaction) BeganWith(s ident.ShardID) bool { return slices.Contains(tx.heldShards, s) }

// ExplainMove replaces the error of a statement if its cause is that a shard has moved. tx is the
// transaction that was open before the statement, or nil. endsWithRequest is set if the client has
// no session in which it could send ROLLBACK.
//
// A statement that has ended tx never returns a replica.Elsewhere, since no other node has tx.
func (s *State) ExplainMove(tx *Transaction, err error, endsWithRequest bool) error {
	elsewhere := replica.IsElsewhere(err)
	if tx == nil || !elsewhere && !fault.Is(err, fault.CrossShardTransaction) {
		return err
	}
	moved := s.Manager.hasLostShard(tx)
	if moved && (endsWithRequest || tx.locking != nil) { // MySQL clients take the error for a rollback
		s.End(nil)
	}
	switch {
	case s.Tx != tx && (moved || elsewhere):
		return ErrMovedAndRolledBack
	case moved:
		return fault.New(fault.TransactionConflict, "a shard moved to another node during the "+
			"transaction; send ROLLBACK and run it again")
	}
	return err
}
