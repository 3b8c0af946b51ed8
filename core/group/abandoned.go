package group

import (
	"context"
	"crypto/rand"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// EachEmpty calls f with the groups that have no members, except direct ones. It may repeat a
// group.
func (g *Groups) EachEmpty(ctx context.Context, f func(Group) error) error {
	return g.list(ctx, listing{By: Asker{All: true}}, func(l Listed) error {
		if l.Direct || l.Group.Members > 0 {
			return nil
		}
		return f(l.Group)
	})
}

// DropEmpty drops a group if it has no members and was created by creator, and reports whether it
// did.
func (g *Groups) DropEmpty(ctx context.Context, id ident.GroupID, creator ident.UserID) (
	dropped bool, err error,
) {
	out, err := g.Change(ctx, Change{Kind: Drop, Group: id, By: Asker{All: true},
		IfAbandonedBy: creator, At: g.Clock.Now().Time().UTC(), ID: rand.Text()})
	if fault.Is(err, fault.GroupNotFound) {
		return false, nil
	}
	return out.Changed, err
}
