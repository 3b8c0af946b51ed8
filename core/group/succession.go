package group

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/succession"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// A group that has had an admin keeps one who can sign in. When an admin's membership ends, the
// successor is promoted in the same command. DROP USER ends no membership, because RESTORE USER
// can undo it, and the account is on another shard. So the successor is promoted in a second
// step, KeepAdmins, which ReplaceDroppedAdmins repeats in case a crash came between the two.

// KeepAdmins promotes a successor in each of a user's groups whose admins have all been dropped.
// Call it after dropping or restoring the user.
func (g *Groups) KeepAdmins(ctx context.Context, u ident.UserID) error {
	groups, err := g.groupsOf(ctx, u)
	if err != nil {
		return err
	}
	byShard := make(map[ident.ShardID][]ident.GroupID)
	for _, id := range groups {
		s := g.shard(id.Owner())
		byShard[s] = append(byShard[s], id)
	}
	for s, ids := range byShard {
		for some := range slices.Chunk(ids, page) {
			err = errors.Join(err, g.successions.Each(ctx, []ident.ShardID{s}, some,
				func(ident.ShardID, struct{}) error { return nil }))
		}
	}
	return err
}

// ReplaceDroppedAdmins calls KeepAdmins for every dropped user who may still belong to groups.
func (g *Groups) ReplaceDroppedAdmins(ctx context.Context) error {
	dropped, err := g.droppedUsers.List(ctx, g.DB)
	for _, u := range dropped {
		if err == nil {
			err = g.KeepAdmins(ctx, u.ID)
		}
	}
	return err
}

// keepAdminsHere is KeepAdmins for groups of a shard that this node leads. It is not a Kind of
// Change, because release 0.2 takes an unknown kind for the removal of a member.
func (g *Groups) keepAdminsHere(
	ctx context.Context, s ident.ShardID, groups []ident.GroupID, _ func(struct{}) error,
) error {
	if err := g.Log.Barrier(ctx, ident.SystemShard); err != nil { // to see the dropped account
		return err
	}
	for _, id := range groups {
		err := system.Retry(ctx, func() error {
			writes, err := g.planSuccession(id)
			if err != nil || len(writes) == 0 {
				return err
			}
			return g.On(s).Write(ctx, writes...)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *Groups) planSuccession(id ident.GroupID) ([]writeset.Write, error) {
	v := g.DB.View()
	defer v.Release()
	group, seq, err := g.find(v, id)
	if err != nil || group == nil || group.Admins == 0 { // a group without admins is run by a service
		return nil, err
	}
	writes, err := g.promoteSuccessor(v, group, "")
	if err != nil || len(writes) == 0 {
		return nil, err
	}
	w, err := g.kept(catalog.KeptGroups, id.Owner()).Put(about, group, seq)
	return append(writes, w), err
}

// promoteSuccessor returns the write that gives a group an admin, if it needs one without the
// member leaving, and counts the new admin in group.
func (g *Groups) promoteSuccessor(v *store.View, group *Group, leaving ident.UserID) (
	[]writeset.Write, error,
) {
	members := g.kept(catalog.KeptMembers, group.ID.Owner())
	var choice succession.Choice
	err := members.Each(g.DB, v, func(decode func(any) error) error {
		var m Member
		if err := decode(&m); err != nil || m.User == leaving {
			return err
		}
		var account ddl.User
		seq, err := catalog.KeptUsers.Get(g.DB, v, string(m.User), &account)
		state := succession.Active
		switch {
		case err != nil:
			return err
		case seq == 0:
			state = succession.Missing
		case account.Deleted != nil:
			state = succession.Dropped
		}
		if !choice.Add(m.User, m.Role, m.Since, state) {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, err
	}
	if choice.Successor() == "" {
		return nil, nil
	}
	next, err := g.Member(v, group.ID, choice.Successor())
	if err != nil {
		return nil, err
	}
	next.Role = ident.Admin
	group.Admins++
	w, err := members.Put(string(next.User), next, next.Seq)
	return []writeset.Write{w}, err
}
