package flows

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A step that is executing closes its own turn when its run is cancelled or its flow is dropped.
// This file closes the turns of runs that wait, from their stored conversations. Invariants:
//
//   - No worker has the run, so the conversation is its last one. An earlier one could report a
//     call as not made that was made afterwards.
//   - The turn is closed before the conversation is removed, so a crash only delays it. For a
//     dropped flow, the shard does so at once, and Trim for any turn that the shard has missed.
//   - A row without an open part is left alone, since a worker's account is more exact.

// isInTurn reports whether a run has begun a GENERATE step with PARTS, and has not finished it.
func (r *run) isInTurn() bool {
	step := r.step()
	return step != nil && step.Generate != nil && step.Generate.Parts != "" &&
		!r.Since.IsZero() && !r.isRound()
}

const stateStreaming = "streaming"

func isOpenPart(p chat.Part) bool {
	return slices.Contains([]string{stateStreaming, "input-available", "approval-requested",
		"approval-responded"}, p.State)
}

// readOpenTurn returns the step of a run that no worker has, and the parts in its row. It returns
// errRowGone unless one of them is open.
func (s *Service) readOpenTurn(ctx context.Context, in ident.ShardID, r *run) (
	*generation, []chat.Part, error,
) {
	if !r.isInTurn() {
		return nil, nil, errRowGone
	}
	g, id, err := s.waitingStep(ctx, in, r)
	if err != nil {
		return nil, nil, err
	}
	if g.RowKey != nil {
		g.row, err = g.reopenRow(ctx, id)
	} else if g.row, err = g.stream.newTextWriter(r, id, &g.Into); err == nil {
		err = g.requireClaim(ctx, g.row) // the key is stored with the first call
	}
	if err != nil {
		return nil, nil, err
	}
	cells, err := g.row.readColumns(ctx, g.Parts)
	if err != nil {
		return nil, nil, err
	}
	parts := chat.ParseParts(cells[0].Textual())
	if !slices.ContainsFunc(parts, isOpenPart) {
		return nil, nil, errRowGone
	}
	return g, parts, nil
}

// closeTurn closes the turn of a run that no worker has, and that will not continue.
func (s *Service) closeTurn(ctx context.Context, in ident.ShardID, r *run) error {
	g, parts, err := s.readOpenTurn(ctx, in, r)
	if err != nil {
		return ignoreRowGone(err)
	}
	if last := &parts[len(parts)-1]; last.State == stateStreaming { // which no run stores
		last.State = "done"
		return g.row.setParts(ctx, g.Parts, parts)
	}
	return ignoreRowGone(g.writeClosedTurn(ctx, g.row.id))
}

func (s *Service) warnOfOpenTurn(r *run, err error) {
	s.Logger.Warn("cannot write the last parts of a turn", "flow", r.Name, "run", r.ID,
		"code", codeOfFailure(err))
}

