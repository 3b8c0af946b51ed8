// Package owner measures, exports, imports and erases all data of a user or group.
//
// What is read of an owner is read on the node that leads the owner's shard, in one state of the
// store. Each kind of data takes part as an ownerdata.Store; stores.go lists them.
package owner

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
)

// Parts are what Owners work with. All are required.
type Parts struct {
	*system.Tables
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	Tier    *cold.Tier
	Files   *files.Files
	Jobs    *job.Manager
	Gen     *clock.Generator
	// Run runs statements where their rows are.
	Run     func(context.Context, session.Identity, exec.Request, exec.Sink) error
	Target  func(ident.UserID) (access.Target, error)
	Now     func() time.Time
	Release string // of this program, for archives

	// What an erasure works with.
	Accounts *system.Accounts
	Groups   *group.Groups
	Cleaner  *cleanup.Cleaner
	Work     *job.Parts
	Audit    *audit.Log
	Erasures *erasure.Register
	Copies   *cold.Copies
	Renew    Renewer // nil for a server alone
	// Deprecated: Barrier is ignored, since every node runs release 0.4 or later.
	Barrier func() command.Version
	// ForgetCached, if set, drops what this node has in memory of erased owners' rows.
	ForgetCached func([]ident.UserID)
	// EvictExpired, if set, removes the expired rows of streams from the shards that this node leads.
	EvictExpired func(context.Context) error
	// Wiring has the services of newer features. Only package engine can set it.
	Wiring wiring.Owners
	// Tell has all backups know who was erased, as a restore elsewhere asks them.
	Tell func(context.Context) error

	// The rest is optional.
	Limits   limit.Limits  // of each owner, which an import checks in advance
	Quotas   quota.Ledgers // take precedence over Limits
	Logger   *slog.Logger
	Board    *activity.Board
	Sessions *activity.Sessions
	// Reload reads the definitions of tables, flows and topics again.
	Reload func() error
	// Flows and Topics return the services of the module flows, once it has started; nil without it.
	Flows, Topics func(context.Context) (any, error)
}

// Owners takes owners as a whole. It is safe for concurrent use and owns no goroutine.
type Owners struct {
	Parts
	usages  *remote.Func[ident.UserID, Usage]
	writes  *remote.Func[Export, files.Kept]
	imports *remote.Func[Import, imported]

	stores       stores
	importLocks  sync.Map // by owner: a channel that is closed when the running import ends
	importUndos  *remote.Func[Import, struct{}]
	groupExports *remote.Func[groupRequest, groupChunk]

	startingErasure chan struct{} // has a token while the job of an erasure is being started

	rewrites *remote.Func[rewriting, rewritten]
	compacts *remote.Func[ident.UserID, struct{}]
	written  *remote.Func[authoring, authored]
}

// New returns Owners.
func New(p Parts) *Owners {
	o := &Owners{Parts: p, startingErasure: make(chan struct{}, 1)}
	o.usages = remote.New(p.Nodes, "usage", o.usageHere)
	o.writes = remote.New(p.Nodes, "export", o.exportHere)
	o.imports = remote.New(p.Nodes, "import", o.importHere)
	o.importUndos = remote.New(p.Nodes, "undo import", o.undoImportHere)
	o.groupExports = remote.New(p.Nodes, "export from group", o.exportGroupHere)
	o.rewrites = remote.New(p.Nodes, "rewrite", o.rewriteHere)
	o.compacts = remote.New(p.Nodes, "group segments", o.groupSegmentsHere)
	o.written = remote.New(p.Nodes, "authors", o.writtenHere)
	o.stores = o.newStores()
	return o
}

func (o *Owners) shard(owner ident.UserID) ident.ShardID {
	return o.DB.Layout().Of(owner)
}

// Named returns the owner that a statement names, a group where the caller knows one of that id,
// else a user; for "" the owner whose rows the caller's names mean. It refuses one that the caller
// may not take as a whole.
// It sees only the groups whose shards this node holds; see Resolve.
func (o *Owners) Named(id session.Identity, name string) (ident.UserID, error) {
	return o.named(id, name, o.localRole)
}

// Resolve is Named for groups on any node.
func (o *Owners) Resolve(ctx context.Context, id session.Identity, name string) (
	ident.UserID, error,
) {
	return o.named(id, name, o.roleOnAnyNode(ctx))
}

func (o *Owners) roleOnAnyNode(ctx context.Context) roleFunc {
	return func(id session.Identity, g ident.GroupID) (ident.MemberRole, error) {
		if o.Log.Holds(o.shard(g.Owner())) {
			return o.localRole(id, g)
		}
		return o.remoteRole(ctx, id, g)
	}
}

