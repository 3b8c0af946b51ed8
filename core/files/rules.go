package files

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A resumable upload inserts a row without a path, and updates it until it is complete. To grants
// and policies, it is only the write of its final row, as a file that is sent in one request is.
//
// That write is tried whenever the upload claims more bytes, and when it finishes. An upload claims
// its declared size, or else the bytes received so far. For a policy that sums sizes:
//
//   - An upload counts once: as NEW in its own trial, and through its row in all other writes.
//   - The trial commits with the change of the row, so concurrent uploads see each other.
//   - A refusal deletes the row.
//
// Refusing all uploads of unknown size would be simpler, but the Go client sends them by default.

// bookkeeper returns the identity that writes the rows of a caller's upload.
func bookkeeper(id session.Identity) session.Identity {
	id.ExemptFromRules = true
	return id
}

// sizeColumn returns the size in an upload's row. An undeclared size is NULL, except in a table
// with policies, where a sum of sizes must include the bytes received.
func sizeColumn(t *ddl.Table, u *Upload) value.Value {
	if u.Size == unknownSize && len(t.Policies()) == 0 {
		return value.NullValue
	}
	return value.NewBigInt(max(u.Size, u.Offset))
}

// trialOf returns the write of a file by id, or nil if t has no rules.
func trialOf(
	id session.Identity, t *ddl.Table, file *File, storage ident.StorageID, replaces bool,
) *dispatch.Trial {
	if t.Rules == nil {
		return nil
	}
	return &dispatch.Trial{ID: id,
		Query: dispatch.Query{SQL: statementFor(t, replaces), Params: rowOf(file, storage)}}
}

// trialOfUnfinished is trialOf for a draft's upload, with the bytes that it claims. It returns nil
// for a draft that is not an upload.
func (f *Files) trialOfUnfinished(
	ctx context.Context, id session.Identity, t *ddl.Table, d *draft,
) (*dispatch.Trial, error) {
	u := d.Upload
	if t.Rules == nil || u == nil {
		return nil, nil
	}
	old, err := f.row(ctx, id, u.Namespace, "path = $1", u.Path)
	if err != nil {
		return nil, err
	}
	now := f.Now().UTC()
	file := File{ID: d.ID, Path: u.Path, Name: nameOf(u.Path), Type: u.Type,
		Size: max(u.Size, u.Offset), Created: now, Updated: now, Metadata: u.Metadata}
	if old != nil {
		file.ID, file.Created = old.ID, old.Created
	}
	return trialOf(id, t, &file, d.Storage, old != nil), nil
}

// rowsKey stands in for a content's sum in Files.alone, to queue the writes of uploads' rows.
const rowsKey = "upload rows"

// writeUpload writes the row of an upload by id, unless trial is refused. In a table with policies,
// an owner's uploads take turns. Otherwise each would invalidate the reads of the others' trials,
// and some would run out of retries.
func (f *Files) writeUpload(ctx context.Context, id session.Identity, t *ddl.Table,
	statements []exec.Query, beside []writeset.Write, trial *dispatch.Trial,
) ([]exec.Table, error) {
	if len(t.Policies()) > 0 {
		leave, err := f.alone(ctx, id.Owner(), rowsKey)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	return f.Exec.StoreUpload(ctx, bookkeeper(id), "", statements, system.Planned(beside), trial)
}

// checkBeginning refuses an upload before its draft is stored, so that a refusal costs no write.
func (f *Files) checkBeginning(
	ctx context.Context, id session.Identity, t *ddl.Table, d *draft,
) error {
	trial, err := f.trialOfUnfinished(ctx, id, t, d)
	if trial == nil {
		return err
	}
	err = f.Exec.TryWrite(ctx, id, exec.Query(trial.Query))
	if fault.Is(err, fault.PermissionDenied) && d.Upload.Size == unknownSize {
		return fault.New(fault.PermissionDenied, "%s; if a policy needs a size above 0, send "+
			"Upload-Length", detail.MessageOf(err))
	}
	return err
}

// endIfRefused returns err. If that is a refusal by the rules, it first ends the upload, which
// frees its quota and has its pieces swept.
func (f *Files) endIfRefused(ctx context.Context, owner ident.UserID, d *draft, err error) error {
	if fault.Is(err, fault.PermissionDenied) {
		return cmp.Or(f.deleteUpload(ctx, owner, d), err)
	}
	return err
}
