package flows

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A call of a tool WITH APPROVAL makes its run wait until there is a decision. Invariants:
//
//   - The call and its approval are stored in the run before the row shows them. Writing the
//     parts changes neither, but may mislead the user, so the run then asks again under a new id.
//   - A decision is a page of the run that is inserted once, by the statement or by the expiry; see
//     approval_decide.go. It needs no worker, so it is accepted while the run is queued or paused.
//   - The decision is copied into the run before the call is made. So a restored run without one
//     has not made the call. It asks again under a new id, because the old one may have been used
//     after the backup.
//
// See docs/adr/0126-tool-approvals.md.

// The reasons for not making a call, which the model and the user both get.
const (
	reasonDenied   = "the user denied the call"
	reasonExpired  = "the call was not approved in time"
	reasonReplaced = "the tool was changed while the call waited for approval"
)

const approvalTokenLength = 16

func (r *run) newApprovalID() string { return r.ID + "." + rand.Text()[:approvalTokenLength] }

func runOfApproval(id string) string {
	run, _, _ := strings.Cut(id, ".")
	return run
}

// awaitApproval returns an errWait until call number n of the round has a decision, if it needs
// one. refused is "" if the call may be made.
func (g *generation) awaitApproval(ctx context.Context, tool ast.ProcedureRef,
	call modelapi.ToolCall, n int,
) (refused string, err error) {
	r := g.run
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	if r.Approval == nil || r.Approval.Call != g.toolCallKey(n) {
		timeout := g.FlowGenerate.Approvals[tool.Name]
		if timeout == 0 {
			return "", nil
		}
		if refused, err = g.checkArguments(tool, call); refused != "" || err != nil {
			return refused, err
		}
		err = g.requestApproval(ctx, tool, n, g.stream.Now().Add(timeout))
	}
	if err == nil && r.Approval.Pending() {
		err = g.takeDecision(ctx, tool, n)
	}
	if err != nil || *r.Approval.Approved {
		return "", err
	}
	return "not called: " + r.Approval.Reason, nil
}

// checkArguments refuses arguments that can't be shown as they would be used, such as a name that
// is given twice.
func (g *generation) checkArguments(tool ast.ProcedureRef, call modelapi.ToolCall) (
	refused string, err error,
) {
	if isFlowTool(g.FlowGenerate, tool) {
		_, refused, err = g.flowArguments(tool, call)
		return refused, err
	}
	var members map[string]json.RawMessage
	if err := wire.DecodeStrict([]byte(argumentsOf(call)), &members); err != nil {
		return "not called: " + fault.From(err).Message, nil
	}
	params, found, err := g.stream.Models.ToolParams(toolName(g.run.namespace(), tool))
	if found {
		_, refused = g.stream.Models.ToolArguments(params, call.Arguments)
	}
	return refused, err
}

func (g *generation) requestApproval(ctx context.Context, tool ast.ProcedureRef, n int,
	expires time.Time,
) error {
	hash, err := g.hashTool(ctx, tool)
	if err != nil {
		return err
	}
	return g.storeApproval(ctx, n, &flowrun.Approval{ID: g.run.newApprovalID(), Call: g.toolCallKey(n),
		Tool: hash, Expires: expires.UTC()})
}

// renewApproval gives a pending approval a new id, which voids any decision on the old one, if the
// run was restored or the row misrepresents the call. It must precede an attempt's writeParts.
func (g *generation) renewApproval(ctx context.Context) error {
	t, r := g.stream, g.run
	calls, n := g.pendingCalls()
	if !r.Approval.Pending() || n == len(calls) || g.Parts == "" {
		return nil
	}
	renewed := *r.Approval
	if runOfApproval(renewed.ID) == r.ID {
		cells, err := g.row.readColumns(ctx, g.Parts)
		if err != nil || showsCall(cells[0].Textual(), renewed.ID, calls[n]) {
			return err
		}
		decided, err := t.readDecision(t.id, renewed.ID)
		if err != nil || decided != nil { // APPROVE has checked the row
			return err
		}
	}
	renewed.ID = r.newApprovalID()
	return g.storeApproval(ctx, n, &renewed)
}

// showsCall reports whether some part has an approval's id, and each such part has the call's tool
// and arguments. It decodes as a browser does: unlike a struct, a map respects the case of names.
func showsCall(parts, id string, call modelapi.ToolCall) (shown bool) {
	var list []map[string]any
	var input any
	// Whatever can't be decoded stays nil, on both sides.
	_ = json.Unmarshal([]byte(parts), &list)
	_ = json.Unmarshal(jsonOrString(call.Arguments), &input)
	for _, p := range list {
		if a, _ := p["approval"].(map[string]any); a["id"] != id {
			continue
		}
		if shown = p["type"] == "tool-"+call.Name && reflect.DeepEqual(p["input"], input); !shown {
			break
		}
	}
	return shown
}

// takeDecision copies the decision on the pending approval into the run, or returns an errWait.
func (g *generation) takeDecision(ctx context.Context, tool ast.ProcedureRef, n int) error {
	t, r := g.stream, g.run
	decided, err := t.readDecision(t.id, r.Approval.ID)
	if err == nil && decided == nil {
		if t.Now().Before(r.Approval.Expires) {
			return t.nextPoll(r, r.Approval.Expires)
		}
		decided, err = t.insertDecision(ctx, t.id, r, r.Approval.Denied(reasonExpired))
	}
	if err != nil {
		return err
	}
	if *decided.Approved {
		if hash, err := g.hashTool(ctx, tool); err != nil {
			return err
		} else if hash != decided.Tool {
			decided = decided.Denied(reasonReplaced)
		}
	}
	return g.storeApproval(ctx, n, decided)
}

// storeApproval makes the approval of call number n durable, and then shows it in the row.
func (g *generation) storeApproval(ctx context.Context, n int, a *flowrun.Approval) error {
	set := func(a *flowrun.Approval) {
		g.stream.mu.Lock()
		defer g.stream.mu.Unlock()
		g.run.Approval = a
	}
	previous := g.run.Approval
	set(a)
	g.setApproval(n, approvalPart{ID: a.ID, Approved: a.Approved, Reason: a.Reason})
	if err := g.save(); err != nil {
		set(previous)
		return err
	}
	return g.writeParts(ctx)
}

// hashTool returns a text that changes when a tool is dropped or gets another definition, in which
// the same arguments could mean something else.
func (g *generation) hashTool(ctx context.Context, tool ast.ProcedureRef) (string, error) {
	table, name := catalog.KeptProcedures, toolName(g.run.namespace(), tool)
	if isFlowTool(g.FlowGenerate, tool) {
		table = catalog.KeptFlows
	}
	if err := g.stream.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return "", err
	}
	var definition struct{ Text string }
	_, err := g.stream.Get(table, name, &definition)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(name+" "+definition.Text))), err
}
