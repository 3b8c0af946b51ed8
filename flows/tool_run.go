package flows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The columns of a tool's outcome. Those of a query have lower-case names.
const (
	toolResultColumn  = "RESULT"
	toolFailureColumn = "FAILURE"
)

const (
	mayHaveActed = "It may have had an effect, so don't repeat it without checking."
	resultIsCut  = "\nThe call succeeded, but the rest of its result is too large to show."
)

// involvesFlowTools reports whether a version is a tool, or offers a flow as one.
func (v *Version) involvesFlowTools() bool {
	return v.Signature != nil || slices.ContainsFunc(v.Steps, func(s ast.FlowStep) bool {
		return s.Generate != nil && len(s.Generate.FlowTools) > 0
	})
}

var errToolStep = fault.New(fault.Unsupported, "a flow with parameters is a tool, and runs only "+
	"as the user who asked, so it can have SELECT, INSERT, UPDATE, DELETE, REPLACE, CALL, WAIT and "+
	"HTTP steps, without STREAM, EXECUTE or AS USER; for anything else, write a row that triggers "+
	"another flow")

// checkTool refuses a tool that could act for anybody but its asker.
func (v *Version) checkTool() error {
	for _, param := range v.Signature.Params {
		if _, taken := eventRecord(new(event))[param.Name]; taken {
			return fault.New(fault.InvalidSQL, "parameter %s would hide EVENT.%[1]s; rename it, for "+
				"example to p_%[1]s", param.Name)
		}
	}
	if v.As != "" || slices.ContainsFunc(v.Steps, func(s ast.FlowStep) bool {
		return s.SQL+s.Until+s.UntilTime == "" && s.Wait == 0 && (s.HTTP == nil || s.HTTP.Stream != nil)
	}) {
		return errToolStep
	}
	return nil
}

func isToolStatement(st *dialect.Statement) bool {
	return st.As == "" && st.Group == "" && slices.Contains([]dialect.Kind{dialect.Select,
		dialect.Insert, dialect.Update, dialect.Delete, dialect.Replace, dialect.Call}, st.Kind)
}

// label returns the label of a run's writes, or "".
func (r *run) label() string {
	if r.Tool == nil {
		return ""
	}
	return r.Tool.Label
}

// admitToolRequest precedes each HTTP request of a tool. It marks the label first, so that neither
// a crash nor a concurrent undo can miss the request.
func (t *stream) admitToolRequest(ctx context.Context, r *run, id session.Identity) error {
	if id.Group != "" { // a statement checks this only if it uses the group's rows
		v := t.DB.View()
		role, err := group.Reader{DB: t.DB}.Role(v, id.Group, id.Caller)
		if v.Release(); err != nil {
			return err
		}
		if !role.Writes() {
			return flowrun.Permanent(fault.New(fault.PermissionDenied, "the user who asked is not a "+
				"writer in the group, so the tool sends no request; cancel the run"))
		}
	}
	return t.Wiring.NoteLabel(ctx, &row.Origin{Author: id.Caller, Label: r.label()},
		labels.BeyondRows(id.Caller, labels.OutsideCall))
}

func (r *run) atToolResult() bool { return r.Tool != nil && r.Step == len(r.of.Steps)-1 }

// selectToolResult runs a tool's last statement, of which the model gets all rows.
func (t *stream) selectToolResult(ctx context.Context, r *run, id session.Identity, text string) (
	out record, err error,
) {
	p, params, err := t.bindStatement(r, text)
	if err != nil {
		return nil, err
	}
	err = t.execute(ctx, r, id, r.stepKey(), p.SQL, params, func(res *exec.Result) error {
		named := *res
		named.Columns = slices.Clone(res.Columns)
		for i, name := range columnNames(res, p) {
			named.Columns[i].Name = name
		}
		rows, err := toolResult(ctx, &named)
		out = record{toolResultColumn: flowrun.TextCell(value.Text, rows)}
		return err
	})
	return out, err
}

// isToolRefusal reports whether a statement of a tool was refused, as by RAISE. That is an answer
// for the model, so it is neither retried nor a dead letter.
func (r *run) isToolRefusal(err error) bool {
	return r.Tool != nil && err != nil && r.step() != nil && r.step().HTTP == nil && isRefusal(err) &&
		!fault.Is(err, fault.StatementTimeout) && !fault.Is(err, fault.Cancelled)
}

// toolFailure returns what the model learns of a run that has not completed. The user can read it,
// so it has no URL and no response.
func (r *run) toolFailure() string {
	status, hasStatus := errors.AsType[*statusError](r.failure)
	switch {
	case r.failure == nil:
		return "The call was cancelled. " + mayHaveActed
	case hasStatus:
		return fmt.Sprintf("The service answered with status %d. %s", status.status, mayHaveActed)
	case errors.Is(r.failure, errNoSecret) && r.Attempts == 1 && !r.isPastAnEffect():
		return "not called: the tool lacks a secret, which the app's developer has to set"
	case !r.isToolRefusal(r.failure):
		return "The call failed. " + mayHaveActed
	case r.isPastAnEffect():
		return "The call's first steps took effect, and then: " + fault.From(r.failure).Message
	}
	return fault.From(r.failure).Message
}

func (r *run) isPastAnEffect() bool {
	return slices.ContainsFunc(r.of.Steps[:r.Step], func(s ast.FlowStep) bool { return hasEffect(&s) })
}

// toolOutput returns what the model gets of a completed run.
func (r *run) toolOutput() string {
	out := r.Outcome()
	text := cmp.Or(out[toolResultColumn].Textual(), out["body"].Textual())
	switch {
	case out["body"].Kind == flowrun.DroppedKind || r.shrunk:
		return "The call succeeded, but its result is too large to show."
	case out[toolResultColumn].Text != nil:
		return text
	case r.step().HTTP != nil && len(out) > 0:
		text = "Status " + *out["status"].Text + "\n" + text
	default:
		text = shownJSON(out).Text()
	}
	if len(text) > maxToolResultBytes {
		return fault.Excerpt(text, maxToolResultBytes) + resultIsCut
	}
	return text
}

func toolPageName(parent, child string) string {
	return parent + flowrun.PageInfix + "tool/" + child
}

// toolPage returns the write that hands the outcome of an ended run to its parent.
func (r *run) toolPage() (writeset.Write, error) {
	page := r.newPage(toolPageName(r.Parent, r.ID))
	page.Erased, page.Tool = r.Erased, r.Tool
	page.SetOutput(flowrun.AskerOutput, r.Outputs[flowrun.AskerOutput]) // for an erasure
	if r.State == flowrun.Completed {
		page.Event.About = record{toolResultColumn: flowrun.TextCell(value.Text, r.toolOutput())}
	} else {
		page.Event.About = record{toolFailureColumn: flowrun.TextCell(value.Text, r.toolFailure())}
	}
	return catalog.KeptOpenRuns.Put(page.ID, page, 0)
}
