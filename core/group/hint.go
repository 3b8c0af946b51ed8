package group

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// hint is what the shard of a user keeps of a group that may have the user as a member.
type hint struct {
	Group ident.GroupID `json:"group"`
	Since time.Time     `json:"since"` // as of Member
}

// hinting has shards keep hints of a group, or no more.
type hinting struct {
	Group ident.GroupID `json:"group"`
	Of    []since       `json:"of"`
	// Gone removes the hints. One of a user who was added again has another time, and stays.
	Gone bool `json:"gone,omitempty"`
	// Renew only rewrites existing hints, which makes live queries over all groups look again.
	Renew bool `json:"renew,omitempty"`
	// Shards is the number of user shards in the sender's layout, or 0 if it has chosen no shards.
	Shards int `json:"shards,omitempty"`
}

// since is a member, and since when.
type since struct {
	User ident.UserID `json:"user"`
	At   time.Time    `json:"at"`
}

// tell has the shards of users keep hints of a group.
func (g *Groups) tell(ctx context.Context, h hinting) error {
	for {
		layout, seen := g.DB.Layout(), make(map[ident.ShardID]bool)
		for _, m := range h.Of {
			seen[layout.Of(m.User)] = true
		}
		h.Shards = layout.Count
		err := g.hints.Each(ctx, slices.Sorted(maps.Keys(seen)), h,
			func(ident.ShardID, struct{}) error { return nil })
		if !store.IsMoved(err) || system.AwaitLayout(ctx, g.DB, g.Log) != nil ||
			g.DB.Layout() == layout {
			return err
		}
	}
}

// tellHere keeps the hints of the users of a shard, which this node leads.
func (g *Groups) tellHere(
	ctx context.Context, s ident.ShardID, h hinting, _ func(struct{}) error,
) error {
	return system.Retry(ctx, func() error {
		writes, err := g.hintWrites(s, &h)
		if err != nil || len(writes) == 0 {
			return err
		}
		return g.On(s).Write(ctx, writes...)
	})
}

func (g *Groups) hintWrites(s ident.ShardID, h *hinting) (writes []writeset.Write, err error) {
	v := g.DB.View()
	defer v.Release()
	layout := v.Layout()
	if h.Shards > 0 {
		layout.Count = h.Shards
	}
	for _, m := range h.Of {
		if layout.Of(m.User) != s {
			continue
		}
		var old hint
		kept := catalog.KeptJoined.On(s).Of(m.User)
		seq, err := kept.Get(g.DB, v, string(h.Group), &old)
		if err != nil {
			return nil, err
		}
		same := seq > 0 && old.Since.Equal(m.At)
		switch {
		case h.Gone && same:
			writes = append(writes, kept.Delete(string(h.Group), seq))
		case !h.Gone && same == h.Renew:
			w, err := kept.Put(string(h.Group), hint{h.Group, m.At}, seq)
			if err != nil {
				return nil, err
			}
			writes = append(writes, w)
		}
	}
	return writes, nil
}

// RepairHints stores the missing hints of the groups that a view has on a shard, for the members
// that wanted accepts. It is for the leader of a recovered shard, which may have lost hints.
func (g *Groups) RepairHints(
	ctx context.Context, v *store.View, s, recovered ident.ShardID, wanted func(ident.UserID) bool,
) error {
	var h hinting
	flush := func() error {
		err := g.tellHere(ctx, recovered, h, nil) // which takes no calls yet
		h.Of = slices.DeleteFunc(h.Of, func(m since) bool { return g.shard(m.User) == recovered })
		if err == nil && len(h.Of) > 0 {
			err = g.tell(ctx, h)
		}
		h.Of = nil
		return err
	}
	err := catalog.KeptMembers.On(s).EachOwner(g.DB, v,
		func(owner ident.UserID, decode func(any) error) error {
			id, isGroup := owner.Group()
			var m Member
			if err := decode(&m); err != nil || !isGroup || !wanted(m.User) {
				return cmp.Or(err, ctx.Err())
			}
			if id != h.Group || len(h.Of) == hintsAtOnce {
				if err := flush(); err != nil {
					return err
				}
			}
			h.Group, h.Of = id, append(h.Of, since{m.User, m.Since})
			return nil
		})
	if err != nil {
		return err
	}
	return flush()
}

const hintsAtOnce = 1000
