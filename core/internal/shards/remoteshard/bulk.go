package remoteshard

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file has what jobs need that read and write whole shards, such as backups and restores.

// BulkView returns a view of some shards, wherever they are, with all writes that were acknowledged
// before the call. It does not wait for transactions across shards. The caller must release it.
//
// Unlike a statement's view it is made to last. Remote tables stay readable after they are dropped,
// and lookups read ahead. If a local shard leaves this node, its reads fail like those of a lost
// snapshot; a plain view would no longer find the shard's partitions, and take them for empty.
func (s *Shards) BulkView(ctx context.Context, shards ...ident.ShardID) (*store.View, error) {
	j := &joined{ctx: context.WithoutCancel(ctx), byShard: make(map[ident.ShardID]*Snapshot),
		shards: s, losses: make(map[ident.ShardID]uint64)}
	snapshots, errs := make([]*Snapshot, len(shards)), make([]error, len(shards))
	var wg sync.WaitGroup
	for i, shard := range shards {
		// A shard stops being held before its loss is counted.
		if losses := s.losses[shard].Load(); s.opts.Log.Holds(shard) {
			j.losses[shard] = losses
			wg.Go(func() { errs[i] = s.opts.Log.Barrier(ctx, shard) })
		} else if s.canOpen(shard) {
			wg.Go(func() { snapshots[i], errs[i] = s.open(ctx, openRequest{Shard: shard, Bulk: true}) })
		} else {
			errs[i] = errLeft(shard)
		}
	}
	wg.Wait()
	for _, sn := range snapshots {
		if sn != nil {
			j.byShard[sn.shard] = sn
		}
	}
	if err := cmp.Or(errs...); err != nil {
		j.Close()
		return nil, err
	}
	local := s.opts.DB.View()
	defer local.Release()
	return local.WithRemote(j), nil
}

func (s *Shards) canOpen(shard ident.ShardID) bool {
	return s.Enabled() && shard != ident.SystemShard &&
		shard != s.opts.DB.Layout().Shared()
}

func errLeft(shard ident.ShardID) error {
	return fault.New(fault.TransactionConflict,
		"shard %d has left this node, or is being copied to it again; try again", shard)
}

// hasLeft reports whether a shard that a bulk view reads locally has left this node since.
func (j *joined) hasLeft(shard ident.ShardID) bool {
	losses, local := j.losses[shard]
	return local && j.shards.losses[shard].Load() != losses
}

// CheckLocal returns an error if a shard that a bulk view reads locally has left this node. What
// was read before a call that returns nil is complete.
func CheckLocal(v *store.View) error {
	if j, ok := v.Remote().(*joined); ok {
		for shard := range j.losses {
			if j.hasLeft(shard) {
				return errLeft(shard)
			}
		}
	}
	return nil
}

// partitionsOf returns the partitions that a shard has now, sorted by name.
func (s *Shards) partitionsOf(shard ident.ShardID) []store.Partition {
	return slices.DeleteFunc(s.opts.DB.Partitions(), func(p store.Partition) bool {
		of, ok := p.Name.UserShard()
		return !ok || of != shard
	})
}

// Tables are the system tables of one shard, wherever it is.
type Tables struct {
	*system.Tables
	ctx    context.Context // Get takes none
	shard  ident.ShardID
	remote *Shards // nil if the shard is on this node
}

// Tables returns the system tables of a shard for a few calls, since the shard may move.
func (s *Shards) Tables(ctx context.Context, local *system.Tables, shard ident.ShardID) Tables {
	if !s.Enabled() || s.opts.Log.Holds(shard) {
		return Tables{Tables: local.On(shard)}
	}
	return Tables{local.On(shard).Over(s.AnyLog()), ctx, shard, s}
}

// Get reads a document as it is stored now. Its seq is 0 if there is none.
func (t Tables) Get(k *catalog.Kept, name string, doc any) (clock.Seq, error) {
	if t.remote == nil {
		return t.Tables.Get(k, name, doc)
	}
	v, err := t.remote.View(t.ctx, t.shard)
	if err != nil {
		return 0, err
	}
	defer v.Release()
	return k.On(t.shard).Get(t.DB, v, name, doc)
}
