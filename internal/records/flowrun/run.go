// Package flowrun defines the stored documents of flow runs, and how an erasure
// edits them; see docs/format/flows.md. The flows module executes runs, backups
// restore them and splits move them, all with these types.
//
// The package reads no store and starts no goroutines. A shallow copy of a Run
// shares maps, slices and pointers with the original, so code that edits a copy
// replaces them instead of changing them in place.
package flowrun

import (
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// State is the status of a run. The public flows.State describes the values.
type State string

// The states of a run.
const (
	Queued    State = "queued"
	Running   State = "running"
	Waiting   State = "waiting"
	Retrying  State = "retrying"
	Completed State = "completed"
	Failed    State = "failed"
	Cancelled State = "cancelled"

	// Page marks a document that holds data of a run, and is not executed itself.
	Page State = "page"
)

// Ended reports whether a run is final or a dead letter.
func (s State) Ended() bool { return s.Final() || s == Failed }

// Final reports whether a run can never continue.
func (s State) Final() bool { return s == Completed || s == Cancelled }

// Run is the document of a run. It is in catalog.KeptRuns once the run is final.
// Before that, it is in catalog.KeptOpenRuns if it is stored at all.
type Run struct {
	ID       string            `json:"id"`
	Flow     int               `json:"flow"`
	Name     string            `json:"name"` // of the flow
	Version  int               `json:"version"`
	Event    Event             `json:"event"`
	State    State             `json:"state"`
	Step     int               `json:"step"` // index of the next step
	Attempts int               `json:"attempts,omitempty"`
	Error    string            `json:"error,omitempty"`
	Next     time.Time         `json:"next,omitzero"`  // when it continues
	Since    time.Time         `json:"since,omitzero"` // when it began to wait
	Ended    time.Time         `json:"ended,omitzero"`
	Outputs  map[string]Record `json:"outputs,omitempty"`
	Parent   string            `json:"parent,omitempty"` // the run that waits for this one
	Steps    []FinishedStep    `json:"steps,omitempty"`
	Loops    []Loop            `json:"loops,omitempty"`  // around the next step, outermost first
	Passed   bool              `json:"passed,omitempty"` // the next step's condition was true
	Until    time.Time         `json:"until,omitzero"`   // the value of its WAIT UNTIL TIME

	// Planned is when Next or NotBefore was computed. Restarted is when Since was found to be in the
	// future. See flows/run_clock.go.
	Planned   time.Time `json:"planned,omitzero"`
	Restarted time.Time `json:"restarted,omitzero"`

	Move     *VersionMove `json:"move,omitempty"`     // set by RETRY ... CURRENT VERSION
	Restored *Restored    `json:"restored,omitempty"` // set by a restore

	ErrorMarks detail.Marks `json:"error_marks,omitempty"` // locates the ids in Error

	// Erased are the erased users whose ids may be in values that a step can still use. Such values
	// are not shown, no step acts for these users, and Redact removes them when the run ends.
	Erased []ident.UserID `json:"erased,omitempty"`

	Round  *RoundProgress `json:"round,omitempty"`  // of a round; see flows/round.go
	Cursor *RoundCursor   `json:"cursor,omitempty"` // of the page of a round in a shard
	After  string         `json:"after,omitempty"`  // the owner's run that has to end first

	Approval *Approval `json:"approval,omitempty"` // of the next step, if that is a GENERATE

	// NotBefore is the end of the delay that a service has asked for with Retry-After.
	NotBefore time.Time `json:"not_before,omitzero"`

	Push *PushProgress `json:"push,omitempty"` // of the next step, if that is a PUSH

	Tool  *ToolCall `json:"tool,omitempty"`  // set if a model has started the run
	Child string    `json:"child,omitempty"` // the tool's run that a GENERATE step waits for
}

// Event is the trigger of a run.
type Event struct {
	Shard  ident.ShardID `json:"shard"`
	Seq    clock.Seq     `json:"seq"`
	Owner  ident.UserID  `json:"owner,omitempty"`
	Action string        `json:"action"` // INSERT, UPDATE, DELETE, SCHEDULE, RUN, or of the system
	Time   time.Time     `json:"time"`
	New    Record        `json:"new,omitempty"`
	Old    Record        `json:"old,omitempty"`
	About  Record        `json:"about,omitempty"` // of an action or RUN FLOW, or a change's label
	Undo   bool          `json:"undo,omitempty"`  // UNDO CHANGES made the change
	Depth  int           `json:"depth,omitempty"` // measures the chain of runs that led to it
	// Imported is set if the change imports a row that has already been answered.
	Imported bool `json:"imported,omitempty"`
	// FromFile is set if the change is a row of kalam import.
	FromFile bool `json:"from_file,omitempty"`
	// Adopted is set by a restore that gave the run to a group created after Seq: the group's start.
	Adopted clock.Seq `json:"adopted,omitempty"`

	CausedBy ident.UserID `json:"-"` // the payer of an action whose request records none
}

// runOverhead is about how many bytes a run takes in memory, without its values.
const runOverhead = 1024

// Size returns about how many bytes a run takes in memory.
func (r *Run) Size() int {
	n := runOverhead + r.Event.New.Size() + r.Event.Old.Size() + r.Event.About.Size()
	for _, out := range r.Outputs {
		n += out.Size()
	}
	for _, l := range r.Loops {
		n += SizeOfRows(l.Rows)
	}
	return n
}

// MapValues replaces each value of a run.
func (r *Run) MapValues(f func(Cell) Cell) {
	e := &r.Event
	e.New, e.Old, e.About = e.New.Mapped(f), e.Old.Mapped(f), e.About.Mapped(f)
	r.Outputs = maps.Clone(r.Outputs)
	for name, out := range r.Outputs {
		r.Outputs[name] = out.Mapped(f)
	}
	r.MapLoopRows(func(row Record) Record { return row.Mapped(f) })
}

// MapLoopRows replaces each row of a run's loops.
func (r *Run) MapLoopRows(f func(Record) Record) {
	r.Loops = slices.Clone(r.Loops)
	for i := range r.Loops {
		l := &r.Loops[i]
		l.Rows = slices.Clone(l.Rows)
		for j, row := range l.Rows {
			l.Rows[j] = f(row)
		}
	}
}

// MapInputs replaces each input of a run's finished steps.
func (r *Run) MapInputs(f func(text string, kind InputKind) string) {
	r.Steps = slices.Clone(r.Steps)
	for i := range r.Steps {
		step := &r.Steps[i]
		step.Input = slices.Clone(step.Input)
		for j, text := range step.Input {
			step.Input[j] = f(text, step.kind(j))
		}
	}
}
