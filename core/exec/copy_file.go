package exec

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// COPY FILE runs on a node that has the receiver's shard. It streams the content into a draft of
// the receiver, as an upload does. Then one command inserts the file's row, ends the draft and
// records the request with the new id. So a crash leaves either a draft, which is swept, or a file
// that a retry finds through the record, even if the source is gone by then.

// copyFileTimeout replaces the statement timeout, which is too short for a file of several GiB.
const copyFileTimeout = time.Hour

func (r *run) copyFile(ctx context.Context, emit Sink) error {
	n, ok := r.st.Node.(*ast.CopyFile)
	if !ok || r.x.Wiring.FileCopier == nil {
		return r.unknown(ctx, emit)
	}
	if err := r.checkCopyFile(); err != nil {
		return err
	}
	request, err := r.request()
	if err != nil {
		return err
	}
	fair.Pause(ctx) // the transfer must not hold up the caller's other statements
	res, err := r.recallCopy(ctx, n.To, request)
	var staged wiring.StagedFile
	if err == nil && res == nil {
		staged, res, err = r.makeCopy(ctx, n, request)
	}
	if err != nil {
		return err
	}
	answer, err := res.Whole(ctx)
	if err != nil {
		return err
	}
	if len(answer.Rows) != 1 {
		return fault.New(fault.Internal, "the recorded result of COPY FILE has no id")
	}
	if id := answer.Rows[0][0].Str(); id == staged.ID {
		err = staged.Committed(ctx)
	} else { // an earlier attempt made the copy, and may have failed at this step
		err = r.x.Wiring.FileCopier().Resend(ctx, n.To, n.Namespace, id)
	}
	if err != nil {
		return err
	}
	if err := r.warnOfUnknownReceiver(res, n.To); err != nil {
		return err
	}
	return emit(&Result{Columns: answer.Columns, Rows: result.Given(answer.Rows), Affected: 1,
		Seq: res.Seq, Warnings: res.Warnings, Message: "file copied"})
}

// warnOfUnknownReceiver adds a warning to res if a user without an account has received the copy.
// That is not an error, since a service may act for users whom only it knows.
func (r *run) warnOfUnknownReceiver(res *Result, to ident.UserID) error {
	if _, isGroup := to.Group(); isGroup {
		return nil
	}
	account, err := r.x.Accounts.Target(to)
	if err != nil || !account.Created.IsZero() {
		return err
	}
	res.Warnings = append(res.Warnings, fmt.Sprintf("no account has the id %q, so the copy belongs "+
		"to whoever uses that id; check the id, and write TO GROUP for a group", to))
	return nil
}

func (r *run) checkCopyFile() error {
	switch {
	case r.id.Acting() != "":
		return fault.New(fault.PermissionDenied, "COPY FILE can't run while acting for a user, as the "+
			"steps of a flow on a user's rows do; run it as the dba or service itself, or in a flow on "+
			"the rows of a group or a SHARED table")
	case r.session.Tx != nil:
		return fault.New(fault.Unsupported, "COPY FILE can't run in a transaction; run it first, "+
			"with autocommit on, and use the id that it returns")
	case r.req.Bind:
		return r.checkBindable()
	}
	return nil
}

// recallCopy returns the result of an earlier attempt of the request, or nil if there is none.
func (r *run) recallCopy(ctx context.Context, to ident.UserID, request *commit.Request) (
	*Result, error,
) {
	if err := r.awaitShardOf(ctx, to); err != nil || request == nil {
		return nil, err
	}
	v := r.x.Reader.DB.View()
	defer v.Release()
	first, err := r.x.Commits.Recall(v, request)
	if first == nil || err != nil {
		return nil, err
	}
	return r.replyFromEarlier(first)
}

// awaitShardOf waits until this node has all acknowledged writes of an owner's shard and of the
// system tables. If the shard is not here, its error has the statement forwarded.
func (r *run) awaitShardOf(ctx context.Context, owner ident.UserID) error {
	if err := r.x.Reader.Has(owner); err != nil {
		return err
	}
	if err := r.x.Reader.CatchUp(ctx); err != nil {
		return err
	}
	return r.x.Reader.Log.Barrier(ctx, r.x.Reader.DB.Layout().Of(owner))
}

// makeCopy transfers the content and commits the file.
func (r *run) makeCopy(ctx context.Context, n *ast.CopyFile, request *commit.Request) (
	staged wiring.StagedFile, res *Result, err error,
) {
	defer r.noteFileOwners(n)
	from, err := r.identityOfOwner(ctx, n.From)
	if err != nil {
		return staged, nil, err
	}
	insert := r.nested()
	defer insert.memory.Close()
	if insert.id, err = r.identityOfOwner(ctx, n.To); err != nil {
		return staged, nil, err
	}
	if insert.users, err = dispatch.NoteUsers(r.x.Accounts, insert.id); err != nil {
		return staged, nil, err
	}
	staged, err = r.x.Wiring.FileCopier().Stage(ctx, from, insert.id, n.Namespace, n.ID)
	if err != nil {
		return staged, nil, err
	}
	defer staged.Release(ctx)
	failpoint.Here(failpoint.FileReceived)
	ctx, cancel := context.WithTimeout(ctx, r.x.limits.StatementTimeout)
	defer cancel()
	err = system.Retry(ctx, func() (err error) {
		res, err = insert.insertFile(ctx, &staged, request)
		return err
	})
	r.blockingLock, r.plannedOn = insert.blockingLock, insert.plannedOn
	return staged, res, err
}

// insertFile makes one attempt to commit the row of a staged file. r must be a nested run.
func (r *run) insertFile(ctx context.Context, staged *wiring.StagedFile, request *commit.Request) (
	*Result, error,
) {
	if err := r.awaitShardOf(ctx, r.id.Owner()); err != nil { // the leader has written the draft
		return nil, err
	}
	if err := r.users.Check(r.x.Accounts, r.st.Kind); err != nil {
		return nil, err
	}
	insert, params, beside, err := staged.Plan()
	if err != nil {
		return nil, err
	}
	stmts, err := r.x.sessions.Plans.Parse(insert + " RETURNING id")
	if err != nil {
		return nil, err
	}
	r.st, r.number, r.forwardable = &stmts[0], 0, false
	r.req = &dispatch.Request{Params: params, Beside: &beside, Label: r.req.Label,
		RequestID: r.req.RequestID}
	return r.writeInTurn(ctx, request)
}

// identityOfOwner returns the identity with which the caller uses an owner's files. Grants and
// policies don't apply, as when a service names the owner in ns."ana".t.
func (r *run) identityOfOwner(ctx context.Context, owner ident.UserID) (session.Identity, error) {
	id := r.id
	group, isGroup := owner.Group()
	if id.Group = group; isGroup {
		return id, nil
	}
	id, err := r.x.Accounts.ActAs(ctx, id, string(owner))
	id.ExemptFromRules = true
	return id, err
}

// noteFileOwners has the audit log count the copy for both owners.
func (r *run) noteFileOwners(n *ast.CopyFile) {
	t, err := r.x.Reader.Catalog.Snapshot().Table(n.Namespace, string(ddl.FilesTable))
	if err == nil { // without the table, no file was used
		r.noteTableUse(t, n.From)
		r.noteTableUse(t, n.To)
	}
}
