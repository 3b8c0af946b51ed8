package reading

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A plan has to announce each shard that it reads, or it would miss that shard's barrier. If it
// names the owners too, it waits only for their unfinished transactions, and otherwise for all of
// the shard's. See docs/adr/0117-waiting-only-where-needed.md.

// OpenOwner implements result.Replica.
func (s *State) OpenOwner(t *ddl.Table, shard ident.ShardID, owner ident.UserID, write bool) error {
	if s.waited == nil {
		return s.copyInView(t, shard, write)
	}
	return s.open(t, readscope.Rows{Shard: shard, Owner: owner}, write)
}

// IsBlocked reports whether an unfinished transaction keeps the plan from reading an owner's rows.
// If not, they can be read once OpenOwner has succeeded for any owner on their shard.
func (s *State) IsBlocked(shard ident.ShardID, owner ident.UserID) bool {
	return s.waited != nil && s.waited.scope.Blocks(readscope.Rows{Shard: shard, Owner: owner})
}

func (r *Reader) rowsOf(owner ident.UserID) readscope.Rows {
	return readscope.Rows{Shard: r.DB.Layout().Of(owner), Owner: owner}
}

// mustAwait reports whether rows are blocked, and if so has the next view wait for them.
func (w *waited) mustAwait(rows readscope.Rows) bool {
	if !w.scope.Blocks(rows) {
		return false
	}
	w.scope.Add(rows)
	w.blocked = true
	return true
}

var errBlocked = fault.New(fault.TransactionConflict, "an unfinished cross-shard transaction had "+
	"locked rows of this statement when the transaction began; roll back and run it again")
