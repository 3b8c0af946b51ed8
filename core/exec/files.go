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
	req := Request{Batch: statements, Atomic: true, Label: label}
	if len(statements) == 1 {
		req.SQL, req.Params = statements[0].SQL, statements[0].Params
		req.Batch, req.Atomic = nil, false
	}
	storing := req.internal()
	storing.Beside = &beside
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
	stmts, err := x.sessions.Plans.Parse(q.SQL)
	if err != nil {
		return err
	}
	r := &run{x: x, id: id, st: &stmts[0], session: new(transaction.State),
		req: &dispatch.Request{Params: q.Params}, localOnly: true}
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
