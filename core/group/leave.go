package group

import (
	"context"
	"crypto/rand"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Forget ends all that a user belongs to whose account was dropped, also as the last admin: who
// gets the id later is a member of nothing.
func (g *Groups) Forget(ctx context.Context, u ident.UserID) error {
	groups, err := g.groupsOf(ctx, u)
	if err != nil {
		return err
	}
	for _, id := range groups {
		_, err := g.Change(ctx, Change{Kind: Forget, Group: id, By: Asker{All: true}, Member: u,
			ID: rand.Text()})
		if err != nil && !fault.Is(err, fault.GroupNotFound) {
			return err
		}
	}
	return nil
}

// Disband has the shards of its members forget a dropped group. free ends the removal of the
// group, after which others may take its id; it is nil where there is nothing to remove.
// REQUIRES: this node leads the shard of the group.
func (g *Groups) Disband(ctx context.Context, id ident.GroupID) (
	free func(context.Context) error, err error,
) {
	v := g.DB.View()
	defer v.Release()
	seq, err := g.dropped(v, id)
	if seq == 0 || err != nil {
		return nil, err
	}
	gone := hinting{Group: id, Gone: true}
	err = inView(v, catalog.KeptMembers, id.Owner()).Each(g.DB, v, func(decode func(any) error) error {
		var m Member
		if err := decode(&m); err != nil {
			return err
		}
		if gone.Of = append(gone.Of, since{m.User, m.Since}); len(gone.Of) < page {
			return ctx.Err()
		}
		some := gone
		gone.Of = nil
		return g.tell(ctx, some)
	})
	if err == nil && len(gone.Of) > 0 {
		err = g.tell(ctx, gone)
	}
	return func(ctx context.Context) error {
		return g.On(g.shard(id.Owner())).Write(ctx, catalog.KeptGroups.Delete(string(id), seq))
	}, err
}

// Dropped returns groups that were dropped and of which not all is removed.
func (g *Groups) Dropped(ctx context.Context) (all []ident.GroupID, err error) {
	shards := g.DB.Layout().Users()
	err = g.leaving.Each(ctx, shards, struct{}{}, func(_ ident.ShardID, id ident.GroupID) error {
		all = append(all, id)
		return nil
	})
	return all, err
}

// droppedHere emits the dropped groups of a shard.
func (g *Groups) droppedHere(
	ctx context.Context, s ident.ShardID, _ struct{}, emit func(ident.GroupID) error,
) error {
	v := g.DB.View()
	defer v.Release()
	return catalog.KeptGroups.On(s).Each(g.DB, v, func(decode func(any) error) error {
		var d drop
		if err := decode(&d); err != nil {
			return err
		}
		return emit(d.Group)
	})
}
