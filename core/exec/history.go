package exec

import (
	"context"
	"math"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// origin returns the author and label that the history records for the statement's writes. It is
// nil if there is no label and no written table has a history. planned may be nil.
//
// A label is recorded even while no table has a history. Otherwise a later undo
// would miss the label's first writes.
func (r *run) origin(planned *result.Result) (*row.Origin, error) {
	if r.req.Label == "" && !writesHistory(planned) {
		return nil, nil
	}
	o := &row.Origin{Author: r.id.User(), Label: r.req.Label}
	switch {
	case r.id.Role == ident.RoleSystem, r.id.Caller == principal.Visitor:
		o.Author, o.Label = "", ""
	case r.id.ExemptFromRules:
		o.Author, o.Kind = r.id.Caller, row.ByDefiner
	}
	if n, ok := r.st.Node.(*ast.UndoChanges); ok && writesHistory(planned) {
		if o.Kind = row.ByUndo; o.Label == "" || o.Label == n.Label {
			o.Label = labels.Generate("undo")
		}
		planned.Returned.Rows[0][0] = value.NewText(o.Label)
	}
	return o, nil
}

// stepOrigin returns the author and label that the history records for a procedure step's writes.
func (c *invocation) stepOrigin(planned *result.Result) (*row.Origin, error) {
	o, err := c.caller.origin(planned)
	if o != nil && !c.procedure.Invoker {
		o.Kind = row.ByDefiner
	}
	return o, err
}

func writesHistory(planned *result.Result) bool {
	if planned != nil {
		for one := range planned.Writes.All() {
			if one.Table.History > 0 {
				return true
			}
		}
	}
	return false
}

// commitUndo is commit.Writer.Write for UNDO CHANGES, whose rows may be in several shards. Like the
// statement that it reverts, it is bounded by memory and not by the limits of a transaction.
func (r *run) commitUndo(ctx context.Context, st *commit.Statement) (
	commit.Outcome, *Result, error,
) {
	tx := commit.Begin(commit.Size{Rows: math.MaxInt, Bytes: math.MaxInt})
	if _, err := r.x.Commits.Add(ctx, tx, st, false); err != nil {
		return 0, nil, err
	}
	answer := *st.Planned
	answer.Writes = nil
	outcome, a, seqs, err := r.x.Commits.WriteCall(ctx, tx, &commit.Statement{
		View: st.View, Planned: &answer, Request: st.Request, Owner: st.Owner, Turn: st.Turn})
	if err != nil || outcome != commit.Written && outcome != commit.Repeated {
		return outcome, nil, err
	}
	res := r.reply(a)
	res.Seq = seqs
	return outcome, res, nil
}

// endDryRun runs the ROLLBACK at the end of a dry run. Its result lists the transaction's writes.
func (r *run) endDryRun(ctx context.Context, emit Sink) error {
	tx := r.session.Tx
	defer r.session.End(nil)
	if tx == nil {
		return fault.New(fault.TransactionConflict, "the dry run was interrupted; send it again")
	}
	if err := r.x.Commits.CheckQuota(ctx, tx.Reads.View, tx.Transaction); err != nil {
		return err
	}
	n := r.nested()
	defer n.memory.Close()
	n.st = &dialect.Statement{Kind: dialect.ShowChanges, Node: &ast.ShowChanges{Pending: true}}
	s, listed, err := n.planOnState(ctx)
	if err != nil {
		return err
	}
	s.Release()
	r.session.End(nil) // now, so that a slow client does not keep the transaction open
	return emit(&Result{Columns: listed.Columns, Rows: listed.Rows})
}

// checkDryRunCall refuses a user's dry run of a procedure with its definer's rights, because the
// list of changes would reveal rows that the user may not read.
func (r *run) checkDryRunCall(p *procedure.Procedure) error {
	if !r.req.DryRun || p.Invoker || r.id.Acting() == "" {
		return nil
	}
	return fault.New(fault.PermissionDenied, "procedure %s runs with its definer's rights, so a user "+
		"cannot call it in a dry run; call it without dry_run", p.FullName())
}

var errDryRunEmbed = fault.New(fault.Unsupported, "a dry run cannot call a model; get the vector "+
	"with SELECT EMBED(...) first, and pass it as a parameter")
