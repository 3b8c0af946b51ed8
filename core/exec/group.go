package exec

import (
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// groups are those of one state.
type groups struct {
	group.Reader
	view *store.View
}

var _ access.Groups = groups{}

// Exists implements access.Groups.
func (g groups) Exists(id ident.GroupID) (bool, error) {
	found, err := g.Find(g.view, id)
	return found != nil, err
}

// Role implements access.Groups.
func (g groups) Role(id ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
	return g.Reader.Role(g.view, id, u)
}

// cachedGroups remembers the last role that it has read, because a statement asks for the same
// one several times for each of its tables. The view is immutable, so the role can't be outdated.
type cachedGroups struct {
	groups
	last atomic.Pointer[memberRole]
}

type memberRole struct {
	group ident.GroupID
	user  ident.UserID
	role  ident.MemberRole
}

// Role implements access.Groups.
func (c *cachedGroups) Role(g ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
	if last := c.last.Load(); last != nil && last.group == g && last.user == u {
		return last.role, nil
	}
	role, err := c.groups.Role(g, u)
	if err == nil {
		c.last.Store(&memberRole{g, u, role})
	}
	return role, err
}

// joined are the groups whose rows ns.groups.t means: those that the user of a run belongs to,
// of a live query one by one.
type joined struct {
	groups
	run   *run
	state *reading.State
	step  *run // the step of run's CALL whose rights apply to ns.*.t; nil elsewhere
}

var _ result.Groups = joined{}

func (r *run) joined(s *reading.State) joined {
	return joined{groups: groups{r.x.groups, s.View}, run: r, state: s}
}

// List implements result.Groups.
func (j joined) List() (ids []ident.GroupID, err error) {
	if role := j.run.id.Role; role == ident.RoleMonitor { // even if it is a member
		return nil, fault.New(fault.PermissionDenied, "role %s may not read the rows of groups", role)
	}
	switch of := j.run.of; {
	case of == nil:
		noted := &j.run.owners
		noted.remoteGroups = nil
		err = j.Joined(j.view, j.run.id.User(), func(g ident.GroupID, _ time.Time) error {
			if j.isRemote(g) {
				noted.remoteGroups = append(noted.remoteGroups, g.Owner())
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

// Has implements result.Groups.
func (j joined) Has(g ident.GroupID) (bool, error) {
	role, err := j.Role(g, j.run.id.User())
	return role != "", err
}

// Joined returns the groups that may have a user as a member, and since when, as this node has
// them.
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

// asMember has a live query over the rows of a group end when who runs r may not read them any
// more.
func (r *run) asMember(spec *live.Spec) {
	g, ok := spec.User.Group()
	if !ok {
		return
	}
	// Members share results, so each run has the rights and limits of the one who causes it.
	spec.RunOwnQuery = spec.Query.Sharing.Private == ""
	x, id, table, inbox := r.x, r.id, spec.Query.Table, spec.Query.Table.Bare != nil
	if spec.Member = id.Acting(); inbox {
		spec.Member = id.User()
	}
	follows, owner := spec.Query.Follows(), spec.User
	spec.May = func() error {
		v := x.Env.DB.View()
		defer v.Release()
		is := groups{x.groups, v}
		if inbox {
			return inInbox(id, is, g, table)
		}
		rights := access.Rights{ID: id, Groups: &cachedGroups{groups: is}}
		for _, t := range follows {
			if err := rights.CheckTable(t, owner, false); err != nil {
				return err
			}
		}
		return nil
	}
}

// inInbox returns GROUP_NOT_FOUND unless ns.groups.t includes a group's rows for a caller. A
// caller who acts for nobody gets the groups of their own account.
func inInbox(id session.Identity, is groups, g ident.GroupID, t *ddl.Table) error {
	role, err := is.Role(g, id.User())
	if err == nil && !access.InInbox(id, t, g, role) {
		return group.NotFound(g)
	}
	return err
}
