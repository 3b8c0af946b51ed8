package flows

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// CANCEL FLOW RUN does not write the document of an unfinished run itself. The run's stream may
// load or store it at any moment, and a write that fails on a changed document restarts all flows
// of the shard. The statement asks the stream instead, and polls until the cancelled run is stored.
// It asks again at each poll, so the request survives a restart of the stream. Only a dead letter
// is changed directly, since no stream touches it.
//
// A parent is cancelled before its child, so it can't start another one. If the server stops in
// between, the statement has not been answered, and repeating it cancels the child.

// cancelPatience is how long CANCEL FLOW RUN waits for a step to stop.
const cancelPatience = 10 * time.Second

var cancelPoll = retry.Backoff{Min: 2 * time.Millisecond, Max: 50 * time.Millisecond}

func (s *Service) cancelRun(ctx context.Context, c *statement.Call, n *ast.CancelFlowRun) (
	*statement.Answer, error,
) {
	line, err := s.askAbout(ctx, c.ID, n.ID, question{Cancel: n.ID})
	return said("%s", line), err
}

// cancelHere cancels a run of a shard that this node leads, and the runs that it waits for.
func (s *Service) cancelHere(ctx context.Context, shard ident.ShardID, id string) (string, error) {
	before, err := s.readRun(shard, id) // a cancelled run has no conversation
	if err != nil {
		return "", err
	}
	fair.Pause(ctx) // closing a turn needs a slot of its own
	r, err := s.cancelOne(ctx, shard, id)
	if err != nil {
		return "", err
	}
	if r.State == flowrun.Completed {
		return "", fault.New(fault.InvalidParameter,
			"run %s has completed, so there is nothing to cancel", id)
	}
	message := "run " + id + " is cancelled"
	if before != nil && !before.State.Ended() {
		before.of = r.of
		if _, _, err := s.readOpenTurn(ctx, shard, before); !errors.Is(err, errRowGone) {
			message += ", but its row may still show an open call; see the server's log"
		}
	}
	for children := 1; ; children++ {
		child := r.Child
		if step := r.step(); step != nil && step.Run != nil {
			f, err := s.read(r.nameOf(step.Run))
			if err != nil || f == nil {
				return message, err
			}
			child = r.childID(f)
		}
		if child == "" {
			return message, nil
		}
		parent := r
		r, err = s.cancelOne(ctx, shard, child)
		switch {
		case fault.Is(err, fault.NotFound):
			return message, s.checkOwner(shard, parent)
		case err == nil && r.State == flowrun.Completed:
			return message, nil
		case err != nil:
			return "", err
		}
		message = fmt.Sprintf("run %s is cancelled, with the runs that it waited for (%d)", id, children)
	}
}

// cancelOne returns a run once it is stored as cancelled, or as completed if that came first.
func (s *Service) cancelOne(ctx context.Context, shard ident.ShardID, id string) (*run, error) {
	var last *run
	for polls, began := 1, time.Now(); time.Since(began) < cancelPatience; polls++ {
		if !s.Leads(shard) {
			return nil, replica.NotLeading(shard)
		}
		r, _, err := s.one(shard, id)
		switch missing := fault.Is(err, fault.NotFound); {
		case missing && last != nil:
			// A stored run of an old event expires as soon as it ends. For any other, the shard is
			// reading its change again.
			if err := s.checkOwner(shard, last); err != nil || last.kept > 0 {
				return last, err
			}
		case err != nil:
			return nil, err
		case r.State.Final():
			return r, nil
		case r.State == flowrun.Failed:
			err := s.cancelDeadLetter(ctx, shard, r)
			if !fault.Is(err, fault.TransactionConflict) {
				return r, err
			}
		default:
			last = r
			s.streamIn(shard, r.Flow).requestCancel(id)
		}
		if err := retry.Sleep(ctx, cancelPoll.Delay(polls)); err != nil {
			return nil, fault.From(err)
		}
	}
	return nil, fault.New(fault.TransactionConflict, "run %s has not stopped after %s, because "+
		"its step does not respond; send CANCEL FLOW RUN again to confirm that it ends",
		id, cancelPatience)
}

// cancelDeadLetter moves a failed run to the ended ones, unless it has changed since it was read.
func (s *Service) cancelDeadLetter(ctx context.Context, shard ident.ShardID, r *run) error {
	v := s.DB.View()
	earlier, err := catalog.KeptRuns.On(shard).Seq(s.DB, v, r.FinalName())
	if v.Release(); err != nil {
		return err
	}
	r.markCancelled(s.Now())
	s.dropTexts(r)
	r.dropFinishedValues()
	err = s.On(shard).Put(ctx, catalog.KeptRuns, r.FinalName(), r, earlier,
		catalog.KeptOpenRuns.Delete(r.ID, r.kept), ownerFence(r))
	if err == nil {
		s.countOutcome(r)
	}
	return err
}

func (r *run) markCancelled(now time.Time) {
	r.State, r.Ended, r.Next = flowrun.Cancelled, now.UTC(), time.Time{}
}

// requestCancel asks the stream's goroutine to cancel a run. A nil stream has not started yet.
func (t *stream) requestCancel(id string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Contains(t.toCancel, id) {
		t.toCancel = append(t.toCancel, id)
	}
	t.kick()
}

// cancelRequested cancels the runs passed to requestCancel. It runs on the stream's goroutine, so
// no run is being loaded or written meanwhile.
func (t *stream) cancelRequested() error {
	t.mu.Lock()
	ids := t.toCancel
	t.toCancel = nil
	t.mu.Unlock()
	for _, id := range ids {
		if t.cancelInMemory(id) {
			continue
		}
		r := new(run)
		var err error
		if r.kept, err = t.On(t.id).Get(catalog.KeptOpenRuns, id, r); err != nil {
			return err
		}
		if r.kept > 0 && r.State != flowrun.Failed && t.has(r) {
			t.dropAlarm(r)
			r.markCancelled(t.Now())
			t.add(r)
		}
	}
	return nil
}

// cancelInMemory cancels a run that the stream holds, and reports whether it holds it.
func (t *stream) cancelInMemory(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.runs[id]
	if r == nil {
		return false
	}
	r.cancelled = true
	switch {
	case r.closing:
	case slices.Contains(t.settled, r):
		t.endWork(r)
	case r.stop != nil:
		r.stop() // its worker settles it
	default:
		name := r.laneName()
		l := t.lanes[name]
		l.queue = slices.DeleteFunc(l.queue, func(other *run) bool { return other == r })
		t.settle(r)
		t.start(name) // removes the lane if it is empty
	}
	return true
}

// endWork releases the context of a run that no worker has any more, and applies a cancellation.
// REQUIRES: t.mu is held.
func (t *stream) endWork(r *run) {
	if r.stop != nil {
		r.stop()
	}
	if r.cancelled && !r.State.Final() {
		r.markCancelled(t.Now())
	}
}

// dropAlarm removes the alarm of a stored run, if it has one.
func (t *stream) dropAlarm(r *run) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.shareOf(flowrun.KeyOf(r.Event.Owner))
	defer t.tidy(s)
	if a := t.waiting.byRun[r.ID]; a != nil {
		heap.Remove(&t.waiting, a.index)
		t.count(s, a.usage(), -1)
	}
	if i := slices.IndexFunc(s.due, func(a *alarm) bool { return a.run == r.ID }); i >= 0 {
		t.count(s, s.due[i].usage(), -1)
		s.due = slices.Delete(s.due, i, i+1)
	}
}
