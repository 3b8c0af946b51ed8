package backup

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Packs file rows by table and owner, so a restore does not depend on the shards that they came
// from. CLUSTER SPLIT matters to backups in three ways:
//
//  1. A base may have fewer shards than its increment. A new shard has the history of its owners,
//     and its seqs continue its parent's, so its changes are read from the parent's seq on.
//  2. Shipments and merges are not jobs, so shards are split while they run. They use only the
//     layout of their view, in which every owner is on exactly one shard.
//  3. Until the parent has deleted its copies, a view hides only those whose keys name the owner.

// openAll returns a view of all shards, each with the owners that the view's layout gives it.
func (b *Backups) openAll(ctx context.Context) (*store.View, error) {
	deadline := time.Now().Add(cutTime)
	for attempt := 1; ; attempt++ {
		layout := b.DB.Layout()
		v, err := b.openView(ctx, layout.All()...)
		if err != nil {
			return nil, err
		}
		if err = checkOwners(v, layout); err == nil {
			return v, nil
		}
		if v.Release(); !store.IsMoved(err) || time.Now().After(deadline) {
			return nil, err
		}
		if err := retry.Sleep(ctx, cutPause.Delay(attempt)); err != nil {
			return nil, fault.From(err)
		}
	}
}

// checkOwners returns store.ErrMoved unless a view and all its shards have a layout.
func checkOwners(v *store.View, layout keyspace.Layout) error {
	if v.Layout() != layout {
		return store.ErrMoved
	}
	for _, s := range layout.Users() {
		owners, err := v.Owners(s)
		if err == nil {
			err = owners.Check()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ancestor returns the shard that had the owners of s when the highest shard number was last. That
// is s itself if it existed then.
func ancestor(layout keyspace.Layout, s, last ident.ShardID) ident.ShardID {
	for s > max(last, layout.Shared()) {
		s, _ = layout.Parent(s)
	}
	return s
}

// withDescendants returns a shard and all that were split from it, or from those.
func withDescendants(layout keyspace.Layout, s ident.ShardID) []ident.ShardID {
	list := []ident.ShardID{s}
	for later := max(s, layout.Shared()) + 1; later <= layout.Last(); later++ {
		if ancestor(layout, later, s) == s {
			list = append(list, later)
		}
	}
	return list
}

// from returns the seq after which an increment has the changes of a shard.
func (t *taking) from(s ident.ShardID) clock.Seq {
	return t.From[ancestor(t.view.Layout(), s, ident.ShardID(len(t.From)-1))]
}

// sharedShard returns the shard of the shared tables in the database that made the backup.
func (a *About) sharedShard() ident.ShardID {
	if a.InitialShards == 0 {
		return ident.ShardID(len(a.To) - 1)
	}
	return keyspace.SharedShard(a.InitialShards)
}

// isStaleCopy reports whether a document without an owner has moved from partition p to the newest
// shard, which has its history and may have changed it since. Runs and dropped groups do that.
func (t *taking) isStaleCopy(table ident.TableID, p store.Partition, pk []byte) (bool, error) {
	if !storedstate.MovesByContent(table) {
		return false, nil
	}
	def, layout := catalog.KeptByID(table).Table(), t.view.Layout()
	parent, ok := layout.Parent(layout.Last())
	if !ok || p.Name != def.Partition(parent) {
		return false, nil
	}
	if state, err := t.view.SplitState(parent); err != nil || state.Phase != store.SplitPruning {
		return false, err
	}
	child, ok := t.view.Partition(def.Partition(layout.Last()))
	if !ok {
		return false, nil
	}
	_, found, err := t.view.Get(child, row.Key("", pk)) // a deleted row is found too
	return found, err
}
