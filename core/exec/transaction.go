package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/session"
)

func (r *run) rollback(ctx context.Context, emit Sink) error {
	if r.req.DryRun {
		return r.endDryRun(ctx, emit)
	}
	r.session.End(nil)
	return emit(&Result{Message: "transaction rolled back"})
}

func (r *run) begin(ctx context.Context, emit Sink) error {
	if r.session.Tx != nil {
		return fault.New(fault.InvalidSQL,
			"a transaction is already open; end it with COMMIT or ROLLBACK first")
	}
	if err := r.checkTransactionUnlocked(); err != nil {
		return err
	}
	reads, err := r.x.Reader.FreezeFor(ctx, r.id, r.req.RequestID)
	if err != nil {
		return err
	}
	// The statement was sent here for a shard, which may have moved to another node since.
	if r.placedFor != 0 {
		if err := r.x.Reader.HasShard(r.placedFor); err != nil {
			reads.Release()
			return err
		}
	}
	r.session.Begin(r.id, reads)
	if err := r.recallCommit(); err != nil {
		r.session.End(nil) // the statement may run again
		return err
	}
	return emit(&Result{Message: "transaction begun"})
}

// recallCommit checks whether an earlier copy of the request has committed the transaction that
// begins here. If so, its statements return the recorded results and write nothing.
func (r *run) recallCommit() error {
	request := r.nextCommitRequest()
	if request == nil {
		return nil
	}
	tx := r.session.Tx
	first, err := r.x.Commits.Recall(tx.Reads.View, request)
	if first == nil || err != nil {
		return err
	}
	return tx.Repeat(first)
}

// savepoint runs SAVEPOINT, ROLLBACK TO SAVEPOINT and RELEASE SAVEPOINT.
func (r *run) savepoint(_ context.Context, emit Sink) error {
	message, err := r.session.RunSavepoint(r.st.Node)
	if err != nil {
		return err
	}
	return emit(&Result{Message: message})
}

// writeInTransaction plans a write and adds it to the open transaction's pending writes.
func (r *run) writeInTransaction(ctx context.Context, emit Sink) error {
	tx := r.session.Tx
	if a, repeats, err := tx.Again(); repeats {
		if err != nil {
			return err
		}
		return emit(r.reply(a))
	}
	s, planned, err := r.planOnState(ctx)
	if err != nil {
		return err
	}
	defer s.Release()
	defer planned.Rows.Close()
	if r.writesTemporary(planned) {
		res, err := r.writeTemporary(ctx, s, planned)
		if err != nil {
			return err
		}
		return emit(res)
	}
	if err := r.locks.Acquire(s, planned.Writes); err != nil {
		return err
	}
	if err := r.locks.KeepRanges(ctx, s); err != nil {
		return err
	}
	origin, err := r.origin(planned)
	if err != nil {
		return err
	}
	r.warnOfUndo(&planned.Undo, planned.Writes, origin)
	st := commit.Statement{View: s.View, Planned: planned, User: r.id.Acting(), Reads: &r.validated}
	st.Writer, st.Payer, st.Owner, st.Origin = r.writer(), r.payer(), r.id.Owner(), origin
	st.RecordsInsertID = r.req.RequestID != "" && r.setsInsertID()
	if r.req.Beside != nil {
		st.Stores, st.Beside = true, *r.req.Beside
	}
	if err := r.chargePending(planned); err != nil {
		return err
	}
	defer tx.SettleMemory()
	a, err := r.x.Commits.Add(ctx, tx.Transaction, &st, r.req.RequestID != "")
	if err != nil {
		return err
	}
	r.keepInserted(planned)
	r.countForUndo(planned.Undo)
	return emit(r.reply(a))
}

const committedMessage = "transaction committed"

func (r *run) commit(ctx context.Context, emit Sink) error {
	tx := r.session.Tx
	if tx == nil {
		return r.repeatCommit(ctx, emit)
	}
	defer r.session.End(nil)
	wait := r.x.transactions.CommitWait(r.locks)
	defer wait.End()
	for !wait.Enter(tx.Pending()) {
		if err := wait.Wait(ctx); err != nil {
			return err
		}
	}
	if err := r.recheckCalls(ctx); err != nil {
		return err
	}
	seqs, err := r.x.Commits.Commit(ctx, tx.Reads.View, tx.Transaction, r.commitRequest(r.number))
	wait.End() // release the locks before replying, or a slow client would hold them
	if tx.Claims.End(mayBeCommitted(err)); err != nil {
		return err
	}
	r.session.Temporary().Commit()
	for _, notify := range tx.AfterCommit {
		if err := notify(); err != nil {
			return err
		}
	}
	return emit(&Result{Message: committedMessage, Seq: seqs})
}

// repeatCommit handles a COMMIT outside a transaction. If it repeats one whose
// answer was lost, it emits the recorded result. Otherwise it fails.
func (r *run) repeatCommit(ctx context.Context, emit Sink) error {
	if request := r.commitRequest(r.number); request != nil {
		state, err := r.x.Reader.Freeze(ctx, r.id)
		if err != nil {
			return err
		}
		defer state.Release()
		first, err := r.x.Commits.Recall(state.View, request)
		if err != nil {
			return err
		}
		if first != nil {
			return emit(&Result{Message: committedMessage, Seq: first.Seq()})
		}
	}
	return transaction.ErrNotOpen
}

// Transactions returns the rows of system.transactions that a caller may see.
func (x *Executor) Transactions(id session.Identity) [][]value.Value {
	return x.transactions.List(id)
}
