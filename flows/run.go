package flows

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// State is the status of a run.
type State string

// The states of a run.
const (
	Queued    State = "queued"    // waiting for its turn
	Running   State = "running"   // executing a step
	Waiting   State = "waiting"   // waiting for a time or a condition
	Retrying  State = "retrying"  // waiting for the next attempt after an error
	Completed State = "completed" // finished successfully
	Failed    State = "failed"    // a dead letter, until RETRY FLOW RUN
	Cancelled State = "cancelled" // ended by CANCEL FLOW RUN
)

func (s State) ended() bool { return s.final() || s == Failed }

// final reports whether a run can never continue.
func (s State) final() bool { return s == Completed || s == Cancelled }

// run is one run of a flow. Its document is in catalog.KeptRuns once it is final, and before
// that, if it has one, in catalog.KeptOpenRuns. In memory one goroutine at a time changes it, under
// the lock of its stream.
type run struct {
	ID       string            `json:"id"`
	Flow     int               `json:"flow"`
	Name     string            `json:"name"` // of the flow
	Version  int               `json:"version"`
	Event    event             `json:"event"`
	State    State             `json:"state"`
	Step     int               `json:"step"` // that is next
	Attempts int               `json:"attempts,omitempty"`
	Error    string            `json:"error,omitempty"`
	Next     time.Time         `json:"next,omitzero"`  // when it goes on
	Since    time.Time         `json:"since,omitzero"` // when it began to wait
	Ended    time.Time         `json:"ended,omitzero"`
	Outputs  map[string]record `json:"outputs,omitempty"`
	Parent   string            `json:"parent,omitempty"` // the run that waits for this one
	Steps    []done            `json:"steps,omitempty"`
	Loops    []loop            `json:"loops,omitempty"`  // that the next step is in, outermost first
	Passed   bool              `json:"passed,omitempty"` // the next step's condition was true
	Until    time.Time         `json:"until,omitzero"`   // the value of its WAIT UNTIL TIME

	Move     *versionMove `json:"move,omitempty"`     // set by RETRY ... CURRENT VERSION
	Restored *restoredRun `json:"restored,omitempty"` // set by a restore

	ErrorMarks detail.Marks `json:"error_marks,omitempty"` // locates the ids in Error

	// Erased are the erased users whose ids may be in values that a step can still use. Such values
	// are not shown, no step acts for these users, and removeTexts removes them when the run ends.
	Erased []ident.UserID `json:"erased,omitempty"`

	// ctx ends with the stream, or when the run is cancelled. It is set when the run gets a worker.
	ctx       context.Context
	stop      context.CancelFunc
	cancelled bool // guarded by the stream's lock

	Round  *roundProgress `json:"round,omitempty"`  // of a round; see round.go
	Cursor *roundCursor   `json:"cursor,omitempty"` // of the page of a round in a shard
	After  string         `json:"after,omitempty"`  // the owner's run that has to end first

	Approval *approval `json:"approval,omitempty"` // of the next step, if that is a GENERATE

	// NotBefore is the end of the delay that a service has asked for with Retry-After.
	NotBefore time.Time `json:"not_before,omitzero"`

	Push *pushProgress `json:"push,omitempty"` // of the next step, if that is a PUSH

	Tool  *toolCall `json:"tool,omitempty"`  // set if a model has started the run
	Child string    `json:"child,omitempty"` // the tool's run that a GENERATE step waits for

	usedPage *writeset.Write // deletes the outcome of Child when the run is next recorded
	failure  error           // that has ended the run in this process

	place     place // that its worker holds
	throttled bool  // it waits for the flow's rate limit
	callPaid  bool  // its next call of a model is charged already, since the last got no answer

	checkedTarget string // the last column and row that keepImportedText has let through

	of *Version
	// unsavedRead is set while the run has a result that its document lacks, and that may be
	// different if the step is repeated. See stream.do.
	unsavedRead bool
	discarded   bool      // it was not stored, since its owner is gone
	shrunk      bool      // it has lost its large values, since it could not be stored
	unchanged   bool      // it waited when its document was read, and has not got any further
	hurried     bool      // what it waits for may have come while it was in memory
	kept        clock.Seq // of its document in catalog.KeptOpenRuns; 0 for none
	share       *share    // of its owner, while it is in memory
	used        usage     // what is counted for it there
	refusals    int       // attempts of its present step that met a busy server
	// erased are the users who were erased while it was in memory. Guarded by the stream's lock.
	erased  []erasedUser
	applied int  // how many of them are gone from its values; see applyErasures
	removed bool // an erasure has deleted its document
	// parentEnded is set by an erasure if no step needs the result of this run any more.
	parentEnded bool
}

// fail ends a run until somebody retries it.
func (r *run) fail(now time.Time, why error) {
	r.State, r.Ended, r.Next, r.failure = Failed, now.UTC(), time.Time{}, why
	r.Error, r.ErrorMarks = detail.Excerpt(why, maxErrorBytes)
}

// runOverhead is about what a run takes in memory, without its values.
const runOverhead = 1024

// size returns about how many bytes a run takes.
func (r *run) size() int {
	n := runOverhead + r.Event.New.size() + r.Event.Old.size() + r.Event.About.size()
	for _, out := range r.Outputs {
		n += out.size()
	}
	for _, l := range r.Loops {
		n += sizeOfRows(l.Rows)
	}
	return n
}

// done is a step that has been done.
type done struct {
	Name string `json:"name"`
	stepInput
	At   time.Time `json:"at"`
	Took int64     `json:"ms"`
}

// runID names a run: the flow, the shard and seq of the event, and which replay.
func runID(f *Flow, s ident.ShardID, seq clock.Seq) string {
	id := fmt.Sprintf("%d-%d-%d", f.ID, s, seq)
	if f.replays(seq) {
		id += "-" + strconv.Itoa(f.Replay)
	}
	return id
}

// docName returns the name of a completed run's document: they sort by the time of the event.
func (r *run) docName() string { return docName(r.Event.Seq, r.ID) }

func docName(seq clock.Seq, id string) string { return fmt.Sprintf("%019d-%s", int64(seq), id) }

// seqDigits is the length of what docName puts before the id.
const seqDigits = 20

// parseRunID returns what the id of a run says; ok is false for a text that is none.
func parseRunID(id string) (flow int, s ident.ShardID, seq clock.Seq, ok bool) {
	parts := strings.SplitN(id, "-", 4)
	if len(parts) < 3 {
		return 0, 0, 0, false
	}
	flow, ofFlow := strconv.Atoi(parts[0])
	shard, ofShard := strconv.ParseUint(parts[1], 10, 16)
	n, ofSeq := strconv.ParseInt(parts[2], 10, 64)
	return flow, ident.ShardID(shard), clock.Seq(n), cmp.Or(ofFlow, ofShard, ofSeq) == nil
}

// errWait ends the work on a run that waits.
type errWait struct{ until time.Time }

// Error implements error.
func (errWait) Error() string { return "the run is waiting" }

// errStuck ends a run that a further try can't help.
type errStuck struct{ why string }

// Error implements error.
func (e errStuck) Error() string { return e.why }

// permanent returns an errStuck that has the code and message of err.
func permanent(err error) error { return fmt.Errorf("%w%w", err, errStuck{}) }
