package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// groupRows stands for any table that has its rows on the shard of their group.
var groupRows = &ddl.Table{Kind: ddl.UserTable}

// OpenMembers returns the function behind IS_MEMBER for env.Group. It checks the caller's own
// rights, also in a policy or a definer's procedure. Only the query engine calls it.
func (j ownerResolver) OpenMembers(env *result.Env) (func(ident.UserID) (bool, error), error) {
	g := env.Group
	if err := env.ReadsOwner(groupRows, g.Owner(), false); err != nil {
		return nil, err
	}
	rights := access.Rights{ID: j.run.id, Groups: j.groupsInView}
	if err := rights.CheckTable(groupRows, g.Owner(), false); err != nil {
		return nil, err
	}
	// Detect DROP GROUP by the record that it leaves on the shard. The group's own document changes
	// with every member, so it would cause needless conflicts.
	j.recordOnShard(env, catalog.KeptGroups, env.Layout().Of(g.Owner()), "", string(g))
	return func(user ident.UserID) (bool, error) { return j.isMember(env, g, user) }, nil
}

// isMember reports whether a user is a member of g and has not been dropped, and makes the commit
// validate the answer. A dropped user's membership is still stored, for RESTORE USER.
func (j ownerResolver) isMember(env *result.Env, g ident.GroupID, user ident.UserID) (bool, error) {
	j.recordDocuments(env, catalog.KeptMembers, g.Owner(), string(user))
	if role, err := j.Role(g, user); role == "" || err != nil {
		return false, err
	}
	j.recordOnShard(env, catalog.KeptUsers, ident.SystemShard, "", string(user))
	var account ddl.User
	_, err := catalog.KeptUsers.Get(j.DB, j.view, string(user), &account)
	return err == nil && account.Deleted == nil, err
}
