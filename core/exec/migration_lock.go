package exec

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A statement meets a migration's lock in one of three ways:
//
//  1. Before it is planned, because it names a locked table. Reading one counts too, since a write
//     must not be computed from rows that are half filled.
//  2. After it is planned, because it changes one through a cascade, an undo or a new file.
//  3. After it has failed, because the migration may be the cause: a CALL is refused before any of
//     its steps is planned if its EXECUTE is revoked for a moment.
//
// The attempt then ends, which releases its view, turn and row locks. The wait is outside of it,
// and the next attempt starts from the text. The first two checks use the catalogue that the
// statement is planned with. If that is outdated, the shard refuses the write, and it is planned
// again.

// maxLockWaiters bounds the statements that wait for a migration on one node. Each user gets a fair
// share, and further ones fail at once. The memory budget already counts their large requests.
const maxLockWaiters = 2048

func isExemptFromLocks(id session.Identity, req *dispatch.Request, st *dialect.Statement) bool {
	isDirect := req.Depth <= 0 && st.Kind != dialect.Call
	switch id.Role {
	case ident.RoleDBA:
		return isDirect && id.As == "" && st.As == "" || isMigration(id, req)
	case ident.RoleSystem:
		return isDirect && req.Depth != importmark.Owner
	}
	return false
}

// isMigration reports whether kalam migrate has sent a request.
func isMigration(id session.Identity, req *dispatch.Request) bool {
	return id.Role == ident.RoleDBA && strings.HasPrefix(req.RequestID, migrationlock.RequestPrefix)
}

func writesRows(k dialect.Kind) bool {
	switch k {
	case dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete, dialect.UndoChanges:
		return true
	}
	return false
}

// checkUnlocked refuses a write or a step of a writing procedure if it names a locked table, or if
// its planned writes, which may be nil, change one.
func (r *run) checkUnlocked(tables *catalog.Snapshot, writes *writeset.Set) error {
	locks, sent, isWrite := tables.MigrationLocks(), r, writesRows(r.st.Kind)
	if c := r.stepOf; c != nil {
		sent, isWrite = c.caller, c.procedure.Writes
	}
	if len(locks) == 0 || !isWrite || isExemptFromLocks(sent.id, sent.req, sent.st) {
		return nil
	}
	if writes == nil {
		return sent.blockOn(locks.OnAny(plan.Summarize(r.st.Text).Uses(), r.req.Namespace))
	}
	for w := range writes.All() {
		lock := locks.On(w.Table.Namespace, string(w.Table.Name))
		if lock == nil && len(r.files) > 0 {
			lock = locks.On(w.Table.Namespace, string(ddl.FilesTable))
		}
		if lock != nil {
			return sent.blockOn(lock)
		}
	}
	return nil
}

// blockOn records the lock that the statement must wait for, and returns its error, or nil for nil.
func (r *run) blockOn(lock *migrationlock.Lock) error {
	if r.blockingLock = lock; lock == nil {
		return nil
	}
	return lock.Err()
}

// checkTransactionUnlocked refuses a BEGIN if a migration's lock would block a later statement of
// the request. BEGIN can wait and be retried, whereas that statement would end the transaction.
func (r *run) checkTransactionUnlocked() error {
	tables := r.x.Reader.Catalog.Snapshot()
	if len(tables.MigrationLocks()) == 0 {
		return nil
	}
	rest := r.rest()
	for i := 0; i < len(rest) && rest[i].Kind != dialect.Commit; i++ {
		if st := &rest[i]; writesRows(st.Kind) || st.Kind == dialect.Call {
			if lock := r.lockOn(tables, st, false); lock != nil {
				return r.blockOn(lock)
			}
		}
	}
	return nil
}

