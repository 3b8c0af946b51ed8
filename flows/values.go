package flows

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// event is what has happened.
type event struct {
	Shard  ident.ShardID `json:"shard"`
	Seq    clock.Seq     `json:"seq"`
	Owner  ident.UserID  `json:"owner,omitempty"`
	Action string        `json:"action"` // INSERT, UPDATE, DELETE, SCHEDULE, RUN, or of the system
	Time   time.Time     `json:"time"`
	New    record        `json:"new,omitempty"`
	Old    record        `json:"old,omitempty"`
	About  record        `json:"about,omitempty"` // of an action or RUN FLOW, or a change's label
	Undo   bool          `json:"undo,omitempty"`  // see undo.go
	Depth  int           `json:"depth,omitempty"` // see depth.go
	// Imported is set if the change brings a row that has been answered; see noteImport.
	Imported bool `json:"imported,omitempty"`
	// FromFile is set if the change is a row of kalam import; see keepImportedText.
	FromFile bool `json:"from_file,omitempty"`
	// Adopted is set by a restore that gave the run to a group created after Seq: the group's start.
	Adopted clock.Seq `json:"adopted,omitempty"`

	causedBy ident.UserID // the payer of an action whose request records none
}

// columns returns the event itself as a row.
func (e *event) columns() record {
	r := record{"seq": cellOf(value.NewBigInt(int64(e.Seq))),
		"owner":  cellOf(value.NewID(e.Owner.Shown())),
		"action": cellOf(value.NewText(e.Action)), "time": cellOf(value.NewTimestamp(e.Time)),
		"object": {}, "outcome": {}, "detail": {},
		undoColumn: cellOf(value.NewBool(e.Undo)), labelColumn: {}}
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
		in = r.Event.columns()
	case runRow:
		in = record{"id": cellOf(value.NewText(r.originalID()))}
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
	if c := in[lostColumn]; c.Kind == droppedKind {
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
