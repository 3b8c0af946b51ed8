package system

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// splitWait bounds the wait for a new layout. It covers the election of a leader in between.
const splitWait = 5 * time.Second

// AwaitLayout is called after store.ErrMoved. It waits for a while if this node knows of a
// hand-over of owners that is not finished.
func AwaitLayout(ctx context.Context, db *store.DB, log replica.Log) error {
	if err := log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	timer := time.NewTimer(splitWait)
	defer timer.Stop()
	for {
		changed := db.SplitsChanged()
		if db.SplitPhase() != store.SplitHandingOver {
			return nil
		}
		select {
		case <-changed:
		case <-timer.C:
			return store.ErrMoved
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
}

// CheckLayout returns store.ErrMoved if l is out of date. Whoever has asked all shards of l calls
// it afterwards, since a shard leaves out the owners that it has given away.
func CheckLayout(ctx context.Context, db *store.DB, log replica.Log, l keyspace.Layout) error {
	if err := log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	if db.Layout() != l {
		return store.ErrMoved
	}
	return nil
}
