package flows

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Actions of runs that no change has begun.
const (
	scheduleAction = "SCHEDULE"
	runAction      = "RUN"
)

// runnable refuses a flow that RUN FLOW can't begin: it needs a row.
func (f *Flow) runnable() error {
	if f.Signature != nil {
		return fault.New(fault.InvalidParameter, "flow %s has parameters, so it runs only as a tool, "+
			"for the user who asked; offer it with TOOLS (FLOW %[1]s)", f.FullName())
	}
	if f.Cron != "" || f.Run {
		return nil
	}
	return fault.New(fault.InvalidParameter, "RUN FLOW needs an ON RUN or ON SCHEDULE flow, but "+
		"flow %s is triggered by %s; use REPLAY FLOW to run it again",
		f.FullName(), f.source())
}

// checkRecipient refuses to hand a RUN FLOW's arguments to the flow of another user, or to let a
// step rely on its result. Any user can create a flow under a free name, and a dba, who sees all
// flows, would find that one. The accounts of services and dbas belong to the operator.
func (s *Service) checkRecipient(sender ident.UserID, f *Flow) error {
	if f.By == sender {
		return nil
	}
	by, _, err := s.Accounts.Account(f.By)
	if err != nil || by == nil && !f.Own || by != nil && hasRole(by, ident.RoleService) {
		return err
	}
	return fault.New(fault.PermissionDenied, "flow %s belongs to user %s, who could have taken its "+
		"name; replace it with CREATE OR REPLACE FLOW, or if you mean that user's flow, use EXECUTE "+
		"AS USER '%[2]s' (RUN FLOW ...)", f.FullName(), f.By)
}

// run returns a run that is to be kept, for whoever leads the shard to find.
func (f *Flow) run(id string, e event) *run {
	return &run{Run: flowrun.Run{ID: id, Flow: f.ID, Name: f.FullName(), Version: f.Number,
		State: flowrun.Queued, Event: e}}
}

// other does a step that runs another flow, and waits for its end.
func (t *stream) other(ctx context.Context, r *run, id session.Identity, n *ast.RunFlow) (
	record, error,
) {
	name := r.nameOf(n)
	if strings.HasPrefix(name, system.Namespace+".") { // maintenance, which is core's
		return t.sql(ctx, r, id, "RUN FLOW "+name)
	}
	f, err := t.find(session.Identity{Caller: id.Caller, Role: id.Role}, name)
	if err == nil {
		err = f.runnable()
	}
	if err != nil {
		return nil, err
	}
	if tooDeep(r.Event.Depth + 1) {
		return nil, errCircle
	}
	child, err := t.readRun(t.id, r.childID(f))
	if child == nil && r.Restored != nil {
		child = r.restoredChild(r.childID(f))
	}
	switch {
	case err != nil:
		return nil, err
	case child == nil && f.skipsOldRow(&r.Event):
		return record{}, nil
	case child == nil:
		err = t.startChild(ctx, r, id, f, n.Args)
	case child.State == flowrun.Completed:
		t.mu.Lock()
		defer t.mu.Unlock()
		r.AddErased(child.Erased...)
		return child.Outcome(), nil
	case child.State == flowrun.Cancelled:
		err = errStuck(fmt.Sprintf("run %s of %s was cancelled; cancel this run too", child.ID, name))
	case child.State == flowrun.Failed:
		err = flowrun.Permanent(detail.Sprintf(
			"run %s of %s failed: %s; use RETRY FLOW RUN '%[1]s', then retry this run",
			child.ID, name, detail.Text{Message: child.Error, Marks: child.ErrorMarks}))
	}
	if err != nil {
		return nil, err
	}
	return nil, errWait{t.Now().Add(time.Minute)} // or until the child hurries it
}

// nameOf returns the full name of the flow that a step runs.
func (r *run) nameOf(n *ast.RunFlow) string {
	return string(cmp.Or(n.Namespace, r.namespace())) + "." + n.Flow
}

// childID returns the id of the run of f that a run's present step starts. It is made of the
// run's own, so there is one such run however often the step is tried.
func (r *run) childID(f *Flow) string { return r.childIDFor(f.ID, r.stepKey()) }

func (r *run) childIDFor(flow int, key string) string {
	parent, _ := flowrun.ParseID(r.ID)
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s", r.originalID(), key))
	return fmt.Sprintf("%d-%d-%d-%x", flow, parent.Shard, r.Event.Seq, sum[:8])
}

// startChild queues the run of f that a step waits for.
func (t *stream) startChild(ctx context.Context, r *run, id session.Identity, f *Flow, args string,
) (err error) {
	if err := t.checkRecipient(id.Caller, f); err != nil {
		return err
	}
	child := t.newChild(r, f, r.childID(f))
	if t.mayHaveModels() {
		child.setPayer(id.PaidBy())
	}
	if args != "" {
		if child.Event.About, err = t.sql(ctx, r, id, "SELECT "+args); err != nil {
			return err
		}
	}
	if r.kept == 0 && r.Event.Owner == "" { // see startedInAncestor
		if err := t.record(r); err != nil {
			return err
		}
	}
	w, err := t.queueChild(child)
	if err == nil {
		_, err = t.write(w)
	}
	return err
}

func (t *stream) newChild(r *run, f *Flow, id string) *run {
	child := f.run(id, event{Seq: r.Event.Seq, Owner: r.Event.Owner,
		Action: runAction, Time: t.Now().UTC(), Depth: r.Event.Depth + 1, Adopted: r.Event.Adopted,
		Undo: r.Event.Undo, Imported: r.Event.Imported, FromFile: r.Event.FromFile})
	child.Parent, child.Erased = r.ID, r.Erased
	return child
}

// queueChild returns the write that starts a child.
func (t *stream) queueChild(child *run) (writeset.Write, error) {
	if t.flow(child.Flow) == nil { // the shard adopts runs of the flows that this node knows
		if err := t.load(); err != nil {
			return writeset.Write{}, err
		}
	}
	return catalog.KeptOpenRuns.Put(child.ID, child, 0)
}
