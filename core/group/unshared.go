package group

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Sharing says whether a group has ever had a member other than its creator. It is "" if that is
// not known, and for a group whose creator did not become a member.
type Sharing string

const (
	neverShared Sharing = "never"
	onceShared  Sharing = "shared"
)

// Unshared returns the sorted ids of the groups that a user created and that have no other member:
// those that never had one, and those of which that is not known. A group that pays for itself is
// among the latter, because it may hold the data of people who were never members.
func (g *Groups) Unshared(ctx context.Context, u ident.UserID) (
	never, unknown []ident.GroupID, err error,
) {
	err = g.list(ctx, listing{By: Asker{User: u, All: true}}, func(l Listed) error {
		switch {
		case l.CreatedBy != u || l.Direct:
		case l.Sharing == neverShared && l.SelfPaying:
			unknown = append(unknown, l.ID)
		case l.Sharing == neverShared:
			never = append(never, l.ID)
		case l.Sharing == "" && l.Group.Members == 1 && l.Role != "":
			unknown = append(unknown, l.ID)
		}
		return nil
	})
	slices.Sort(never)
	slices.Sort(unknown)
	return slices.Compact(never), slices.Compact(unknown), err // a shard may answer twice
}

// DropUnshared drops a group unless it has had another member or pays for itself, and reports
// whether the group is gone, now or from before.
func (g *Groups) DropUnshared(ctx context.Context, id ident.GroupID) (gone bool, err error) {
	out, err := g.Change(ctx, Change{Kind: Drop, Group: id, By: Asker{All: true}, IfUnshared: true,
		At: g.Clock.Now().Time().UTC(), ID: rand.Text()})
	if fault.Is(err, fault.GroupNotFound) {
		return true, nil
	}
	return out.Changed, err
}
