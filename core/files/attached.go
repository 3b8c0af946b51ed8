package files

import (
	"context"
	"io"
	"mime"
	"path"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Attach stores a content that came with a statement. It becomes a file of an identity's owner in
// the same command as rows of t that refer to it, or never. Its path begins with the table's name.
func (f *Files) Attach(
	ctx context.Context, id session.Identity, t *ddl.Table, name, kind string, size int64, r io.Reader,
) (*exec.NewFile, error) {
	return f.attach(ctx, id, folderFor(t), name, kind, size, r, "")
}

// AttachKept is Attach for a content that Take has stored for the owner from. The bytes need room
// in a quota only once, so the caller must Drop that content if the call succeeds.
func (f *Files) AttachKept(ctx context.Context, id session.Identity, t *ddl.Table,
	name, kind string, from ident.UserID, k Kept,
) (*exec.NewFile, error) {
	return f.attach(ctx, id, folderFor(t), name, kind, k.Size, f.Read(ctx, k).Verified(), from)
}

// folderFor returns the folder of the files that are attached to a table's rows.
func folderFor(t *ddl.Table) Ref {
	folder := string(t.Name)
	if CheckPath(folder) != nil || path.Base(folder) != folder {
		folder = "rows"
	}
	return Ref{Namespace: t.Namespace, Path: folder}
}

func (f *Files) attach(ctx context.Context, id session.Identity, folder Ref, name, kind string,
	size int64, r io.Reader, paidBy ident.UserID,
) (*exec.NewFile, error) {
	name = safeName(name)
	if kind == "" {
		kind = mime.TypeByExtension(path.Ext(name))
	}
	if kind == "" {
		kind = "application/octet-stream"
	}
	file := f.Gen.ULID()
	sent := Sent{Ref: folder, Type: kind, Keep: file}
	sent.Path += "/" + file + "/" + name
	respread := f.watchReplicas(id.Owner())
	c, err := f.bring(ctx, id, sent, size, r, paidBy)
	if err != nil {
		return nil, err
	}
	if c.replaces, err = f.lostDuplicate(ctx, id.Owner(), c.Sum); err != nil {
		f.abandon(ctx, id.Owner(), c.Draft)
		return nil, err
	}
	plan := func(again bool) (exec.Query, []command.Write, error) { return f.attached(&c, again) }
	release := func(ctx context.Context) {
		f.abandon(ctx, id.Owner(), c.Draft) // does nothing if the content became a file
	}
	committed := func(ctx context.Context) error {
		err := respread(ctx, c.copies()...)
		if err == nil || fault.Is(err, fault.NotFound) { // swept as a duplicate
			return nil
		}
		return notReplicated(err)
	}
	return &exec.NewFile{ID: file, Sum: c.Sum, Who: c.Who, Plan: plan, Release: release,
		Committed: committed}, nil
}

// attached returns what makes a content a file: the statement for its row, and what goes beside. It
// is for the leader of the shard. again says that another file of the command has the same content.
func (f *Files) attached(c *storing, again bool) (
	row exec.Query, beside []command.Write, err error,
) {
	s := f.shard(c.Who.Owner())
	writes, in, err := f.contentOf(s, c)
	if err == nil && in == "" {
		err = errLate
	}
	if err == nil && again { // which keeps it
		var d draft
		uploads := catalog.KeptUploads.Of(c.Who.Owner())
		seq, failed := f.On(s).Get(uploads, c.Draft, &d)
		if failed != nil {
			return row, nil, failed
		}
		end, failed := uploads.Put(c.Draft, dead(c.Draft, c.objects, f.Now()), seq)
		writes, err = []writeset.Write{end}, failed
	}
	if err != nil {
		return row, nil, err
	}
	now := f.Now().UTC().Truncate(time.Microsecond)
	file := File{ID: c.Keep, Path: c.Path, Name: nameOf(c.Path), Type: c.Type, Size: c.Size,
		Sum: c.Sum, Created: now, Updated: now}
	t, err := f.Catalog.Snapshot().Table(c.Namespace, string(ddl.FilesTable))
	if err != nil {
		return row, nil, err
	}
	row = exec.Query{SQL: statementFor(t, false), Params: rowOf(&file, in)}
	return row, system.Planned(writes), nil
}
