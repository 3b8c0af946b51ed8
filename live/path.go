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

type rowIterator interface {
	Next() bool
	PK() []byte
	Record() row.Record
	Close() error
}

type seekableRows interface {
	rowIterator
	Seek(table.Span)
	Key() []byte
	Err() error
}

type primaryRows struct{ *table.Rows }

// Key returns the current primary key.
func (r primaryRows) Key() []byte { return r.PK() }

type indexKeys struct{ *table.Entries }

// Record returns an empty record, because only the index is read and not the rows.
func (indexKeys) Record() row.Record { return row.Record{} }

type ownerRows struct {
	rows table.Table
	view *store.View
	user ident.UserID
}

// usablePath returns path if its indexes are complete in the view v. Otherwise,
// or if path is nil, it returns a scan of the query's primary key range.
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

// isComplete reports whether path is not nil, and all indexes that it uses are
// fully built in the view v.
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

// pathRows iterates over the records, including tombstones, in key ranges of a table or an index.
type pathRows struct {
	seekableRows
	left    []table.Span
	reverse bool
	headers bool
	prefix  int // length of the key prefix that mergedRows ignores when it compares
}

// keysOnly is passed as the number of wanted rows to read only primary keys.
const keysOnly = -1

// openPath returns an iterator over the rows that an access path (a primary key or index scan)
// finds. wanted estimates how many rows will be read; it is 0 for all, or keysOnly.
func (o ownerRows) openPath(ctx context.Context, path *predicate.Path, wanted int) rowIterator {
	if path.Prefixes == nil {
		return o.openSpans(ctx, path, path.Spans, wanted)
	}
	if wanted > 0 {
		wanted = wanted/len(path.Prefixes) + 1
	}
	merged := &mergedRows{}
	for _, prefix := range path.Prefixes {
		spans := clipSpans(path.Spans, table.Span{Lo: prefix, Hi: row.PrefixEnd(prefix)})
		p := o.openSpans(ctx, path, spans, wanted)
		p.prefix, merged.all = len(prefix), append(merged.all, p)
	}
	return merged
}

func (o ownerRows) openSpans(
	ctx context.Context, path *predicate.Path, spans []table.Span, wanted int,
) *pathRows {
	p := &pathRows{left: spans, reverse: path.Reverse, headers: wanted == keysOnly}
	switch {
	case path.Index == nil:
		rows := o.rows.Scan(ctx, o.view, o.user, p.nextSpan())
		rows.Need(table.Need{Rows: max(wanted, 0)})
		p.seekableRows = primaryRows{rows}
	case wanted == keysOnly:
		p.seekableRows = indexKeys{o.rows.ScanIndex(o.view, o.user, path.Index.ID, p.nextSpan())}
	default:
		rows := o.rows.RowsByIndex(ctx, o.view, o.user, path.Index.ID, p.nextSpan())
		rows.Need(table.Need{Rows: wanted})
		p.seekableRows = rows
	}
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
	s.Reverse, s.Headers = p.reverse, p.headers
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

// open returns an iterator over the rows that an access path finds. For an OR, it collects the keys
// of all branches and reads those rows, or scans if there are more than Options.ScanRows keys.
func (rr *resultRead) open(
	ctx context.Context, path *predicate.Path, wanted int,
) (rowIterator, error) {
	if path.Branches != nil {
		keys := keyList{ownerRows: rr.ownerRows,
			span: table.Span{Reverse: path.Reverse}, most: rr.hub.opts.ScanRows}
		if err := keys.addFound(ctx, path, wanted); err != nil {
			return nil, err
		}
		if !keys.tooMany {
			return keys.open(ctx, true, wanted), nil
		}
	}
	return rr.openPath(ctx, path, wanted), nil
}

// scanMatches calls visit for the rows of a path that match the query, until
// visit returns false. done is false if it gave up after reading budget rows.
func (rr *resultRead) scanMatches(ctx context.Context, path *predicate.Path, wanted, budget int,
	visit func(pk []byte, rec row.Record, vals []value.Value) (bool, error),
) (done bool, err error) {
	rows, err := rr.open(ctx, path, wanted)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var decoded []value.Value
	for n, more := 1, true; more && rows.Next(); n++ {
		if n > budget || n%checkContextEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		match := false
		if decoded, match, err = rr.match(rows.Record(), decoded); err == nil && match {
			more, err = visit(rows.PK(), rows.Record(), queryRow(rr.query.Table, decoded))
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
