package group

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// maxRoleChanges bounds the versions of a member that MemberSince reads.
const maxRoleChanges = 1000

// MemberSince reports whether a user has been a member without interruption since a seq of the
// group's shard. It returns false if history no longer reaches back that far.
//
// The member's row is inserted when the user joins and updated when the role changes, so its
// history has the exact seq of joining. Member.Since would not do: it is taken before the commit,
// from the clock of another node.
func (r Reader) MemberSince(
	v *store.View, g ident.GroupID, u ident.UserID, since clock.Seq,
) (bool, error) {
	m, err := r.Member(v, g, u)
	if err != nil || m.Role == "" {
		return false, err
	}
	part, ok := v.Partition(catalog.KeptMembers.Table().Partition(v.Layout().Of(g.Owner())))
	if !ok {
		return false, nil
	}
	seq := m.Seq
	for n := 0; seq > since && n < maxRoleChanges; n++ {
		raw, found, err := v.Get(part, row.ChangeKey(g.Owner(), seq))
		if err != nil || !found {
			return false, err
		}
		change, err := row.ParseChange(raw)
		if err != nil || change.Op == row.Insert {
			return false, err
		}
		seq = change.Prev
	}
	return seq <= since, nil
}