// lockOn returns a migration's lock on a table that a statement or its procedure names, or nil.
// With orDefinitions, it also considers the tables that policies read, and the lock on a namespace
// whose procedure, view or missing table the statement uses.
func (r *run) lockOn(tables *catalog.Snapshot, st *dialect.Statement, orDefinitions bool,
) *migrationlock.Lock {
	locks := tables.MigrationLocks()
	if len(locks) == 0 || isExemptFromLocks(r.id, r.req, st) {
		return nil
	}
	switch n := st.Node.(type) {
	case *ast.Call:
		return r.lockOnCall(tables, cmp.Or(n.Namespace, r.req.Namespace), n.Name, orDefinitions)
	case *webhook.Call:
		return r.lockOnCall(tables, n.Namespace, n.Name, orDefinitions)
	}
	return lockOnText(tables, st.Text, r.req.Namespace, orDefinitions)
}

func (r *run) lockOnCall(
	tables *catalog.Snapshot, ns ident.NamespaceID, name string, orDefinitions bool,
) *migrationlock.Lock {
	if lock := tables.MigrationLocks().Of(ns); lock != nil && orDefinitions {
		return lock
	}
	v := r.x.Env.DB.View()
	defer v.Release()
	p, err := r.x.procedures.Get(v, procedure.Key(ns, name))
	if err != nil || !p.Writes { // a read-only procedure needs no lock; the CALL reports err
		return nil
	}
	for i := range p.Steps {
		if lock := lockOnText(tables, p.Steps[i].SQL, ns, orDefinitions); lock != nil {
			return lock
		}
	}
	return nil
}

func lockOnText(
	tables *catalog.Snapshot, text string, current ident.NamespaceID, orDefinitions bool,
) *migrationlock.Lock {
	locks, uses := tables.MigrationLocks(), plan.Summarize(text).Uses()
	lock := locks.OnAny(uses, current)
	if lock != nil || !orDefinitions {
		return lock
	}
	for _, used := range uses.Tables {
		ns, name := used.In(current)
		t, err := tables.Table(ns, name)
		if err != nil {
			lock = cmp.Or(lock, locks.Of(ns))
			continue
		}
		for _, p := range t.Policies() {
			lock = cmp.Or(lock, locks.OnAny(plan.Summarize("SELECT "+p.Expr).Uses(), ns))
		}
	}
	return lock
}

// lockCausing returns the migration's lock that may have caused an attempt's error, or nil. If it
// returns one, the attempt has changed nothing.
func (r *run) lockCausing(err error) *migrationlock.Lock {
	if fault.Is(err, fault.TransactionConflict) {
		return r.blockingLock
	}
	// Queries wait only if failing would end a transaction or a flow's run, or if a view is invalid,
	// as it is between the rename of a column and the view's replacement.
	queryWaits := r.st.Kind == dialect.Select &&
		(r.session.Tx != nil || r.req.Depth > 0 || mayBeInvalidView(err))
	if !writesRows(r.st.Kind) && r.st.Kind != dialect.Call && !queryWaits ||
		replica.IsElsewhere(err) || !changedNothing(err) || r.owners.jobTable != nil {
		return nil
	}
	// Reload the catalogue: it may lack the lock of a migration that has changed the procedure.
	if r.st.Kind == dialect.Call && !r.x.Reader.Alone() && r.x.Reader.Follow() != nil {
		return nil
	}
	orDefinitions := !fault.Is(err, fault.Raised)
	lock := r.lockOn(r.x.Reader.Catalog.Snapshot(), r.st, orDefinitions)
	// The migration may have released its lock just now, so also check the attempt's catalogue.
	if lock == nil && r.plannedOn != nil {
		lock = r.lockOn(r.plannedOn, r.st, orDefinitions)
	}
	return lock
}

// mayBeInvalidView reports whether err may come from a view that no longer fits its tables. A user
// gets TABLE_NOT_FOUND for a view whose table is missing.
func mayBeInvalidView(err error) bool {
	return fault.Is(err, fault.TableNotFound) ||
		err != nil && fault.From(err).MySQL() == fault.MySQLInvalidView
}

