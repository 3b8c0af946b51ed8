package flows

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func (s *Service) explain(ctx context.Context, c *statement.Call, n *ast.ExplainFlowRun) (
	*statement.Answer, error,
) {
	line, err := s.askAbout(ctx, c.ID, n.ID, question{Explain: n.ID})
	if c.ID.ReadOnly {
		line = withoutError(line)
	}
	return oneText("explanation", line), err
}

// explainHere says in one line what a run waits for, since when, and what would end it.
func (s *Service) explainHere(shard ident.ShardID, id string) (string, error) {
	r, f, err := s.one(shard, id)
	if err != nil {
		return "", err
	}
	line, err := s.reason(shard, r, f)
	return strings.Join(strings.Fields(line), " "), err
}

func shownTime(t time.Time) string { return t.UTC().Format(time.DateTime) }

// reason explains a run. An error must follow words that explainedError matches.
func (s *Service) reason(shard ident.ShardID, r *run, f *Flow) (string, error) {
	since := r.Since
	if since.IsZero() {
		since = r.Event.Time
	}
	waits := fmt.Sprintf("step %s has been waiting since %s ", r.stepName(), shownTime(since))
	step := r.step()
	do, _ := s.programOf(r.Name)
	_, suspended, err := s.creatorOf(&f.Version)
	switch {
	case err != nil:
		return "", err
	case r.State == flowrun.Completed:
		return "the run completed at " + shownTime(r.Ended), nil
	case r.State == flowrun.Cancelled:
		return "the run was cancelled at " + shownTime(r.Ended) + ", at step " + r.stepName(), nil
	case r.State == flowrun.Failed && r.Version != f.Number:
		return fmt.Sprintf("step %s of version %d failed at %s (attempts: %d): %s; use RETRY FLOW "+
			"RUN '%s' to try again, and add CURRENT VERSION to continue with version %d",
			r.stepName(), r.Version, shownTime(r.Ended), r.Attempts, r.Error, r.ID, f.Number), nil
	case r.State == flowrun.Failed:
		return fmt.Sprintf(
			"step %s failed at %s (attempts: %d): %s; use RETRY FLOW RUN '%s' to try again",
			r.stepName(), shownTime(r.Ended), r.Attempts, r.Error, r.ID), nil
	case suspended != "":
		return waits + "and the flow is stopped: " + suspended, nil
	case step == nil:
		return waits + "for a version of the flow that is no longer stored, and will fail", nil
	case r.isRound() && !f.Paused && r.State != flowrun.Retrying:
		return r.describeRound(), nil
	case r.After != "" && r.State == flowrun.Waiting && !f.Paused:
		return waits + "for run '" + r.After + "' of the same owner to end", nil
	case step.Program && do == nil:
		return waits + "for a program to call flows.Register for " + r.Name, nil
	case r.State == flowrun.Running && r.of.Timeout == 0:
		return fmt.Sprintf("step %s has been running since %s; the flow has no timeout", r.stepName(),
			shownTime(since)), nil
	case r.State == flowrun.Running && step.Generate != nil:
		return fmt.Sprintf("step %s has been streaming since %s; each attempt times out after %s "+
			"of silence, or %s while the model thinks", r.stepName(), shownTime(since), r.of.Timeout,
			max(r.of.Timeout, thinkingTimeout)), nil
	case r.State == flowrun.Running && step.HTTP != nil && step.HTTP.Stream != nil:
		return fmt.Sprintf("step %s has been streaming since %s; each attempt times out after %s "+
			"of silence", r.stepName(), shownTime(since), r.of.Timeout), nil
	case r.State == flowrun.Running:
		return fmt.Sprintf("step %s has been running since %s; each attempt times out after %s",
			r.stepName(), shownTime(since), r.of.Timeout), nil
	case f.Paused:
		return waits + "and the flow is paused; ALTER FLOW " + r.Name + " RESUME continues it", nil
	case r.State == flowrun.Retrying:
		return fmt.Sprintf("step %s has been failing since %s (attempts: %d of %d); last error: "+
			"%s; the next attempt is at %s",
			r.stepName(), shownTime(since), r.Attempts, r.of.Retries+1,
			r.Error, shownTime(r.Next)), nil
	case r.throttled && f.Rate != "":
		return waits + "for its turn; the flow's rate is " + f.Rate, nil
	case r.State == flowrun.Queued:
		if ahead := s.ahead(shard, r); ahead != "" {
			return waits + "for run '" + ahead + "' of the same owner to finish or start waiting",
				nil
		}
		return fmt.Sprintf("%sfor other runs to finish; the flow's concurrency is %d", waits,
			f.Concurrency), nil
	case r.Approval.Pending():
		return waits + "for its user to approve a tool call, which expires at " +
			shownTime(r.Approval.Expires), nil
	case r.Child != "":
		return waits + "for run '" + r.Child + "' of a tool to finish", nil
	case step.Push != nil && r.Push != nil:
		return fmt.Sprintf("%sto retry some devices at %s (attempts: %d of %d); last error: %s", waits,
			shownTime(r.Next), r.Push.Attempts, r.of.Retries+1, r.Push.Problem), nil
	case step.Until != "" && step.Timeout > 0:
		return waits + "for a row from " + step.Until + "; it times out and continues at " +
			shownTime(since.Add(step.Timeout)), nil
	case step.Until != "":
		return waits + "for a row from " + step.Until + "; it has no timeout", nil
	case step.Run != nil:
		other, err := s.read(r.nameOf(step.Run))
		if err != nil || other == nil {
			return waits + "for flow " + r.nameOf(step.Run) + ", which was dropped, and will fail", err
		}
		return waits + "for run '" + r.childID(other) + "' of " + other.FullName() +
			" to finish", nil
	}
	return waits + "until " + shownTime(r.Next), nil
}

// ahead returns the id of the run that a queued one waits for in its lane, "" for none.
func (s *Service) ahead(shard ident.ShardID, r *run) string {
	t := s.streamIn(shard, r.Flow)
	if t == nil {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lanes[r.laneName()]
	if l == nil || len(l.working) == 0 ||
		slices.ContainsFunc(l.working, func(w *run) bool { return w.ID == r.ID }) {
		return ""
	}
	return l.working[0].ID
}

// step returns the step that a run is at, nil where its version is no longer kept.
func (r *run) step() *ast.FlowStep {
	if r.of == nil {
		return nil
	}
	return &r.of.Steps[min(r.Step, len(r.of.Steps)-1)]
}

func (r *run) stepName() string {
	switch step := r.step(); {
	case r.State == flowrun.Completed:
		return ""
	case r.isRound():
		return roundStep
	case step != nil:
		return step.Name
	}
	return strconv.Itoa(r.Step + 1)
}
