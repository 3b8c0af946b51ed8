package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// MaxListed bounds the groups, or members, of a list.
const MaxListed = 100_000

// page is how many groups or members go over the network at once.
const page = 500

// errEnough ends a walk that needs no more.
var errEnough = errors.New("enough")

// listing asks shards for their groups, as far as By may know of them.
type listing struct {
	By      Asker           `json:"by"`
	Groups  []ident.GroupID `json:"groups"`            // nil for all, which By.All has to be for
	Members bool            `json:"members,omitempty"` // are listed too
}

// Listed is a group, with the role in it of who asks, or some of its members.
type Listed struct {
	Group
	Role    ident.MemberRole `json:"role,omitempty"`
	Members []Member         `json:"listed,omitempty"`
	Peer    ident.UserID     `json:"peer,omitempty"` // the other member of a direct group
}

// List returns the groups that somebody may know of, the first MaxListed.
func (g *Groups) List(ctx context.Context, by Asker) (all []Listed, err error) {
	seen := make(map[ident.GroupID]bool) // a shard may be listed again
	err = g.list(ctx, listing{By: by}, func(l Listed) error {
		if !seen[l.ID] {
			seen[l.ID], all = true, append(all, l)
		}
		return enough(len(all))
	})
	slices.SortFunc(all, func(a, b Listed) int { return cmp.Compare(a.ID, b.ID) })
	return all, err
}

// Belongs is a user as a member of a group.
type Belongs struct {
	Group ident.GroupID
	Member
}

// Members returns the members of one group, or for "" of all groups that somebody may know of,
// the first MaxListed. A group that by may not know of is NotFound.
func (g *Groups) Members(ctx context.Context, by Asker, of ident.GroupID) (
	all []Belongs, err error,
) {
	l, found := listing{By: by, Members: true}, of == ""
	if !found {
		l.Groups = []ident.GroupID{of}
	}
	type key struct {
		group ident.GroupID
		user  ident.UserID
	}
	seen := make(map[key]bool)
	err = g.list(ctx, l, func(l Listed) error {
		found = true
		for _, m := range l.Members {
			if k := (key{l.ID, m.User}); !seen[k] {
				seen[k], all = true, append(all, Belongs{l.ID, m})
			}
		}
		return enough(len(all))
	})
	if err == nil && !found {
		err = NotFound(of)
	}
	slices.SortFunc(all, func(a, b Belongs) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.User, b.User))
	})
	return all[:min(len(all), MaxListed)], err
}

// Rows returns members as system.group_members has them.
func Rows(all []Belongs) [][]value.Value {
	rows := make([][]value.Value, len(all))
	for i := range all {
		m := &all[i]
		rows[i] = []value.Value{
			result.Text(m.Group), result.Text(m.User), result.Text(m.Role), result.Time(m.Since),
			result.Text(m.By),
		}
	}
	return rows
}

// Lacks returns an error where there is a group of an id.
func (g *Groups) Lacks(ctx context.Context, id ident.GroupID) error {
	found := false
	err := g.list(ctx, listing{By: Asker{All: true}, Groups: []ident.GroupID{id}},
		func(Listed) error { found = true; return nil })
	if err == nil && found {
		err = fault.New(fault.AlreadyExists,
			"a group with id %s already exists; choose another id for the user", id)
	}
	return err
}

func enough(n int) error {
	if n < MaxListed {
		return nil
	}
	return errEnough
}

// list asks the shards that may have what is listed.
func (g *Groups) list(ctx context.Context, l listing, take func(Listed) error) error {
	shards := g.DB.Layout().Users()
	if l.Groups == nil && !l.By.All {
		var err error
		if l.Groups, err = g.groupsOf(ctx, l.By.User); err != nil {
			return err
		}
	}
	if l.Groups != nil {
		has := make(map[ident.ShardID]bool)
		for _, id := range l.Groups {
			has[g.shard(id.Owner())] = true
		}
		shards = slices.DeleteFunc(shards, func(s ident.ShardID) bool { return !has[s] })
	}
	err := g.lists.Each(ctx, shards, l, func(_ ident.ShardID, l Listed) error { return take(l) })
	if errors.Is(err, errEnough) {
		err = nil
	}
	return err
}

// groupsOf returns the groups that a user may belong to, the first MaxListed; never nil.
func (g *Groups) groupsOf(ctx context.Context, u ident.UserID) ([]ident.GroupID, error) {
	all := []ident.GroupID{}
	err := g.joined.Each(ctx, []ident.ShardID{g.shard(u)}, u,
		func(_ ident.ShardID, some []ident.GroupID) error {
			all = append(all, some...)
			return enough(len(all))
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return all, err
}

// joinedHere emits the groups that a user may belong to, page by page.
func (g *Groups) joinedHere(
	ctx context.Context, _ ident.ShardID, u ident.UserID, emit func([]ident.GroupID) error,
) error {
	v := g.DB.View()
	defer v.Release()
	var some []ident.GroupID
	err := g.Joined(v, u, func(id ident.GroupID, _ time.Time) error {
		if some = append(some, id); len(some) < page {
			return ctx.Err()
		}
		full := some
		some = nil
		return emit(full)
	})
	if err != nil || len(some) == 0 {
		return err
	}
	return emit(some)
}

// listHere emits the groups of a shard that this node leads.
func (g *Groups) listHere(
	ctx context.Context, s ident.ShardID, l listing, emit func(Listed) error,
) error {
	v := g.DB.View()
	defer v.Release()
	one := func(id ident.GroupID) error {
		if g.shard(id.Owner()) != s {
			return ctx.Err()
		}
		group, err := g.Find(v, id)
		if err != nil || group == nil {
			return err
		}
		m, err := g.Member(v, id, l.By.User)
		if err != nil || m.Role == "" && !l.By.All {
			return err
		}
		if l.Members {
			return g.membersHere(ctx, v, Listed{Group: Group{ID: id}}, emit)
		}
		peer, err := g.peer(v, group, m)
		if err != nil {
			return err
		}
		return emit(Listed{Group: *group, Role: m.Role, Peer: peer})
	}
	if l.Groups == nil {
		return catalog.KeptGroups.On(s).EachOwner(g.DB, v,
			func(owner ident.UserID, _ func(any) error) error {
				if id, ok := owner.Group(); ok {
					return one(id)
				}
				return nil
			})
	}
	for _, id := range l.Groups {
		if err := one(id); err != nil {
			return err
		}
	}
	return nil
}

// membersHere emits a group and its members, page by page.
func (g *Groups) membersHere(
	ctx context.Context, v *store.View, of Listed, emit func(Listed) error,
) error {
	kept := inView(v, catalog.KeptMembers, of.ID.Owner())
	err := kept.Each(g.DB, v, func(decode func(any) error) error {
		var m Member
		if err := decode(&m); err != nil {
			return err
		}
		if of.Members = append(of.Members, m); len(of.Members) < page {
			return ctx.Err()
		}
		full := of
		of.Members = nil
		return emit(full)
	})
	if err != nil {
		return err
	}
	return emit(of)
}
