package files

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// The functions in this file are for imports. They run on the leader of the owner's shard.

// Stat returns an owner's file, or nil if there is none at the path.
func (f *Files) Stat(ctx context.Context, owner ident.UserID, ref Ref) (*File, error) {
	return f.row(ctx, asOwner(owner), ref.Namespace, "path = $1", ref.Path)
}

// CheckRoom returns an error if an owner can't store total more bytes, in files of which the
// largest has the given size.
//
// Deprecated: It counts only stored contents. Use CheckImport.
func (f *Files) CheckRoom(owner ident.UserID, largest, total int64) error {
	if err := f.checkSize(largest); err != nil || f.limits.Quota == 0 {
		return err
	}
	used, err := f.Used(owner)
	if err == nil && used+total > f.limits.Quota {
		err = fault.New(fault.QuotaExceeded, "existing files use %d of the %d bytes allowed, and "+
			"this needs %d more; delete some files, or raise files.quota", used, f.limits.Quota, total)
	}
	return err
}

// Revert restores a file to a state that Stat returned. The caller must have called Hold before the
// file was replaced.
func (f *Files) Revert(
	ctx context.Context, owner ident.UserID, ns ident.NamespaceID, old *File,
) error {
	t, err := f.Catalog.Snapshot().Table(ns, string(ddl.FilesTable))
	if err != nil {
		return err
	}
	contents := catalog.KeptContents.Of(owner)
	ctx = quota.Exempt(ctx)
	revert := func() error {
		var c Content
		seq, err := f.On(f.shard(owner)).Get(contents, old.Sum, &c)
		if err != nil {
			return err
		}
		if seq == 0 {
			return fault.New(fault.NotFound, "the previous content of file %s no longer exists",
				fault.Excerpt(old.Path, maxExcerpt))
		}
		c.Uses++ // conflicts with a concurrent sweep
		put, err := contents.Put(old.Sum, c, seq)
		if err != nil {
			return err
		}
		update := exec.Query{SQL: statementFor(t, true), Params: rowOf(old, c.Storage)}
		_, err = f.Exec.StoreFile(ctx, asOwner(owner), []exec.Query{update},
			system.Planned([]writeset.Write{put}))
		return err
	}
	err = f.charged(ctx, owner, old.Size, func() error { return system.Retry(ctx, revert) })
	return cmp.Or(err, f.freed(owner))
}

// An import's checkpoint is a draft without objects. As a draft it moves with the owner's shard, is
// erased with the owner, and is swept if the import never ends.
const (
	checkpointPrefix = "import "
	checkpointLife   = 30 * 24 * time.Hour
)

// Checkpoint returns the seq and time at which SetCheckpoint was called for an import. The seq is 0
// if there is no checkpoint.
func (f *Files) Checkpoint(owner ident.UserID, id string) (clock.Seq, time.Time, error) {
	var d draft
	seq, err := f.On(f.shard(owner)).Get(catalog.KeptUploads.Of(owner), checkpointPrefix+id, &d)
	return seq, d.Until.Add(-checkpointLife), err
}

// SetCheckpoint durably records that an import is about to write.
func (f *Files) SetCheckpoint(ctx context.Context, owner ident.UserID, id string) error {
	name, now := checkpointPrefix+id, f.Now().Truncate(time.Microsecond)
	return f.On(f.shard(owner)).Put(ctx, catalog.KeptUploads.Of(owner), name,
		dead(name, objects{}, now.Add(checkpointLife)), 0)
}

// ClearCheckpoint removes the checkpoint with the given seq.
func (f *Files) ClearCheckpoint(
	ctx context.Context, owner ident.UserID, id string, seq clock.Seq,
) error {
	return f.On(f.shard(owner)).Write(ctx,
		catalog.KeptUploads.Of(owner).Delete(checkpointPrefix+id, seq))
}
