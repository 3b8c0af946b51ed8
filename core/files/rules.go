package files

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A resumable upload inserts a row without a path, and updates it until it is complete. To grants
// and policies, it is only the write of its final row, as a file that is sent in one request is.

// bookkeeper returns the identity that writes the rows of a caller's upload.
func bookkeeper(id session.Identity) session.Identity {
	id.ExemptFromRules = true
	return id
}

// checkUpload applies the rules of t to an upload that will become file, in place of old if that
// is not nil.
func (f *Files) checkUpload(
	ctx context.Context, id session.Identity, t *ddl.Table, file File, old *File,
) error {
	if t.Rules == nil {
		return nil
	}
	if file.ID = f.Gen.ULID(); old != nil { // the upload's own row may have the real id
		file.ID, file.Created = old.ID, old.Created
	}
	return f.Exec.TryWrite(ctx, id,
		exec.Query{SQL: statementFor(t, old != nil), Params: rowOf(&file, "")})
}

// checkUnfinished applies the rules of t to an upload whose content is incomplete.
//
// An upload of unknown size passes if the file could still be accepted. So it is tried with the
// bytes received so far, at least one, and for rules that set a minimum, with each double of that.
func (f *Files) checkUnfinished(
	ctx context.Context, id session.Identity, t *ddl.Table, u *Upload,
) error {
	if t.Rules == nil || u == nil {
		return nil
	}
	old, err := f.row(ctx, id, u.Namespace, "path = $1", u.Path)
	if err != nil {
		return err
	}
	now := f.Now().UTC()
	file := File{Path: u.Path, Name: nameOf(u.Path), Type: u.Type, Size: u.Size, Created: now,
		Updated: now, Metadata: u.Metadata}
	if u.Size != unknownSize {
		return f.checkUpload(ctx, id, t, file, old)
	}
	file.Size = max(u.Offset, 1)
	refusal := f.checkUpload(ctx, id, t, file, old)
	for fault.Is(refusal, fault.PermissionDenied) && file.Size < f.limits.Size {
		file.Size += min(file.Size, f.limits.Size-file.Size)
		if err := f.checkUpload(ctx, id, t, file, old); !fault.Is(err, fault.PermissionDenied) {
			return err
		}
	}
	return refusal
}

// checkProgress applies the rules of t to an upload that began without a size, before a piece or
// the size is recorded. A refusal ends the upload, which frees its quota and has its pieces swept.
func (f *Files) checkProgress(
	ctx context.Context, id session.Identity, t *ddl.Table, d *draft,
) error {
	err := f.checkUnfinished(ctx, id, t, d.Upload)
	if fault.Is(err, fault.PermissionDenied) {
		return cmp.Or(f.deleteUpload(ctx, id.Owner(), d), err)
	}
	return err
}
