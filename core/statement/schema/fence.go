package schema

import (
	"context"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// fence tells all shards of a table which schema version it has now, which of
// its indexes are complete and which are gone, or that it is dropped. When it
// returns no shard takes a write planned before, and what a shard has applied
// until then is not above last. It waits for transactions over several shards that
// have written rows of the table.
func (s *steps) fence(ctx context.Context, t *ddl.Table, dropped bool) (
	last clock.Seq, err error,
) {
	return s.fenceOn(ctx, t.ShardsIn(s.DB.Layout()), t, dropped)
}

func (s *steps) fenceOn(ctx context.Context, shards []ident.ShardID, t *ddl.Table, dropped bool) (
	last clock.Seq, err error,
) {
	errs := make([]error, len(shards))
	seqs := make([]clock.Seq, len(shards))
	var indexes []command.Index
	if !dropped {
		indexes = fencedIndexes(t)
	}
	var wg sync.WaitGroup
	for i, shard := range shards {
		wg.Go(func() {
			seqs[i], errs[i] = s.proposeFence(ctx, shard, t, dropped, indexes)
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return 0, err
		}
	}
	return slices.Max(seqs), nil
}

func (s *steps) proposeFence(
	ctx context.Context, shard ident.ShardID, t *ddl.Table, dropped bool, indexes []command.Index,
) (clock.Seq, error) {
	out, err := replica.Propose(ctx, s.Log, &command.Command{
		Shard: shard, Clock: s.Clock.Now(), Fences: []command.Fence{{
			Table: t.ID, Partition: t.Partition(shard), Min: t.Version, Dropped: dropped, TTL: t.TTL,
		}},
		Indexes: indexes,
	})
	if err == nil {
		err = out.Err
	}
	return out.Seq, err
}

// FenceShard informs a shard that was recovered on this node of all tables, since it may have
// missed changes of the catalogue. An index that it has missed stays incomplete there, so that
// queries don't use it.
func (s *Schema) FenceShard(ctx context.Context, shard ident.ShardID) error {
	if err := s.Reader.CatchUp(ctx); err != nil {
		return err
	}
	in := &steps{s, s.Tables}
	for _, t := range s.Catalog.Snapshot().All() {
		if !slices.Contains(t.ShardsIn(in.DB.Layout()), shard) {
			continue
		}
		untold, err := in.untold(t)
		if err != nil {
			return err
		}
		var indexes []command.Index
		if slices.Contains(untold, shard) { // it has no rows to index
			indexes = fencedIndexes(t)
		}
		if _, err := in.proposeFence(ctx, shard, t, t.State == ddl.Dropping, indexes); err != nil {
			return err
		}
	}
	return nil
}

// tellMissing tells a table to those shards of a server alone that don't know it. A node that was
// taken out of its cluster has such shards: those that only other nodes had.
func (s *steps) tellMissing(ctx context.Context, t *ddl.Table) error {
	if !s.Reader.Alone() {
		return nil
	}
	shards, err := s.untold(t)
	if len(shards) > 0 {
		_, err = s.fenceOn(ctx, shards, t, false)
	}
	return err
}

func (s *steps) untold(t *ddl.Table) (shards []ident.ShardID, err error) {
	v := s.DB.View()
	defer v.Release()
	for _, shard := range t.ShardsIn(s.DB.Layout()) {
		p, err := s.Reader.Machine.Partition(shard)
		if err != nil {
			return nil, err
		}
		_, told, err := apply.Told(v, p, t.ID)
		if err != nil {
			return nil, err
		}
		if !told {
			shards = append(shards, shard)
		}
	}
	return shards, nil
}

// fencedIndexes is what a fence says of the indexes of t.
func fencedIndexes(t *ddl.Table) (list []command.Index) {
	for _, x := range t.Indexes {
		if !x.Building {
			list = append(list, command.Index{Table: t.ID, Index: x.ID})
		}
	}
	for _, id := range t.Gone {
		list = append(list, command.Index{Table: t.ID, Index: id, Gone: true})
	}
	return list
}
