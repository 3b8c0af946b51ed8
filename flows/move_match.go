package flows

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// stepMatch pairs the steps of a run's version with those of a newer one. Two steps are the same if
// they have the same name, or else the same text. Positions are not used: an edited step would look
// the same as a new step in the place of a removed one.
type stepMatch struct {
	run               *run
	old, next         []ast.FlowStep
	oldText, nextText []string // see comparableText
	toNew, toOld      []int    // index of the same step in the other list, or -1
}

func matchSteps(r *run, next []ast.FlowStep, source *ddl.Table) *stepMatch {
	m := &stepMatch{run: r, old: r.of.Steps, next: next,
		toNew: slices.Repeat([]int{-1}, len(r.of.Steps)), toOld: slices.Repeat([]int{-1}, len(next))}
	renamed := renamedColumns(source)
	for _, step := range m.old {
		m.oldText = append(m.oldText, comparableText(step, renamed))
	}
	for _, step := range m.next {
		m.nextText = append(m.nextText, comparableText(step, renamed))
	}
	m.pair(func(i, j int) bool {
		return isNamed(m.old, i) && isNamed(m.next, j) && m.old[i].Name == m.next[j].Name
	})
	m.pair(func(i, j int) bool { return m.oldText[i] == m.nextText[j] })
	return m
}

// pair matches, in order, the steps that have no partner yet.
func (m *stepMatch) pair(same func(i, j int) bool) {
	for i := range m.old {
		for j := range m.next {
			if m.toNew[i] < 0 && m.toOld[j] < 0 && same(i, j) {
				m.toNew[i], m.toOld[j] = j, i
			}
		}
	}
}

// isNamed reports whether a step has a name other than its number.
func isNamed(steps []ast.FlowStep, i int) bool { return steps[i].Name != strconv.Itoa(i+1) }

// comparableText returns a text that is equal for two steps if they differ only in their names,
// the bodies of their loops, spacing, the case of words, and columns of the source that were
// renamed.
func comparableText(step ast.FlowStep, renamed map[string]string) string {
	step.Name = ""
	texts := []*string{&step.SQL, &step.Until, &step.UntilTime, &step.When}
	switch {
	case step.Loop != nil:
		step.Loop = &ast.FlowLoop{Name: step.Loop.Name, Query: step.Loop.Query}
		texts = append(texts, &step.Loop.Query)
	case step.HTTP != nil:
		step.HTTP = new(*step.HTTP)
		texts = append(texts, &step.HTTP.Body)
	case step.Push != nil:
		step.Push = new(*step.Push)
		texts = append(texts, &step.Push.User, &step.Push.Body)
	case step.Generate != nil:
		step.Generate = new(*step.Generate)
		texts = append(texts, &step.Generate.Messages, &step.Generate.Into.Where,
			&step.Generate.Label)
	case step.Run != nil:
		step.Run = new(*step.Run)
		texts = append(texts, &step.Run.Args)
	}
	for _, text := range texts {
		*text = plan.Summarize(*text).Normalized(renamed)
	}
	text, _ := json.Marshal(step) // the flow was stored in the same encoding
	return string(text)
}

// loopOf returns the index of the innermost loop around a step, or -1.
func loopOf(steps []ast.FlowStep, i int) int {
	if loops := enclosingLoops(steps, i); len(loops) > 0 {
		return loops[len(loops)-1]
	}
	return -1
}

// active reports whether an old step is a loop that the run is in.
func (m *stepMatch) active(i int) bool {
	return slices.ContainsFunc(m.run.Loops, func(l flowrun.Loop) bool { return l.Step == i })
}

// finished reports whether the run is past an old step, in the current round of its loops.
func (m *stepMatch) finished(i int) bool {
	r := m.run
	if i < r.Step {
		return !m.active(i)
	}
	return r.Move != nil && slices.ContainsFunc(append(enclosingLoops(m.old, i), i),
		func(i int) bool { return slices.Contains(r.Move.Finished, i) })
}

// ranBefore reports whether an old step was executed in an earlier round of a loop.
func (m *stepMatch) ranBefore(i int) bool {
	return slices.ContainsFunc(m.run.Loops, func(l flowrun.Loop) bool {
		return l.At > 0 && slices.Contains(enclosingLoops(m.old, i), l.Step)
	})
}

func (m *stepMatch) begun(i int) bool {
	return i >= 0 && (m.active(i) || m.finished(i) || m.ranBefore(i))
}

func (m *stepMatch) finishedInNew(j int) bool { return m.toOld[j] >= 0 && m.finished(m.toOld[j]) }

// sameLoop reports whether an old and a new step are directly in the same loop, or both in none.
func (m *stepMatch) sameLoop(i, j int) bool {
	was, is := loopOf(m.old, i), loopOf(m.next, j)
	return was < 0 && is < 0 || was >= 0 && is >= 0 && m.toNew[was] == is
}

