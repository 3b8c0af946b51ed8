package schema

import (
	"context"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlsummary"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// generateFinder is implemented by the service that runs flows.
type generateFinder interface {
	GenerateSteps(id session.Identity, model string) []dependant.Call
}

// WarnOfDroppedModel names the procedures and flows that use a model in EMBED or GENERATE.
func (s *Schema) WarnOfDroppedModel(ctx context.Context, c *statement.Call, name string) {
	tables := s.Catalog.Snapshot()
	s.warnOfDependants(ctx, c, tables, tables, name)
	if s.Rewriter == nil {
		return
	}
	if flows, ok := s.Rewriter.Followers().(generateFinder); ok {
		warn(c, dependant.BrokenCalls(flows.GenerateSteps(c.ID, name), modelIsGone(name).Message)...)
	}
}

func modelIsGone(name string) *fault.Error {
	return fault.New(fault.NotFound, "model %s does not exist", name)
}

// embedsWith reports whether a statement has an EMBED that names a model in a literal.
func embedsWith(sql, model string) bool {
	return slices.ContainsFunc(plan.Summarize(sql).Uses().Calls, func(c sqlsummary.Call) bool {
		return (c.Name == "embed" || c.Name == "try_embed") && strings.EqualFold(c.Literal, model)
	})
}
