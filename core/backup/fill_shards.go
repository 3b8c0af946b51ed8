package backup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// filledShard is what has been restored so far of one table in one shard.
type filledShard struct {
	shard ident.ShardID
	view  *store.View
	rows  table.Table
}

// shardsOf returns the shards in which a table is filled.
func (f *filling) shardsOf(t *target) []ident.ShardID {
	if f.shard != 0 {
		return []ident.ShardID{f.shard}
	}
	return t.is.ShardsIn(f.DB.Layout())
}

// eachShard calls inShard for all shards of a table.
func (f *filling) eachShard(t *target, do func(filledShard) error) error {
	for _, s := range f.shardsOf(t) {
		if err := f.inShard(t, s, do); err != nil {
			return err
		}
	}
	return nil
}

// inShard calls do with a new view of a table's rows in a shard.
func (f *filling) inShard(t *target, s ident.ShardID, do func(filledShard) error) error {
	v, err := f.openView(f.ctx, s)
	if err != nil {
		return err
	}
	defer v.Release()
	p, err := restoredPartition(v, t.is, s)
	if err != nil {
		return err
	}
	if err := do(filledShard{s, v, f.rowsIn(v, p)}); err != nil {
		return err
	}
	return remoteshard.CheckLocal(v)
}

// eachOwner calls do with the owners who have records.
func (in filledShard) eachOwner(do func(ident.UserID) error) error {
	return eachOwner(in.view, in.rows.Part, do)
}

func restoredPartition(v *store.View, t *ddl.Table, s ident.ShardID) (store.Partition, error) {
	p, ok := v.Partition(t.Partition(s))
	if !ok {
		return p, fault.New(fault.TransactionConflict,
			"table %s was dropped while it was being restored", t.FullName())
	}
	return p, nil
}

// tableTask is work on a restored table that needs a node of the shard, because it uses the files.
type tableTask struct {
	here      func(context.Context, ident.ShardID, *ddl.Table) error
	elsewhere *remote.Func[*ddl.Table, struct{}]
}

func newTableTask(
	nodes *remote.Nodes, name string, here func(context.Context, ident.ShardID, *ddl.Table) error,
) tableTask {
	return tableTask{here, remote.New(nodes, name,
		func(ctx context.Context, s ident.ShardID, t *ddl.Table, _ func(struct{}) error) error {
			return here(ctx, s, t)
		})}
}

// runTask runs a task for each shard of a table: on this node, or else on the shard's leader.
func (f *filling) runTask(task tableTask, t *target) (err error) {
	for _, s := range f.shardsOf(t) {
		if f.isRemote(s) {
			_, err = task.elsewhere.List(f.ctx, []ident.ShardID{s}, t.is)
		} else {
			err = task.here(f.ctx, s, t.is)
		}
		if err != nil {
			return err
		}
		f.pace(f.ctx)
	}
	return nil
}

// writeListings writes the lists that stand beside the files of cold rows, for people.
func (b *Backups) writeListings(ctx context.Context, s ident.ShardID, t *ddl.Table) error {
	v, last := b.DB.View(), ident.UserID("\xFF")
	defer v.Release()
	p, err := restoredPartition(v, t, s)
	if err != nil {
		return err
	}
	return inParallel(ctx, requestsAtOnce, func(give func(ownedSegment) error) error {
		return manifest.All(v, p, "", func(u ident.UserID, e *manifest.Entry) error {
			if u == last {
				return nil
			}
			last = u
			return give(ownedSegment{Entry: *e, owner: u})
		})
	}, func(ctx context.Context, first ownedSegment) error {
		return b.Tier.Relist(ctx, t, p, first.owner, &first.Entry)
	})
}

// checkRestored runs the checks of CHECK TABLE on a table of a trial.
func (b *Backups) checkRestored(ctx context.Context, s ident.ShardID, t *ddl.Table) error {
	env := check.Env{DB: b.DB, Catalog: b.Catalog.Snapshot(), Files: b.Storages.Bucket}
	if !b.Alone {
		env.Copies = b.Tier // only a majority of the replicas is sure to have a new segment
	}
	return check.Shard(ctx, env, t, s, func(found check.Finding) error {
		if found.Status == check.OK || found.Kind == "listing" { // a trial writes no listings
			return nil
		}
		return fault.New(fault.Code(found.Status), "the restored table %s fails its check: %s; run "+
			"CHECK TABLE %[1]s on the original, repair it if necessary, and take a full backup",
			visibleName(t), found.Message)
	})
}
