package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// liveEnv returns the environment for compiling a live query.
//
// Opening ns.groups.t asks for the user's shard, which has the list of groups. The part of an inbox
// that follows one group must not: it was given its group, the membership is on the group's shard,
// and there may be no node that has both shards.
func (r *run) liveEnv(s *reading.State) *result.Env {
	env := r.env(s)
	env.Usage = nil // a compiled query outlives the statement
	if r.inboxGroup == nil || *r.inboxGroup == "" || env.Reads == nil {
		return env
	}
	part := inboxPart{s, env.Layout().Of(r.id.User()), env.Layout().Of(r.inboxGroup.Owner())}
	env.Replica = part
	env.Reads = func(t *ddl.Table, shard ident.ShardID, write bool) error {
		return part.OpenOwner(t, shard, "", write)
	}
	return env
}

// inboxPart opens the group's shard in place of the user's.
type inboxPart struct {
	*reading.State
	ofUser, ofGroup ident.ShardID
}

// OpenOwner implements result.Replica.
func (p inboxPart) OpenOwner(t *ddl.Table, s ident.ShardID, owner ident.UserID, write bool) error {
	if s == p.ofUser {
		s = p.ofGroup
	}
	return p.State.OpenOwner(t, s, owner, write)
}
