package flows

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// requireUpgrade refuses a statement with an option that the previous release would lose, until
// CLUSTER UPGRADE.
func requireUpgrade(ctx context.Context, t *system.Tables, statement any) error {
	var options ast.FlowOptions
	switch n := statement.(type) {
	case *ast.CreateFlow:
		options = n.FlowOptions
	case *ast.AlterFlow:
		options = n.Set
	}
	if options.StreamInterval == nil {
		return nil
	}
	return upgrade.Release06.Require(ctx, t, "the flow option stream_interval")
}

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
