package flows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// A retry rewrites the document of a dead letter as a queued run, which the shard's leader finds in
// the journal.

func (s *Service) retry(ctx context.Context, c *statement.Call, n *ast.RetryFlowRun) (
	*statement.Answer, error,
) {
	line, err := s.askAbout(ctx, c.ID, n.ID, question{Retry: n.ID, Current: n.CurrentVersion})
	return said("%s", line), err
}

// retryHere retries one run of a shard that this node leads.
func (s *Service) retryHere(ctx context.Context, shard ident.ShardID, q *question) (string, error) {
	if flow := flowrun.FlowOf(q.Retry); q.Current {
		if _, err := s.latest(ctx, flow); err != nil {
			return "", err
		}
	}
	r, f, err := s.one(shard, q.Retry)
	if err != nil {
		return "", err
	}
	if r.State != flowrun.Failed {
		return "", fault.New(fault.InvalidParameter, "run %s is %s; only failed runs can be retried",
			r.ID, r.State)
	}
	if err := s.requeue(r, f, q.Current); err != nil {
		return "", fault.New(fault.InvalidParameter, "run %s can't be retried: %v", r.ID, err)
	}
	message := "run " + r.ID + " continues at step " + r.stepName()
	switch {
	case r.Step == len(r.of.Steps):
		message = "run " + r.ID + " has no steps left, and completes"
	case q.Current:
		message += " of version " + strconv.Itoa(r.Version)
	case r.Version != f.Number:
		message += fmt.Sprintf(" of version %d, although the flow is at version %d; if it fails "+
			"again, add CURRENT VERSION", r.Version, f.Number)
	}
	return message, s.On(shard).Put(ctx, catalog.KeptOpenRuns, r.ID, r, r.kept, ownerFence(r))
}

// requeue turns a dead letter into a queued run, or returns the reason why it can't be retried.
func (s *Service) requeue(r *run, f *Flow, current bool) (refused error) {
	switch {
	case r.Event.Action == gapAction:
		return errors.New("it stands for changes that are no longer in the history; write the rows " +
			"again to trigger the flow, then cancel it")
	case r.Tool != nil:
		return errors.New("it is a tool's call, and the model has been told that it failed; cancel it")
	case current && r.Version != f.Number:
		if err := r.moveTo(&f.Version, s.sourceOf(&f.Version)); err != nil {
			return err
		}
	case r.of == nil:
		return fmt.Errorf("%w; add CURRENT VERSION", errForgotten)
	}
	r.State, r.Attempts, r.Error, r.ErrorMarks, r.Ended = flowrun.Queued, 0, "", "", time.Time{}
	return nil
}

// retryCounts is the outcome of RETRY FLOW in one shard.
type retryCounts struct {
	Retried int    `json:"retried"`
	Refused int    `json:"refused"`
	Reason  string `json:"reason,omitempty"` // for the first run that was refused
}

func (c *retryCounts) add(more retryCounts) {
	c.Retried, c.Refused = c.Retried+more.Retried, c.Refused+more.Refused
	c.Reason = cmp.Or(c.Reason, more.Reason)
}

// retryAll executes RETRY FLOW.
func (s *Service) retryAll(ctx context.Context, c *statement.Call, n *ast.RetryFlow) (
	*statement.Answer, error,
) {
	f, err := s.named(c, &n.FlowRef)
	if err == nil {
		err = s.checkPending(f)
	}
	if err != nil {
		return nil, err
	}
	answers, err := askAll[retryCounts](ctx, s,
		question{RetryFlow: f.ID, Current: n.CurrentVersion, Viewer: viewerOf(c.ID)})
	if store.IsMoved(err) { // or the engine would run it again, and report too few
		err = fault.New(fault.TransactionConflict, "a shard was split meanwhile")
	}
	if err != nil {
		return nil, fault.Wrap(fault.CodeOf(err), err, "some dead letters of flow %s may have been "+
			"retried; send the statement again for the others", f.FullName())
	}
	var all retryCounts
	for _, counts := range answers {
		all.add(counts)
	}
	message := fmt.Sprintf("dead letters of flow %s: %d retried, %d not retried", f.FullName(),
		all.Retried, all.Refused)
	switch {
	case all.Refused == 0:
		return said("%s", message), nil
	case all.Retried == 0:
		return nil, fault.New(fault.InvalidParameter, "%s; %s", message, all.Reason)
	}
	c.Warnings = &[]string{fmt.Sprintf("not all dead letters were retried; the other %d remain in "+
		"system.flow_dead_letters", all.Refused)}
	return said("%s; %s", message, all.Reason), nil
}

// retryAllHere retries a flow's dead letters in a shard that this node leads. It visits each
// document once, so a run that fails again meanwhile is not retried twice.
func (s *Service) retryAllHere(ctx context.Context, shard ident.ShardID, q *question) (
	all retryCounts, err error,
) {
	f, err := s.latest(ctx, q.RetryFlow)
	if err != nil || f == nil {
		return all, err
	}
	for from, _ := runNames(f.ID); from != "" && err == nil; {
		err = system.Retry(ctx, func() error {
			batch, err := s.planRetries(ctx, shard, f, q, from)
			if err == nil && len(batch.writes) > 0 {
				err = s.On(shard).Write(ctx, batch.writes...)
			}
			if err == nil {
				all.add(batch.retryCounts)
				from = batch.next
			}
			return err
		})
	}
	return all, err
}

// runNames returns the range of the names that a flow's documents have in catalog.KeptOpenRuns.
func runNames(flow int) (lo, hi string) {
	return strconv.Itoa(flow) + "-", strconv.Itoa(flow) + "."
}

// retryBatch is the part of RETRY FLOW that one command writes.
type retryBatch struct {
	retryCounts
	writes []writeset.Write
	next   string // name of the first document after the batch; "" at the end
}

func (s *Service) planRetries(ctx context.Context, shard ident.ShardID, f *Flow, q *question,
	from string,
) (batch retryBatch, err error) {
	v := s.DB.View()
	defer v.Release()
	owners, err := currentOwners(v, shard)
	if err != nil {
		return batch, err
	}
	size := 0
	_, end := runNames(f.ID)
	err = catalog.KeptOpenRuns.On(shard).Between(s.DB, v, from, end, false, func(name string,
		seq clock.Seq, decode func(any) error,
	) error {
		if batch.Retried == pageRuns || size >= largeWrite {
			batch.next = name
			return errEnough
		}
		r := new(run)
		err := cmp.Or(ctx.Err(), decode(r))
		if err != nil || r.State != flowrun.Failed || !owners.Has(r.Event.Owner) {
			return err
		}
		r.of = f.version(r.Version)
		if visible, err := s.visibleTo(q.Viewer, r); !visible {
			return err
		}
		if refused := s.requeue(r, f, q.Current); refused != nil {
			batch.add(retryCounts{Refused: 1,
				Reason: fmt.Sprintf("run %s can't be retried: %v", r.ID, refused)})
			return nil
		}
		w, err := catalog.KeptOpenRuns.Put(name, r, seq)
		batch.writes, size = append(batch.writes, w, ownerFence(r)), size+len(w.Payload)
		batch.Retried++
		return err
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return batch, err
}

// visibleTo reports whether a run is listed for a question.Viewer.
func (s *Service) visibleTo(viewer ident.UserID, r *run) (bool, error) {
	if gone, err := s.erased(&r.Event); gone || err != nil {
		return false, err
	}
	if viewer == "" {
		return true, nil
	}
	return s.mayInspect(viewer, r)
}
