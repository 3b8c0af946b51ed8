package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// liveEnv returns the environment for compiling a live query.
//
// Opening ns.groups.t normally requires the user's shard, which lists their groups.
// A subscription for one group (Subscription.Of) must not require it: the
// membership is on the group's shard, and there may be no node that has both.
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

// inboxPart is the state for one group's part of a live query on ns.groups.t. It
// opens the group's shard whenever the query engine asks for the user's.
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
