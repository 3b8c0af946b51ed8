package exec

import (
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// recordMemberships adds to the validated reads what decides whose rows ns.groups.t or
// ns.@members.t means. A new member brings rows that no scan has seen.
func (j joined) recordMemberships(env *result.Env, set result.OwnerSet) error {
	switch {
	case !env.ValidatesReads:
	case set == result.GroupMembers && env.Group != "":
		j.recordDocuments(env, catalog.KeptMembers, env.Group.Owner(), "")
	case set == result.JoinedGroups:
		user := j.run.id.User()
		j.recordDocuments(env, catalog.KeptJoined, user, "")
		return j.Joined(j.view, user, func(g ident.GroupID, _ time.Time) error {
			j.recordDocuments(env, catalog.KeptMembers, g.Owner(), string(user))
			j.recordDocuments(env, catalog.KeptGroups, g.Owner(), "") // which a DROP GROUP changes
			return nil
		})
	}
	return nil
}

// recordDocuments records a read of an owner's document with a name, or of all of them for "".
func (j joined) recordDocuments(env *result.Env, k *catalog.Kept, owner ident.UserID, name string) {
	t, shard := k.Table(), env.Layout().Of(owner)
	if !j.state.InView(shard) {
		return
	}
	var spans []readset.Span
	if name != "" {
		key := value.AppendKey(nil, value.NewText(name))
		spans = []readset.Span{{Lo: key, Hi: append(slices.Clip(key), 0)}}
	}
	env.Validated.Add(readset.Target{
		Table: t.ID, Schema: t.Version, Shard: shard, Partition: t.Partition(shard), Owner: owner,
	}, spans...)
}
