package owner

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/expiry"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Import has the rows and files of an archive be an owner's.
type Import struct {
	Owner   ident.UserID `json:"owner"`
	By      ident.UserID `json:"by"`
	Archive files.Kept   `json:"archive"`
	// ID identifies the import across the attempts of its job.
	ID string `json:"id,omitempty"`
	// Author is the only AUTHOR that added rows may have, or "" if they keep the archive's.
	Author ident.UserID `json:"author,omitempty"`
	// BoundUser is the user whose grants and policies apply, or "" if none do.
	BoundUser ident.UserID `json:"bound_user,omitempty"`
	// LongKeys lifts limits.key_size and the limit on content types, because this server has written
	// the archive or a dba imports it.
	LongKeys bool `json:"long_keys,omitempty"`
}

// imported is what was taken in so far.
type imported struct {
	Rows   int64 `json:"rows"`
	Tables int   `json:"tables"`
	Files  int   `json:"files"`
	// GroupRows is the number of rows that the user wrote in groups, which are not imported.
	GroupRows int64    `json:"group_rows,omitempty"`
	Rounded   int64    `json:"rounded,omitempty"` // see ownerdata.Import
	Expiring  []string `json:"expiring,omitempty"`
	Migrated  []string `json:"migrated,omitempty"`
}

// importOf is the parameter of the jobs that take archives in.
const importOf = "import"

// copyTo is the parameter of the jobs that copy: who gets it.
const copyTo = "to"

// copyAuthor is the parameter of a copy that holds Import.Author, if there is one.
const copyAuthor = "author"

// copyBoundUser is the parameter of a copy that holds Import.BoundUser, if there is one.
const copyBoundUser = "bound_user"

// Exported returns the archive of an export.
func (o *Owners) Exported(ctx context.Context, id session.Identity, export string) (
	files.Kept, error,
) {
	e, err := o.FindContext(ctx, id, export)
	if err == nil {
		_, err = o.Fetch(ctx, &e)
	}
	if err != nil {
		return files.Kept{}, err
	}
	return *e.Archive, nil
}

// Uploaded returns an archive that is a file of the caller: namespace/path.
func (o *Owners) Uploaded(ctx context.Context, id session.Identity, name string) (
	files.Kept, error,
) {
	ns, path, _ := strings.Cut(name, "/")
	in, err := ident.ParseNamespaceID(strings.ToLower(ns))
	if err != nil || path == "" {
		return files.Kept{}, fault.New(fault.InvalidParameter,
			"file %.100q was not found; send it with the statement as the form part file:%[1]s, "+
				"or upload it first and refer to it as namespace/path", name)
	}
	_, r, err := o.Files.Open(ctx, id, files.Ref{Namespace: in, Path: path})
	if err != nil {
		return files.Kept{}, err
	}
	return r.Kept(), nil
}

// Import starts a job that has what an archive has be an owner's.
func (o *Owners) Import(
	ctx context.Context, id session.Identity, to ident.UserID, from files.Kept,
) (job.Record, error) {
	exported, err := o.isOwnExport(from)
	if err != nil {
		return job.Record{}, err
	}
	i := Import{Owner: to, By: id.Caller, Archive: from, ID: o.Gen.ULID(),
		Author: requiredAuthor(id, to), BoundUser: importingUser(id, to),
		LongKeys: exported || access.Manages(id.Role)}
	doc, err := json.Marshal(i)
	if err != nil {
		return job.Record{}, fault.Wrap(fault.Internal, err, "start an import")
	}
	return o.Jobs.Start(applied.Mark(ctx), job.Request{Kind: job.Import, Owner: i.By,
		Params: map[string]string{importOf: string(doc)}})
}

// isOwnExport reports whether an archive has the content of an export that this server still lists.
// Uploads are listed as exports too, but no job has made them.
func (o *Owners) isOwnExport(archive files.Kept) (found bool, err error) {
	v := o.DB.View()
	defer v.Release()
	err = catalog.KeptExports.Each(o.DB, v, func(decode func(any) error) error {
		var e Export
		err := decode(&e)
		found = found || e.Job != "" && e.Archive != nil && e.Archive.Sum == archive.Sum
		return err
	})
	return found, err
}

func (o *Owners) runImport(ctx context.Context, w *job.Work) error {
	var i Import
	if err := json.Unmarshal([]byte(w.Params[importOf]), &i); err != nil {
		return fault.Wrap(fault.Corruption, err, "decode the parameters of the import")
	}
	return o.take(ctx, w, i)
}

// Copy has all that an owner has be another's as well. It makes an export, which stays for a while
// as others do.
func (o *Owners) Copy(ctx context.Context, id session.Identity, from, to ident.UserID) (
	Export, error,
) {
	if from == to {
		return Export{}, fault.New(fault.InvalidParameter,
			"can't copy %s to itself; specify a different owner after TO", detail.Owner(to))
	}
	if locks := o.Catalog.Snapshot().MigrationLocks(); len(locks) > 0 { // rows may be half filled
		return Export{}, locks[0].Err()
	}
	params := map[string]string{copyTo: string(to)}
	if author := requiredAuthor(id, to); author != "" {
		params[copyAuthor] = string(author)
	}
	if user := importingUser(id, to); user != "" {
		params[copyBoundUser] = string(user)
	}
	return o.export(ctx, id, from, job.Request{Kind: job.Copy, Params: params})
}

func (o *Owners) runCopy(ctx context.Context, w *job.Work) error {
	archive, err := o.archive(ctx, w.Params[exportID]) // the same when the job goes on
	if err != nil {
		return err
	}
	return o.take(ctx, w, Import{Owner: ident.UserID(w.Params[copyTo]), By: w.Owner,
		Archive: archive, ID: w.Params[exportID], Author: ident.UserID(w.Params[copyAuthor]),
		BoundUser: ident.UserID(w.Params[copyBoundUser]), LongKeys: true})
}

func (o *Owners) take(ctx context.Context, w *job.Work, i Import) error {
	shards := []ident.ShardID{o.shard(i.Owner)}
	note, err := o.withheldNote(i.ID) // only a copy has the id of an export
	if err != nil {
		return err
	}
	err = o.imports.Each(ctx, shards, i, func(_ ident.ShardID, done imported) error {
		w.Wrote(done.Rows-w.Rows(), 0)
		left := ""
		if done.GroupRows > 0 {
			left = fmt.Sprintf("; %d rows written in groups were left out, since they belong to the groups",
				done.GroupRows)
		}
		if done.Rounded > 0 {
			left += fmt.Sprintf("; warning: %d values were rounded to fit their columns", done.Rounded)
		}
		if len(done.Expiring) > 0 {
			left += "; " + expiry.Notice + ": " + strings.Join(done.Expiring, ", ")
		}
		if len(done.Migrated) > 0 {
			left += "; warning: the export is older than the end of a migration of " +
				strings.Join(done.Migrated, ", ") + ", so " + migrationlock.MissedFill
		}
		w.Say("%d rows in %d tables and %d files%s", done.Rows, done.Tables, done.Files, left+note)
		return nil
	})
	if err == nil {
		return nil
	}
	w.Wrote(-w.Rows(), 0)
	w.Say("")
	if job.Killed(ctx) {
		undo := o.importUndos.Each(context.WithoutCancel(ctx), shards, i,
			func(ident.ShardID, struct{}) error { return nil })
		if undo != nil { // a killed job has no error of its own
			cmp.Or(o.Logger, slog.Default()).Error("a killed import could not be undone", "error", undo)
		}
	}
	return err
}
