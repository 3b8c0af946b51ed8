package split

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func (s *Splitter) servePrune(
	ctx context.Context, shard ident.ShardID, _ struct{}, _ func(struct{}) error,
) error {
	return s.prune(ctx, shard)
}

// prune deletes the keys of the owners that a shard of this node has given away, if it has any.
func (s *Splitter) prune(ctx context.Context, shard ident.ShardID) error {
	own, err := s.Machine.Partition(shard)
	if err != nil {
		return err
	}
	v := s.db.View() // nothing changes these keys any more, except that history expires
	defer v.Release()
	if state, err := v.SplitState(shard); err != nil || state.Phase != store.SplitPruning {
		return err
	}
	owners, err := v.Owners(shard)
	if err != nil {
		return err
	}
	fences, err := apply.Fences(v, own)
	if err != nil {
		return err
	}
	for _, f := range fences {
		part, ok := s.db.Partition(f.Partition)
		if !ok || f.Emptied {
			continue
		}
		e := &edits{Splitter: s, shard: shard,
			split: command.Split{Step: command.SplitPrune, Table: f.Table}}
		if err := e.pruneTable(ctx, keyOwners{v, f.Table, part.Unguarded()}, owners); err != nil {
			return err
		}
	}
	if !s.Tables.Log.Holds(shard) { // then its partitions may have been missing
		return replica.NotHere(shard)
	}
	_, err = propose(ctx, s.Tables.Log, s.command(shard, command.Split{Step: command.SplitPruned}))
	return err
}

// pruneTable deletes the rows last, since history refers to them, and the pages of a flow run
// before the run. What a crash leaves can therefore still be attributed.
func (e *edits) pruneTable(ctx context.Context, keys keyOwners, owners store.Owners) error {
	lo, hi := row.RowSpace()
	for _, r := range []store.Range{{Hi: lo}, {Lo: hi}, {Lo: lo, Hi: hi, Reverse: true}} {
		it := keys.view.Scan(keys.part, r)
		var err error
		for err == nil && it.Next() {
			var owner ident.UserID
			if owner, err = keys.of(it.Key(), it.Value()); err == nil && !owners.Has(owner) {
				err = e.add(ctx, it.Key(), nil, false)
			}
			err = cmp.Or(err, ctx.Err())
		}
		if err = cmp.Or(err, it.Close()); err != nil {
			return err
		}
	}
	return e.flush(ctx)
}