func (o *Owners) named(id session.Identity, name string, roleIn roleFunc) (ident.UserID, error) {
	owner := id.Owner()
	if name != "" {
		user, err := ident.ParseUserID(name)
		if err != nil {
			return "", err
		}
		owner = user
		role, err := roleIn(id, ident.GroupID(name))
		if err != nil {
			return "", err
		}
		if role != "" {
			owner = ident.GroupID(name).Owner()
		}
	}
	return owner, o.may(id, owner, roleIn)
}

// Called returns the owner of an id: a group where there is one, else a user; "" for "".
// It sees only the groups whose shards this node holds; see CalledContext.
func (o *Owners) Called(name string) (ident.UserID, error) {
	if name == "" {
		return "", nil
	}
	v := o.DB.View()
	defer v.Release()
	found, err := group.Reader{DB: o.DB}.Find(v, ident.GroupID(name))
	if err != nil || found != nil {
		return ident.GroupID(name).Owner(), err
	}
	return ident.ParseUserID(name)
}

// CalledContext is Called with the same result on every node.
func (o *Owners) CalledContext(ctx context.Context, name string) (ident.UserID, error) {
	if name == "" {
		return "", nil
	}
	user, err := ident.ParseUserID(name)
	if err != nil {
		return "", err
	}
	g := ident.GroupID(name)
	if shard := o.shard(g.Owner()); o.Log.Holds(shard) {
		if err := o.Log.Barrier(ctx, shard); err != nil {
			return "", err
		}
		return o.Called(name)
	}
	if role, err := o.remoteRole(ctx, session.Identity{Role: ident.RoleDBA}, g); role == "" {
		return user, err
	}
	return g.Owner(), nil
}

// roleFunc returns the caller's role in a group, or "" if the caller can't see the group.
type roleFunc func(session.Identity, ident.GroupID) (ident.MemberRole, error)

// inEveryGroup reports whether a caller counts as an admin of all groups. A service or dba that
// acts for nobody may read and write all their rows anyway.
func inEveryGroup(id session.Identity) bool {
	return id.As == "" && (access.Manages(id.Role) || id.Role == ident.RoleService)
}

func (o *Owners) localRole(id session.Identity, g ident.GroupID) (ident.MemberRole, error) {
	v := o.DB.View()
	defer v.Release()
	groups := group.Reader{DB: o.DB}
	if !inEveryGroup(id) {
		return groups.Role(v, g, id.User())
	}
	if found, err := groups.Find(v, g); found == nil || err != nil {
		return "", err
	}
	return ident.Admin, nil
}

func (o *Owners) remoteRole(ctx context.Context, id session.Identity, g ident.GroupID) (
	ident.MemberRole, error,
) {
	by := group.Asker{User: id.User(), All: inEveryGroup(id)}
	members, err := o.Groups.Members(ctx, by, g)
	switch {
	case fault.Is(err, fault.GroupNotFound):
		return "", nil
	case err != nil:
		return "", err
	case by.All:
		return ident.Admin, nil
	}
	for _, m := range members {
		if m.User == by.User {
			return m.Role, nil
		}
	}
	return "", nil
}

// May returns an error unless somebody may take all that an owner has: for their own, and for whom
// they may act; of a group its admins and services may.
func (o *Owners) May(id session.Identity, owner ident.UserID) error {
	return o.may(id, owner, o.localRole)
}

func (o *Owners) may(id session.Identity, owner ident.UserID, roleIn roleFunc) error {
	if g, ok := owner.Group(); ok {
		role, err := roleIn(id, g)
		switch {
		case err != nil:
			return err
		case role == ident.Admin:
			return nil
		case role == "":
			return group.NotFound(g)
		}
		return fault.New(fault.PermissionDenied, "you are a %s of group %s; ask one of its admins",
			role, g)
	}
	if owner == id.Caller || owner == id.As {
		return nil
	}
	target, err := o.Target(owner)
	if err != nil {
		return err
	}
	return access.ActFor(id, target)
}

// As returns who reads and writes the rows of an owner for the server itself.
func As(owner ident.UserID) session.Identity {
	id := session.Identity{Caller: owner, Role: ident.RoleSystem}
	if g, ok := owner.Group(); ok {
		id.Caller, id.Group = "root", g
	}
	return id
}

// tables returns the tables that have rows of owners, those of files among them.
func (o *Owners) tables() (list []*ddl.Table) {
	for _, t := range o.Catalog.Snapshot().All() {
		if t.PerUser() && t.State == ddl.Ready {
			list = append(list, t)
		}
	}
	return list
}

func (o *Owners) part(t *ddl.Table, owner ident.UserID) (store.Partition, bool) {
	return o.DB.Partition(t.Partition(t.ShardIn(o.DB.Layout(), owner)))
}

func nameOf(t *ddl.Table) string {
	return quote.Ident(string(t.Namespace)) + "." + quote.Ident(string(t.Name))
}

func text(s string) value.Value { return value.NewText(s) }
