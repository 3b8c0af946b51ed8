package flows

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// With keep_texts = false, a run that has ended has no copy of a text, so deleting the row is
// enough to forget it. Numbers and times stay, so a dead letter that needs only these can be
// retried. The option of the flow's current version applies to all of its runs.

const textNotKept = "removed by keep_texts = false"

// generateStatusColumns are the texts in a GENERATE step's result that have nothing of the turn.
var generateStatusColumns = []string{"finish_reason", "error_code", "error_reason", "label"}

func (s *Service) dropsTexts(r *run) bool {
	f := s.flow(r.Flow)
	return f == nil || f.DropTexts || r.Tool != nil && r.Tool.DropTexts
}

// isText reports whether a value is a text, bytes, JSON, or a vector, which can reveal its text.
func isText(c cell) bool {
	return flowrun.IsTextual(c.Kind) || c.Kind == value.Embedding || c.Kind >= flowrun.Base64Kind
}

// dropTexts applies the option to a copy of an ended run.
func (s *Service) dropTexts(r *run) {
	if !s.dropsTexts(r) || r.Event.Action == gapAction {
		return
	}
	before := r.Outputs
	r.MapValues(func(c cell) cell {
		if isText(c) {
			return flowrun.DroppedCell(textNotKept)
		}
		return c
	})
	for name, out := range before {
		generated := r.of != nil && slices.ContainsFunc(r.of.Steps,
			func(s ast.FlowStep) bool { return s.Name == name && s.Generate != nil })
		awaited := r.State == flowrun.Completed && r.Parent != "" && r.Tool == nil && len(r.Steps) > 0 &&
			name == r.Steps[len(r.Steps)-1].Name
		for column, c := range out {
			if name == flowrun.AskerOutput || name == flowrun.PayerOutput || awaited ||
				generated && slices.Contains(generateStatusColumns, column) {
				r.Outputs[name][column] = c
			}
		}
	}
	r.MapInputs(func(string, flowrun.InputKind) string { return textNotKept })
	if r.Error, r.ErrorMarks = "", ""; r.failure != nil { // errors quote values
		r.Error = fmt.Sprintf("%s; the message was %s", codeOfFailure(r.failure), textNotKept)
	}
}
