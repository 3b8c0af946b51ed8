package upgrade

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// CheckFlow holds back a flow with clauses that the previous release would ignore. That release
// would, for example, call a tool without its approval.
func CheckFlow(ctx context.Context, t *system.Tables, source *ast.FlowSource, steps []ast.FlowStep,
) error {
	isNew := func(s ast.FlowStep) bool {
		g := s.Generate
		return g != nil && (g.Parts != "" || g.Schema != "" || len(g.FlowTools)+len(g.Approvals) > 0)
	}
	if source.Signature == nil && !slices.ContainsFunc(steps, isNew) {
		return nil
	}
	return Release05.Require(ctx, t, "PARTS, SCHEMA, WITH APPROVAL or flows as tools")
}
