package flows

import (
	"context"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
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

// Short names for the types that most files use.
type (
	cell     = flowrun.Cell
	record   = flowrun.Record
	event    = flowrun.Event
	errStuck = flowrun.StuckError
)

// run is a run's document with the scheduler's state. Only one goroutine at a
// time changes it, under the lock of its stream.
type run struct {
	flowrun.Run

	// ctx ends with the stream, or when the run is cancelled. It is set when the run gets a worker.
	ctx       context.Context
	stop      context.CancelFunc
	cancelled bool // guarded by the stream's lock
	closing   bool // likewise; see closeCancelledTurns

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
	erased  []flowrun.ErasedUser
	applied int  // how many of them are gone from its values; see applyErasures
	removed bool // an erasure has deleted its document
	// parentEnded is set if no step needs the result of this run any more.
	parentEnded bool
}

// fail ends a run until somebody retries it.
func (r *run) fail(now time.Time, why error) {
	r.State, r.Ended, r.Next, r.failure = flowrun.Failed, now.UTC(), time.Time{}, why
	r.Error, r.ErrorMarks = detail.Excerpt(why, maxErrorBytes)
}

// runID names a run: the flow, the shard and seq of the event, and which replay.
func runID(f *Flow, s ident.ShardID, seq clock.Seq) string {
	id := flowrun.ID{Flow: f.ID, Shard: s, Seq: seq}
	if f.replays(seq) {
		id.Suffix = strconv.Itoa(f.Replay)
	}
	return id.String()
}

// errWait ends the work on a run that waits.
type errWait struct{ until time.Time }

// Error implements error.
func (errWait) Error() string { return "the run is waiting" }
