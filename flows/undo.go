package flows

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A question that UNDO CHANGES brings back has been answered and paid for. So a flow that streams
// an answer never runs for a change of an undo, neither directly nor by a RUN FLOW step. Other
// flows run, and can check EVENT.undo.

// Columns of an event that describe the origin of its change.
const (
	undoColumn  = "undo"
	labelColumn = "label"
)

// isOriginColumn reports whether a name is one of these columns. Release 0.3 did not have them, so
// a table named event hides them, instead of making its own columns ambiguous.
func isOriginColumn(name string) bool {
	return strings.EqualFold(name, undoColumn) || strings.EqualFold(name, labelColumn)
}

// setOrigin adds the origin of a change, which may be nil, to its event.
func setOrigin(e *event, o *row.Origin) {
	if o == nil {
		return
	}
	e.Undo = o.Kind == row.ByUndo
	if o.Label != "" {
		e.About = record{labelColumn: flowrun.CellOf(value.NewText(o.Label))}
	}
}

// skipsOldRow reports whether e comes from an undo or import, and v has GENERATE or STREAM.
func (v *Version) skipsOldRow(e *event) bool {
	return (e.Undo || e.Imported) && slices.ContainsFunc(v.Steps, func(step ast.FlowStep) bool {
		target, _ := streamOf(&step)
		return target != nil
	})
}
