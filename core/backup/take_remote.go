package backup

import (
	"context"
	"errors"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// addFromReplicas streams a segment or upload of a remote shard from its nodes' folders into the
// backup, so that this node needs no room for it. It returns false if the file is in a bucket, or
// if the first copy that it finds is no good; the caller then reads it like any other file.
func (t *taking) addFromReplicas(ctx context.Context, s ident.ShardID, c shardfiles.Content) (
	bool, error,
) {
	if len(c.Parts) == 0 {
		return false, nil
	}
	if own, err := t.Tier.Own(c.Parts[0].Storage); err != nil || !own {
		return false, err
	}
	r := &replicaReader{parts: c.Parts, open: func(o shardfiles.Object) (io.ReadCloser, error) {
		for _, node := range t.Tier.Peers.Others(s) {
			if part, err := t.Tier.FileStore().Get(ctx, node, o); err == nil {
				return part, nil
			}
		}
		return nil, fault.New(fault.NotFound, "no replica of shard %d sent %s", s, o.Path)
	}}
	defer r.closePart()
	err := t.pool.add(ctx, c.Checksum, func() (io.Reader, error) { return r, nil })
	if isLost(err) {
		return false, nil
	}
	return err == nil, err
}

// replicaReader reads the parts of a content one after another.
type replicaReader struct {
	parts   []shardfiles.Object // that are left, including the current one
	open    func(shardfiles.Object) (io.ReadCloser, error)
	current io.ReadCloser
}

// Read implements io.Reader.
func (r *replicaReader) Read(p []byte) (n int, err error) {
	if len(r.parts) == 0 {
		return 0, io.EOF
	}
	if r.current == nil {
		if r.current, err = r.open(r.parts[0]); err != nil {
			return 0, err
		}
	}
	switch n, err = r.current.Read(p); {
	case err == io.EOF: //nolint:errorlint // readers return it unwrapped
		r.closePart()
		r.parts = r.parts[1:]
	case err != nil:
		return n, fault.New(fault.StorageUnavailable, "another node stopped sending the file %s (%v); "+
			"try again", r.parts[0].Path, err)
	}
	return n, nil
}

func (r *replicaReader) closePart() {
	if r.current != nil {
		_ = r.current.Close() // the checksum shows whether all of it has arrived
		r.current = nil
	}
}

// addRemoteContent is addFromReplicas for the content of a file.
func (t *taking) addRemoteContent(ctx context.Context, s ident.ShardID, k kept) (bool, error) {
	r, err := t.Files.ContentAt(ctx, t.view, k.owner, k.sum)
	if isLost(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	objects, err := r.Objects()
	if err != nil {
		return false, err
	}
	return t.addFromReplicas(ctx, s, objects)
}

// Other nodes delete unused files without waiting for a backup. Such a file is not lost, and the
// next attempt does not need it.
var errFileDeleted = fault.New(fault.TransactionConflict,
	"a file was compacted or deleted before the backup could copy it; try again")

// checkInUse returns errFileDeleted if a cluster no longer uses a segment.
func (t *taking) checkInUse(ctx context.Context, s ownedSegment) error {
	shard := s.table.ShardIn(t.view.Layout(), s.owner)
	return t.checkPresent(ctx, s.table, shard, func(v *store.View, p store.Partition) (bool, error) {
		e, found, err := manifest.Get(v, nil, p, s.owner, s.ID)
		return found && e.State == manifest.There, err
	})
}

// checkStored returns errFileDeleted if a cluster no longer has the content of a file.
func (t *taking) checkStored(ctx context.Context, def *ddl.Table, k kept) error {
	shard := def.ShardIn(t.view.Layout(), k.owner)
	return t.checkPresent(ctx, def, shard, func(v *store.View, _ store.Partition) (bool, error) {
		contents := catalog.KeptContents.On(shard).Of(k.owner)
		then, err := contents.Seq(t.DB, t.view, k.sum)
		now, failed := contents.Seq(t.DB, v, k.sum)
		return then == now, errors.Join(err, failed)
	})
}

func (t *taking) checkPresent(ctx context.Context, def *ddl.Table, s ident.ShardID,
	present func(*store.View, store.Partition) (bool, error),
) error {
	if t.Alone {
		return nil
	}
	v, err := t.openView(ctx, s)
	if err != nil {
		return err
	}
	defer v.Release()
	p, ok := v.Partition(def.Partition(s))
	if now, known := t.Catalog.Snapshot().TableByID(def.ID); !ok || !known || now.State != ddl.Ready {
		return errFileDeleted
	}
	if ok, err := present(v, p); ok || err != nil {
		return err
	}
	return errFileDeleted
}
