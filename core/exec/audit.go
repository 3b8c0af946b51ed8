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

// tableUse records, for the audit log, that a statement has used a table for another user.
type tableUse struct {
	user  ident.UserID
	table *ddl.Table // nil when the statement used none
}

// noteTableUse is called for each table that the statement opens. If the rows are not the caller's
// own, it adds an entry to r.auditedUses that names their owner. For a shared table or a group's
// rows it names the acting user instead, if there is one.
func (r *run) noteTableUse(t *ddl.Table, owner ident.UserID) {
	r.noteOwnTable(t, owner)
	_, ofGroup := owner.Group()
	user := owner // a group keeps its id prefix, so erasing a user of that name won't match it
	if user == "" || user == r.id.Caller || ofGroup && r.id.As != "" {
		user = r.id.As
	}
	a := tableUse{user, t}
	if user != "" && user != r.id.Caller && !slices.Contains(r.auditedUses, a) {
		r.auditedUses = append(r.auditedUses, a)
	}
}

// auditTimeout bounds the write of an audit entry after its statement has ended.
const auditTimeout = 10 * time.Second

// audit writes the audit entries of a statement that ended with err. It returns an
// error only if a change of the schema or of an account could not be recorded.
func (r *run) audit(ctx context.Context, class dialect.Class, err error) error {
	changes := class == dialect.Schema || class == dialect.Account
	switch {
	case changes && !fault.Is(err, fault.PermissionDenied) && !fault.Is(err, fault.GroupNotFound):
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
		defer cancel()
		e := r.auditEntry(err)
		e.ActingFor, e.Object = r.actingFor(), statement.Object(r.st.Node, r.req.Namespace)
		return r.x.Audit.Record(ctx, e)
	case changes: // a denied change is only counted, so that denials can't fill the disk
		e := r.auditEntry(err)
		e.ActingFor = r.actingFor()
		r.x.Audit.Act(ctx, e)
	case class != dialect.Session:
		r.auditUses(ctx, err)
	}
	return nil
}

// auditUses counts in the audit log the tables that the statement has used for other users.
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

// actingFor returns the user on whose behalf the caller acts, or "" if that is nobody else.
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