// closeCancelledTurns takes the cancelled runs that are in a turn out of t.settled, and settles
// each again once its turn is closed. So a locked row does not hold up the flow's other runs.
// REQUIRES: t.mu is held.
func (t *stream) closeCancelledTurns() {
	f := t.flow(t.flowID)
	t.settled = slices.DeleteFunc(t.settled, func(r *run) bool {
		if r.State != flowrun.Cancelled || r.closing || f == nil {
			return false
		}
		last := t.redacted(r)
		if last.of = f.version(r.Version); !last.isInTurn() {
			return false
		}
		r.closing = true
		t.goWorker(func() {
			if err := t.closeTurn(t.ctx, t.id, last); err != nil && t.ctx.Err() == nil {
				t.warnOfOpenTurn(last, err)
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			t.settle(r)
		})
		return true
	})
}

// closeDroppedTurns closes the turns of a dropped flow in the shard, one at a time. It stops at the
// first failure of the server, and leaves the rest to Trim.
func (t *stream) closeDroppedTurns(f *Flow) {
	t.working.Wait()
	var ids []string
	v := t.DB.View()
	err := catalog.KeptOpenRuns.On(t.id).EachNamed(t.DB, v,
		func(_ ident.UserID, name string, _ clock.Seq, _ func(any) error) error {
			if flowrun.FlowOf(name) == f.ID && !strings.HasSuffix(name, cursorSuffix) {
				ids = append(ids, name)
			}
			return nil
		})
	v.Release()
	for i := 0; i < len(ids) && err == nil; i++ {
		err = t.closeDroppedTurn(t.shard.ctx, t.id, f, ids[i])
	}
	if err != nil && t.shard.ctx.Err() == nil {
		t.Logger.Warn("cannot close the turns of a dropped flow; will retry", "flow", f.FullName(),
			"shard", t.id, "code", codeOfFailure(err))
	}
}

// hasParts reports whether any version of a flow writes PARTS.
func (f *Flow) hasParts() bool {
	for _, v := range append([]Version{f.Version}, f.Past...) {
		for _, step := range v.Steps {
			if step.Generate != nil && step.Generate.Parts != "" {
				return true
			}
		}
	}
	return false
}

// closeDroppedTurn closes the turn of a stored run. It returns only an error that another attempt
// may not have.
func (s *Service) closeDroppedTurn(ctx context.Context, in ident.ShardID, f *Flow, id string,
) error {
	r, err := s.readRun(in, id)
	if err != nil || r == nil || r.State.Ended() {
		return err
	}
	r.of = f.version(r.Version)
	switch err = s.closeTurn(ctx, in, r); {
	case err == nil || ctx.Err() != nil:
		return err
	case errors.Is(err, errSuspended): // as when the table was dropped with the flow
		return nil
	case isRefusal(err) || errors.As(err, new(errStuck)):
		s.warnOfOpenTurn(r, err)
		return nil
	}
	return err
}

// droppedTurns closes turns for one pass of Trim over a shard.
type droppedTurns struct {
	*Service
	shard ident.ShardID
	flows map[int]*Flow // nil for one that is not in the history
	left  int           // how many more turns this pass may close
}

// close reports whether the stored run of a dropped flow has no turn left to close.
func (d *droppedTurns) close(ctx context.Context, decode func(any) error) bool {
	var r run
	if decode(&r) != nil || r.State.Ended() || !r.hasConversation() {
		return true
	}
	if d.left == 0 || d.streamIn(d.shard, r.Flow) != nil {
		return false
	}
	d.left--
	var err error
	f, known := d.flows[r.Flow]
	if !known {
		f, err = d.readDropped(ctx, r.Flow)
		d.flows[r.Flow] = f
	}
	if f != nil {
		err = d.closeDroppedTurn(ctx, d.shard, f, r.ID)
	}
	if err != nil {
		d.left = 0
		d.warnOfOpenTurn(&r, err)
	}
	return err == nil
}

func (r *run) hasConversation() bool {
	for name := range r.Outputs {
		if strings.HasPrefix(name, flowrun.ConversationPrefix) {
			return true
		}
	}
	return false
}

// readDropped returns the last definition of a dropped flow, or nil if the history has lost it.
func (s *Service) readDropped(ctx context.Context, id int) (*Flow, error) {
	from, err := s.earliest(ident.SystemShard)
	if err != nil {
		return nil, err
	}
	isFlows := func(t *ddl.Table) bool { return t.ID == catalog.KeptFlows.Table().ID }
	for {
		page, err := s.Feed.Read(ctx, ident.SystemShard, from, pageRuns, isFlows)
		if err != nil || page.Next <= from {
			return nil, err
		}
		for _, c := range page.Changes {
			if c.New != nil || c.Old == nil {
				continue
			}
			f := new(Flow)
			if err := catalog.KeptFlows.Decode(*c.Old, f); err != nil {
				return nil, err
			} else if f.ID == id {
				return f, nil
			}
		}
		from = page.Next
	}
}
