package flows

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// stepInput has the values of a statement's parameters, for display.
type stepInput struct {
	Input []string `json:"input,omitempty"`
	// Kinds has an element for each input. It is nil only if release 0.3 or earlier stored the run.
	Kinds []inputKind `json:"kinds,omitzero"`
}

// inputKind tells an erasure whether an input can hold a user's id.
type inputKind string

const (
	userInput  inputKind = "user"  // the id of the row's owner or author
	idInput    inputKind = "id"    // the id of a user or group, or a text that was computed from one
	textInput  inputKind = "text"  // any other text, bytes or JSON
	otherInput inputKind = "other" // a number, for example, or the server's own words
)

// mostShownInput is how much of a value is kept to be shown.
const mostShownInput = 200

// remark returns an input that says why a step has not run.
func remark(text string) (in stepInput) {
	in.add(text, otherInput)
	return in
}

func (in *stepInput) add(text string, kind inputKind) {
	in.Input = append(in.Input, fault.Excerpt(text, mostShownInput))
	in.Kinds = append(in.Kinds, kind)
}

func (in stepInput) kind(i int) inputKind {
	if i < len(in.Kinds) {
		return in.Kinds[i]
	}
	return textInput
}

// input returns the values that a step has taken.
func (s *Service) input(r *run, step *ast.FlowStep) (in stepInput) {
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
			in.add("NULL", otherInput)
		case isOwner && ofGroup:
			in.add(v.Text(), otherInput)
		case isOwner || v.IsID() && (ref.Of == newRow || ref.Of == oldRow):
			in.add(v.Text(), userInput)
		default:
			in.add(v.Text(), kindOfInput(v))
		}
	}
	return in
}

func kindOfInput(v value.Value) inputKind {
	switch {
	case v.IsID():
		return idInput
	case isTextual(v.Kind()):
		return textInput
	}
	return otherInput
}

// mapInputs replaces each input of a run. It does not change the slices, which copies may share.
func (r *run) mapInputs(f func(text string, kind inputKind) string) {
	r.Steps = slices.Clone(r.Steps)
	for i := range r.Steps {
		step := &r.Steps[i]
		step.Input = slices.Clone(step.Input)
		for j, text := range step.Input {
			step.Input[j] = f(text, step.kind(j))
		}
	}
}
