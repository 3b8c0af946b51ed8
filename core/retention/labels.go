package retention

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// TrimLabels removes the notes of labels whose changes have left every history, on the shards that
// this node leads.
func (k *Keeper) TrimLabels(ctx context.Context) error {
	keep := max(k.Catalog.Snapshot().LongestHistory(), k.History) + labels.RefreshAfter
	below := clock.SeqAt(k.olderThan(keep))
	for s := ident.SystemShard + 1; s <= k.DB.Layout().Last(); s++ {
		if !replica.Leads(k.Log, s) {
			continue
		}
		err := k.trimLabels(ctx, s, below)
		// After these errors an owner was erased or moved, and the next pass removes the rest.
		if err != nil && !fault.Is(err, fault.TransactionConflict) && !store.IsMoved(err) {
			return err
		}
	}
	return nil
}

// trimLabels removes an owner's notes of one label all at once, so that an undo never finds only
// some of them.
func (k *Keeper) trimLabels(ctx context.Context, s ident.ShardID, below clock.Seq) error {
	v := k.DB.View()
	defer v.Release()
	tables := (&system.Tables{DB: k.DB, Log: k.Log, Clock: k.Clock}).On(s)
	var old, current []writeset.Write // current has the notes of one owner and label
	var owner ident.UserID
	var prefix string
	var newest clock.Seq
	endLabel := func(atLeast int) (err error) {
		if newest < below {
			old = append(old, current...)
		}
		if current, newest = nil, 0; len(old) >= atLeast {
			err, old = tables.Write(ctx, old...), nil
		}
		return err
	}
	err := catalog.KeptLabels.On(s).EachNamed(k.DB, v,
		func(of ident.UserID, name string, seq clock.Seq, _ func(any) error) error {
			if of != owner || labels.PrefixOf(name) != prefix {
				if err := endLabel(trimChunk); err != nil {
					return err
				}
				owner, prefix = of, labels.PrefixOf(name)
			}
			current, newest = append(current, catalog.KeptLabels.Of(of).Delete(name, seq)), max(newest, seq)
			return ctx.Err()
		})
	if err != nil {
		return err
	}
	return endLabel(1)
}
