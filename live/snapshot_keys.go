package live

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// An index has the rows of the view, while a page of a snapshot shows an earlier seq, in the order
// of the primary key. A row that matched then is either in the index still, or has changed since.
// So a page collects the keys of both kinds, sorts them, and reads their rows.

// openSpan returns the records that a walk over a span of primary keys has to look at. If they end
// before the span does, rest is the last key that they cover. wanted is the number of matching rows
// that the caller is looking for.
func (r *reading) openSpan(ctx context.Context, span table.Span, wanted int) (
	rows rowIterator, rest []byte, err error,
) {
	path, err := usablePath(r.view, r.rows, r.query, r.query.Path)
	if err != nil {
		return nil, nil, err
	}
	if path.Index == nil && path.Branches == nil {
		within := &predicate.Path{Spans: clipSpans(path.Spans, span), Reverse: span.Reverse}
		return openPath(ctx, r.view, r.rows, r.user, within, 0), nil, nil
	}
	if snap := r.sub.snap; !snap.scans {
		keys := keyList{rows: r.rows, view: r.view, user: r.user, span: span,
			most: r.sub.hub.opts.ScanRows}
		if err := keys.addFound(path, wanted); err != nil {
			return nil, nil, err
		}
		indexed := len(keys.list)
		if err := keys.addChanged(ctx, r); err != nil {
			return nil, nil, err
		}
		if snap.scans = keys.tooMany; !snap.scans {
			return keys.open(ctx, len(keys.list) == indexed, wanted), keys.last, nil
		}
	}
	return r.rows.Scan(ctx, r.view, r.user, span), nil, nil
}

// clipSpans returns the parts of spans that are within another.
func clipSpans(spans []table.Span, within table.Span) (clipped []table.Span) {
	for _, s := range spans {
		if bytes.Compare(s.Lo, within.Lo) < 0 {
			s.Lo = within.Lo
		}
		if s.Hi == nil || within.Hi != nil && bytes.Compare(within.Hi, s.Hi) < 0 {
			s.Hi = within.Hi
		}
		if s.Hi == nil || bytes.Compare(s.Lo, s.Hi) < 0 {
			clipped = append(clipped, s)
		}
	}
	return clipped
}

// keyList collects the primary keys of a span whose rows may have matched at a snapshot's seq.
type keyList struct {
	rows    table.Table
	view    *store.View
	user    ident.UserID
	span    table.Span
	most    int // entries or changes to read
	list    [][]byte
	last    []byte // the list ends with this key; nil if it covers the span
	tooMany bool
}

// minPageKeys keeps the pages from being tiny when a filter rejects most of an index's rows.
const minPageKeys = 64

func (k *keyList) add(pk []byte) {
	beyond := k.last != nil && bytes.Compare(pk, k.last) > 0 != k.span.Reverse
	if !beyond && bytes.Compare(pk, k.span.Lo) >= 0 &&
		(k.span.Hi == nil || bytes.Compare(pk, k.span.Hi) < 0) {
		k.list = append(k.list, bytes.Clone(pk))
	}
}

// addFound adds the keys of a path through an index, or of a path's branches.
func (k *keyList) addFound(path *predicate.Path, wanted int) (err error) {
	if path.Branches == nil {
		return k.addIndexed(path, wanted)
	}
	for _, branch := range path.Branches {
		if branch.Index == nil {
			err = k.addPrimary(branch.Spans)
		} else {
			err = k.addIndexed(branch, 0)
		}
		if k.tooMany = k.tooMany || len(k.list) > k.most; err != nil || k.tooMany {
			break
		}
	}
	return err
}

func (k *keyList) addPrimary(spans []table.Span) error {
	read := 0
	for _, s := range clipSpans(spans, k.span) {
		rows := k.rows.Headers(k.view, k.user, s)
		for ; !k.tooMany && rows.Next(); read++ {
			if !rows.Present().Deleted {
				k.add(rows.PK())
			}
			k.tooMany = read >= k.most
		}
		if err := rows.Close(); err != nil || k.tooMany {
			return err
		}
	}
	return nil
}

func (k *keyList) addIndexed(path *predicate.Path, wanted int) error {
	spans, enough := path.Spans, math.MaxInt
	if prefix := path.KeyPrefix; prefix != nil { // the entries are in the order of their keys
		spans = clipSpans(spans, table.Span{Lo: slices.Concat(prefix, k.span.Lo),
			Hi: row.PrefixEnd(slices.Concat(prefix, k.span.Hi))})
		enough = min(max(wanted+1, minPageKeys), k.most)
	}
	entries := k.rows.ScanIndex(k.view, k.user, path.Index.ID, table.Span{Hi: []byte{}})
	read := 0
	for _, s := range spans {
		s.Reverse = k.span.Reverse
		for entries.Seek(s); entries.Next(); read++ {
			if k.tooMany = read >= k.most && path.KeyPrefix == nil; k.tooMany {
				return entries.Close()
			}
			if k.add(entries.PK()); len(k.list) == enough {
				k.last = k.list[enough-1]
				return entries.Close()
			}
		}
	}
	return entries.Close()
}

func (k *keyList) addChanged(ctx context.Context, r *reading) error {
	if r.applied == r.sub.snap.seq {
		return nil
	}
	changes := r.rows.Changes(ctx, r.view, r.user, r.sub.snap.seq)
	for n := 0; !k.tooMany && changes.Next(); n++ {
		k.add(changes.Entry().PK)
		k.tooMany = n >= k.most
	}
	return changes.Close()
}

// open returns the records of the keys. If all come from the index, their cold rows can be read
// ahead.
func (k *keyList) open(ctx context.Context, indexed bool, wanted int) rowIterator {
	slices.SortFunc(k.list, bytes.Compare)
	keys := slices.CompactFunc(k.list, bytes.Equal)
	if k.span.Reverse {
		slices.Reverse(keys)
	}
	if indexed {
		return k.rows.RowsByKey(ctx, k.view, k.user, keys, table.Need{Rows: wanted})
	}
	return &foundRows{ctx: ctx, finder: k.rows.Finder(k.view, k.user), keys: keys}
}

// foundRows walks the records of keys that may be deleted or missing.
type foundRows struct {
	ctx    context.Context
	finder table.Finder
	keys   [][]byte
	pk     []byte
	rec    row.Record
	err    error
}

// Next moves to the next key that has a record.
func (f *foundRows) Next() (found bool) {
	for !found && f.err == nil && len(f.keys) > 0 {
		f.pk, f.keys = f.keys[0], f.keys[1:]
		found, f.err = f.finder.Get(f.ctx, f.pk, &f.rec)
	}
	return found
}

// PK returns the current key.
func (f *foundRows) PK() []byte { return f.pk }

// Record returns the current record.
func (f *foundRows) Record() row.Record { return f.rec }

// Close returns the error that ended the walk, if any.
func (f *foundRows) Close() error { return errors.Join(f.err, f.finder.Close()) }
