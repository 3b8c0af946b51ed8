package exec

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// maxReplans bounds the retries of a write that had no other writer to wait for. Retries after such
// a wait, or after a schema change, are bounded only by the statement's timeout.
const maxReplans = 8

// These outcomes of tryWrite and tryCall ask for another attempt. Both guarantee that the attempt
// has written nothing, and neither reaches a client.
var (
	// errReplan means that another writer or a lock was in the way, or that the plan relied on an
	// unchecked assumption about the stored rows, which the shard found to be wrong.
	errReplan = errors.New("exec: the write must be planned again")
	// errSchemaChanged means that a schema change got ahead of the attempt. It does not count
	// against maxReplans, because the statement has not lost a race against another writer.
	errSchemaChanged = errors.New("exec: the schema changed while the write was planned")
)

func (r *run) write(ctx context.Context, emit Sink) error {
	return r.explainFiles(r.writeRows(ctx, emit))
}

func (r *run) writeRows(ctx context.Context, emit Sink) error {
	if r.req.Bind {
		if err := r.checkBindable(); err != nil {
			return err
		}
	}
	if r.session.Tx != nil {
		return r.writeInTransaction(ctx, emit)
	}
	request, err := r.request()
	if err != nil {
		return err
	}
	restore := func(err error) error { return err }
	if len(r.req.Attached) > 0 {
		restore, err = r.attach(ctx, request)
	}
	var res *Result
	if err == nil {
		res, err = r.writeInTurn(ctx, request)
	}
	if err == nil {
		err = r.filesCommitted(ctx)
	}
	if err = restore(err); err != nil {
		return err
	}
	return emit(res)
}

// checkBindable returns an error unless the statement may use the bind option, which deletes the
// inserted rows when the client's WebSocket session ends.
func (r *run) checkBindable() error {
	switch {
	case r.req.Session == nil:
		return fault.New(fault.InvalidParameter,
			"bind requires a WebSocket connection; send the statement over the WebSocket")
	case !r.x.infoOf(r.st).inserts:
		return fault.New(fault.InvalidParameter,
			"bind can only be used with INSERT and REPLACE, not with %s",
			r.st.Kind)
	case r.session.Tx != nil:
		return fault.New(fault.Unsupported, "rows can't be bound in a transaction; COMMIT it first")
	}
	return nil
}

// writeInTurn runs a write outside a transaction. It calls tryWrite until that
// returns something other than errReplan or errSchemaChanged. Between attempts it
// queues behind the writers of the same rows (see commit.Turn), so that it can't
// lose to them forever. maxReplans and the statement's timeout bound the retries.
//
// A retry is safe because it follows only an attempt that was not proposed, or that
// the shard has rejected. An error that leaves the outcome unknown, such as a
// timeout, is returned. core/route/write.go describes the whole path.
func (r *run) writeInTurn(ctx context.Context, request *commit.Request) (*Result, error) {
	turn := r.x.Commits.Turn()
	defer turn.End()
	wait := r.x.transactions.CommitWait(r.locks)
	defer wait.End()
	r.guess = r.initialGuess()
	defer func() { r.guess = noGuess }()
	for left := maxReplans; left >= 0; {
		res, err := r.tryWrite(ctx, request, turn, wait)
		if err != nil && r.guess == guessing {
			r.guess = guessFailed
			if mayComeFromOldRows(err) {
				continue
			}
		}
		schemaChanged := errors.Is(err, errSchemaChanged)
		if !schemaChanged && !errors.Is(err, errReplan) {
			return res, err
		}
		waited, err := awaitOtherWriters(ctx, turn, wait)
		if err != nil {
			return nil, err
		}
		// Beside holds extra writes that the caller computed before the wait. They may be outdated
		// now, and only the caller can compute them again.
		if waited && r.req.Beside != nil {
			return nil, fault.New(fault.TransactionConflict,
				"the statement conflicted with a concurrent write; run it again")
		}
		if !waited && !schemaChanged {
			left--
		}
	}
	return nil, fault.New(fault.TransactionConflict, "the statement conflicted with concurrent "+
		"writes %d times in a row; run it again", maxReplans+1)
}

