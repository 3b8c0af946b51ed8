package flows

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A step with PARTS claims its row by writing its turn's id into the first part. That id is then in
// the condition of each write and check. So a row that a later run has claimed, or that was cleared
// or inserted again, is gone for the step, even if it still matches WHERE.

// turnID is the same after a restore, and begins with the event's seq at a fixed width.
func (g *generation) turnID() string {
	id, _ := flowrun.ParseID(g.run.originalID())
	return flowrun.FinalName(id.Seq, g.run.originalID())
}

func (g *generation) turnIDSQL() string { return dialect.QuoteIdent(g.Parts) + "->>'$[0].turn'" }

// withTurnID puts the turn's id into the first part, which it adds if there is none yet.
func (g *generation) withTurnID(parts []part) []part {
	if len(parts) == 0 {
		parts = []part{{Type: "step-start"}}
	}
	parts[0].Turn = g.turnID()
	return parts
}

// claimRow writes the first parts, or returns errRowGone if the row has the turn of a later event.
func (g *generation) claimRow(ctx context.Context, parts []part) error {
	where, params := g.row.where, g.row.params
	g.row.narrow(fmt.Sprintf("LEFT(COALESCE(%s, ''), %d) <=", g.turnIDSQL(), flowrun.FinalPrefixLen),
		value.NewText(g.turnID()[:flowrun.FinalPrefixLen]))
	if err := g.row.setParts(ctx, g.Parts, g.withTurnID(parts)); err != nil {
		return err
	}
	g.row.setCondition(where, params)
	return g.requireClaim(ctx, g.row)
}

// requireClaim limits a writer to a row with this turn, and returns errRowGone if there is none.
func (g *generation) requireClaim(ctx context.Context, w *textWriter) error {
	w.narrow(g.turnIDSQL()+" =", value.NewText(g.turnID()))
	return w.checkRow(ctx)
}

// reopenRow finds the claimed row by its key, since a stop makes the step's condition false. It
// sets g.replaced if the row exists without the turn.
func (g *generation) reopenRow(ctx context.Context, id session.Identity) (*textWriter, error) {
	w, err := g.stream.newTextWriter(g.run, id, &g.Into)
	if err != nil {
		return nil, err
	}
	w.setCondition("TRUE", nil)
	if err := w.addKey(g.RowKey); err != nil {
		return nil, err
	}
	if err := w.checkRow(ctx); err != nil {
		return nil, err
	}
	err = g.requireClaim(ctx, w)
	g.replaced = errors.Is(err, errRowGone)
	return w, err
}

// isAnswered reports whether an event inserts a row that already has a turn in a column of the
// version's PARTS, as an import or a copy does. A run would call its tools a second time.
func (v *Version) isAnswered(e *event) bool {
	return e.Old == nil && slices.ContainsFunc(v.Steps, func(s ast.FlowStep) bool {
		g := s.Generate
		if g == nil || g.Parts == "" || g.Into.Table.Name != v.Table.Name {
			return false
		}
		parts := parseParts(e.New[strings.ToLower(g.Parts)].Textual())
		return len(parts) > 0 && parts[0].Turn != ""
	})
}
