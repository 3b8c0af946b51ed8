// Package detail gives errors and messages typed details, so that code need not read their English.
// A [Reason] distinguishes errors that share a code, and [Marks] locate the ids in a message. Both
// travel between nodes, and clients see only [AccountDeleted]; see docs/format/error-details.md.
// The package has no state and starts no goroutines.
package detail

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// Reason is the cause of an error that some caller treats specially.
type Reason string

// The reasons. Nodes exchange these values, so they never change.
const (
	Moved          Reason = "moved"          // a split has given the rows to another shard
	ModelCallLimit Reason = "model_calls"    // the user has no model calls left
	Syntax         Reason = "syntax"         // the grammar rejects the statement
	MigrationLock  Reason = "migration_lock" // a migration holds the writes to a table
	PipesOnText    Reason = "pipes_on_text"  // a || seems meant to join text

	// AccountDeleted means that a genuine refresh token's account was dropped or erased.
	AccountDeleted Reason = "account_deleted"

	// A model's provider has refused a request. Flows read these as the error_reason of GENERATE.
	ModelContextFull   Reason = "model_context_full"
	ModelContentFilter Reason = "model_content_filter"
	ModelBalance       Reason = "model_balance"
	ModelFile          Reason = "model_file"
)

// carrier holds details as the cause of a fault.Error. It adds nothing to the error's text.
type carrier struct {
	reason  Reason
	message Text // set if the error is from another node
}

func (carrier) Error() string { return "" }

// WithReason returns a copy of e, which must have no cause, with a reason. Wrapping keeps it.
func WithReason(e *fault.Error, reason Reason) *fault.Error {
	c := *e
	c.Err = carrier{reason: reason}
	return &c
}

// ReasonOf returns the reason of an error, or "".
func ReasonOf(err error) Reason {
	c, _ := errors.AsType[carrier](err)
	return c.reason
}

// Encode is wire.ErrorOf for another node: it includes the details.
func Encode(err error) *wire.Error {
	e := wire.ErrorOf(err)
	if e != nil {
		e.Details = string(ReasonOf(err)) + ";" + string(MarksOf(e.Message, err))
		if wait := fault.From(err).RetryAfter; wait > 0 {
			e.Details += ";" + strconv.FormatInt(int64(wait), 10)
		}
	}
	return e
}

// Decode returns the error that another node has sent.
func Decode(sent *wire.Error) *fault.Error {
	e := sent.Fault()
	if fields := strings.Split(sent.Details, ";"); len(fields) >= 2 {
		e.Err = carrier{Reason(fields[0]), Text{sent.Message, Marks(fields[1])}}
		if len(fields) > 2 {
			wait, _ := strconv.ParseInt(fields[2], 10, 64) // 0 means unknown
			e.RetryAfter = time.Duration(wait)
		}
	}
	return e
}

// LegacyRowsDropped reports whether the message of a result says that RETURNING
// rows are missing. Nodes before release 0.6 send no flag for that.
func LegacyRowsDropped(message string) bool {
	return strings.Contains(message, "RETURNING rows were too large")
}
