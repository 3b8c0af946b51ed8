package live

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// rowIterator is what the walks of package table have in common.
type rowIterator interface {
	Next() bool
	PK() []byte
	Record() row.Record
	Close() error
}

type seekableRows interface {
	rowIterator
	Seek(table.Span)
	Need(table.Need)
	Err() error
}

// usablePath returns a path if a view can read it, and otherwise the query's range of primary keys.
func usablePath(
	v *store.View, rows table.Table, q *predicate.Query, path *predicate.Path,
) (*predicate.Path, error) {
	usable, err := isComplete(v, rows, path)
	if usable || err != nil {
		return path, err
	}
	path = &predicate.Path{Spans: []table.Span{{Lo: q.Lo, Hi: q.Hi}}}
	if w := q.Window; w != nil {
		path.Reverse, path.Sorted = w.Reverse, w.Order == nil
	}
	return path, nil
}

// isComplete reports whether there is a path, and its indexes have all rows of a view.
func isComplete(v *store.View, rows table.Table, path *predicate.Path) (ok bool, err error) {
	if path != nil && path.Index != nil {
		return rows.IndexComplete(v, path.Index.ID)
	}
	ok = path != nil
	for i := 0; ok && err == nil && i < len(path.Branches); i++ {
		ok, err = isComplete(v, rows, path.Branches[i])
	}
	return ok, err
}

// pathRows walks the records in the spans of a path, which may include deleted ones.
type pathRows struct {
	seekableRows
	left    []table.Span
	reverse bool
}

// openPath starts a walk. wanted is about how many rows will be read, or 0 for all.
func openPath(ctx context.Context, v *store.View, rows table.Table, owner ident.UserID,
	path *predicate.Path, wanted int,
) *pathRows {
	p := &pathRows{left: path.Spans, reverse: path.Reverse}
	if path.Index == nil {
		p.seekableRows = rows.Scan(ctx, v, owner, p.nextSpan())
	} else {
		p.seekableRows = rows.RowsByIndex(ctx, v, owner, path.Index.ID, p.nextSpan())
	}
	p.Need(table.Need{Rows: wanted})
	return p
}

func (p *pathRows) nextSpan() (s table.Span) {
	switch last := len(p.left) - 1; {
	case last < 0:
		s.Hi = []byte{}
	case p.reverse:
		s, p.left = p.left[last], p.left[:last]
	default:
		s, p.left = p.left[0], p.left[1:]
	}
	s.Reverse = p.reverse
	return s
}

// Next moves to the next record.
func (p *pathRows) Next() bool {
	for !p.seekableRows.Next() {
		if len(p.left) == 0 || p.Err() != nil {
			return false
		}
		p.Seek(p.nextSpan())
	}
	return true
}

// open starts a walk over a path. It reads the branches instead if they find few enough rows.
func (g *glance) open(ctx context.Context, path *predicate.Path, wanted int) (rowIterator, error) {
	if path.Branches != nil {
		keys := keyList{rows: g.rows, view: g.view, user: g.user,
			span: table.Span{Reverse: path.Reverse}, most: g.hub.opts.ScanRows}
		if err := keys.addFound(path, wanted); err != nil {
			return nil, err
		}
		if !keys.tooMany {
			return keys.open(ctx, true, wanted), nil
		}
	}
	return openPath(ctx, g.view, g.rows, g.user, path, wanted), nil
}

// matching calls visit with the rows of a path that match, until it returns false.
func (g *glance) matching(ctx context.Context, path *predicate.Path, wanted int,
	visit func(pk []byte, rec row.Record, vals []value.Value) (bool, error),
) (err error) {
	rows, err := g.open(ctx, path, wanted)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var decoded []value.Value
	for n, more := 1, true; more && rows.Next(); n++ {
		if n%ctxEvery == 0 && fair.Yield(ctx) != nil {
			return ctx.Err()
		}
		match := false
		if decoded, match, err = g.match(rows.Record(), decoded); err == nil && match {
			more, err = visit(rows.PK(), rows.Record(), asRead(g.query.Table, decoded))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
