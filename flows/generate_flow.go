package flows

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A GENERATE step calls a flow as a RUN FLOW step does: it queues a child run in its own shard, and
// waits until the child's end wakes it. tool_run.go has the child's side. Three commits make the
// call happen once:
//
//  1. The child is queued together with the parent's run.Child.
//  2. The child ends together with a page of the parent, which has the text for the model.
//  3. The page is deleted together with the conversation that has this text.
//
// The ended child can't hold the result, as it does for RUN FLOW. It expires by the time of its
// event, which may be long past after an approval, and it would keep a copy of the user's data.

func isFlowTool(g *ast.FlowGenerate, tool ast.ProcedureRef) bool {
	return slices.Contains(g.FlowTools, tool.Name)
}

// toolFlow returns the flow with a full name, if it can be a tool. Only a dba can create such a
// flow, so a user who takes a free name gets no calls.
func (s *Service) toolFlow(name string) (*Flow, error) {
	f, err := s.read(name)
	if err == nil && (f == nil || f.Signature == nil) {
		return nil, fault.New(fault.NotFound, "flow %s does not exist, or is not a tool; create it "+
			"with ON RUN (name type, ...), or with ON RUN () if it takes no arguments", name)
	}
	return f, err
}

func (s *Service) describeFlowTool(name string) (modelapi.Tool, error) {
	f, err := s.toolFlow(name)
	if err != nil {
		return modelapi.Tool{}, err
	}
	return s.Models.DescribeTool(f.Name, f.Signature.Comment, f.Signature.Params)
}

// flowArguments returns the run that a call would start, with its arguments, or a refusal for the
// model. The run has no id yet.
func (g *generation) flowArguments(tool ast.ProcedureRef, call modelapi.ToolCall) (
	child *run, refused string, err error,
) {
	t := g.stream
	f, err := t.toolFlow(toolName(g.run.namespace(), tool))
	if err != nil {
		return nil, "", err
	}
	if suspended, err := t.suspended(f); err != nil {
		return nil, "", err
	} else if suspended || f.Paused {
		return nil, "not called: the tool is turned off for now", nil
	}
	args, refused := t.Models.ToolArguments(f.Signature.Params, call.Arguments)
	if refused != "" {
		return nil, refused, nil
	}
	child = t.newChild(g.run, f, "")
	child.Event.About = make(record)
	for i, v := range args {
		child.Event.About[f.Signature.Params[i].Name] = flowrun.CellOf(v)
	}
	return child, "", nil
}

// callFlow starts call number n of a round, and continues as awaitFlow.
func (g *generation) callFlow(tool ast.ProcedureRef, call modelapi.ToolCall,
	n int, asker session.Identity,
) (result, refused string, err error) {
	t, r := g.stream, g.run
	child, refused, err := g.flowArguments(tool, call)
	if child == nil {
		return "", refused, err
	}
	if tooDeep(child.Event.Depth) {
		return "", "", errCircle
	}
	child.ID = r.childIDFor(child.Flow, g.toolCallKey(n))
	child.Tool = &flowrun.ToolCall{ID: g.stableCallID(call, n), Label: g.ToolLabel,
		DropTexts: t.dropsTexts(r)}
	child.Outputs = map[string]record{flowrun.AskerOutput: r.Outputs[flowrun.AskerOutput]}
	child.setPayer(asker.PaidBy())
	earlier, err := t.readRun(t.id, child.ID) // if its result could not be stored
	if err != nil {
		return "", "", err
	}
	queue, err := t.queueChild(child)
	if err != nil {
		return "", "", err
	}
	if t.setChild(r, child.ID); earlier == nil {
		if err := t.record(r, queue); err != nil {
			return "", "", err
		}
	}
	return g.awaitFlow()
}

// stableCallID returns the originalID of a tool's run. Its own id has the number of its flow, which
// a restore changes. The arguments count, since the model may make another call after a restore.
func (g *generation) stableCallID(call modelapi.ToolCall, n int) string {
	sum := sha256.Sum256([]byte(g.toolCallKey(n) + " " + call.Name + " " + argumentsOf(call)))
	return fmt.Sprintf("%s-%x", g.run.originalID(), sum[:8])
}

func (t *stream) setChild(r *run, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Child, r.unchanged = id, false
}

// awaitFlow returns the outcome of run.Child, or errWait. The caller must save the conversation
// with it next.
func (g *generation) awaitFlow() (result, failure string, err error) {
	t, r := g.stream, g.run
	child, err := t.readRun(t.id, r.Child)
	if err != nil {
		return "", "", err
	}
	if child != nil && !child.State.Ended() && child.Parent == r.ID && t.flow(child.Flow) != nil {
		return "", "", errWait{t.Now().Add(maxPollGap)}
	}
	outcome, err := t.takeToolOutcome(r)
	if err != nil {
		return "", "", err
	}
	if t.setChild(r, ""); outcome == nil { // its flow was dropped, or r was restored
		return "", "The call was interrupted. " + mayHaveActed, nil
	}
	return outcome[toolResultColumn].Textual(), outcome[toolFailureColumn].Textual(), nil
}

// takeToolOutcome reads the page that run.Child has left, and has the next record delete it. It
// returns nil if there is none.
func (t *stream) takeToolOutcome(r *run) (record, error) {
	var page run
	seq, err := t.On(t.id).Get(catalog.KeptOpenRuns, toolPageName(r.ID, r.Child), &page)
	if seq == 0 || err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r.AddErased(page.Erased...)
	r.usedPage = new(catalog.KeptOpenRuns.Delete(page.ID, seq))
	return page.Event.About, nil
}

// cancelAbandonedTool cancels run.Child if its GENERATE step ends with an attempt's error, which
// may be nil. It returns the error for that attempt.
func (t *stream) cancelAbandonedTool(ctx context.Context, r *run, outcome error) error {
	if r.Child == "" || errors.As(outcome, new(errWait)) || ctx.Err() != nil ||
		outcome != nil && !t.failsForGood(r, outcome) {
		return outcome
	}
	_, err := t.cancelOne(ctx, t.id, r.Child)
	if err == nil || fault.Is(err, fault.NotFound) {
		_, err = t.takeToolOutcome(r)
	}
	if err == nil {
		err = t.record(r)
	}
	return cmp.Or(err, outcome)
}
