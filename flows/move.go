package flows

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// RETRY ... CURRENT VERSION moves a run to another list of steps. Afterwards every step of the new
// version that the run has not finished is executed once, in the new order, and no finished step is
// executed again. stepMatch decides which steps those are.
//
// Request ids, the ids of HTTP calls and child runs, and the names of loop pages all contain a
// step's index or number, which another step may have now. So those of a moved run get the version
// as a prefix. The exception is the step that failed: it may have taken effect although it reported
// an error, as after a timeout, so it keeps its ids.

func movePrefix(m *flowrun.VersionMove) string {
	if m == nil {
		return ""
	}
	return "v" + strconv.Itoa(m.Version) + "."
}

// position identifies the current execution of a step within the run's present version.
func (r *run) position() string { return strconv.Itoa(r.Step) + r.iteration() }

// stepKey identifies the current execution of a step within its run.
func (r *run) stepKey() string {
	position := r.position()
	if r.Move != nil && r.Move.Failed == position {
		return r.Move.Key
	}
	return movePrefix(r.Move) + position
}

// callKey is stepKey for HTTP calls, which use the name of the step.
func (r *run) callKey() string {
	if r.Move != nil && r.Move.Failed == r.position() {
		return r.Move.Call
	}
	return movePrefix(r.Move) + r.step().Name + r.iteration()
}

// callID returns the webhook-id of the current step.
func (r *run) callID() string { return r.originalID() + "-" + r.callKey() }

// pagesKey identifies the stored pages of a FOR EACH step.
func (r *run) pagesKey(step int) string {
	for _, l := range r.Loops {
		if l.Step == step && l.Pages != "" {
			return l.Pages
		}
	}
	return movePrefix(r.Move) + strconv.Itoa(step)
}

// passFinished advances past a step that the run finished in an earlier version, if it is at one.
func (t *stream) passFinished(r *run) bool {
	if r.Move == nil || !slices.Contains(r.Move.Finished, r.Step) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	rest := *r.Move
	rest.Finished = slices.DeleteFunc(slices.Clone(rest.Finished),
		func(i int) bool { return i == r.Step })
	r.Move, r.unchanged = &rest, false
	t.advance(r)
	return true
}

// moveTo moves a dead letter to a version, whose table is source, or returns why that is not safe.
// After an error the run must not be stored.
func (r *run) moveTo(v *Version, source *ddl.Table) error {
	begun := r.Step > 0 || len(r.Steps) > 0
	switch {
	case v.skipsOldRow(&r.Event):
		return errors.New("it was triggered by UNDO CHANGES or an import, for which a flow with " +
			"GENERATE or STREAM does not run; retry it without CURRENT VERSION, or cancel it")
	case r.Round != nil || r.isRound() && v.Each == nil ||
		begun && r.Event.Owner == "" && v.Each != nil:
		return errors.New("a round can't change its version once it has begun, and a run can't " +
			"become a round or stop being one; cancel it, and use RUN FLOW")
	case r.of == nil && begun:
		return fmt.Errorf("%w; cancel it", errForgotten)
	case r.of == nil:
		r.Move = &flowrun.VersionMove{Version: v.Number}
		r.Loops, r.Passed, r.Until, r.Since, r.Push = nil, false, time.Time{}, time.Time{}, nil
	case r.of.Table != v.Table || (r.of.Action == "") != (v.Action == ""):
		return fmt.Errorf("it was triggered by %s, but version %d is triggered by %s; retry it "+
			"without CURRENT VERSION, or cancel it", r.of.source(), v.Number, v.source())
	case r.of.Steps[0].Program && v.Steps[0].Program: // the names of its steps identify them
	case begun && (r.of.Steps[0].Program || v.Steps[0].Program):
		return errors.New("it has finished steps, and only one of the versions is written in Go; " +
			"retry it without CURRENT VERSION, or cancel it")
	default:
		// The step may have failed after it entered its loop, which its next attempt would undo.
		r.Loops = slices.DeleteFunc(r.Loops, func(l flowrun.Loop) bool { return l.Step == r.Step })
		m := matchSteps(r, v.Steps, source)
		if err := m.check(); err != nil {
			return err
		}
		r.renameResults(m)
		r.reposition(m, v.Number)
	}
	r.Version, r.of = v.Number, v
	return r.checkConversations()
}

// checkConversations refuses a moved run that has a conversation which no step would continue, if
// a GENERATE could make its calls again.
func (r *run) checkConversations() error {
	hasTools, continued := false, ""
	for i := range r.of.Steps {
		if g := r.of.Steps[i].Generate; g != nil {
			hasTools = hasTools || len(g.Tools) > 0
			if r.Move != nil && r.Move.Failed == strconv.Itoa(i)+r.iteration() {
				continued = flowrun.ConversationPrefix + r.Move.Key
			}
		}
	}
	for name := range r.Outputs {
		if hasTools && name != continued && strings.HasPrefix(name, flowrun.ConversationPrefix) &&
			!strings.HasPrefix(name, failedTurnPrefix) {
			return errors.New("it has called tools in a GENERATE that the current version would not " +
				"continue, so they could be called again; retry it without CURRENT VERSION, or with a " +
				"version in which that step has the same name, or cancel it")
		}
	}
	return nil
}

// renameResults stores the results of steps under their names in the new version. Those of removed
// steps get names that no step can have.
func (r *run) renameResults(m *stepMatch) {
	names := make(map[string]string)
	for i := range m.old {
		if name := m.old[i].Name; m.toNew[i] >= 0 {
			names[name] = m.next[m.toNew[i]].Name
		} else {
			names[name] = fmt.Sprintf("%s (version %d)", name, r.Version)
		}
	}
	outputs := maps.Clone(r.Outputs)
	maps.DeleteFunc(r.Outputs, func(name string, _ record) bool { return names[name] != "" })
	for i := range r.Steps {
		if d := &r.Steps[i]; names[d.Name] != "" {
			r.Outputs[names[d.Name]], d.Name = outputs[d.Name], names[d.Name]
		}
	}
}

// reposition sets the run to the first step of the new version that it has not finished.
func (r *run) reposition(m *stepMatch, version int) {
	move := &flowrun.VersionMove{Version: version}
	failed := m.failedStep()
	if failed >= 0 {
		move.Failed, move.Key, move.Call = strconv.Itoa(failed)+r.iteration(), r.stepKey(), r.callKey()
	}
	step, last := 0, len(m.next)
	loops := slices.Clone(r.Loops)
	for i := range loops {
		l := &loops[i]
		l.Pages, l.Step = r.pagesKey(l.Step), m.toNew[l.Step]
		step, last = l.Step+1, l.Step+m.next[l.Step].Loop.Steps // stream.advance ends a round
	}
	for j := step; j < len(m.next); j++ {
		if !m.finishedInNew(j) {
			continue
		}
		if after := j + 1 + bodyLength(&m.next[j]); j == step && after <= last {
			step = after
		} else {
			move.Finished = append(move.Finished, j)
		}
		j += bodyLength(&m.next[j])
	}
	if step != failed || m.oldText[r.Step] != m.nextText[failed] {
		r.Passed, r.Until, r.Since, r.Push = false, time.Time{}, time.Time{}, nil
	}
	r.Step, r.Loops, r.Move = step, loops, move
}

// bodyLength returns the number of steps in a loop, and 0 for any other step.
func bodyLength(step *ast.FlowStep) int {
	if step.Loop == nil {
		return 0
	}
	return step.Loop.Steps
}
