package push

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// sweepBatch is the number of documents that a sweep evaluates at once.
const sweepBatch = 500

// Sweep removes the ended subscriptions of a shard, or for the system shard, the claims without a
// subscription.
func (s *Store) Sweep(ctx context.Context, shard ident.ShardID) error {
	if used, err := s.inUse(); err != nil || !used {
		return err
	}
	v := s.opts.Tables.DB.View()
	defer v.Release()
	if shard == ident.SystemShard {
		return s.sweepClaims(ctx, v)
	}
	var batch []Record
	flush := func() error {
		_, over, err := s.classify(ctx, batch)
		for i := 0; i < len(over) && err == nil; i++ {
			err = s.Remove(ctx, over[i:i+1])
		}
		batch = batch[:0]
		return err
	}
	err := eachRecord(v, shard, func(r Record) error {
		if batch = append(batch, r); len(batch) < sweepBatch {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// claimBatch holds claims whose subscriptions are in one shard.
type claimBatch struct {
	refs []reference
	seqs map[string]clock.Seq
}

func (s *Store) sweepClaims(ctx context.Context, v *store.View) error {
	batches := make(map[ident.ShardID]*claimBatch)
	err := catalog.KeptPushEndpoints.EachNamed(nil, v,
		func(_ ident.UserID, id string, seq clock.Seq, decode func(any) error) error {
			var c claim
			if err := decode(&c); err != nil {
				return err
			}
			shard := v.Layout().Of(c.User)
			b := batches[shard]
			if b == nil {
				b = &claimBatch{seqs: make(map[string]clock.Seq)}
				batches[shard] = b
			}
			if b.refs, b.seqs[id] = append(b.refs, reference{c.User, id}), seq; len(b.refs) < sweepBatch {
				return nil
			}
			delete(batches, shard)
			return s.removeOrphans(ctx, shard, b)
		})
	for shard, b := range batches {
		if err == nil {
			err = s.removeOrphans(ctx, shard, b)
		}
	}
	return err
}

func (s *Store) removeOrphans(ctx context.Context, shard ident.ShardID, b *claimBatch) error {
	missing, err := s.missing.List(ctx, []ident.ShardID{shard}, b.refs)
	if err != nil || len(missing[shard]) == 0 {
		return err
	}
	var writes []writeset.Write
	for _, id := range missing[shard] {
		writes = append(writes, catalog.KeptPushEndpoints.Delete(id, b.seqs[id]))
	}
	err = s.opts.Tables.Write(ctx, writes...)
	if fault.Is(err, fault.TransactionConflict) {
		return nil // one was registered again; the next sweep removes the others
	}
	return err
}
