package flows

import (
	"regexp"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// A read-only caller sees how far a run has come, but none of its values or errors; see package
// readonly. The asking node hides them, because the leader of a shard may run release 0.3.

// hideValues removes the steps' inputs and outputs, and the error, from a run that a leader has
// listed.
func (r *run) hideValues() {
	if r.Error != "" {
		r.Error = privacy.HiddenFromReadOnly
	}
	for i := range r.Steps {
		if len(r.Steps[i].Input) > 0 {
			r.Steps[i].Input = []string{privacy.HiddenFromReadOnly}
		}
	}
	for name, out := range r.Outputs {
		r.Outputs[name] = out.Mapped(func(cell) cell {
			return flowrun.CellOf(value.NewText(privacy.HiddenFromReadOnly))
		})
	}
}

// explainedError matches an explanation from the words that introduce its error; see reason.
var explainedError = regexp.MustCompile(`( \(attempts: [^)]*\)|; it will retry).*`)

// withoutError returns an explanation up to its error, if it has one.
func withoutError(explanation string) string {
	return explainedError.ReplaceAllString(explanation, "$1; the error is "+privacy.HiddenFromReadOnly)
}
