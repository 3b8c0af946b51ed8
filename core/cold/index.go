package cold

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// FileIndexes returns the manifests of a shard, including those of tables that are still being
// restored or rewritten. It is for the engine's own use.
func (t *Tier) FileIndexes(s ident.ShardID) (list []shardfiles.Index) {
	lo, hi := row.SegmentSpace()
	for _, def := range t.Catalog.Snapshot().All() {
		if !def.HasColdTier() || def.State == ddl.Dropping ||
			!slices.Contains(def.ShardsIn(t.DB.Layout()), s) {
			continue
		}
		list = append(list, shardfiles.Index{
			Partition: def.Partition(s), Range: store.Range{Lo: lo, Hi: hi},
			Decode: func(_ *store.View, key, value []byte) (*shardfiles.File, error) {
				return t.segmentFile(def, s, key, value)
			},
		})
	}
	return list
}

func (t *Tier) segmentFile(def *ddl.Table, s ident.ShardID, key, value []byte) (
	*shardfiles.File, error,
) {
	owner, id, err := row.SplitSegmentKey(key)
	if err != nil {
		return nil, err
	}
	e, err := manifest.Parse(value)
	if err != nil || e.State != manifest.There {
		return nil, err
	}
	e.ID = id
	return &shardfiles.File{
		Content: shardfiles.Single(shardfiles.Object(copyOf(&e))), Owner: owner,
		Provisional: def.State == ddl.Creating,
		Table: func(context.Context) (string, error) {
			now, ok := t.Catalog.Snapshot().TableByID(def.ID)
			if !ok || now.State == ddl.Dropping {
				return "", nil
			}
			return now.FullName(), nil
		},
		Restored: func(ctx context.Context) error { return t.restored(ctx, def, s, owner, &e) },
	}, nil
}

// restored lists a segment that was stored again, or deletes it if it was swept meanwhile.
func (t *Tier) restored(
	ctx context.Context, def *ddl.Table, s ident.ShardID, owner ident.UserID, e *manifest.Entry,
) error {
	part, ok := t.DB.Partition(def.Partition(s))
	if !ok {
		return nil // left to the sweep of orphans
	}
	t.Forget(part.ID, e.ID)
	v := t.DB.View()
	_, found, err := manifest.Get(v, nil, part, owner, e.ID)
	v.Release()
	if now, ok := t.DB.Partition(part.Name); err != nil || !t.Log.Holds(s) || !ok || now != part {
		return err
	}
	if found {
		return t.Relist(ctx, def, part, owner, e)
	}
	bucket, err := t.Storages.Bucket(ctx, e.Storage)
	if err != nil {
		return err
	}
	return bucket.Delete(ctx, e.Path)
}