// waitForMigration rolls back an attempt that a lock has blocked, and waits for the lock until a
// deadline. It returns nil if the statement must run again. inTransaction is set if a transaction
// was open before the attempt; the client then always gets an error.
func (r *run) waitForMigration(
	ctx context.Context, lock *migrationlock.Lock, until time.Time, inTransaction bool,
) error {
	refusal := lock.Err()
	r.finishClaims(refusal)
	r.memory.Set(0)
	if inTransaction {
		refusal.Message = "the transaction was rolled back: " + refusal.Message
	}
	// MySQL, atomic and dry-run clients send no ROLLBACK, so leave no failed transaction behind.
	if r.req.Hosted != nil || r.req.Atomic || r.req.DryRun {
		r.session.End(nil)
	} else {
		r.session.End(refusal)
	}
	if !inTransaction && r.mayWriteBoundRow() {
		return refusal
	}
	// Wait even if the transaction is lost, or its client would use up its retries in milliseconds.
	ended, err := r.x.awaitLock(ctx, r.id, lock, until)
	if err != nil || ended && !inTransaction {
		return err
	}
	return refusal
}

// mayWriteBoundRow reports whether a statement comes from a WebSocket and names only streams.
// Clients send such writes by themselves, and retry them. Waiting would hold up the connection's
// pings and subscriptions, so that the client would take it for dead.
func (r *run) mayWriteBoundRow() bool {
	if r.req.Session == nil || r.req.MySQL != nil || !writesRows(r.st.Kind) {
		return false
	}
	tables, uses := r.x.Reader.Catalog.Snapshot(), plan.Summarize(r.st.Text).Uses()
	for _, used := range uses.Tables {
		if t, err := tables.Table(used.In(r.req.Namespace)); err != nil || t.Kind != ddl.StreamTable {
			return false
		}
	}
	return len(uses.Tables) > 0
}

// lockDeadline returns when a wait that starts now must end. It leaves time for the statement.
func lockDeadline(ctx context.Context) time.Time {
	wait := migrationlock.Wait()
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	return time.Now().Add(wait)
}

// awaitLock waits until a migration's lock is released or covers other tables, and
// reports whether that happened before the deadline.
func (x *Executor) awaitLock(
	ctx context.Context, id session.Identity, met *migrationlock.Lock, until time.Time,
) (bool, error) {
	slot, ok := x.lockWaiters.TryAcquire(fair.Claim{User: id.Caller, Role: id.Role})
	if !ok {
		return false, nil
	}
	defer slot.Release()
	fair.Pause(ctx)
	fair.Unshare(ctx)
	if err := x.Reader.CatchUpTo(ctx, 0); err != nil {
		return false, err
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	for {
		tables := x.Reader.Catalog.Snapshot()
		locks := tables.MigrationLocks()
		switch i := slices.IndexFunc(locks, met.SameTables); {
		case i < 0:
			return true, nil
		case locks[i].LeftBehind(x.Now()):
			return false, nil
		}
		select {
		case <-tables.MigrationLocksChanged():
		case <-timer.C:
			return false, nil
		case <-ctx.Done():
			return false, fault.From(ctx.Err())
		}
	}
}

// AwaitFilesUnlocked waits while a migration blocks a caller's writes to the files of a namespace,
// as a statement would. It is for core/files, which checks rights before it writes.
func (x *Executor) AwaitFilesUnlocked(
	ctx context.Context, id session.Identity, ns ident.NamespaceID,
) error {
	for until := lockDeadline(ctx); ; {
		lock := x.Reader.Catalog.Snapshot().MigrationLocks().On(ns, string(ddl.FilesTable))
		if lock == nil || isExemptFromLocks(id, new(dispatch.Request), new(dialect.Statement)) {
			return nil
		}
		if ended, err := x.awaitLock(ctx, id, lock, until); !ended {
			return cmp.Or(err, error(lock.Err()))
		}
	}
}
