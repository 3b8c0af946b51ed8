package exec

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// dispatchHosted runs a statement of a MySQL session on the node that hosts the session's
// transaction and locks. The statement starts again after each wait for a lock.
func (r *run) dispatchHosted(ctx context.Context, emit Sink) error {
	defer func() { r.locks = nil }()
	hosted := transaction.Hosted{ID: r.id, Statement: r.st, Options: r.req.Hosted,
		ConnectionID: r.req.MySQL.ConnectionID, Memory: &r.memory}
	return r.session.RunHosted(ctx, hosted, func(locks *transaction.Locks) error {
		r.locks = locks
		return r.dispatch(ctx, func(res *Result) error {
			locks.BeforeResult()
			return emit(res)
		})
	})
}

// lockQuery takes the locks of a planned query, and returns its rows. It reads those of a locking
// query in advance, since the query may have to start over. After an error, rows is closed.
func (r *run) lockQuery(ctx context.Context, s *reading.State, rows result.Rows) (
	result.Rows, error,
) {
	warning, err := r.locks.CheckSnapshot(s)
	if warning != "" {
		warnings := []string{warning}
		if r.warnings != nil {
			warnings = append(warnings, *r.warnings...)
		}
		r.warnings = &warnings
	}
	traits := r.locks.Traits()
	if err == nil && traits.UsesNamedLocks {
		err = r.authorizeNamedLocks()
	}
	if err == nil && traits.LocksRows {
		all, err := r.readRows(ctx, rows, true, &r.memory)
		if err != nil {
			return nil, err
		}
		rows = result.Given(all)
	}
	if err == nil {
		err = r.locks.Acquire(s, nil)
	}
	if err == nil {
		err = r.locks.KeepRanges(ctx, s)
	}
	if err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return rows, nil
}

// authorizeNamedLocks checks that the caller may use the locks of the statement's group.
func (r *run) authorizeNamedLocks() error {
	v := r.x.Env.DB.View()
	defer v.Release()
	member, err := r.callerInGroup(v)
	if err == nil && r.id.Group != "" {
		err = member.CheckWrite(r.id.Group)
	}
	return err
}

// countLikeMySQL gives the result of a MySQL client's write the counts that MySQL would report.
// The steps of a procedure count the same over every protocol.
func (r *run) countLikeMySQL(res *Result) {
	if r.req.MySQL == nil || r.stepOf != nil {
		return
	}
	counts, foundRows := result.WriteCounts{}, r.req.MySQL.FoundRows
	if r.counts != nil {
		counts = *r.counts
	}
	res.InsertID, res.Generated = counts.InsertID, counts.Generated
	res.Affected += counts.Replaced
	switch {
	case r.st.Kind == dialect.Update:
		if res.Unchanged = counts.Unchanged; !foundRows {
			res.Affected -= counts.Unchanged
		}
	case foundRows:
		res.Affected += counts.Unchanged
	}
}

// AuthorizeKill reports whether a caller may end a connection of owner, or its running statement.
// The rules and the entry in the audit log are those of KILL QUERY.
func (x *Executor) AuthorizeKill(
	ctx context.Context, id session.Identity, owner ident.UserID, remote string,
) (bool, error) {
	if err := id.CheckWrite("KILL"); err != nil {
		return false, err
	}
	if err := x.Deny.Check(id.Role, dialect.KillQuery, &ast.KillQuery{}); err != nil {
		return false, err
	}
	if owner == id.Caller || !access.Manages(id.Role) {
		return owner == id.Caller, nil
	}
	x.Audit.Act(ctx, audit.Entry{
		Actor: id.Caller, ActingFor: owner, Kind: dialect.KillQuery.String(), Outcome: audit.Success,
		Remote: remote,
	})
	return true, nil
}
