package group

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// maxRoleChanges bounds the versions of a member that RolesSince reads.
const maxRoleChanges = 1000

// MemberSince reports whether a user has been a member without interruption since a seq of the
// group's shard. It returns false if history no longer reaches back that far.
func (r Reader) MemberSince(
	v *store.View, g ident.GroupID, u ident.UserID, since clock.Seq,
) (bool, error) {
	_, complete, err := r.RolesSince(v, g, u, since)
	return complete, err
}

// RolesSince returns the distinct roles that a member has had since a seq of the group's shard.
// complete is false if the user has joined later, or if history no longer reaches back that far.
//
// The member's row is inserted when the user joins and updated when the role changes, so its
// history has the exact seq of joining. Member.Since would not do: it is taken before the commit,
// from the clock of another node.
func (r Reader) RolesSince(v *store.View, g ident.GroupID, u ident.UserID, since clock.Seq) (
	roles []ident.MemberRole, complete bool, err error,
) {
	m, err := r.Member(v, g, u)
	if err != nil || m.Role == "" {
		return nil, false, err
	}
	roles = append(roles, m.Role)
	part, ok := v.Partition(catalog.KeptMembers.Table().Partition(v.Layout().Of(g.Owner())))
	if !ok {
		return roles, false, nil
	}
	for n := 0; m.Seq > since && n < maxRoleChanges; n++ {
		if m, err = previousMember(v, part, g, m.Seq); err != nil || m.Role == "" {
			return roles, false, err
		}
		if !slices.Contains(roles, m.Role) {
			roles = append(roles, m.Role)
		}
	}
	return roles, m.Seq <= since, nil
}

// previousMember returns the version of a member's row that the change at seq has replaced. It
// returns the zero value if that change added the member, or is no longer in the history.
func previousMember(v *store.View, part store.Partition, g ident.GroupID, seq clock.Seq) (
	m Member, err error,
) {
	raw, found, err := v.Get(part, row.ChangeKey(g.Owner(), seq))
	if err != nil || !found {
		return Member{}, err
	}
	change, err := row.ParseChange(raw)
	if err != nil || change.Op == row.Insert {
		return Member{}, err
	}
	raw, found, err = v.Get(part, row.VersionKey(g.Owner(), change.PK, change.Prev))
	if err != nil || !found {
		return Member{}, err
	}
	var rec row.Record
	if err := rec.Parse(raw); err != nil {
		return Member{}, err
	}
	m.Seq = change.Prev
	err = catalog.KeptMembers.Decode(rec, &m)
	return m, err
}