// mayBeEdit reports whether a new step without a partner may be an edit of an old one without a
// partner. Steps that only read don't count, since it does no harm to repeat them.
func (m *stepMatch) mayBeEdit(i, j int) bool {
	return m.toNew[i] < 0 && m.toOld[j] < 0 && !(isNamed(m.old, i) && isNamed(m.next, j)) &&
		effectOf(&m.old[i]) != "" && effectOf(&m.old[i]) == effectOf(&m.next[j])
}

// effectOf returns the kind of a step's effect, or "" if it has none.
func effectOf(step *ast.FlowStep) string {
	switch {
	case step.HTTP != nil:
		return "call"
	case step.Push != nil:
		return "push"
	case step.Generate != nil:
		return "answer"
	case step.Run != nil:
		return "flow"
	case step.Wait > 0 || step.Until != "" || step.UntilTime != "":
		return "wait"
	case hasEffect(step):
		return "write"
	}
	return ""
}

// failedStep returns the new index of the step that failed, or -1 if it was removed.
func (m *stepMatch) failedStep() int {
	i := m.run.Step
	if i == len(m.old) {
		return -1
	}
	for j := range m.next {
		if m.toNew[i] == j || m.mayBeEdit(i, j) && m.sameLoop(i, j) {
			return j
		}
	}
	return -1
}

// check returns an error if continuing could repeat a finished step or skip an unfinished one.
func (m *stepMatch) check() error {
	for _, l := range m.run.Loops {
		if j := m.toNew[l.Step]; j < 0 || m.next[j].Loop == nil {
			return fmt.Errorf("it is inside the FOR EACH of step %s, which the current version has "+
				"changed or removed; %s", m.old[l.Step].Name, keepAdvice)
		}
	}
	for j := range m.next {
		if err := m.checkPlace(j); err != nil {
			return err
		}
	}
	for i := range m.old {
		if err := m.checkIdentity(i); err != nil {
			return err
		}
	}
	return nil
}

const keepAdvice = "retry it with a version that leaves that as it was, or cancel it"

// checkPlace refuses a new step that is in the wrong place for a loop that has begun.
func (m *stepMatch) checkPlace(j int) error {
	i, around, name := m.toOld[j], loopOf(m.next, j), m.next[j].Name
	loops := m.run.Loops
	switch {
	case i >= 0 && !m.sameLoop(i, j) && (m.begun(i) || around >= 0 && m.begun(m.toOld[around])):
		return fmt.Errorf("step %s has moved into or out of a FOR EACH, and the run has begun one "+
			"of them; %s", name, keepAdvice)
	case i < 0 && around >= 0 && m.finishedInNew(around):
		return fmt.Errorf("step %s is new or changed, in a FOR EACH that the run has finished; %s",
			name, keepAdvice)
	case len(loops) > 0 && j < m.toNew[loops[len(loops)-1].Step] && !m.finishedInNew(j) &&
		!m.active(i):
		return fmt.Errorf("step %s has not run, but comes before the FOR EACH that the run is in; %s",
			name, keepAdvice)
	}
	return nil
}

// checkIdentity refuses an old step without a partner that can be mistaken for another step.
func (m *stepMatch) checkIdentity(i int) error {
	if m.toNew[i] >= 0 {
		return nil
	}
	for j := range m.next {
		// An edit that stays in its loop only affects the remaining rounds.
		leftLoop := m.ranBefore(i) &&
			!slices.Contains(enclosingLoops(m.next, j), m.toNew[loopOf(m.old, i)])
		if m.mayBeEdit(i, j) && (m.finished(i) || leftLoop) {
			return fmt.Errorf("it has finished step %s of version %d, and step %s of the current "+
				"version may be an edit of that step or a new one; retry it with a version in which "+
				"the finished step is unchanged, and name steps with STEP so that they can be edited",
				m.old[i].Name, m.run.Version, m.next[j].Name)
		}
		// Of two equal steps, the one that is left was paired with the first. That is only a guess,
		// unless it has kept its place and the other one was edited.
		twin := m.toOld[j]
		if twin >= 0 && m.finished(twin) && !m.finished(i) && m.oldText[twin] == m.oldText[i] &&
			!(isNamed(m.next, j) && m.old[twin].Name == m.next[j].Name) &&
			(twin != j || len(m.next) < len(m.old)) {
			return fmt.Errorf("steps %s and %s of version %d are equal, it has finished only one, and "+
				"step %s of the current version may be either; %s", m.old[twin].Name, m.old[i].Name,
				m.run.Version, m.next[j].Name, keepAdvice)
		}
	}
	return nil
}
