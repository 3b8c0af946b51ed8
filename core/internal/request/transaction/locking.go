package transaction

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/temporary"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// This file has the host's side of a MySQL session: its transaction and its locks.

// sessionLocks is the state of a session that hosts a MySQL session.
type sessionLocks struct {
	holder *locktable.Holder
	named  map[locktable.Key]int // how often each named lock was acquired
	// namedBytes is the part of State.Retained that pays for named.
	namedBytes int64
	// renewTransaction is set after a renewable transaction timed out, until it begins again.
	renewTransaction bool
	expired          *expiredSnapshot // of that transaction
	lastUsed         time.Time        // when the last statement ended
	// temporary is nil until a statement may use temporary tables. The account that has logged in
	// pays for them, whomever it acts for.
	temporary *temporary.Tables
}

// lockingTransaction is the part of a transaction that exists only in MySQL mode.
type lockingTransaction struct {
	holder    *locktable.Holder
	snapshot  *reading.Frozen   // nil until a query needs it
	catalog   *catalog.Snapshot // from before the snapshot
	renewable bool
	expired   *expiredSnapshot // nil unless it was renewed

	claims     []*rangeClaim
	claimBytes int64
}

func (tx *lockingTransaction) end(m *Manager) {
	m.ranges.dropClaims(tx.claims)
	if tx.snapshot != nil {
		tx.snapshot.Release()
	}
	tx.holder.EndTransaction()
}

// isRenewable reports whether the transaction may start over at its timeout; see renewal.go.
func (tx *Transaction) isRenewable() bool {
	if tx.locking == nil || !tx.locking.renewable {
		return false
	}
	locks, _ := tx.locking.holder.Counts()
	return locks == 0 && tx.Size().Rows == 0 && len(tx.savepoints) == 0
}

// Hosted is a statement of a MySQL session, on the node that has its transaction and locks.
type Hosted struct {
	ID           session.Identity
	Statement    *dialect.Statement
	Options      *sessionwire.Options
	ConnectionID uint32
	Memory       *memory.Account // of the statement
}

// RunHosted calls attempt to run a statement of a MySQL session, and again after each wait for a
// lock.
func (s *State) RunHosted(ctx context.Context, h Hosted, attempt func(*Locks) error) error {
	if s.locks == nil {
		s.locks = &sessionLocks{holder: s.Manager.locks.NewHolder(h.ConnectionID)}
	}
	if m := s.Manager; h.Options.Temporary && s.locks.temporary == nil {
		s.locks.temporary = m.temporary.Open(m.Memory, memory.PayerOf(h.ID.Caller, h.ID.Role, ""))
	}
	holder := s.locks.holder
	if h.Options.UnlockTables {
		holder.Release(func(key locktable.Key) bool { return key.Kind == locktable.WholeTable })
	}
	if h.Options.Transaction && s.Tx == nil {
		tx := s.Begin(h.ID, s.Manager.presentState())
		tx.locking = &lockingTransaction{holder: holder, renewable: h.Options.Renewable}
		tx.locking.expired = s.locks.expired
		s.locks.renewTransaction, s.locks.expired = false, nil
	}
	if s.Tx == nil {
		defer holder.EndTransaction()
	} else {
		s.notePause()
	}
	err := s.runWithLocks(ctx, h, attempt)
	s.locks.lastUsed = time.Now()
	if fault.Is(err, fault.TransactionConflict) { // which MySQL clients take for a rollback
		s.End(nil)
	}
	return err
}

func (s *State) runWithLocks(ctx context.Context, h Hosted, attempt func(*Locks) error) error {
	for outdated := 0; ; {
		if s.locks.holder.Revoked() && h.Statement.Kind != dialect.Rollback {
			return errLockRevoked
		}
		l := &Locks{hosted: h, state: s, holder: s.locks.holder, traits: h.Statement.MySQL,
			releases: s.Manager.locks.Releases(), autocommit: s.Tx == nil, outdated: outdated}
		if err := l.prepareTransaction(ctx); err != nil {
			return err
		}
		err := attempt(l)
		if outdated = l.outdated; !l.planAgain {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if l.blocked != nil {
			fair.Pause(ctx)
			if err := l.holder.Wait(ctx, *l.blocked, h.Options.LockWait); err != nil {
				return lockError(err)
			}
		}
	}
}

// BeforeResult releases the locks of a statement outside a transaction, so that others don't wait
// for a slow client.
func (l *Locks) BeforeResult() {
	if l.autocommit {
		l.holder.EndTransaction()
	}
}

func lockError(err error) error {
	switch {
	case errors.Is(err, locktable.ErrDeadlock):
		return fault.New(fault.TransactionConflict, "a deadlock was found while waiting for a lock, "+
			"and the transaction was rolled back; run it again").
			WithMySQLMessage("Deadlock found when trying to get lock; try restarting transaction")
	case errors.Is(err, locktable.ErrRevoked):
		return errLockRevoked
	case errors.Is(err, locktable.ErrTimeout):
		return fault.New(fault.StatementTimeout, "the lock wait timeout was exceeded "+
			"(innodb_lock_wait_timeout, or lock_wait_timeout for LOCK TABLES); run the statement again").
			WithMySQL(fault.MySQLLockWaitTimeout)
	}
	return err
}

// presentState returns this node's newest state, without waiting for other nodes.
func (m *Manager) presentState() *reading.Frozen {
	return &reading.Frozen{At: m.Reader.Clock.Time(), View: m.Reader.DB.View()}
}

// prepareTransaction gives the transaction the state that the statement needs. Queries and writes
// take the newest state by themselves, and other statements use Transaction.Reads.
func (l *Locks) prepareTransaction(ctx context.Context) (err error) {
	m, tx, h := l.state.Manager, l.state.Tx, &l.hosted
	switch kind := h.Statement.Kind; {
	case tx == nil:
	case kind != dialect.Rollback && m.hasLostShard(tx):
		return ErrMovedAndRolledBack
	// A read-only caller takes no locks, so it gets a snapshot instead of those of SERIALIZABLE.
	case h.Options.Snapshot, h.ID.ReadOnly && h.Options.TableLock != 0 && kind == dialect.Select:
		if tx.locking.snapshot == nil {
			tx.locking.catalog = m.Reader.Catalog.Snapshot()
			tx.locking.snapshot, err = m.Reader.FreezeFor(ctx, h.ID, "")
		}
		l.snapshot = tx.locking.snapshot
	case kind == dialect.Commit:
		if err = m.rebase(ctx, tx); err != nil {
			l.state.End(nil)
		}
	case h.Statement.Node != nil && kind.Info().Class != dialect.Transaction:
		var newest *reading.Frozen
		if newest, err = m.Reader.FreezeFor(ctx, h.ID, ""); err == nil {
			tx.replaceReads(newest)
		}
	}
	return err
}

// rebase prepares a transaction to be committed on the newest state of its shards.
func (m *Manager) rebase(ctx context.Context, tx *Transaction) (err error) {
	present := m.presentState()
	if remote := m.Reader.Remote; remote.Enabled() {
		present.Release()
		if present.View, err = remote.View(ctx, m.Commits.Shards(tx.Transaction)...); err != nil {
			return err
		}
	}
	tx.replaceReads(present)
	return m.Commits.Rebase(ctx, tx.Reads.View, tx.Transaction)
}

func (tx *Transaction) replaceReads(next *reading.Frozen) {
	tx.Reads.Release()
	tx.Reads = next
}
