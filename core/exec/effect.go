package exec

import (
	"context"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/store"
)

// dispatchLabelled runs a statement that writes no rows, in a request with a Request.Label. It
// first records the statement under the label, so that UNDO CHANGES sees it even after a crash.
func (r *run) dispatchLabelled(ctx context.Context, emit Sink) error {
	effect := r.effect()
	if effect == noEffect {
		return r.dispatchWithEmbeddings(ctx, emit)
	}
	if err := r.call().MayRun(&r.x.infoOf(r.st).Row); err != nil {
		return err
	}
	origin, err := r.origin(nil)
	if err != nil {
		return err
	}
	note := labels.BeyondRows(origin.Author, r.st.Kind.String())
	if effect == destroysData {
		note = labels.Note{Use: labels.ByStatement, Name: r.st.Kind.String()}
	}
	withdraw, err := r.x.Commits.MarkLabel(ctx, origin, note)
	if err != nil {
		return err
	}
	ran := false
	err = r.dispatchWithEmbeddings(ctx, func(res *Result) error {
		if ran = true; effect == destroysData {
			res.Warnings = append(res.Warnings, labels.CannotUndo+"it includes "+note.Name)
		}
		return emit(res)
	})
	if err != nil && !ran && ctx.Err() == nil && changedNothing(err) {
		_ = withdraw() // if this fails, UNDO CHANGES merely warns or refuses needlessly
	}
	return err
}

// changedNothing reports whether err proves that the statement was refused. After
// an interruption, such as a timeout, it may have taken effect.
func changedNothing(err error) bool {
	info := fault.CodeOf(err).Info()
	return replica.IsElsewhere(err) || !store.IsMoved(err) && !info.Retryable &&
		info.HTTP < http.StatusInternalServerError && info.Code != fault.Cancelled &&
		info.Code != fault.StatementTimeout
}

func (r *run) effect() effect {
	if n, ok := r.st.Node.(*ast.AlterTable); ok && r.discardsValues(n) {
		return destroysData
	}
	if n, ok := r.st.Node.(*ast.Restore); ok && n.VerifyOnly {
		return noEffect
	}
	for effect, kinds := range kindsByEffect {
		if slices.Contains(kinds, r.st.Kind) {
			return effect
		}
	}
	return noEffect // only statements about a MySQL session are missing from kindsByEffect
}

// discardsValues reports whether an ALTER TABLE drops a column, converts or recomputes its values,
// or makes rows expire earlier.
func (r *run) discardsValues(n *ast.AlterTable) bool {
	t, err := r.call().Table(&n.TableRef)
	if err != nil {
		return false
	}
	var redefinitions []ddl.Action
	for _, action := range n.Actions {
		switch a := action.(type) {
		case *ddl.DropColumn:
			if !a.IfExists || t.Column(a.Name) >= 0 {
				return true
			}
		case *ddl.SetOptions:
			if a.RetainBy != nil || a.Retain != nil && *a.Retain > 0 &&
				(t.Retain == 0 || *a.Retain < t.Retain) {
				return true
			}
		case *ddl.RenameColumn, *ddl.ModifyColumn:
			redefinitions = append(redefinitions, a)
		}
	}
	if len(redefinitions) == 0 {
		return false
	}
	origin := ddl.Origin{Now: r.x.Now(), MySQL: r.req.MySQL != nil}
	next, work, err := ddl.Plan(t, redefinitions, origin)
	sameID := func(a, b ddl.Column) bool { return a.ID == b.ID } // a new id drops a column's data
	return err != nil || work == ddl.CopyRows || !slices.EqualFunc(t.Columns, next.Columns, sameID)
}
