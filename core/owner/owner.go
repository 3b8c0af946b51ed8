// Package owner takes what belongs to one owner, a user or a group, as a whole: it tells how much
// that is, writes it into an archive, takes it in from one, and removes it with a receipt.
//
// What is read of an owner is read on the node that leads the owner's shard, in one state of the
// store.
package owner

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/job"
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
	Renew    Renewer                // nil for a server alone
	Barrier  func() command.Version // newest format of commands that all nodes take
	// Tell has all backups know who was erased, as a restore elsewhere asks them.
	Tell func(context.Context) error
}

// Owners takes owners as a whole. It is safe for concurrent use and owns no goroutine.
type Owners struct {
	Parts
	usages  *remote.Func[ident.UserID, Usage]
	writes  *remote.Func[Export, files.Kept]
	imports *remote.Func[Import, imported]
	lefts   *remote.Func[ident.UserID, string]

	rewrites *remote.Func[rewriting, rewritten]
	compacts *remote.Func[ident.UserID, struct{}]
	written  *remote.Func[authoring, authored]
}

// New returns Owners.
func New(p Parts) *Owners {
	o := &Owners{Parts: p}
	o.usages = remote.New(p.Nodes, "usage", o.usageHere)
	o.writes = remote.New(p.Nodes, "export", o.exportHere)
	o.imports = remote.New(p.Nodes, "import", o.importHere)
	o.lefts = remote.New(p.Nodes, "left of owner", o.leftHere)
	o.rewrites = remote.New(p.Nodes, "rewrite", o.rewriteHere)
	o.compacts = remote.New(p.Nodes, "group segments", o.groupSegmentsHere)
	o.written = remote.New(p.Nodes, "authors", o.writtenHere)
	return o
}

func (o *Owners) shard(owner ident.UserID) ident.ShardID {
	return keyspace.ShardOf(owner, o.DB.Shards())
}

// Named returns the owner that a statement names, a group where the caller knows one of that id,
// else a user; for "" the owner whose rows the caller's names mean. It refuses one that the caller
// may not take as a whole.
func (o *Owners) Named(id session.Identity, name string) (ident.UserID, error) {
	owner := id.Owner()
	if name != "" {
		user, err := ident.ParseUserID(name)
		if err != nil {
			return "", err
		}
		owner = user
		known, err := o.knows(id, ident.GroupID(name))
		if err != nil {
			return "", err
		}
		if known {
			owner = ident.GroupID(name).Owner()
		}
	}
	return owner, o.May(id, owner)
}

// Called returns the owner of an id: a group where there is one, else a user; "" for "".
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

// knows reports whether there is a group that the caller may know of. To others its id is that of a
// user.
func (o *Owners) knows(id session.Identity, g ident.GroupID) (bool, error) {
	v := o.DB.View()
	defer v.Release()
	groups := group.Reader{DB: o.DB}
	if access.Manages(id.Role) && id.As == "" {
		found, err := groups.Find(v, g)
		return found != nil, err
	}
	role, err := groups.Role(v, g, id.User())
	return role != "", err
}

// May returns an error unless somebody may take all that an owner has: for their own, and for whom
// they may act; of a group its admins may.
func (o *Owners) May(id session.Identity, owner ident.UserID) error {
	if g, ok := owner.Group(); ok {
		v := o.DB.View()
		defer v.Release()
		role, err := group.Reader{DB: o.DB}.Role(v, g, id.User())
		switch {
		case err != nil:
			return err
		case role == ident.Admin, access.Manages(id.Role) && id.As == "":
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
	return o.DB.Partition(t.Partition(t.Shard(owner, o.DB.Shards())))
}

func nameOf(t *ddl.Table) string {
	return quote.Ident(string(t.Namespace)) + "." + quote.Ident(string(t.Name))
}

func text(s string) value.Value { return value.NewText(s) }
