package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/constraints"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// statementCounters implements result.Counters: it allocates a statement's AUTO_INCREMENT values. A
// procedure's statements use the CALL's. Other nested statements never write such a column.
type statementCounters run

func (r *statementCounters) Reserve(ctx context.Context, t *ddl.Table, owner ident.UserID, n uint64,
) (uint64, error) {
	if t.Kind == ddl.TemporaryTable {
		return r.session.Temporary().Reserve(t, n)
	}
	return r.claims.Reserve(ctx, r.x.counters, r.transactionClaims(), t, owner, n)
}

func (r *statementCounters) Observe(t *ddl.Table, owner ident.UserID, value uint64) {
	if t.Kind == ddl.TemporaryTable {
		r.session.Temporary().Observe(t, value)
		return
	}
	r.claims.Observe(r.x.counters, r.transactionClaims(), t, owner, value)
}

func (r *statementCounters) transactionClaims() *constraints.Claims {
	if tx := r.session.Tx; tx != nil {
		return &tx.Claims
	}
	return nil
}

func (r *run) counters() *statementCounters {
	if r.stepOf != nil {
		return (*statementCounters)(r.stepOf.caller)
	}
	return (*statementCounters)(r)
}

// finishClaims passes the AUTO_INCREMENT values that the statement has reserved to its open
// transaction, or ends their reservation. err is nil if the statement has emitted a result.
func (r *run) finishClaims(err error) {
	if r.req.DryRun {
		r.claims.LeaveNoGap()
	}
	if tx := r.session.Tx; tx != nil && err == nil {
		r.claims.MoveTo(&tx.Claims)
	} else {
		r.claims.End(tx == nil && mayBeCommitted(err))
	}
}

// mayBeCommitted reports whether a write that ended with err was applied, or may yet be, as after a
// timeout.
func mayBeCommitted(err error) bool {
	switch fault.CodeOf(err) {
	case fault.PermissionDenied, fault.QuotaExceeded, fault.PayloadTooLarge, fault.Raised,
		fault.TransactionConflict, fault.DuplicateKey, fault.ForeignKeyViolation,
		fault.CheckViolation, fault.NotNullViolation, fault.TypeMismatch, fault.ValueOutOfRange,
		fault.InvalidSQL, fault.InvalidParameter, fault.GroupNotFound:
		return false
	}
	return true
}
