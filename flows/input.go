package flows

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// remark returns an input that says why a step has not run.
func remark(text string) (in flowrun.StepInput) {
	in.Add(text, flowrun.OtherInput)
	return in
}

// input returns the values that a step has taken.
func (s *Service) input(r *run, step *ast.FlowStep) (in flowrun.StepInput) {
	p, params, err := s.bind(r, textOf(step))
	if err != nil { // the step has said so
		return in
	}
	_, ofGroup := r.Event.Owner.Group()
	for i, v := range params {
		ref := p.References[i]
		isOwner := ref.Of == eventRow && strings.EqualFold(ref.Path[len(ref.Path)-1], "owner") &&
			v.IsID() && v.Str() == r.Event.Owner.Shown()
		switch {
		case v.IsNull():
			in.Add("NULL", flowrun.OtherInput)
		case isOwner && ofGroup:
			in.Add(v.Text(), flowrun.OtherInput)
		case isOwner || v.IsID() && (ref.Of == newRow || ref.Of == oldRow):
			in.Add(v.Text(), flowrun.UserInput)
		default:
			in.Add(v.Text(), kindOfInput(v))
		}
	}
	return in
}

func kindOfInput(v value.Value) flowrun.InputKind {
	switch {
	case v.IsID():
		return flowrun.IDInput
	case flowrun.IsTextual(v.Kind()):
		return flowrun.TextInput
	}
	return flowrun.OtherInput
}
