package flows

import (
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// For flows, a split (ADR 0073) is a failover with two successors. The cut deletes the parent's
// lease. Then the parent and the child both go on from the stored positions, each with the changes
// and the runs of its own owners. Invariants:
//
//   - The id of a run names the shard in which its change was made. So the child repeats a run
//     with the parent's request ids, and a run is in the shard of its id or in a descendant.
//   - Under one lease, a shard has the same owners throughout. It ignores the documents of others,
//     which it stores until it is pruned.
//   - Runs without an owner never move.

// splitView is a shard's place in the layout, as of its lease.
type splitView struct {
	count  int // see store.SplitState
	owners store.Owners
	// births has, for the shard and its ancestors, the seq up to which the history is inherited.
	births map[ident.ShardID]clock.Seq
}

// loadSplit is called once the lease is taken, so that any later cut deletes it.
func (sh *shard) loadSplit() error {
	v := sh.DB.View()
	defer v.Release()
	state, err := v.SplitState(sh.id)
	if err != nil {
		return err
	}
	sh.split = splitView{count: state.Count, births: map[ident.ShardID]clock.Seq{sh.id: state.Born}}
	if sh.split.owners, err = v.Owners(sh.id); err != nil {
		return err
	}
	_, err = catalog.KeptCursors.On(sh.id).Get(sh.DB, v, flowrun.BirthsName, &sh.split.births)
	return err
}

var errCut = errors.New("the shard was split")

// endAtCut ends the work on a user shard as soon as its owners change.
func (sh *shard) endAtCut() {
	for sh.id != ident.SystemShard {
		changed := sh.DB.SplitsChanged()
		v := sh.DB.View()
		state, _ := v.SplitState(sh.id) // fails only for a remote shard
		if v.Release(); state.Count != sh.split.count {
			sh.abort(errCut)
		}
		select {
		case <-changed:
		case <-sh.ctx.Done():
			return
		}
	}
}

// has reports whether a stored run belongs to the shard.
func (sh *shard) has(r *run) bool { return sh.split.owners.Has(r.Event.Owner) }

// checkOwner returns store.ErrMoved if a run has left a shard.
func (s *Service) checkOwner(id ident.ShardID, r *run) error {
	v := s.DB.View()
	defer v.Release()
	owners, err := v.Owners(id)
	if err == nil && !owners.Has(r.Event.Owner) {
		return store.ErrMoved
	}
	return err
}

// ownerFence is checkOwner as the condition of a write that is made without the lease. It reads a
// document of the run's owner that never exists.
func ownerFence(r *run) writeset.Write {
	w := catalog.KeptOpenRuns.Of(r.Event.Owner).Delete(r.ID+flowrun.PageInfix, 0)
	w.Op = command.Check
	return w
}

// origin returns the shard in which a change of this shard's history was made.
func (sh *shard) origin(seq clock.Seq) ident.ShardID {
	id := sh.id
	for seq <= sh.split.births[id] {
		id, _ = sh.DB.Layout().Parent(id)
	}
	return id
}

// startedInAncestor reports whether an inherited change has a stored run in another shard. That is
// possible for ON ACTION 'flow': its change moves with the owner of the run that has ended, but its
// own run has no owner. The answer is final, since the ancestors no longer read that change.
func (t *stream) startedInAncestor(r *run) (bool, error) {
	if r.Event.Owner != "" || t.origin(r.Event.Seq) == t.id {
		return false, nil
	}
	stored, err := ask[bool](t.ctx, t.Service, lineage(t.DB.Layout(), t.id)[1:],
		question{Stored: r.ID})
	return slices.Contains(stored, true), err
}

// lineage returns a shard and then its ancestors, up to one of the initial shards.
func lineage(l keyspace.Layout, id ident.ShardID) (ids []ident.ShardID) {
	for ok := true; ok; id, ok = l.Parent(id) {
		ids = append(ids, id)
	}
	return ids
}

// rootOf returns the initial shard that a shard descends from, or the shard itself.
func rootOf(l keyspace.Layout, id ident.ShardID) ident.ShardID { return slices.Min(lineage(l, id)) }

// withDescendants returns a shard and those that have got owners from it.
func withDescendants(l keyspace.Layout, id ident.ShardID) []ident.ShardID {
	return slices.DeleteFunc(l.All(), func(other ident.ShardID) bool {
		return !slices.Contains(lineage(l, other), id)
	})
}

// currentOwners returns the owners of a shard, or store.ErrMoved during a hand-over, when some of
// its owners are in no shard of the layout.
func currentOwners(v *store.View, id ident.ShardID) (store.Owners, error) {
	owners, err := v.Owners(id)
	if err != nil {
		return owners, err
	}
	return owners, owners.Check()
}
