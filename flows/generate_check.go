package flows

import (
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/answerschema"
	"github.com/kalamdb/kalamdb-go/flows/internal/chat"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// checkGenerate refuses an unusable SCHEMA, and tools in a flow whose runs never have an asker.
func checkGenerate(v *Version, g *ast.FlowGenerate) error {
	if len(g.Tools) > 0 && v.Table.Name == "" {
		return fault.New(fault.InvalidSQL, "TOOLS run as the user who wrote the triggering change, so "+
			"the flow must be ON INSERT, UPDATE, DELETE or STREAM; have users write their question to "+
			"a table")
	}
	if g.Schema != "" {
		_, err := answerschema.Compile(g.Schema)
		return err
	}
	return nil
}

// warnOfGenerate returns the first problem of a step's messages, model or tools, or "". columns are
// those of MESSAGES, if they are known.
func (s *Service) warnOfGenerate(ctx context.Context, f *Flow, step *ast.FlowStep, columns []string,
) string {
	g := step.Generate
	if g == nil {
		return ""
	}
	fails := func(err error) string {
		return fmt.Sprintf("step %s would fail now: %s", step.Name, fault.From(err).Message)
	}
	if columns != nil && (!slices.Contains(columns, "role") || !slices.Contains(columns, "content")) {
		return fails(chat.ErrMessageColumns)
	}
	if err := checkPartsColumn(s.Catalog.Snapshot(), f.Namespace, g); err != nil {
		return fails(err)
	}
	creator := session.Identity{Caller: f.By, Role: f.Role}
	model, err := s.Models.Open(ctx, engine.ModelCaller{Rights: creator, Payer: creator}, g.Model)
	if err != nil {
		return fails(err)
	}
	for _, ref := range g.Tools {
		name := toolName(f.Namespace, ref)
		if isFlowTool(g, ref) {
			if _, err := s.toolFlow(name); err != nil {
				return fails(err)
			}
			continue
		}
		if _, granted, err := model.Tool(name); err != nil {
			return fails(err)
		} else if !granted {
			return fmt.Sprintf("step %s: tools run as the user who asked, and nobody has EXECUTE on "+
				"%s; allow it with GRANT EXECUTE ON PROCEDURE %[2]s TO user", step.Name, name)
		}
		if asDefiner, err := model.WritesAsDefiner(name); err != nil {
			return fails(err)
		} else if asDefiner && g.Label != "" {
			return fmt.Sprintf("step %s: %s writes with its definer's rights, so a label under which "+
				"it is called can't be undone; create it with SQL SECURITY INVOKER", step.Name, name)
		}
	}
	return ""
}
