package files

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// finding asks for a file and its content.
type finding struct {
	Who session.Identity `json:"who"`
	Ref
	ID string `json:"id,omitempty"` // if set, it names the file instead of Path
}

type found struct {
	File    *File   `json:"file"`
	Content Content `json:"content"`
}

// Open returns a file of an identity's owner, and what reads its content under ctx.
func (f *Files) Open(ctx context.Context, id session.Identity, ref Ref) (File, *Reader, error) {
	if ref.User != "" {
		return f.OpenOfUser(ctx, id, ref.User, ref.Namespace, ref.Path)
	}
	if err := CheckPath(ref.Path); err != nil {
		return File{}, nil, err
	}
	return f.open(ctx, id, ref, "")
}

// open is Open for the file with the id fileID, or for the one at ref.Path if that is "".
func (f *Files) open(ctx context.Context, id session.Identity, ref Ref, fileID string) (
	File, *Reader, error,
) {
	if _, err := f.table(ctx, ref.Namespace); err != nil {
		return File{}, nil, err
	}
	is, err := f.finds.call(ctx, id.Owner(), finding{who(id), ref, fileID})
	switch {
	case err != nil:
		return File{}, nil, err
	case is.File == nil:
		return File{}, nil, fault.New(fault.FileNotFound, "file %s does not exist",
			fault.Excerpt(cmp.Or(fileID, ref.Path), maxExcerpt))
	}
	r := &Reader{ctx: ctx, f: f, c: is.Content, owner: id.Owner()}
	cloud, err := f.Storages.InCloud(is.Content.Storage)
	if cloud {
		r.pool = make([]byte, min(aheadBytes, max(is.Content.Size, 1)))
	}
	return *is.File, r, err
}

func (f *Files) findHere(
	ctx context.Context, s ident.ShardID, q finding, emit func(found) error,
) error {
	var out found
	if err := system.Retry(ctx, func() (err error) {
		out, err = f.tryFind(ctx, s, &q)
		return err
	}); err != nil {
		return err
	}
	return emit(out)
}

func (f *Files) tryFind(ctx context.Context, s ident.ShardID, q *finding) (out found, err error) {
	where, param := "path = $1", q.Path
	if q.ID != "" {
		where, param = "id = $1 AND path IS NOT NULL", q.ID
	}
	out.File, err = f.row(ctx, q.Who, q.Namespace, where, param)
	if err != nil || out.File == nil {
		return out, err
	}
	seq, err := f.On(s).Get(catalog.KeptContents.Of(q.Who.Owner()), out.File.Sum, &out.Content)
	if err == nil && seq == 0 { // another content took its place meanwhile
		err = fault.New(fault.TransactionConflict, "the file %s has changed; read it again", param)
	}
	return out, err
}

// row returns the one file of an identity's owner that a condition means, nil for none. Its shard
// is here.
func (f *Files) row(ctx context.Context, id session.Identity, ns ident.NamespaceID, where string,
	param string,
) (*File, error) {
	sql := "SELECT id, path, name, content_type, size, sha256, created_at, updated_at, metadata " +
		"FROM " + quote.Ident(string(ns)) + "." + string(ddl.FilesTable) + " WHERE " + where
	var t exec.Table
	err := f.Exec.Run(ctx, id, exec.Request{SQL: sql, Params: []value.Value{value.NewText(param)}},
		func(r *exec.Result) (err error) {
			t, err = r.Whole(ctx)
			return err
		})
	if err != nil || len(t.Rows) == 0 {
		return nil, err
	}
	r := t.Rows[0]
	file := &File{
		ID: r[0].Str(), Path: r[1].Str(), Name: r[2].Str(), Type: r[3].Str(), Size: r[4].Int(),
		Sum: r[5].Str(), Created: timeOf(r[6]), Updated: timeOf(r[7]),
	}
	if !r[8].IsNull() {
		file.Metadata = json.RawMessage(r[8].Str())
	}
	return file, nil
}

func timeOf(v value.Value) time.Time { return time.UnixMicro(v.Int()).UTC() }
