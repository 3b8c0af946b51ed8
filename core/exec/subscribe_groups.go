package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file adapts live queries on system.groups and system.group_members to the hub (see package
// groupwatch), and those on ns.groups.t.

// resolveGroupTable checks the caller's rights to a live query on system.groups or
// system.group_members, and sets the table and the owner whose changes it subscribes to.
func (r *run) resolveGroupTable(spec *live.Spec, s *reading.State) (err error) {
	if r.x.GroupWatch == nil {
		return fault.New(fault.LiveUnsupportedQuery,
			"this program does not support live queries on system tables; query them with SELECT")
	}
	q := spec.Query // not shared with other subscribers, so it may be modified
	if system.Table(q.Table.Name) == system.GroupMembers {
		q.Table = groupwatch.Members
		spec.User, err = r.openMembers(s, q.Equal[0].Value.Str())
	} else {
		q.Table = groupwatch.Groups(q.Rerun.Incremental.Sources[0].Reads)
		if spec.User = r.id.User(); group.AskerOf(r.id).All {
			err = fault.New(fault.UserRequired, "a live query on system.groups lists one user's "+
				"groups; send X-USER-ID, or use SELECT to list all groups")
		}
	}
	q.Equal, q.Rerun.Incremental, q.Rerun.Follows = nil, nil, []*ddl.Table{q.Table}
	return err
}

// openMembers checks that the caller may read a group's members in s, and returns its owner id.
func (r *run) openMembers(s *reading.State, id string) (ident.UserID, error) {
	g, err := ident.ParseGroupID(id)
	if err != nil {
		return "", err
	}
	t := groupwatch.Members
	if s.Reads() != nil {
		if err := s.OpenOwner(t, t.ShardIn(s.View.Layout(), g.Owner()), g.Owner(), false); err != nil {
			return "", err
		}
	}
	return g.Owner(), r.rights(s).CheckTable(t, g.Owner(), false)
}

// supplyGroupRows makes a query that resolveGroupTable has prepared read the rows of its owner,
// and does nothing for other queries. The caller must call spec.OnEnd if it can't subscribe.
func (r *run) supplyGroupRows(spec *live.Spec) error {
	q, db := spec.Query, r.x.Env.DB
	if groupwatch.TableByID(q.Table.ID) == nil {
		return nil
	}
	g, _ := spec.User.Group()
	rows := func(ctx context.Context, v *store.View) ([][]value.Value, error) {
		return groupwatch.MemberRows(ctx, db, v, g)
	}
	if q.Table != groupwatch.Members {
		list, release, err := r.x.GroupWatch.Watch(spec.User, spec.Payer)
		if err != nil {
			return err
		}
		spec.OnEnd = release
		rows = func(ctx context.Context, _ *store.View) ([][]value.Value, error) {
			return list.Rows(ctx)
		}
	}
	// A group's members share one result, so each evaluation is charged to the member who causes it.
	spec.RunOwnQuery = true
	rerun := r.newRerunner(spec.SQL)
	rerun.systemRows = rows
	q.Rerun.Run = rerun.runWhole
	return nil
}

// viewRows returns the rows of a live query's only system table.
type viewRows func(context.Context, *store.View) ([][]value.Value, error)

// suppliedRows implements result.SystemRows by calling rows with a fixed view.
type suppliedRows struct {
	rows viewRows
	view *store.View
}

var _ result.SystemRows = (*suppliedRows)(nil)

func (s *suppliedRows) SystemRows(ctx context.Context, _ system.Table) ([][]value.Value, error) {
	return s.rows(ctx, s.view)
}

// liveEnv returns the environment for compiling a live query.
//
// Opening ns.groups.t normally requires the user's shard, which lists their groups.
// A subscription for one group (Subscription.Of) must not require it: the
// membership is on the group's shard, and there may be no node that has both.
func (r *run) liveEnv(s *reading.State) *result.Env {
	env := r.env(s)
	env.Usage = nil // the compiled query outlives the statement, so must not keep its counters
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

// inboxPart implements result.Replica for one group's part of a live query on ns.groups.t. It opens
// the group's shard whenever the query engine asks for the user's.
type inboxPart struct {
	*reading.State
	ofUser, ofGroup ident.ShardID
}

func (p inboxPart) OpenOwner(t *ddl.Table, s ident.ShardID, owner ident.UserID, write bool) error {
	if s == p.ofUser {
		s = p.ofGroup
	}
	return p.State.OpenOwner(t, s, owner, write)
}
