package cold

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// orphanAge is how old a file is that no manifest names before it is deleted. A
// few seconds would do for uploads; who restores a backup of the data directory
// without that of a storage gets time to see it.
const orphanAge = 3 * 24 * time.Hour

// SweepOf returns the request that sweeps a storage.
func SweepOf(id ident.StorageID) job.Request {
	return job.Request{Kind: job.Sweep, Params: map[string]string{job.OfStorage: string(id)}}
}

// sweepStorage deletes files of ours that no manifest names, which no crash of
// ours leaves: those of uploads that a service completed after they had failed,
// or of a table whose partitions are gone.
func (u *Upkeep) sweepStorage(ctx context.Context, w *job.Work, id ident.StorageID) error {
	found, err := u.Orphans(ctx, id, u.Guard.Settled(u.Now()).Add(-orphanAge),
		func(files map[ident.SegmentID][]string) error { return u.strike(ctx, files) })
	if found.Files > 0 {
		w.Say("%d orphaned files deleted from storage %s, such as %s",
			found.Files, id, found.First)
	} else {
		w.Say("storage %s has no orphaned files", id)
	}
	return err
}

// strike takes out of files those that a manifest names, also that of a table that
// was dropped and is not cleaned up yet. All shards have to answer.
func (u *Upkeep) strike(ctx context.Context, files map[ident.SegmentID][]string) error {
	layout := u.Tier.DB.Layout()
	err := u.named.Each(ctx, layout.All()[1:], slices.Collect(maps.Keys(files)),
		func(_ ident.ShardID, id ident.SegmentID) error {
			delete(files, id)
			return nil
		})
	if err != nil {
		return err
	}
	return system.CheckLayout(ctx, u.Tier.DB, u.Tier.Log, layout)
}

// namedOn emits those of some segments that the manifests of a shard name.
func (u *Upkeep) namedOn(
	ctx context.Context, s ident.ShardID, ids []ident.SegmentID, emit func(ident.SegmentID) error,
) error {
	asked := make(map[ident.SegmentID]bool, len(ids))
	for _, id := range ids {
		asked[id] = true
	}
	v := u.Tier.DB.View()
	defer v.Release()
	for _, p := range u.Tier.DB.Partitions() {
		if of, ok := p.Name.TieredShard(u.Tier.DB.Shards()); !ok || of != s {
			continue
		}
		err := manifest.All(v, p, "", func(_ ident.UserID, e *manifest.Entry) error {
			if !asked[e.ID] {
				return ctx.Err()
			}
			return emit(e.ID)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
