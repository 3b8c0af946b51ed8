package retention

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// keepJournals begins the journals of the shards that this node leads, and removes what is
// below a seq.
func (k *Keeper) keepJournals(ctx context.Context, below clock.Seq) error {
	for s := ident.SystemShard; s <= k.DB.Layout().Last(); s++ {
		if !replica.Leads(k.Log, s) {
			continue
		}
		if err := k.keepJournal(ctx, s, below); err != nil {
			return err
		}
	}
	return nil
}

// BeginJournal has a shard that this node leads have a journal, where all nodes know of them.
func (k *Keeper) BeginJournal(ctx context.Context, s ident.ShardID) error {
	below, err := k.historyBelow()
	if err != nil {
		return err
	}
	return k.keepJournal(ctx, s, below)
}

func (k *Keeper) keepJournal(ctx context.Context, s ident.ShardID, below clock.Seq) error {
	j, err := k.Machine.Journal(s)
	if err != nil {
		return err
	}
	v := k.DB.View()
	due, err := j.Due(v, below)
	v.Release()
	if err != nil || due == nil {
		return err
	}
	c := &command.Command{Shard: s, Clock: k.Clock.Now(), Journal: due}
	out, err := k.Log.Propose(ctx, c)
	if err == nil {
		err = out.Err
	}
	return err
}
