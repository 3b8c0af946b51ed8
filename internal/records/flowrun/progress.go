package flowrun

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// FinishedStep is one execution of a step. Its result is in Run.Outputs.
type FinishedStep struct {
	Name string `json:"name"`
	StepInput
	At   time.Time `json:"at"`
	Took int64     `json:"ms"`
}

// StepInput has the values of a statement's parameters, for display.
type StepInput struct {
	Input []string `json:"input,omitempty"`
	// Kinds has an element for each input. It is nil only if release 0.3 or earlier stored the run.
	Kinds []InputKind `json:"kinds,omitzero"`
}

// InputKind records, for erasures, whether an input can hold a user's id.
type InputKind string

// The kinds of inputs.
const (
	UserInput  InputKind = "user"  // the id of the row's owner or author
	IDInput    InputKind = "id"    // the id of a user or group, or a text that was computed from one
	TextInput  InputKind = "text"  // any other text, bytes or JSON
	OtherInput InputKind = "other" // a number, for example, or the server's own words
)

const maxInputBytes = 200

// Add appends an input, shortened for display.
func (in *StepInput) Add(text string, kind InputKind) {
	in.Input = append(in.Input, fault.Excerpt(text, maxInputBytes))
	in.Kinds = append(in.Kinds, kind)
}

func (in StepInput) kind(i int) InputKind {
	if i < len(in.Kinds) {
		return in.Kinds[i]
	}
	return TextInput
}

// Loop is the position of a run in a FOR EACH.
type Loop struct {
	Step  int      `json:"step"`           // index of the FOR EACH step
	Count int      `json:"count"`          // of all rows
	At    int      `json:"at"`             // index of the current row
	Rows  []Record `json:"rows,omitempty"` // the page that has it; nil until that is loaded

	Pages string `json:"pages,omitempty"` // key of its pages, if it began in another version
}

// VersionMove lets a run continue in another version of its flow.
type VersionMove struct {
	Version  int   `json:"version"`
	Finished []int `json:"finished,omitempty"` // indexes of finished steps that are still ahead
	// Failed is the position of the step that failed. Key and Call are its earlier keys.
	Failed string `json:"failed,omitempty"`
	Key    string `json:"key,omitempty"`
	Call   string `json:"call,omitempty"`
}

// Approval is a run's latest request for its user's consent to a tool call.
type Approval struct {
	ID      string    `json:"id"`   // the run's id, a dot and a random token
	Call    string    `json:"call"` // the call's part of its request id
	Tool    string    `json:"tool"` // a hash of the tool's name and definition
	Expires time.Time `json:"expires"`

	Approved *bool  `json:"approved,omitempty"` // nil until there is a decision
	Reason   string `json:"reason,omitempty"`   // why the call is not made
	Request  string `json:"request,omitempty"`  // identifies the statement that decided
}

// Pending reports whether an approval, which may be nil, awaits a decision.
func (a *Approval) Pending() bool { return a != nil && a.Approved == nil }

// Denied returns a copy that is denied for a reason.
func (a Approval) Denied(reason string) *Approval {
	a.Approved, a.Reason = new(false), reason
	return &a
}

// ToolCall marks a run that a model has started. Its SQL runs as its asker. The
// flow's creator lends it only the HTTP steps, whose hosts are constants.
type ToolCall struct {
	ID        string `json:"id,omitempty"` // the run's id as steps and services see it
	Label     string `json:"label,omitempty"`
	DropTexts bool   `json:"drop_texts,omitempty"` // inherited from the parent's flow
}

// PushProgress sums up the attempts of a PUSH step.
type PushProgress struct {
	Settled  []string  `json:"settled,omitempty"` // hashes of devices that need no further attempt
	Sent     int64     `json:"sent,omitempty"`
	Removed  int64     `json:"removed,omitempty"`
	Failed   int64     `json:"failed,omitempty"`
	Attempts int       `json:"attempts,omitempty"`
	Problem  string    `json:"problem,omitempty"` // of the last device that failed
	Next     time.Time `json:"next,omitzero"`     // of the next attempt
}

// RoundProgress is the state of a round, which starts a run for each owner.
type RoundProgress struct {
	Shards   []ShardProgress `json:"shards"` // of the shards of users, in order
	Depth    int             `json:"depth,omitempty"`
	Commits  uint64          `json:"commits,omitempty"` // of all shards, when the rest began
	Error    string          `json:"error,omitempty"`   // why a shard did not answer
	Finished bool            `json:"finished,omitempty"`
}

// ShardProgress is the progress of a round in one shard.
type ShardProgress struct {
	Started  int64 `json:"started,omitempty"` // runs
	Skipped  int64 `json:"skipped,omitempty"` // owners whose previous run had not ended
	Listed   bool  `json:"listed,omitempty"`  // no owner is left to get a run
	Finished bool  `json:"finished,omitempty"`
}

// RoundCursor is the position of a round in a shard. It is stored in a Page, so
// that erasure and DROP FLOW find it.
type RoundCursor struct {
	Next    ident.UserID `json:"next,omitempty"`    // the first owner that was not looked at
	Listed  bool         `json:"listed,omitempty"`  // there is none
	Pending []string     `json:"pending,omitempty"` // hashes of the last batch's runs
	Started int64        `json:"started,omitempty"`
	Skipped int64        `json:"skipped,omitempty"`
	// Earlier has the prefixes of the rounds that had unfinished runs when this one began.
	Earlier []string `json:"earlier,omitempty"`
}

// Restored is added to a run by a restore.
type Restored struct {
	ID string    `json:"id"` // that the run had before its first restore
	At time.Time `json:"at"`
	// Written has the sorted keys of steps whose writes are in the backup, although the document may
	// be from before them. The request ids that would recognize those writes are not restored.
	Written []string `json:"written,omitempty"`
	// Pending is set if the backup had no document, and the restore made the run from its change.
	Pending bool `json:"pending,omitempty"`
	// Labels is set if each of the run's restores brought back the history and its labels.
	Labels bool `json:"labels,omitempty"`
}

// Untried reports whether a restore made the run from a pending change, and none
// of its steps has been attempted. Its state is Queued, or Failed if it is held.
func (r *Run) Untried() bool {
	return r.Restored != nil && r.Restored.Pending &&
		r.Step == 0 && r.Attempts == 0 && r.Since.IsZero()
}
