// Package creators finds the groups that a user has created, for the quotas that depend on them.
//
// The only record of a group's creator is the group's own document. That covers groups from earlier
// releases and from backups, and an erasure clears it. To avoid reading all groups for each
// question, a node indexes the documents of a shard in memory, and follows the changes that it
// applies. The index only suggests groups; the documents decide.
//
// The package starts no goroutines.
package creators

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Parts are the dependencies of Creators. All are required.
type Parts struct {
	*system.Tables
	Accounts *system.Accounts
	Nodes    *remote.Nodes
	Index    *Index
}

// Creators implements quota.Payers. It is safe for concurrent use.
type Creators struct {
	Parts
	charged, created *groupsFunc
}

// groupsFunc lists some of a user's groups, as owners.
type groupsFunc = remote.Func[ident.UserID, ident.UserID]

// New returns Creators, which other nodes can ask too.
func New(p Parts) *Creators {
	c := &Creators{Parts: p}
	c.charged = c.newGroupsFunc("created groups", false)
	c.created = c.newGroupsFunc("created groups of any payer", true)
	return c
}

// Payer returns the user who created a group. It returns the owner itself for a user, for a group
// that pays for itself, and for one that no current account with the role user has created.
func (c *Creators) Payer(owner ident.UserID) (ident.UserID, error) {
	return c.creator(owner, false)
}

// creator is Payer. With anyPayer, it also returns the creator of a group that pays for itself.
func (c *Creators) creator(owner ident.UserID, anyPayer bool) (ident.UserID, error) {
	id, ok := owner.Group()
	if !ok {
		return owner, nil
	}
	v := c.DB.View()
	defer v.Release()
	g, err := group.Reader{DB: c.DB}.Find(v, id)
	if g == nil || err != nil || g.SelfPaying && !anyPayer {
		return owner, err
	}
	if charged, err := c.chargesCreator(g); !charged || err != nil {
		return owner, err
	}
	return g.CreatedBy, nil
}

func (c *Creators) chargesCreator(g *group.Group) (bool, error) {
	if g.CreatedBy == "" { // erased
		return false, nil
	}
	u, _, err := c.Accounts.Account(g.CreatedBy)
	if u == nil || err != nil {
		return err == nil, err // the users of an embedded database need no account
	}
	return u.Role == ident.RoleUser && u.Deleted == nil && !u.Created.After(g.Created), nil
}

// Groups returns the groups for which Payer returns the user, as owners.
func (c *Creators) Groups(ctx context.Context, user ident.UserID) ([]ident.UserID, error) {
	return c.list(ctx, c.charged, user)
}

// Created returns the groups that count towards a user's limit on groups: those of Groups, and
// those that pay for themselves.
func (c *Creators) Created(ctx context.Context, user ident.UserID) ([]ident.UserID, error) {
	if !upgrade.Release06.IsStored(c.DB) { // no group pays for itself yet
		return c.Groups(ctx, user)
	}
	return c.list(ctx, c.created, user)
}

func (c *Creators) list(ctx context.Context, f *groupsFunc, user ident.UserID) (
	[]ident.UserID, error,
) {
	if _, ok := user.Group(); ok {
		return nil, nil
	}
	layout := c.DB.Layout()
	var all []ident.UserID
	err := f.Each(ctx, layout.Users(), user, func(_ ident.ShardID, g ident.UserID) error {
		all = append(all, g)
		return nil
	})
	if err == nil {
		err = system.CheckLayout(ctx, c.DB, c.Log, layout)
	}
	slices.Sort(all)
	return slices.Compact(all), err // a shard may answer twice
}

func (c *Creators) newGroupsFunc(name string, anyPayer bool) *groupsFunc {
	return remote.New(c.Nodes, name, func(
		ctx context.Context, s ident.ShardID, user ident.UserID, emit func(ident.UserID) error,
	) error {
		return c.createdHere(ctx, s, user, anyPayer, emit)
	})
}

func (c *Creators) createdHere(ctx context.Context, s ident.ShardID, user ident.UserID,
	anyPayer bool, emit func(ident.UserID) error,
) error {
	groups, err := c.Index.lookup(s, user, func(add func(*group.Group)) error {
		return c.scan(ctx, s, add)
	})
	if err != nil {
		return err
	}
	for _, g := range groups {
		creator, err := c.creator(g.Owner(), anyPayer)
		if err == nil && creator == user {
			err = emit(g.Owner())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scan calls add for the groups of a shard, except those that services and administrators created.
func (c *Creators) scan(ctx context.Context, s ident.ShardID, add func(*group.Group)) error {
	v := c.DB.View()
	defer v.Release()
	return catalog.KeptGroups.On(s).EachOwner(c.DB, v,
		func(owner ident.UserID, decode func(any) error) error {
			if _, ok := owner.Group(); !ok {
				return nil
			}
			var g group.Group
			if err := decode(&g); err != nil || g.Dropped != nil || g.CreatedBy == "" {
				return err
			}
			u, _, err := c.Accounts.Account(g.CreatedBy)
			if err != nil {
				return err
			}
			if u == nil || u.Role == ident.RoleUser {
				add(&g)
			}
			return ctx.Err()
		})
}
