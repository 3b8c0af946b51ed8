package flows

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// eventRecord returns the event itself as a row.
func eventRecord(e *event) record {
	r := record{"seq": flowrun.CellOf(value.NewBigInt(int64(e.Seq))),
		"owner":  flowrun.CellOf(value.NewID(e.Owner.Shown())),
		"action": flowrun.CellOf(value.NewText(e.Action)),
		"time":   flowrun.CellOf(value.NewTimestamp(e.Time)),
		"object": {}, "outcome": {}, "detail": {},
		undoColumn: flowrun.CellOf(value.NewBool(e.Undo)), labelColumn: {}}
	for name, c := range e.About {
		r[name] = c
	}
	return r
}

// lookup returns a value of the run.
func (r *run) lookup(of string, path []string) (cell, error) {
	name := strings.ToLower(path[len(path)-1])
	var in record
	switch of {
	case newRow:
		in = r.Event.New
	case oldRow:
		in = r.Event.Old
	case eventRow:
		in = eventRecord(&r.Event)
	case runRow:
		in = record{"id": flowrun.CellOf(value.NewText(r.originalID()))}
	case eachRow:
		in = r.loopRow(strings.ToLower(path[0]))
	case stepRow:
		if len(path) != 2 {
			return cell{}, fault.New(fault.InvalidSQL,
				"a reference to a step must have the form STEP.name.column")
		}
		in = r.Outputs[strings.ToLower(path[0])]
	}
	if c, ok := in[name]; ok || len(in) == 0 {
		return c, nil // NULL where there is no such row
	}
	if c := in[lostColumn]; c.Kind == flowrun.DroppedKind {
		return c, nil
	}
	return cell{}, fault.New(fault.ColumnNotFound, "%s.%s does not exist in this run; %s, then "+
		"retry the run with CURRENT VERSION", strings.ToUpper(of), strings.Join(path, "."),
		adviceForMissing(of))
}

// adviceForMissing says how to change a flow whose run lacks a value.
func adviceForMissing(of string) string {
	switch of {
	case stepRow:
		return "check the name. A finished step keeps its result, so if you have added the column " +
			"since, give that step a new name to have it run again"
	case newRow, oldRow:
		return "the column was dropped, or added after the change. Replace the flow with one that " +
			"does not use it, or that reads it from the table in a step"
	}
	return "check the name and replace the flow"
}
