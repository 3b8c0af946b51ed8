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
	if r.of == nil || *r.of == "" || env.Reads == nil {
		return env
	}
	reads, layout := env.Reads, env.Layout()
	ofUser, ofGroup := layout.Of(r.id.User()), layout.Of(r.of.Owner())
	env.Reads = func(t *ddl.Table, shard ident.ShardID, write bool) error {
		if shard == ofUser {
			shard = ofGroup
		}
		return reads(t, shard, write)
	}
	return env
}
