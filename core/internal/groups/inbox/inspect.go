package inbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	groupsPerCall = 500 // bounds one call to another node, and the life of its view
	recentRows    = 100 // rows of a group that are searched for one by the user
)

// Inspector describes groups, each on the node that leads its shard. It is safe for concurrent
// use.
type Inspector struct {
	db      *store.DB
	catalog *catalog.Catalog
	inspect *remote.Func[request, []Group]
}

type request struct {
	User   ident.UserID    `json:"user"`
	Table  ident.TableID   `json:"table"`
	Groups []ident.GroupID `json:"groups"`
}

// NewInspector returns an Inspector. REQUIRES: nodes answers no calls yet.
func NewInspector(db *store.DB, c *catalog.Catalog, nodes *remote.Nodes) *Inspector {
	in := &Inspector{db: db, catalog: c}
	in.inspect = remote.New(nodes, "inbox groups", in.inspectHere)
	return in
}

// Table returns the current definition of an inbox's table.
func (in *Inspector) Table(id ident.TableID) (*ddl.Table, bool) {
	return in.catalog.Snapshot().TableByID(id)
}

// Inspect describes those of the joined groups that have the user as a member, with their activity
// in a table.
func (in *Inspector) Inspect(
	ctx context.Context, user ident.UserID, t ident.TableID, joined map[ident.GroupID]time.Time,
) (all []Group, err error) {
	byShard := make(map[ident.ShardID][]ident.GroupID)
	for id := range joined {
		s := in.db.Layout().Of(id.Owner())
		byShard[s] = append(byShard[s], id)
	}
	for s, ids := range byShard {
		for some := range slices.Chunk(ids, groupsPerCall) {
			var found []Group
			err := in.inspect.Each(ctx, []ident.ShardID{s}, request{user, t, some},
				func(_ ident.ShardID, groups []Group) error { found = groups; return nil })
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

func (in *Inspector) inspectHere(
	ctx context.Context, s ident.ShardID, req request, emit func([]Group) error,
) error {
	groups, err := in.describeAll(ctx, s, &req)
	if err != nil {
		return err
	}
	return emit(groups)
}

func (in *Inspector) describeAll(ctx context.Context, s ident.ShardID, req *request) (
	groups []Group, err error,
) {
	r := tableReader{view: in.db.View(), catalog: in.catalog.Snapshot(), user: req.User}
	defer r.view.Release()
	if def, ok := r.catalog.TableByID(req.Table); ok {
		if r.rows.Part, ok = in.db.Partition(def.Partition(s)); ok {
			r.def = def
		}
	}
	for _, id := range req.Groups {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		m, err := group.Reader{DB: in.db}.Member(r.view, id, req.User)
		if err != nil {
			return nil, err
		}
		if m.Role == "" {
			continue
		}
		var inviter ddl.User
		if _, err := catalog.KeptUsers.Get(in.db, r.view, string(m.By), &inviter); err != nil {
			return nil, err
		}
		g := Group{ID: id, Joined: m.Since, Inviter: m.By, Trusted: m.By == req.User ||
			m.By == system.RootUser || inviter.Role == ident.RoleService || inviter.Role == ident.RoleDBA}
		if err := r.readActivity(&g); err != nil {
			return nil, err
		}
		if g.Active == 0 {
			g.Active = clock.SeqAt(m.Since)
		}
		groups = append(groups, g)
	}
	return groups, nil
}

// tableReader reads one shard of the inbox's table.
type tableReader struct {
	view    *store.View
	catalog *catalog.Snapshot
	def     *ddl.Table // nil if the table is gone
	rows    table.Table
	user    ident.UserID
}

// readActivity sets g.Active, and g.Trusted if the user wrote one of the last rows. It fetches no
// cold rows, which would cost a request to a storage for each group.
func (r *tableReader) readActivity(g *Group) (err error) {
	if r.def == nil {
		return nil
	}
	if g.Active, err = r.lastChange(g.ID.Owner()); err != nil || g.Trusted && g.Active > 0 {
		return err
	}
	author, vals := r.def.AuthorColumn(), make([]value.Value, len(r.def.Columns))
	rows := r.rows.Headers(r.view, g.ID.Owner(), table.Span{Reverse: true})
	defer func() { err = errors.Join(err, rows.Close()) }()
	for n := 0; n < recentRows && rows.Next(); n++ {
		rec := rows.Record()
		g.Active = max(g.Active, rec.Seq) // for a group whose history was trimmed
		if g.Trusted || author < 0 || rec.Cold || rec.Schema > r.def.Version {
			continue
		}
		reader, err := r.catalog.Reader(r.def, rec.Schema)
		if err == nil {
			err = reader.Read(rec, vals)
		}
		if err != nil {
			return err
		}
		g.Trusted = vals[author] == value.NewText(string(r.user))
	}
	return nil
}

// lastChange returns the seq of an owner's last change in history, or 0.
func (r *tableReader) lastChange(owner ident.UserID) (seq clock.Seq, err error) {
	it := r.view.Scan(r.rows.Part,
		store.Range{Lo: row.ChangeKey(owner, 0), Hi: row.ChangeEnd(owner), Reverse: true})
	if it.Next() {
		_, seq, err = row.SplitChangeKey(it.Key())
	}
	return seq, errors.Join(err, it.Close())
}
