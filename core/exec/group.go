package exec

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

type groupsInView struct {
	group.Reader
	view *store.View
}

var _ access.Groups = groupsInView{}

func (g groupsInView) Exists(id ident.GroupID) (bool, error) {
	found, err := g.Find(g.view, id)
	return found != nil, err
}

func (g groupsInView) Role(id ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
	return g.Reader.Role(g.view, id, u)
}

// cachedGroups remembers the last role that it has read, because a statement asks for the same
// one several times for each of its tables. The view is immutable, so the role can't be outdated.
type cachedGroups struct {
	groupsInView
	last atomic.Pointer[memberRole]
}

type memberRole struct {
	group ident.GroupID
	user  ident.UserID
	role  ident.MemberRole
}

func (c *cachedGroups) Role(g ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
	if last := c.last.Load(); last != nil && last.group == g && last.user == u {
		return last.role, nil
	}
	role, err := c.groupsInView.Role(g, u)
	if err == nil {
		c.last.Store(&memberRole{g, u, role})
	}
	return role, err
}

// ownerResolver implements result.Groups and result.Owners for a run. It resolves the table names
// that cover several owners, such as ns.groups.t (the user's groups) and ns.*.t (all owners).
type ownerResolver struct {
	groupsInView
	run   *run
	state *reading.State
	step  *run // the running procedure statement, whose rights apply to ns.*.t; else nil
}

var _ result.Groups = ownerResolver{}

func (r *run) ownerResolver(s *reading.State) ownerResolver {
	return ownerResolver{groupsInView: groupsInView{r.x.groups, s.View}, run: r, state: s}
}

func (j ownerResolver) List() (ids []ident.GroupID, err error) {
	if role := j.run.id.Role; role == ident.RoleMonitor {
		return nil, fault.New(fault.PermissionDenied, "role %s may not read the rows of groups", role)
	}
	switch of := j.run.inboxGroup; {
	case of == nil:
		owners := &j.run.owners
		owners.remoteGroups = nil
		err = j.Joined(j.view, j.run.id.User(), func(g ident.GroupID, _ time.Time) error {
			if j.isRemote(g) {
				owners.remoteGroups = append(owners.remoteGroups, g.Owner())
			} else {
				ids = append(ids, g)
			}
			return nil
		})
	case *of != "":
		ids = []ident.GroupID{*of}
	}
	return ids, err
}

func (j ownerResolver) Has(g ident.GroupID) (bool, error) {
	role, err := j.Role(g, j.run.id.User())
	return role != "", err
}

// Joined returns the groups that this node lists for a user, with the time of each joining. The
// list may include groups that the user has left.
func (x *Executor) Joined(u ident.UserID) (map[ident.GroupID]time.Time, error) {
	v := x.Env.DB.View()
	defer v.Release()
	all := make(map[ident.GroupID]time.Time)
	err := x.groups.Joined(v, u, func(g ident.GroupID, since time.Time) error {
		all[g] = since
		return nil
	})
	return all, err
}

// requireMembership sets spec.May so that a live query on a group's rows ends when the subscriber
// may no longer read them.
func (r *run) requireMembership(spec *live.Spec) {
	g, ok := spec.User.Group()
	if !ok {
		return
	}
	// Members share one result; recompute it with the rights and limits of whoever triggers that.
	spec.RunOwnQuery = spec.Query.Sharing.Private == ""
	x, id, table, inbox := r.x, r.id, spec.Query.Table, spec.Query.Table.Bare != nil
	if spec.Member = id.Acting(); inbox {
		spec.Member = id.User()
	}
	follows, owner := spec.Query.Follows(), spec.User
	spec.May = func() error {
		v := x.Env.DB.View()
		defer v.Release()
		groups := groupsInView{x.groups, v}
		if inbox {
			return checkInInbox(id, groups, g, table)
		}
		rights := access.Rights{ID: id, Groups: &cachedGroups{groupsInView: groups}}
		for _, t := range follows {
			if err := rights.CheckTable(t, owner, false); err != nil {
				return err
			}
		}
		return nil
	}
}

// checkInInbox returns GROUP_NOT_FOUND unless ns.groups.t includes a group's rows for a caller. A
// caller who acts for nobody gets the groups of their own account.
func checkInInbox(id session.Identity, groups groupsInView, g ident.GroupID, t *ddl.Table) error {
	role, err := groups.Role(g, id.User())
	if err == nil && !access.InInbox(id, t, g, role) {
		return group.NotFound(g)
	}
	return err
}

// recordMemberships makes the commit validate the memberships that decide which owners ns.groups.t
// or ns.@members.t covers. A new member would bring rows that no scan has recorded.
func (j ownerResolver) recordMemberships(env *result.Env, set result.OwnerSet) error {
	switch {
	case !env.ValidatesReads:
	case set == result.GroupMembers && env.Group != "":
		j.recordDocuments(env, catalog.KeptMembers, env.Group.Owner(), "")
	case set == result.JoinedGroups:
		user := j.run.id.User()
		j.recordDocuments(env, catalog.KeptJoined, user, "")
		return j.Joined(j.view, user, func(g ident.GroupID, _ time.Time) error {
			j.recordDocuments(env, catalog.KeptMembers, g.Owner(), string(user))
			j.recordDocuments(env, catalog.KeptGroups, g.Owner(), "") // detects a DROP GROUP
			return nil
		})
	}
	return nil
}

// recordDocuments makes the commit validate an owner's system document of kind k with the given
// name, or all of that kind if name is "".
func (j ownerResolver) recordDocuments(
	env *result.Env, k *catalog.Kept, owner ident.UserID, name string,
) {
	j.recordOnShard(env, k, env.Layout().Of(owner), owner, name)
}

// recordOnShard is recordDocuments for a given shard. With the owner "", it records documents that
// belong to the shard as a whole.
func (j ownerResolver) recordOnShard(
	env *result.Env, k *catalog.Kept, shard ident.ShardID, owner ident.UserID, name string,
) {
	t := k.Table()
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

// groupCheckingRights wraps Rights to detect that a table with OWNERS = 'groups' is read without a
// group, for withGroupWarning. Every execution checks rights, so this covers views and cached
// plans.
type groupCheckingRights struct {
	access.Rights
	run *run
}

func (g *groupCheckingRights) CheckTable(t *ddl.Table, owner ident.UserID, write bool) error {
	if t.Owners == ddl.GroupOwners && !write {
		r := g.run
		if r.stepOf != nil {
			r = r.stepOf.caller
		}
		if r.id.Group == "" && owner == r.id.User() {
			r.owners.groupTable = t
		}
	}
	return g.Rights.CheckTable(t, owner, write)
}

// withGroupWarning returns warnings, with one more if the statement has read a table of groups
// without naming a group. It does not modify its argument.
func (r *run) withGroupWarning(warnings []string) []string {
	t := r.owners.groupTable
	if t == nil {
		return warnings
	}
	return append(slices.Clip(warnings), fmt.Sprintf("%s has OWNERS = 'groups', but this read names "+
		"no group; name one with the client's option group, X-Group-ID or EXECUTE IN GROUP, or read "+
		"all of your groups from %s.groups.%s", t.FullName(), t.Namespace, t.Name))
}
