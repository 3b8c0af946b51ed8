package exec

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/transaction"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// StoreFile runs statements that write a table of files, which ordinary requests may not do. The
// writes in beside are committed in the same command. It is for core/files, on the shard's leader.
func (x *Executor) StoreFile(
	ctx context.Context, id session.Identity, statements []Query, beside []command.Write,
) (done []Table, err error) {
	return x.StoreLabelledFile(ctx, id, "", statements, beside)
}

// StoreLabelledFile is StoreFile, but records the writes under a label, for UNDO CHANGES.
func (x *Executor) StoreLabelledFile(ctx context.Context, id session.Identity, label string,
	statements []Query, beside []command.Write,
) (done []Table, err error) {
	return x.StoreUpload(ctx, id, label, statements, beside, nil)
}

// StoreUpload is StoreLabelledFile, but fails unless trial is nil or allowed. The trial does not
// see the upload's own row, which the first statement must write. What its policies have read is
// validated at the commit, so concurrent uploads can't pass a limit together.
func (x *Executor) StoreUpload(ctx context.Context, id session.Identity, label string,
	statements []Query, beside []command.Write, trial *dispatch.Trial,
) (done []Table, err error) {
	req := Request{Batch: statements, Atomic: true, Label: label}
	if len(statements) == 1 {
		req.SQL, req.Params = statements[0].SQL, statements[0].Params
		req.Batch, req.Atomic = nil, false
	}
	storing := req.internal()
	storing.Beside, storing.Trial = &beside, trial
	err = x.sessions.Run(ctx, id, storing, func(r *dispatch.Result) error {
		if r.Kind == dialect.Commit {
			return nil
		}
		t, err := (*Result)(r).Whole(ctx)
		done = append(done, t)
		return err
	})
	return done, err
}

// TryWrite plans a write and discards it. It returns the error with which grants, policies or
// constraints would refuse it. It is for core/files, on the node that leads the shard.
func (x *Executor) TryWrite(ctx context.Context, id session.Identity, q Query) error {
	r, err := x.newTrialRun(id, dispatch.Query(q))
	if err != nil {
		return err
	}
	r.memory.Open(x.Memory, payerOf(id))
	defer r.memory.Close()
	s, err := r.onState(ctx, func(s *reading.State) error {
		planned, err := r.plan(ctx, s)
		if err != nil {
			return err
		}
		return planned.Rows.Close()
	})
	if err == nil {
		s.Release()
	}
	return err
}

func (x *Executor) newTrialRun(id session.Identity, q dispatch.Query) (*run, error) {
	stmts, err := x.sessions.Plans.Parse(q.SQL)
	if err != nil {
		return nil, err
	}
	return &run{x: x, id: id, st: &stmts[0], session: new(transaction.State),
		req: &dispatch.Request{Params: q.Params}, localOnly: true}, nil
}

// planTrial plans the request's trial, if any, on the state on which the statement has
// planned writes. The files that these change are hidden from it.
func (r *run) planTrial(ctx context.Context, s *reading.State, writes *writeset.Set) error {
	if r.req.Trial == nil {
		return nil
	}
	trial, err := r.x.newTrialRun(r.req.Trial.ID, r.req.Trial.Query)
	if err != nil {
		return err
	}
	trial.overlay = new(writeset.Set)
	for w := range writes.All() {
		if w.Op != row.Insert && w.Table.ListsFiles() {
			trial.overlay.Add(writeset.Write{Table: w.Table, User: w.User, Op: row.Delete,
				PK: w.PK, Payload: w.Payload, Expect: w.Expect, Old: w.Old})
		}
	}
	env := trial.env(s)
	env.Memory, env.Validated = &r.memory, &r.validated
	planned, err := r.x.SQL.Run(ctx, trial.st, env)
	if err != nil {
		return err
	}
	return planned.Rows.Close()
}

// MayUse returns an error unless id may read, or with write change, the rows of id.Owner() in t.
func (x *Executor) MayUse(id session.Identity, t *ddl.Table, write bool) error {
	v := x.Env.DB.View()
	defer v.Release()
	if err := x.rightsIn(id, v).CheckTable(t, id.Owner(), write); err != nil || !write {
		return err
	}
	return t.RequireOwner(id.Owner())
}

// createFilesTable creates a namespace's table of files if its absence has caused err, and reports
// whether it has. Otherwise it returns err.
func (x *Executor) createFilesTable(ctx context.Context, k dialect.Kind, err error) (bool, error) {
	ns, ok := missingFilesTable(err)
	addsRule := k == dialect.Grant || k == dialect.Revoke || k == dialect.CreatePolicy
	if !ok || x.MakeFiles == nil || k.Info().Class == dialect.Schema && !addsRule {
		return false, err
	}
	if err := x.MakeFiles(ctx, ns); err != nil {
		return false, err
	}
	return true, x.Reader.CatchUp(ctx)
}

// missingFilesTable reports whether err is about a missing table of files, and in which namespace.
func missingFilesTable(err error) (ident.NamespaceID, bool) {
	var absent *catalog.Absent
	if !fault.Is(err, fault.TableNotFound) || !errors.As(err, &absent) {
		return "", false
	}
	return absent.Namespace, absent.Table == ddl.FilesTable && absent.Namespace != system.Namespace
}
