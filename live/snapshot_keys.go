package live

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// An index has the rows of the view, while a page of a snapshot shows an earlier seq, in the order
// of the primary key. A row that matched then is either in the index still, or has changed since.
// So a page collects the keys of both kinds, sorts them, and reads their rows.

// openSpan returns the records that a walk over a span of primary keys has to look at. If they end
// before the span does, rest is the last key that they cover. wanted is the number of matching rows
// that the caller is looking for.
func (r *storeRead) openSpan(ctx context.Context, span table.Span, wanted int) (
	rows rowIterator, rest []byte, err error,
) {
	path, err := r.choosePath(ctx, span, wanted)
	if err == nil {
		path, err = usablePath(r.view, r.rows, r.query, path)
	}
	if err != nil {
		return nil, nil, err
	}
	if path.Index == nil && path.Branches == nil {
		return r.ownerRows().openPath(ctx, clipPath(path, span), 0), nil, nil
	}
	if snap := r.sub.snap; !snap.fullScan {
		keys := keyList{ownerRows: r.ownerRows(), span: span, most: r.sub.hub.opts.ScanRows}
		if err := keys.addFound(ctx, path, wanted); err != nil {
			return nil, nil, err
		}
		indexed := len(keys.list)
		if err := keys.addChanged(ctx, r); err != nil {
			return nil, nil, err
		}
		if snap.fullScan = keys.tooMany; !snap.fullScan {
			return keys.open(ctx, len(keys.list) == indexed, wanted), keys.last, nil
		}
	}
	return r.rows.Scan(ctx, r.view, r.user, span), nil, nil
}

// inKeyOrder reports whether a snapshot's path finds its rows in the order of the primary key.
func inKeyOrder(path *predicate.Path) bool {
	return path.Branches == nil && (path.Index == nil || path.KeyPrefix != nil || path.Prefixes != nil)
}

// clipPath restricts such a path to a span of primary keys. An index may also find the key span.Hi.
func clipPath(path *predicate.Path, span table.Span) *predicate.Path {
	clipped := &predicate.Path{Index: path.Index, Prefixes: path.Prefixes, Reverse: span.Reverse}
	prefixes := path.Prefixes
	if path.Index == nil {
		clipped.Spans = clipSpans(path.Spans, span)
	} else if prefixes == nil {
		prefixes = [][]byte{path.KeyPrefix}
	}
	for _, prefix := range prefixes {
		within := table.Span{Lo: slices.Concat(prefix, span.Lo),
			Hi: row.PrefixEnd(slices.Concat(prefix, span.Hi))}
		clipped.Spans = append(clipped.Spans, clipSpans(path.Spans, within)...)
	}
	return clipped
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
	ownerRows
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
func (k *keyList) addFound(ctx context.Context, path *predicate.Path, wanted int) error {
	if path.Branches == nil {
		return k.addKeys(ctx, path, wanted)
	}
	for _, branch := range path.Branches {
		err := k.addKeys(ctx, branch, 0)
		if k.tooMany = k.tooMany || len(k.list) > k.most; err != nil || k.tooMany {
			return err
		}
	}
	return nil
}

func (k *keyList) addKeys(ctx context.Context, path *predicate.Path, wanted int) error {
	most, enough := k.most, math.MaxInt
	if inKeyOrder(path) {
		if path = clipPath(path, k.span); path.Index != nil { // never a branch, so it can stop early
			most, enough = math.MaxInt, min(max(wanted+1, minPageKeys), k.most)
		}
	}
	keys := k.openPath(ctx, path, keysOnly)
	for read := 0; !k.tooMany && k.last == nil && keys.Next(); read++ {
		if k.tooMany = read >= most; !keys.Record().Deleted {
			k.add(keys.PK())
		}
		if len(k.list) == enough {
			k.last = k.list[enough-1]
		}
	}
	return keys.Close()
}

func (k *keyList) addChanged(ctx context.Context, r *storeRead) error {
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
