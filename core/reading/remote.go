package reading

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file adds the shards of other nodes to the state that a statement reads.

// snapshots are the remote shards of a state.
type snapshots []*remoteshard.Snapshot

func (list snapshots) release() {
	for _, sn := range list {
		sn.Release()
	}
}

func (r *Reader) isUserShard(s ident.ShardID) bool {
	return s != ident.SystemShard && s != r.DB.Layout().Shared()
}

// CanReach reports whether this node can read a shard from another one.
func (r *Reader) CanReach(s ident.ShardID) bool { return r.isUserShard(s) && r.Remote.Enabled() }

// split divides the shards of a statement into those that it reads here and on other nodes. It
// returns a replica.Elsewhere if the statement should rather run on another node.
func (r *Reader) split(st *Statement, shards []ident.ShardID) (
	local, far []ident.ShardID, _ error,
) {
	if !slices.ContainsFunc(shards, func(s ident.ShardID) bool { return !r.Log.Holds(s) }) {
		return shards, nil, nil
	}
	for _, s := range shards {
		switch {
		case r.Log.Holds(s):
			local = append(local, s)
		case st.AllowRemote && r.CanReach(s):
			far = append(far, s)
		default:
			return nil, nil, replica.NotHere(s)
		}
	}
	if len(far) > 0 && st.Forwardable && !slices.ContainsFunc(local, r.isUserShard) {
		return nil, nil, replica.NotHere(far[0])
	}
	return local, far, nil
}

// openAll opens snapshots of all the shards, or of none.
func (r *Reader) openAll(ctx context.Context, shards []ident.ShardID) (snapshots, error) {
	if len(shards) == 0 {
		return nil, nil
	}
	all, errs := r.Remote.OpenAll(ctx, shards)
	at := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	if at < 0 {
		return all, nil
	}
	all = slices.DeleteFunc(all, func(sn *remoteshard.Snapshot) bool { return sn == nil })
	snapshots(all).release()
	return nil, errs[at]
}

// settledView returns a local view that, together with far, shows every transaction whole or not
// at all. It may replace the snapshots in far by newer ones.
func (r *Reader) settledView(ctx context.Context, look *apply.Look, far snapshots) (
	local *store.View, err error,
) {
	if len(far) == 0 {
		return replica.SettledView(ctx, r.DB, r.Log, look)
	}
	view := func() *store.View {
		local = r.DB.View()
		defer local.Release()
		return remoteshard.Join(ctx, local, far)
	}
	await := func(ctx context.Context, shard ident.ShardID, seq clock.Seq) error {
		i := slices.IndexFunc(far, func(sn *remoteshard.Snapshot) bool { return sn.Shard() == shard })
		if i < 0 {
			return replica.AwaitHeld(ctx, r.Log, shard, seq)
		}
		newer, err := r.Remote.Open(ctx, shard, seq)
		if err == nil {
			far[i].Release()
			far[i] = newer
		}
		return err
	}
	joined, err := replica.Settle(ctx, look, view, await)
	if err != nil {
		return nil, err
	}
	defer joined.Release()
	return local.Retain(), nil
}

// widen adds shards to a transaction's state, as they are now. That is right only for reads that
// the commit validates.
func (r *Reader) widen(ctx context.Context, f *Frozen, shards []ident.ShardID) error {
	added, err := r.openAll(ctx, slices.Compact(slices.Sorted(slices.Values(shards))))
	if err != nil {
		return err
	}
	defer added.release()
	var all []ident.ShardID
	for _, sn := range added {
		all = append(all, sn.Shard())
	}
	// Only the new snapshots can be replaced. The validation covers the other shards.
	newest, err := r.settledView(ctx, r.Machine.Look(all...), added)
	if err != nil {
		return err
	}
	newest.Release()
	narrow := f.View
	defer narrow.Release()
	f.far, f.late = append(f.far, added...), append(f.late, all...)
	f.View = remoteshard.Join(context.WithoutCancel(ctx), f.local, f.far)
	return nil
}
