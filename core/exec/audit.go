package exec

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// act is the use of a table for another user.
type tableUse struct {
	user  ident.UserID
	table *ddl.Table // nil when the statement used none
}

// seen notes a table that is used for another user: the owner of its rows,
// else the acting user. For the rows of a group that is the acting user, else the group.
func (r *run) noteTableUse(t *ddl.Table, owner ident.UserID) {
	r.noteOwnTable(t, owner)
	_, ofGroup := owner.Group()
	user := owner // a group keeps its mark, so that an erasure does not take it for a user
	if user == "" || user == r.id.Caller || ofGroup && r.id.As != "" {
		user = r.id.As
	}
	a := tableUse{user, t}
	if user != "" && user != r.id.Caller && !slices.Contains(r.auditedUses, a) {
		r.auditedUses = append(r.auditedUses, a)
	}
}

// auditTimeout bounds the writing of an entry for a statement that is done.
const auditTimeout = 10 * time.Second

// audit notes in the audit log what must be there of the statement, which
// ended with err. It fails when a change of the schema or of an account could
// not be noted.
func (r *run) audit(ctx context.Context, class dialect.Class, err error) error {
	changes := class == dialect.Schema || class == dialect.Account
	switch {
	case changes && !fault.Is(err, fault.PermissionDenied) && !fault.Is(err, fault.GroupNotFound):
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
		defer cancel()
		e := r.auditEntry(err)
		e.ActingFor, e.Object = r.actingFor(), statement.Object(r.st.Node, r.req.Namespace)
		return r.x.Audit.Record(ctx, e)
	case changes: // what is refused is counted, so that nobody fills the disk with it
		e := r.auditEntry(err)
		e.ActingFor = r.actingFor()
		r.x.Audit.Act(ctx, e)
	case class != dialect.Session:
		r.auditUses(ctx, err)
	}
	return nil
}

// auditActs counts what the statement did for other users.
func (r *run) auditUses(ctx context.Context, err error) {
	if len(r.auditedUses) == 0 && r.actingFor() == "" {
		return
	}
	e := r.auditEntry(err)
	if len(r.auditedUses) == 0 {
		e.ActingFor = r.actingFor()
		r.x.Audit.Act(ctx, e)
	}
	for _, a := range r.auditedUses {
		e.ActingFor, e.Object = a.user, a.table.FullName()
		r.x.Audit.Act(ctx, e)
	}
}

// actingFor returns the other user whom the caller named, or "".
func (r *run) actingFor() ident.UserID {
	if r.id.As == r.id.Caller {
		return ""
	}
	return r.id.As
}

func (r *run) auditEntry(err error) audit.Entry {
	outcome := audit.Success
	if err != nil {
		outcome = string(fault.CodeOf(err))
	}
	kind := r.st.Kind.String()
	if r.req.DryRun {
		kind += " (dry run)"
	}
	return audit.Entry{
		Actor: r.id.Caller, Kind: kind, Outcome: outcome,
		RequestID: r.req.RequestID, Remote: r.req.Remote,
	}
}
