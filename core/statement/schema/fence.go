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
	return s.fenceOn(ctx, t.Shards(s.DB.Shards()), t, dropped)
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
			out, err := replica.Propose(ctx, s.Log, &command.Command{
				Shard: shard, Clock: s.Clock.Now(), Fences: []command.Fence{{
					Table: t.ID, Partition: t.Partition(shard), Min: t.Version, Dropped: dropped,
					TTL: t.TTL,
				}},
				Indexes: indexes,
			})
			if errs[i], seqs[i] = err, out.Seq; err == nil {
				errs[i] = out.Err
			}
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
	for _, shard := range t.Shards(s.DB.Shards()) {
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
