package flows

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// decisionRequest is APPROVE or DENY TOOL CALL, as the leader of the run's shard gets it.
type decisionRequest struct {
	ID      string       `json:"id"`
	User    ident.UserID `json:"user"`
	Approve bool         `json:"approve"`
	Shown   *string      `json:"shown,omitempty"`
	Request string       `json:"request"` // the same for each copy of one statement
}

// maxApprovalIDBytes is more than any id has, and keeps the name of its page valid.
const maxApprovalIDBytes = 100

var errDecidesForUser = fault.New(fault.PermissionDenied, "a tool call can't be approved or "+
	"denied in a flow or with EXECUTE AS USER; send it from the client of the user who asked")

// errNoApproval does not tell another user whether the id exists.
func errNoApproval(id string) error {
	return fault.New(fault.NotFound, "no tool call %.100q is waiting for your approval; if your "+
		"turn's parts have a new approval.id, send that; otherwise the call was decided or its run "+
		"has ended, so ask your question again", id)
}

func (s *Service) decide(ctx context.Context, c *statement.Call, n *ast.DecideToolCall) (
	*statement.Answer, error,
) {
	if w, ok := c.Runner.(statementWriter); !ok || w.Depth() != 0 || c.Statement.As != "" {
		return nil, errDecidesForUser
	}
	runID, ok := flowrun.ParseID(runOfApproval(n.ID))
	if !ok || len(n.ID) > maxApprovalIDBytes || !strings.Contains(n.ID, ".") {
		return nil, errNoApproval(n.ID)
	}
	request, err := c.Request()
	if err != nil {
		return nil, err
	}
	receipt, err := s.receiptOf(c.ID, request)
	if err != nil {
		return nil, err
	}
	line, err := s.askRunShard(ctx, runID.Shard, question{Decide: &decisionRequest{ID: n.ID,
		Shown: n.Shown, User: c.ID.User(), Approve: n.Approve, Request: cmp.Or(receipt, rand.Text())}},
		errNoApproval(n.ID))
	return said("%s", line), err
}

// decideHere stores a decision in a shard that this node leads. shard.adopt then wakes the run.
func (s *Service) decideHere(ctx context.Context, shard ident.ShardID, d *decisionRequest) (
	string, error,
) {
	if err := s.Log.Barrier(ctx, shard); err != nil {
		return "", err
	}
	decided, err := s.readDecision(shard, d.ID)
	if err == nil && decided == nil {
		decided, err = s.decideFirst(ctx, shard, d)
	}
	switch {
	case err != nil:
		return "", err
	case decided.Request != d.Request:
		return "", errNoApproval(d.ID)
	case *decided.Approved:
		return "tool call approved", nil
	}
	return "tool call denied", nil
}

// decideFirst is insertDecision for a statement, if the call is waiting for the statement's user.
func (s *Service) decideFirst(ctx context.Context, shard ident.ShardID, d *decisionRequest) (
	*flowrun.Approval, error,
) {
	id := runOfApproval(d.ID)
	_, f, err := s.one(shard, id)
	if err != nil { // its flow or owner is gone, or it has moved
		return nil, err
	}
	r, err := s.readRun(shard, id)
	if err != nil {
		return nil, err
	}
	if r == nil || r.State.Ended() || r.AskerID() != d.User || !r.Approval.Pending() ||
		r.Approval.ID != d.ID || !s.Now().Before(r.Approval.Expires) {
		return nil, errNoApproval(d.ID)
	}
	if r.of = f.version(r.Version); d.Approve {
		if err := s.checkShown(ctx, shard, r, d); err != nil {
			// A copy of the statement may have been faster, and the run has changed the row since.
			if first, _ := s.readDecision(shard, d.ID); first != nil {
				return first, nil
			}
			return nil, err
		}
	}
	decided := *r.Approval
	if decided.Approved, decided.Request = &d.Approve, d.Request; !d.Approve {
		decided.Reason = reasonDenied
	}
	return s.insertDecision(ctx, shard, r, &decided)
}

// decisionPage returns the name of the page with the decision on an approval.
func decisionPage(id string) string {
	return strings.Replace(id, ".", flowrun.PageInfix+"approval/", 1)
}

// readDecision returns the decision on an approval, or nil if there is none yet.
func (s *Service) readDecision(shard ident.ShardID, id string) (*flowrun.Approval, error) {
	var page run
	_, err := s.On(shard).Get(catalog.KeptOpenRuns, decisionPage(id), &page)
	return page.Approval, err
}

// insertDecision stores a decision unless another came first, and returns the one that counts.
func (s *Service) insertDecision(ctx context.Context, shard ident.ShardID, r *run,
	a *flowrun.Approval,
) (first *flowrun.Approval, err error) {
	page := r.newPage(decisionPage(a.ID))
	page.Approval = a
	err = system.Retry(ctx, func() (err error) {
		if first, err = s.readDecision(shard, a.ID); first != nil || err != nil {
			return err
		}
		first = a
		return s.On(shard).Put(ctx, catalog.KeptOpenRuns, page.ID, page, 0, ownerFence(r))
	})
	return first, err
}
