package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// guessState tracks whether a write may "guess": plan on this replica's possibly outdated rows,
// without first catching up with the leader (a barrier). A write gets one such attempt, whose
// result counts only if it commits; see docs/adr/0117-waiting-only-where-needed.md.
type guessState uint8

const (
	noGuess guessState = iota
	mayGuess
	guessing // the current attempt has read rows that may be outdated
	guessFailed
)

func (r *run) initialGuess() guessState {
	if r.req.Step == nil && r.req.Beside == nil && len(r.req.Attached) == 0 &&
		(r.x.infoOf(r.st).inserts || r.st.Kind == dialect.Update || r.st.Kind == dialect.Delete) {
		return mayGuess
	}
	return noGuess
}

// acceptGuess reports whether a write that was planned on possibly outdated rows may be proposed.
func (r *run) acceptGuess(s *reading.State, planned *result.Result) bool {
	switch {
	// Without writes there is no commit, which is what would detect that the rows were outdated.
	case planned.Writes == nil || planned.Writes.Len() == 0:
		return false
	case r.x.infoOf(r.st).inserts && !planned.Resolves:
		return true
	case r.guess != mayGuess || s.MayLagCatalog():
		return false
	}
	r.guess = guessing
	return true
}

// mayComeFromOldRows reports whether err may be due to planning on outdated rows, so that a retry
// on current ones could succeed. That excludes conflicts, which follow a wait for a lock.
func mayComeFromOldRows(err error) bool {
	switch fault.CodeOf(err) {
	case fault.FileNotFound, fault.InUse:
		return true
	case fault.TransactionConflict:
		return false
	}
	return !mayBeCommitted(err)
}
