package gather

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Bounds of one page. It ends with the first row that exceeds them.
const (
	pageBytes = 256 << 10
	pageSteps = 4096 // owners, index entries and rows that are visited
)

// pageRequest asks the leader of a shard for records; see docs/format/owners.md.
type pageRequest struct {
	Who     session.Identity `json:"who"`
	Table   ident.TableID    `json:"table"`
	Set     result.OwnerSet  `json:"set"`
	Owners  []ident.UserID   `json:"owners"` // nil for all that the shard has
	From    position         `json:"from"`
	Index   ident.IndexID    `json:"index,omitempty"`
	Spans   []keyRange       `json:"spans"`
	Columns []ident.ColumnID `json:"columns"`
	Deleted bool             `json:"deleted,omitempty"`
	Shards  int              `json:"shards,omitempty"` // of users, in the caller's layout
	AsOf    clock.Seq        `json:"as_of,omitempty"`
}

// keyRange is the keys from Lo to below Hi. A nil Hi is the end.
type keyRange struct {
	Lo []byte `json:"lo"`
	Hi []byte `json:"hi"`
}

// position is the first row of a page. The zero value is the start.
type position struct {
	Owner ident.UserID `json:"owner,omitempty"`
	Key   []byte       `json:"key,omitempty"` // primary key
}

type page struct {
	Owners []ownerRows `json:"owners"`
	Next   *position   `json:"next,omitempty"` // nil for the last page
}

type ownerRows struct {
	Owner      ident.UserID      `json:"owner"`
	Visibility result.Visibility `json:"visibility"`
	Records    [][]byte          `json:"records"`
}

// entryBytes estimates the memory of an owner or a record in a page, without its contents.
const entryBytes = 64

func (p *page) size() (n int) {
	for _, o := range p.Owners {
		n += entryBytes + len(o.Owner)
		for _, rec := range o.Records {
			n += entryBytes + len(rec)
		}
	}
	return n + entryBytes
}

// settledView returns a view with the committed transactions of some owners, or with nil of all.
func (r *Reader) settledView(ctx context.Context, s ident.ShardID, owners []ident.UserID) (
	*store.View, error,
) {
	look, scope := r.opts.Machine.Look(s), readscope.Scope{All: owners == nil}
	for _, owner := range owners {
		scope.Add(readscope.Rows{Shard: s, Owner: owner})
	}
	look.Restrict(&scope)
	return replica.SettledView(ctx, r.opts.DB, r.opts.Log, look)
}

func (r *Reader) servePage(
	ctx context.Context, s ident.ShardID, req pageRequest, emit func(page) error,
) error {
	b := pageBuilder{req: &req, rows: table.Table{Cold: r.opts.Cold}}
	var ok bool
	if b.def, ok = r.opts.Catalog.Snapshot().TableByID(req.Table); ok {
		b.rows.Part, ok = r.opts.DB.Partition(b.def.Partition(s))
	}
	if !ok {
		return errTableGone("a table")
	}
	var err error
	if b.view, err = r.settledView(ctx, s, req.Owners); err != nil {
		return err
	}
	b.rights = r.opts.Rights(req.Who, b.view)
	b.history = shardHistory{b.view, b.def, s, req.AsOf}
	err = store.ErrMoved
	l := b.view.Layout()
	if req.Owners != nil || l.SameOwners(l.WithCount(max(req.Shards, l.Initial)), s) {
		err = b.build(readahead.WithWindow(ctx, &readahead.Window{Following: b.following}))
	}
	b.view.Release()
	if err != nil {
		return err
	}
	return emit(b.page)
}

// pageBuilder reads one page from a view.
type pageBuilder struct {
	req     *pageRequest
	def     *ddl.Table
	view    *store.View
	rows    table.Table
	rights  *access.Rights
	history shardHistory

	page         page
	bytes, steps int
	added        bool // a row has been visited, so that a page that ends now makes progress
}

func (b *pageBuilder) full() bool { return b.bytes >= pageBytes || b.steps >= pageSteps }

