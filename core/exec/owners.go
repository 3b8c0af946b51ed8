package exec

import (
	"context"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/memberwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/gather"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// OwnerServices are the dependencies of an Executor for reading and writing other owners' rows:
// profiles, ns.@members.t and ns.*.t. The engine provides them.
type OwnerServices struct {
	Nodes   *remote.Nodes
	Members *memberwatch.Watcher
	Jobs    *bulk.Jobs

	// Deprecated: these are ignored, since every node runs release 0.4 or later.
	Upgraded, UpgradedTo04 upgrade.Gate
	// Deprecated: NoWayBackTo03 is ignored too.
	NoWayBackTo03 upgrade.NoWayBack
}

// ownerPlan has the facts that planning collects about the owners whose rows a statement uses.
type ownerPlan struct {
	remoteGroups []ident.UserID // the groups of ns.groups.t that are read from other nodes
	jobTable     *ddl.Table     // the target of a write to ns.*.t, which runs as a job
	jobSource    bulk.Source    // the table that an INSERT into ns.*.t selects from
	jobNow       int64          // NOW() for a write to ns.*.t with AS OF, in Unix microseconds
	ownTable     *ddl.Table     // a table of which a dba reads only their own rows
	dumpedTable  *ddl.Table     // a table that mysqldump reads without naming an owner
	groupTable   *ddl.Table     // a table of groups that is read without naming a group
}

// ServeOwners enables the table names that refer to other owners. Call it before the first
// statement. REQUIRES: s.Nodes answers no calls yet.
func (x *Executor) ServeOwners(s OwnerServices) {
	x.owners = s
	x.gather = gather.New(gather.Options{DB: x.Env.DB, Cold: x.Env.Cold, Catalog: x.Reader.Catalog,
		Nodes: s.Nodes, Log: x.Reader.Log, Machine: x.Reader.Machine, Rights: x.rightsIn})
}

// rightsIn returns a caller's rights in a view, outside any statement.
func (x *Executor) rightsIn(id session.Identity, v *store.View) *access.Rights {
	return &access.Rights{ID: id, Catalog: x.Reader.Catalog.Snapshot(), Lookup: x.Accounts.Target,
		Groups: groupsInView{x.groups, v}}
}

func (x *Executor) requireOwners() error {
	if x.gather == nil {
		return fault.New(fault.Unsupported, "the rows of other owners cannot be used here")
	}
	return nil
}

var _ result.Owners = ownerResolver{}

func (j ownerResolver) statement(env *result.Env, t *ddl.Table) gather.Statement {
	return gather.Statement{Env: env, Rights: j.run.rights(j.state), Table: t, InView: j.state.InView,
		State: j.state}
}

func (j ownerResolver) OpenOwners(
	_ context.Context, env *result.Env, t *ddl.Table, set result.OwnerSet,
) (result.OwnerSource, error) {
	x, st := j.run.x, j.statement(env, t)
	j.run.locks.NoteOtherOwners()
	if err := j.recordMemberships(env, set); err != nil {
		return nil, err
	}
	if set == result.JoinedGroups {
		return j.openRemoteGroups(st)
	}
	if err := x.requireOwners(); err != nil {
		return nil, err
	}
	if set == result.AllOwners && j.step != nil {
		st.Rights = j.step.rights(j.state)
	}
	if err := st.Rights.CheckOwners(t, set, false); err != nil {
		return nil, err
	}
	if set == result.AllOwners {
		if step := j.run.req.Step; step != nil {
			st.Changed = step.Table()
		}
		return x.gather.All(st)
	}
	if env.Group == "" {
		return nil, fault.New(fault.InvalidParameter, "%s.@members.%s needs a group; send "+
			"X-Group-ID, or use EXECUTE IN GROUP 'id' (...)", t.Namespace, t.Name)
	}
	if _, err := env.Open(t, "", false); err != nil { // the caller must be able to read the group
		return nil, err
	}
	return x.gather.Members(st, env.Group)
}

// OpenPast is called by the query engine for each table with AS OF. For ns.*.t, it makes the source
// all read the rows as of that seq; for other names, all is nil.
func (j ownerResolver) OpenPast(ctx context.Context, env *result.Env, all result.OwnerSource,
	asOf clock.Seq,
) error {
	r := j.run
	if r.owners.jobNow = env.Now.UnixMicro(); all == nil {
		return nil
	}
	if r.req.Step != nil {
		return gather.ReadAsOf(ctx, all, asOf, &r.req.Step.Owner)
	}
	if at := asOf.Time(); r.owners.jobTable != nil && at.After(env.Now) && at.After(env.ReadAt) {
		return fault.New(fault.ValueOutOfRange, "a write for all owners runs as a job, and would see "+
			"later changes; give AS OF a time before now")
	}
	return gather.ReadAsOf(ctx, all, asOf, nil)
}

// isRemote reports whether ns.groups.t reads a group from another node.
func (j ownerResolver) isRemote(g ident.GroupID) bool {
	x := j.run.x
	return !j.state.InView(j.state.View.Layout().Of(g.Owner())) && x.requireOwners() == nil
}

func (j ownerResolver) openRemoteGroups(st gather.Statement) (result.OwnerSource, error) {
	if len(j.run.owners.remoteGroups) == 0 {
		return nil, nil
	}
	if err := st.Rights.CheckOwners(st.Table, result.JoinedGroups, false); err != nil {
		return nil, err
	}
	return j.run.x.gather.Remote(st, result.JoinedGroups, j.run.owners.remoteGroups)
}

func (j ownerResolver) OpenProfile(
	ctx context.Context, env *result.Env, t *ddl.Table, user ident.UserID,
) (remote result.OwnerSource, ok bool, err error) {
	x, st := j.run.x, j.statement(env, t)
	if needs, err := st.Rights.NeedsReaders(user); err != nil || !needs || x.gather == nil {
		return nil, false, err
	}
	j.run.locks.NoteOtherOwners()
	// A live query can't read remote rows: treat it as local, so that ReadsOwner forwards it.
	shard := t.ShardIn(env.Layout(), user)
	local := j.run.inboxGroup != nil || env.Reads == nil || j.state.InView(shard)
	if local {
		if err := env.ReadsOwner(t, user, false); err != nil {
			return nil, false, err
		}
	}
	var owner ident.UserID
	if local {
		owner, err = st.Rights.Named(user)
	} else {
		owner, err = x.gather.Named(ctx, j.run.id, user)
	}
	if err != nil || owner != user { // the id names one of the caller's groups, so it is no profile
		return nil, false, err
	}
	if err := st.Rights.CheckProfile(t, user); err != nil {
		return nil, false, err
	}
	if j.run.readsProfile = true; !local {
		remote, err = x.gather.Remote(st, result.NamedUser, []ident.UserID{user})
	}
	return remote, err == nil, err
}

// requireProfileAccess sets spec.May so that a live query on another user's profile
// ends when that user is dropped.
func (r *run) requireProfileAccess(spec *live.Spec) {
	if !r.readsProfile {
		return
	}
	x, id, t, user := r.x, r.id, spec.Query.Table, spec.User
	spec.Reader = true
	spec.May = func() error {
		v := x.Env.DB.View()
		defer v.Release()
		return x.rightsIn(id, v).CheckProfile(t, user)
	}
}

// subscribeWithMembers registers a live query with the hub. If it reads ns.@members.t, it is
// notified of the members' changes until it ends.
func (x *Executor) subscribeWithMembers(spec *live.Spec) (*live.Subscription, error) {
	rerun := spec.Query.Rerun
	if rerun == nil || len(rerun.Members) == 0 {
		return x.Hub.Subscribe(*spec)
	}
	var tables []ident.TableID
	for _, t := range rerun.Members {
		tables = append(tables, t.ID)
	}
	var subscribed atomic.Pointer[live.Subscription]
	g, _ := spec.User.Group()
	stop, err := x.owners.Members.Watch(g, tables, func(u ident.UserID) {
		if s := subscribed.Load(); s != nil {
			s.MemberChanged(u)
		}
	})
	if err != nil {
		return nil, err
	}
	spec.OnEnd = stop // if Subscribe fails, our caller calls OnEnd to stop the watch
	s, err := x.Hub.Subscribe(*spec)
	if err != nil {
		return nil, err
	}
	subscribed.Store(s)
	// Force a refresh: a member's change before the Store above was not passed on to s.
	s.MemberChanged("")
	return s, nil
}