// tryWrite makes one attempt: it plans the statement on the current state and proposes the writes.
// If the request has already been committed, it returns the recorded result. It returns errReplan
// or errSchemaChanged if another attempt is needed.
func (r *run) tryWrite(
	ctx context.Context, request *commit.Request, turn *commit.Turn, wait *transaction.CommitWait,
) (*Result, error) {
	turn.BeginAttempt()
	var planned *result.Result
	var first *commit.Earlier
	s, err := r.onState(ctx, func(s *reading.State) (err error) {
		if request != nil {
			if first, err = r.x.Commits.Recall(s.View, request); first != nil || err != nil {
				return err
			}
		}
		planned, err = r.plan(ctx, s)
		if err == nil && s.Guessed() && !r.acceptGuess(s, planned) {
			return errors.Join(reading.ErrAgain, planned.Rows.Close())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if first == nil && r.owners.jobTable != nil {
		// startJob may wait for jobs, and those may wait until older views are released.
		err := planned.Rows.Close()
		if s.Release(); err != nil {
			return nil, err
		}
		if r.opensTemporary {
			return nil, errTemporaryInJob
		}
		return r.startJob(ctx, request)
	}
	defer s.Release()
	if first != nil {
		return r.replyFromEarlier(first)
	}
	defer planned.Rows.Close()
	if r.writesTemporary(planned) {
		return r.writeTemporary(ctx, s, planned)
	}
	if err := r.routeToLocks(planned.Writes); err != nil {
		return nil, err
	}
	if r.req.Beside == nil && !wait.Enter(planned.Writes) {
		return nil, errReplan
	}
	defer wait.Leave()
	if err := r.locks.Acquire(s, planned.Writes); err != nil {
		return nil, err
	}
	origin, err := r.origin(planned)
	if err != nil {
		return nil, err
	}
	r.warnOfUndo(&planned.Undo, planned.Writes, origin)
	if err := r.chargeWrites(planned); err != nil {
		return nil, err
	}
	st := commit.Statement{
		View: s.View, Planned: planned, Request: request, Owner: r.id.Owner(), Turn: turn,
		User: r.id.Acting(), Reads: &r.validated, OwnReads: &r.ownReads,
		Writer: r.writer(), Payer: r.payer(), Origin: origin, RecordsInsertID: r.setsInsertID(),
	}
	if r.req.Bind {
		r.session.Bound.ChargeTo(r.session.Retained(r.id))
		st.Before = r.session.Bound.Bind
	}
	// Erasing a user replaces them as the author of files, a column that only the server may write.
	st.Stores = r.req.Depth == commit.AliasDepth
	if r.req.Beside != nil {
		st.Stores, st.Beside = true, *r.req.Beside
	}
	if r.req.Step != nil {
		if st.Beside, err = r.req.Step.Checkpoint(planned.Affected); err != nil {
			return nil, err
		}
	}
	if len(r.files) > 0 {
		if st.Files, err = r.planFiles(ctx, s); err != nil {
			return nil, err
		}
	}
	fair.Pause(ctx) // the wait for the log does not count as the user's CPU time
	var outcome commit.Outcome
	var answer commit.Answer
	var undone *Result
	if r.st.Kind == dialect.UndoChanges {
		outcome, undone, err = r.commitUndo(ctx, &st)
	} else {
		outcome, answer, err = r.x.Commits.Write(ctx, &st)
	}
	switch {
	case err != nil || undone != nil:
		return undone, err
	case outcome == commit.Written:
		r.keepInserted(planned)
		r.countForUndo(planned.Undo)
		return r.reply(answer), nil
	case outcome == commit.Repeated:
		return r.reply(answer), nil
	case outcome == commit.Outdated:
		return nil, r.outdatedOutcome(ctx, planned.Writes)
	case outcome == commit.Misjudged:
		r.mustVerify = true
	}
	return nil, errReplan
}

// outdatedOutcome waits for the current schema after a shard has rejected writes as outdated, and
// returns the attempt's outcome: errSchemaChanged, errReplan or the error of the wait.
func (r *run) outdatedOutcome(ctx context.Context, writes *writeset.Set) error {
	changed, err := r.awaitSchema(ctx)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	for w := range writes.All() {
		changed = changed || r.x.tableChange(w.Table) != "" ||
			w.Keys != nil && w.Table.Former != 0 // a foreign key check raced with a table rewrite
	}
	if changed {
		return errSchemaChanged
	}
	return errReplan
}

// keepInserted saves a completed write's row counts, and any generated id for LAST_INSERT_ID().
func (r *run) keepInserted(planned *result.Result) {
	r.counts = &planned.Counts
	if r.setsInsertID() {
		r.session.KeepInserted(planned)
	}
}

// setsInsertID reports whether this is an INSERT whose id a later LAST_INSERT_ID() could read.
func (r *run) setsInsertID() bool {
	return r.st.Kind == dialect.Insert &&
		(r.req.Session != nil || r.req.Progress != nil || len(r.rest()) > 0)
}

func (r *run) reply(a commit.Answer) *Result {
	noun := "rows"
	if a.Affected == 1 {
		noun = "row"
	}
	res := &Result{
		Affected: a.Affected, Columns: a.Columns, Rows: a.Rows, Seq: a.Seq(), Warnings: a.Warnings,
		Message: strconv.FormatInt(a.Affected, 10) + " " + noun + " " + r.x.infoOf(r.st).verb,
	}
	if _, sums := a.EarlierFiles(); len(sums) > 0 {
		r.earlierFiles = new(a)
	}
	if id := a.RepeatedInsertID(); id != 0 && r.setsInsertID() {
		r.session.SetInsertID(id)
	}
	if a.Dropped {
		res.RowsDropped = true
		res.Message += "; the RETURNING rows were too large to be saved for a repeated request"
	}
	r.countLikeMySQL(res)
	return res
}

// replyFromEarlier answers a retried request with the result that its first commit recorded.
func (r *run) replyFromEarlier(first *commit.Earlier) (*Result, error) {
	a, err := first.Answer()
	if err != nil {
		return nil, err
	}
	return r.reply(a), nil
}

// pausePoll is how often a write checks whether a table's rewrite still pauses writes.
const pausePoll = 2 * time.Millisecond

// awaitSchema is called after a shard has refused a write as outdated. It returns when the
// catalogue is current and no rewrite pauses writes, and reports whether one did. The paused table
// need not be one that the statement writes: it may be the parent of a foreign key.
func (r *run) awaitSchema(ctx context.Context) (wasPaused bool, err error) {
	err = r.x.Reader.CatchUp(ctx)
	for err == nil && r.x.Reader.Catalog.Snapshot().WritesPaused() {
		wasPaused, err = true, retry.Sleep(ctx, pausePoll)
	}
	return wasPaused, err
}
