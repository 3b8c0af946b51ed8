// Package sessionwire defines the messages between a client's session and the nodes that run its
// statements, or host its transaction and locks. It has only types.
package sessionwire

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Options specify how a host runs one statement of a MySQL session.
type Options struct {
	// Lead is a shard that the host's node must lead, or 0 for none.
	Lead ident.ShardID `json:"lead,omitempty"`
	// Transaction makes the statement part of a transaction, which it begins if none is open.
	Transaction bool `json:"transaction,omitempty"`
	// Renewable lets that transaction start over without an error if it times out before it has
	// written or locked anything.
	Renewable bool `json:"renewable,omitempty"`
	// Snapshot makes a query read the transaction's snapshot, which the first such query takes.
	// Other statements read the newest state.
	Snapshot bool `json:"snapshot,omitempty"`
	// ReadCommitted is set below REPEATABLE READ, where InnoDB locks no gaps.
	ReadCommitted bool `json:"read_committed,omitempty"`
	// TableLock, if not 0, is the mode in which the statement locks all tables that it uses: until
	// UnlockTables if KeepTableLock is set, and otherwise until the transaction ends.
	TableLock     locktable.Mode `json:"table_lock,omitempty"`
	KeepTableLock bool           `json:"keep_table_lock,omitempty"`
	UnlockTables  bool           `json:"unlock_tables,omitempty"`
	// Temporary lets the statement use the host's temporary tables.
	Temporary bool `json:"temporary,omitempty"`
	// LockWait bounds each wait for a row or a table.
	LockWait time.Duration `json:"lock_wait,omitempty"`
}

// TableName is the name of a temporary table, in lower case.
type TableName struct {
	Namespace ident.NamespaceID `json:"namespace"`
	Name      ident.TableName   `json:"name"`
}

// State describes a host after a request.
type State struct {
	InTransaction bool `json:"in_transaction,omitempty"`
	// HoldsLocks is set if it has named locks, or locks of LOCK TABLES.
	HoldsLocks bool `json:"holds_locks,omitempty"`
	// Temporary lists its temporary tables, and is nil if it has none.
	Temporary *[]TableName `json:"temporary,omitempty"`

	// Lost is set by the sender if the host is gone or did not respond completely.
	Lost bool `json:"-"`
	// NotRun is set along with Lost if the request certainly had no effect.
	NotRun bool `json:"-"`
}

// Progress is a request that runs in parts on several nodes. The node that runs a part updates it.
type Progress struct {
	// The part has the statements from index Next, up to End or, for 0, to the request's end.
	Next int `json:"next,omitempty"`
	End  int `json:"end,omitempty"`
	// Elsewhere, if not nil, is the place where the statement at Next has to run.
	Elsewhere *replica.Elsewhere `json:"elsewhere,omitempty"`

	// These are the session's state before that statement. Namespace is unused if Next is 0.
	Namespace ident.NamespaceID `json:"namespace,omitempty"`
	InsertID  int64             `json:"insert_id,omitempty"`
	Staleness time.Duration     `json:"staleness,omitempty"`
	// Updated is set by the node that ran the part. A node of release 0.3 returns no Progress.
	Updated bool `json:"updated,omitempty"`
}

// IsPart reports whether the request must not run as a whole. p may be nil.
func (p *Progress) IsPart() bool { return p != nil && (p.Next > 0 || p.End > 0) }

// IsWithin reports whether the part is valid for a request of n statements.
func (p *Progress) IsWithin(n int) bool {
	return p.Next >= 0 && p.Next < max(n, 1) && (p.End == 0 || p.End > p.Next && p.End <= n)
}
