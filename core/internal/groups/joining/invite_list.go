package joining

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// errEnough ends a listing that has reached MaxListed.
var errEnough = errors.New("the list is full")

func ignoreEnough(err error) error {
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// inviteFilter selects invitations that have not expired by At, of groups that exist.
type inviteFilter struct {
	// By.All selects all invitations.
	By group.Asker `json:"by"`
	// Groups selects the invitations of those groups where By.User is an admin. With OnlyOwn, the
	// user must also have created them.
	Groups  []ident.GroupID `json:"groups,omitempty"`
	OnlyOwn bool            `json:"only_own,omitempty"`
	// Received selects the invitations that these refer to.
	Received []receivedInvite `json:"received,omitempty"`
	At       time.Time        `json:"at"`
}

type listedInvite struct {
	Invite    invite `json:"invite"`
	GroupName string `json:"group_name,omitempty"`
	Usable    bool   `json:"usable,omitempty"`
}

// InviteRows returns the rows of system.invites for a caller. A token lets any account join and
// write, so a read-only caller gets its hash instead.
func (s *Service) InviteRows(ctx context.Context, by group.Asker, readOnly bool) (
	rows [][]value.Value, err error,
) {
	filter := inviteFilter{By: by, At: s.Now()}
	if !by.All {
		if filter.Groups, err = s.Groups.Candidates(ctx, by.User); err != nil {
			return nil, err
		}
		if filter.Received, err = list(ctx, s.listReceived, s.shardOf(by.User), by.User); err != nil {
			return nil, err
		}
	}
	found, err := s.findInvites(ctx, filter)
	if err != nil {
		return nil, err
	}
	oldestFirst := func(a, b listedInvite) int {
		return cmp.Or(a.Invite.Created.Compare(b.Invite.Created),
			cmp.Compare(a.Invite.Token, b.Invite.Token))
	}
	for _, l := range slices.SortedFunc(maps.Values(found), oldestFirst) {
		if readOnly {
			l.Invite.Token = "hidden:" + keyOf(l.Invite.Token)
		}
		if l.Usable {
			rows = append(rows, l.row())
		}
	}
	return rows, nil
}

func (l *listedInvite) row() []value.Value {
	in, uses := &l.Invite, value.NullValue
	if in.Uses > 0 {
		uses = value.NewBigInt(int64(in.Uses))
	}
	return []value.Value{
		result.Text(in.Token), result.Text(in.Group), result.TextOrNull(l.GroupName),
		result.Text(in.Role), result.TextOrNull(in.User), uses, result.Time(in.Expires),
		result.Time(in.Created), result.Text(in.By),
	}
}

// findInvites returns the first MaxListed invitations that a filter selects, by key.
func (s *Service) findInvites(ctx context.Context, f inviteFilter) (
	map[string]listedInvite, error,
) {
	shards := s.db.Layout().Users()
	if !f.By.All {
		needed := make(map[ident.ShardID]bool)
		for _, g := range f.Groups {
			needed[s.shardOf(g.Owner())] = true
		}
		for i := range f.Received {
			needed[s.shardOf(f.Received[i].Group.Owner())] = true
		}
		shards = slices.Sorted(maps.Keys(needed))
	}
	found := make(map[string]listedInvite)
	err := s.listInvites.Each(ctx, shards, f, func(_ ident.ShardID, l listedInvite) error {
		if found[keyOf(l.Invite.Token)] = l; len(found) >= MaxListed {
			return errEnough
		}
		return nil
	})
	return found, ignoreEnough(err)
}

func (s *Service) listInvitesHere(
	ctx context.Context, shard ident.ShardID, f inviteFilter, emit func(listedInvite) error,
) error {
	v := s.db.View()
	defer v.Release()
	return s.eachSelected(ctx, v, shard, &f, func(in *invite) error {
		if in.expired(f.At) || f.OnlyOwn && in.By != f.By.User {
			return ctx.Err()
		}
		g, err := s.Groups.Find(v, in.Group)
		if err != nil || g == nil {
			return err
		}
		usable, err := s.usable(v, in, f.At)
		if err != nil {
			return err
		}
		return emit(listedInvite{*in, g.Name, usable})
	})
}

// eachSelected calls visit with the invitations of a shard that f.By, f.Groups or f.Received name.
func (s *Service) eachSelected(
	ctx context.Context, v *store.View, shard ident.ShardID, f *inviteFilter,
	visit func(*invite) error,
) error {
	if f.By.All {
		return catalog.KeptInvites.On(shard).EachOwner(s.db, v,
			func(_ ident.UserID, decode func(any) error) error {
				var in invite
				if err := decode(&in); err != nil {
					return err
				}
				return visit(&in)
			})
	}
	for _, ref := range f.Received {
		if s.shardOf(ref.Group.Owner()) != shard {
			continue
		}
		in, err := s.findInvite(v, ref.Group, ref.Key)
		if in != nil {
			err = visit(in)
		}
		if err != nil {
			return err
		}
	}
	for _, g := range f.Groups {
		if s.shardOf(g.Owner()) != shard {
			continue
		}
		var all []invite
		role, err := s.Groups.Role(v, g, f.By.User)
		if role == ident.Admin {
			all, err = s.invitesOf(v, g)
		}
		for i := 0; i < len(all) && err == nil; i++ {
			err = visit(&all[i])
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}
