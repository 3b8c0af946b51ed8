package flows

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
)

// All tool calls of one GENERATE step have one label, so that their user can undo them together.
// The label is part of the conversation, which is stored before the first call, so it is the same
// in all later attempts.
//
// A procedure with its definer's rights gets the label too. If it writes, the undo is refused as a
// whole. Leaving it unlabelled would let the undo succeed and take back only a part of the turn.

// labelQuery returns the query for the expression after LABEL.
func labelQuery(expression string) string { return "SELECT (" + expression + ") AS label" }

// chooseLabel sets the label of the step's tool calls, after the conversation has been loaded.
func (g *generation) chooseLabel(ctx context.Context, id session.Identity) (err error) {
	r := g.run
	switch {
	case g.RunID != r.ID && (r.Restored == nil || !r.Restored.Labels):
		g.ToolLabel = "" // an undo would miss the calls before the restore
	case len(g.Tools) == 0 || g.History != nil:
	case g.Label == "":
		g.ToolLabel = "flow-" + r.originalID() + "-" + r.stepKey()
	default:
		g.ToolLabel, err = g.evaluateLabel(ctx, id)
	}
	return err
}

func (g *generation) evaluateLabel(ctx context.Context, id session.Identity) (string, error) {
	ctx, cancel := g.run.withTimeout(ctx)
	defer cancel()
	row, err := g.stream.sql(ctx, g.run, id, labelQuery(g.Label))
	if err != nil {
		return "", err
	}
	label, err := row["label"].Value()
	if err != nil {
		return "", err
	}
	if label.IsNull() || label.Text() == "" {
		return "", flowrun.Permanent(fault.New(fault.InvalidParameter, "the value of LABEL is NULL or "+
			"empty; use a text that is different for each answer, such as CONCAT('turn-', NEW.id)"))
	}
	if err := labels.Check(label.Text()); err != nil {
		return "", flowrun.Permanent(err)
	}
	return label.Text(), nil
}