func (b *pageBuilder) build(ctx context.Context) (err error) {
	req := b.req
	if err := b.rights.CheckOwners(b.def, req.Set, false); err != nil {
		return err
	}
	if req.AsOf != 0 {
		if err := cmp.Or(checkPastRights(b.rights, b.def), b.history.checkShard()); err != nil {
			return err
		}
	}
	listed := req.Owners[max(slices.Index(req.Owners, req.From.Owner), 0):]
	from := req.From
	for first := true; ; first, from.Key = false, nil {
		switch {
		case req.Owners != nil && len(listed) == 0:
			return nil
		case req.Owners != nil:
			from.Owner, listed = listed[0], listed[1:]
		case !first || from.Owner == "":
			if from.Owner, err = NextOwner(b.view, b.rows.Part, from.Owner); from.Owner == "" {
				return err
			}
		}
		if b.full() {
			b.page.Next = &from
			return nil
		}
		b.steps++
		if err := errors.Join(err, b.addOwner(ctx, from), ctx.Err()); err != nil || b.page.Next != nil {
			return err
		}
	}
}

// addOwner adds an owner's records from a key on, until the page is full.
func (b *pageBuilder) addOwner(ctx context.Context, from position) error {
	visible, err := b.history.visibility(b.rights, b.req.Set, from.Owner)
	if err != nil || visible == result.NoRows {
		return err
	}
	out := ownerRows{Owner: from.Owner, Visibility: visible}
	spans, err := b.primarySpans(from.Owner)
	for _, s := range spans {
		if bytes.Compare(s.Lo, from.Key) < 0 {
			s.Lo = from.Key
		}
		if err == nil && b.page.Next == nil && (s.Hi == nil || bytes.Compare(s.Lo, s.Hi) < 0) {
			err = b.addSpan(ctx, &out, s)
		}
	}
	if len(out.Records) > 0 {
		b.page.Owners = append(b.page.Owners, out)
	}
	return err
}

func (b *pageBuilder) addSpan(ctx context.Context, out *ownerRows, s keyRange) error {
	rows := b.rows.Scan(ctx, b.view, out.Owner, table.Span{Lo: s.Lo, Hi: s.Hi})
	if b.req.AsOf == 0 { // an old version may be derived from the whole present record
		rows.Need(table.Need{Columns: b.req.Columns})
	}
	for rows.Next() {
		if b.full() && b.added {
			b.page.Next = &position{out.Owner, bytes.Clone(rows.PK())}
			break
		}
		b.steps, b.added = b.steps+1, true
		rec := rows.Record()
		if b.req.AsOf != 0 {
			past, found, err := b.rows.AsOf(b.view, out.Owner, rows.PK(), rec, b.req.AsOf)
			if err == nil && past.Run != 0 && past.Seq != rec.Seq {
				past, err = withPastText(b.def, past)
			}
			if err != nil {
				return errors.Join(err, rows.Close())
			}
			if rec = past; !found || rec.Deleted {
				continue
			}
		}
		if !rec.Deleted || b.req.Deleted && out.Visibility != result.CurrentRows {
			out.Records = append(out.Records, row.AppendRecord(nil, rec))
			b.bytes += entryBytes + len(rec.Payload)
		}
	}
	return rows.Close()
}

// primarySpans returns ordered ranges of the primary key that contain the requested rows of an
// owner. Pages follow the primary key even where an index finds the rows: a row whose indexed
// column changed between two pages could otherwise be missed, or returned twice. So an index helps
// only if it selects few rows; the statement's filters decide in any case.
func (b *pageBuilder) primarySpans(owner ident.UserID) (spans []keyRange, err error) {
	if b.req.Index == 0 {
		return b.req.Spans, nil
	}
	everything := []keyRange{{}}
	if complete, err := b.rows.IndexComplete(b.view, b.req.Index); err != nil || !complete {
		return everything, err
	}
	for _, s := range b.req.Spans {
		entries := b.rows.ScanIndex(b.view, owner, b.req.Index, table.Span{Lo: s.Lo, Hi: s.Hi})
		for len(spans) <= pageSteps/2 && entries.Next() {
			pk := bytes.Clone(entries.PK())
			spans = append(spans, keyRange{pk, row.PrefixEnd(pk)})
		}
		if err := entries.Close(); err != nil || len(spans) > pageSteps/2 {
			return everything, err
		}
	}
	b.steps += len(spans)
	slices.SortFunc(spans, func(a, b keyRange) int { return bytes.Compare(a.Lo, b.Lo) })
	return spans, nil
}
