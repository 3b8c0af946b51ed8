package joining

import (
	"context"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

type joinRequest struct {
	Request
	Group ident.GroupID `json:"group"`
}

// JoinOpen makes the user a writer of an open group, and returns a message.
func (s *Service) JoinOpen(ctx context.Context, r Request, g ident.GroupID) (string, error) {
	return call(ctx, s.joinOpen, s.shardOf(g.Owner()), joinRequest{r, g})
}

func (s *Service) joinOpenHere(ctx context.Context, r joinRequest) (message string, err error) {
	err = s.Groups.Edit(ctx, r.Group, r.command(), &message, func(e *group.Edit) error {
		m, err := e.Member(r.By.User)
		if err != nil {
			return err
		}
		if e.Group == nil || !e.Group.Open && m.Role == "" {
			return fault.New(fault.GroupNotFound, "group %s does not exist, or is not open; see SHOW "+
				"OPEN GROUPS, or ask for an invitation", r.Group)
		}
		message, _, err = s.join(e, &r.Request, ident.Writer)
		return err
	})
	return message, err
}

// OpenGroupRows returns the rows of system.open_groups for a user.
func (s *Service) OpenGroupRows(ctx context.Context, u ident.UserID) (
	rows [][]value.Value, err error,
) {
	found := make(map[ident.GroupID]group.Listed) // a shard may be listed twice
	err = s.listOpen.Each(ctx, s.db.Layout().Users(), u, func(_ ident.ShardID, l group.Listed) error {
		if found[l.ID] = l; len(found) >= MaxListed {
			return errEnough
		}
		return nil
	})
	for _, id := range slices.Sorted(maps.Keys(found)) {
		l := found[id]
		rows = append(rows, []value.Value{
			result.Text(id), result.TextOrNull(l.Name), result.TextOrNull(l.Role),
			value.NewBigInt(int64(l.Group.Members)), result.Time(l.Created),
		})
	}
	return rows, ignoreEnough(err)
}

func (s *Service) listOpenHere(
	ctx context.Context, shard ident.ShardID, u ident.UserID, emit func(group.Listed) error,
) error {
	v := s.db.View()
	defer v.Release()
	return catalog.KeptOpenGroups.On(shard).EachOwner(s.db, v,
		func(owner ident.UserID, _ func(any) error) error {
			id, _ := owner.Group()
			g, err := s.Groups.Find(v, id)
			if err != nil || g == nil || !g.Open {
				return err
			}
			role, err := s.Groups.Role(v, id, u)
			if err == nil {
				err = emit(group.Listed{Group: *g, Role: role})
			}
			if err != nil {
				return err
			}
			return ctx.Err()
		})
}
