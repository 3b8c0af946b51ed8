// Package gather reads a table for several owners at once, wherever their shards are. It serves
// ns.*.t, ns.@members.t, another user's profile, and the groups of ns.groups.t that are on other
// nodes.
//
// The statement runs on one node. Owners whose shards are there are handed to the query engine one
// by one, and it reads them from the statement's view. For any other shard, the statement pulls
// pages of records from the shard's leader. A page is a call of its own that says where to go on,
// so no node keeps state for a reader, a failover costs one page, and a LIMIT ends the reading
// early. In return, the pages of a shard are not one snapshot; see docs/adr/0042-other-owners.md.
//
// Rights are decided by core/access on the node that reads the rows. The package owns no
// goroutines.
package gather

import (
	"bytes"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Options are the dependencies of a Reader.
type Options struct {
	DB      *store.DB
	Cold    table.Cold
	Catalog *catalog.Catalog
	Nodes   *remote.Nodes
	Log     replica.Log
	Machine *apply.Machine
	// Rights returns a caller's rights in a view.
	Rights func(session.Identity, *store.View) *access.Rights
}

// Reader opens sets of owners, and serves pages to other nodes. It is safe for concurrent use.
type Reader struct {
	opts  Options
	pages *remote.Func[pageRequest, page]
	named *remote.Func[namedRequest, ident.UserID]

	firstPages *remote.Func[firstPagesRequest, page]
}

// New returns a Reader. REQUIRES: o.Nodes answers no calls yet.
func New(o Options) *Reader {
	r := &Reader{opts: o}
	r.pages = remote.New(o.Nodes, "owner rows", r.servePage)
	r.named = remote.New(o.Nodes, "named owner", r.serveNamed)
	r.firstPages = remote.New(o.Nodes, "first owner rows", r.serveFirstPages)
	return r
}

type namedRequest struct {
	Who session.Identity `json:"who"`
	ID  ident.UserID     `json:"id"`
}

// Named is access.Rights.Named for an id whose shard is on another node.
func (r *Reader) Named(ctx context.Context, who session.Identity, id ident.UserID) (
	ident.UserID, error,
) {
	return call(ctx, r.named, r.opts.DB.Layout().Of(id), namedRequest{who, id})
}

func (r *Reader) serveNamed(
	_ context.Context, _ ident.ShardID, req namedRequest, emit func(ident.UserID) error,
) error {
	v := r.opts.DB.View()
	owner, err := r.opts.Rights(req.Who, v).Named(req.ID)
	v.Release()
	if err != nil {
		return err
	}
	return emit(owner)
}

// call runs a function on the leader of a shard, and returns the value that it emits.
func call[A, R any](ctx context.Context, f *remote.Func[A, R], s ident.ShardID, args A) (
	out R, err error,
) {
	fair.Pause(ctx) // waiting for another node is not running time
	err = f.Each(ctx, []ident.ShardID{s}, args, func(_ ident.ShardID, r R) error {
		out = r
		return nil
	})
	return out, err
}

// NextOwner returns the first owner after the given one that has records in a partition, or "" if
// there is none. The empty id comes before all owners.
func NextOwner(v *store.View, part store.Partition, after ident.UserID) (
	owner ident.UserID, err error,
) {
	lo, hi := row.RowSpace()
	if after != "" {
		lo = row.PrefixEnd(row.UserPrefix(after, 0))
	}
	it := v.Scan(part, store.Range{Lo: lo, Hi: hi})
	if it.Next() {
		owner, _, err = row.SplitKey(it.Key())
	}
	return owner, errors.Join(err, it.Close())
}

// compareOwners orders owners as NextOwner does.
func compareOwners(a, b ident.UserID) int {
	return bytes.Compare(row.UserPrefix(a, 0), row.UserPrefix(b, 0))
}
