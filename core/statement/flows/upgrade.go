package flows

import (
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// NewStepSyntax names syntax in a step that release 0.2 does not have, or returns "".
//
// Deprecated: every node reads all steps.
func NewStepSyntax(step *ast.FlowStep) string {
	switch c := step.HTTP; {
	case step.When != "":
		return "conditions on steps"
	case step.Loop != nil:
		return "FOR EACH in flows"
	case step.UntilTime != "":
		return "WAIT UNTIL TIME"
	case step.Push != nil:
		return "PUSH in flows"
	case step.Generate != nil:
		return "GENERATE in flows"
	case c == nil:
	case c.URLRest != nil || c.ComputedHeaders != nil:
		return "values in the URLs and headers of HTTP steps"
	case c.Accept != nil || c.Stream != nil:
		return "ACCEPT and STREAM in HTTP steps"
	}
	return ""
}
