package flows

import (
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// checkUpgrade refuses a version that a node of release 0.2 would misread, while the cluster may
// have one.
func (s *Service) checkUpgrade(v *Version) error {
	if v.Each != nil {
		return s.RequireUpgrade("FOR EACH in flows")
	}
	if action.HasOwner(v.Action) {
		return s.RequireUpgrade("the action '" + v.Action + "'")
	}
	for i := range v.Steps {
		if feature := newFeatureOf(&v.Steps[i]); feature != "" {
			return s.RequireUpgrade(feature)
		}
	}
	return s.checkCallUpgrade(v, nil)
}

// newFeatureOf names something in a step that release 0.2 does not have, or returns "".
func newFeatureOf(step *ast.FlowStep) string {
	feature := flows.NewStepSyntax(step)
	if feature == "" && step.HTTP != nil && hasSecretInURL(step.HTTP) {
		return "secrets in the URLs of HTTP steps"
	}
	return feature
}
