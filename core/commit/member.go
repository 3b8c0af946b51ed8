package commit

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
)

// A plan checks a user's membership in its snapshot. The command repeats the check as a condition,
// so that no write to a group's rows is applied after the member's removal or the group's deletion.

// checkMembership checks that the statement may write to each group whose rows it
// changes, and passes add the conditions that the group and the membership are unchanged.
func (w *Writer) checkMembership(st *Statement, add func(ident.ShardID, command.Write)) error {
	var seen []ident.GroupID
	for one := range st.Planned.Writes.All() {
		g, ok := one.User.Group()
		if !ok || slices.Contains(seen, g) {
			continue
		}
		seen = append(seen, g)
		var m group.Member
		var err error
		if st.User != "" {
			if m, err = (group.Reader{DB: w.DB}).Member(st.View, g, st.User); err != nil {
				return err
			}
		}
		if err := m.CheckWrite(g); err != nil {
			return err
		}
		for _, condition := range group.Unchanged(g, m) {
			add(w.shardOf(one.User), condition)
		}
	}
	return nil
}
