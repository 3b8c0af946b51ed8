package group

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/accountindex"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Parts are what Groups work with.
type Parts struct {
	*system.Tables
	Machine *apply.Machine // for the shards' own partitions only
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	// Deprecated: Spread is ignored, since every node runs release 0.4 or later.
	Spread func() bool
}

// Groups changes and lists groups, each where its shard is led. It is safe for concurrent use.
type Groups struct {
	Parts
	Reader
	// OnMemberChange may be nil. Set it before the first change.
	OnMemberChange MemberHook

	changes *remote.Func[Change, Outcome]
	hints   *remote.Func[hinting, struct{}]
	joined  *remote.Func[ident.UserID, []ident.GroupID]
	lists   *remote.Func[listing, Listed]
	leaving *remote.Func[struct{}, ident.GroupID]
	// successions promote members in groups whose admins were dropped.
	successions *remote.Func[[]ident.GroupID, struct{}]

	droppedUsers accountindex.Dropped

	turns fair.KeyedMutex // of groups, where they are changed
	ids   fair.KeyedMutex // that accounts and groups are about to take
}

// New returns Groups, which other nodes may ask, too.
func New(p Parts) *Groups {
	g := &Groups{Parts: p, Reader: Reader{p.Tables.DB}}
	g.changes = remote.New(p.Nodes, "group", g.changeHere)
	g.hints = remote.New(p.Nodes, "group hints", g.tellHere)
	g.joined = remote.NewRead(p.Nodes, "joined groups", g.joinedHere)
	g.lists = remote.NewRead(p.Nodes, "groups", g.listHere)
	g.leaving = remote.New(p.Nodes, "dropped groups", g.droppedHere)
	g.successions = remote.New(p.Nodes, "group successions", g.keepAdminsHere)
	return g
}

// Asker is who wants to change a group, or to know of it.
type Asker struct {
	User ident.UserID `json:"user"` // whose membership counts
	// All is for who may do in every group what its admins may.
	All bool `json:"all,omitempty"`
}

// AskerOf returns a caller. Who acts for a user may do what that user may.
func AskerOf(id session.Identity) Asker {
	return Asker{id.User(), id.Role != ident.RoleUser && id.User() == id.Caller}
}

// Reserve waits until nobody else is about to take an id, for an account or for a group. leave
// ends it. REQUIRES: this node leads the system tables.
//
// A first login by a token makes an account without this. It gets nothing of a group of that id,
// whose rows have another owner.
func (g *Groups) Reserve(ctx context.Context, id string) (leave func(), err error) {
	return g.ids.Enter(ctx, id)
}

// catchUp gives hasRows all acknowledged tables. A shard can have rows of a table that this node's
// catalogue lacks.
func (g *Groups) catchUp(ctx context.Context) error {
	if err := g.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	if leader, _ := g.Log.Leader(ident.SystemShard); leader == g.Log.Node() {
		return nil // the statement runs here, and has caught up
	}
	return g.Catalog.Refresh()
}

// hasRows reports whether a user has rows, or belongs to groups.
func (g *Groups) hasRows(v *store.View, u ident.UserID) (bool, error) {
	tables := append(g.Catalog.Snapshot().All(), catalog.KeptJoined.Table())
	for _, t := range tables {
		if !t.PerUser() && t.Kind != ddl.SystemTable {
			continue
		}
		part, ok := g.DB.Partition(t.Partition(g.shard(u)))
		if !ok {
			continue
		}
		if has, err := (table.Table{Part: part}).HasOf(v, u); has || err != nil {
			return has, err
		}
	}
	return false, nil
}
