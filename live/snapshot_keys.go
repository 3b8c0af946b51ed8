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

// A secondary index describes the rows of the current view, while a snapshot page
// must show an earlier seq, in primary key order. A row that matched at that seq
// is either still in the index or has changed since. So a page collects the keys
// from both the index and history, sorts them, and reads their rows.

// openSpan returns an iterator over the records in a span of primary keys that may have
// matched at the snapshot's seq. If it covers only a part of the span, rest is the last
// key that it covers. wanted is the number of matching rows that the caller needs.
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
		return r.openPath(ctx, clipPath(path, span), 0), nil, nil
	}
	if snap := r.sub.snap; !snap.fullScan {
		keys := keyList{ownerRows: r.ownerRows, span: span, most: r.hub.opts.ScanRows}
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

func inKeyOrder(path *predicate.Path) bool {
	return path.Branches == nil && (path.Index == nil || path.KeyPrefix != nil || path.Prefixes != nil)
}

// clipPath restricts an access path that returns rows in primary key order to a span of primary
// keys. If the path uses an index, it may also return the key span.Hi.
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
	most    int // maximum number of index entries or changes to read
	list    [][]byte
	last    []byte // the last key that list covers; nil if it covers the whole span
	tooMany bool
}

// minPageKeys is the minimum number of index keys collected for a page. It avoids
// tiny reads when the filter rejects most of the index's rows.
const minPageKeys = 64

func (k *keyList) add(pk []byte) {
	beyond := k.last != nil && bytes.Compare(pk, k.last) > 0 != k.span.Reverse
	if !beyond && bytes.Compare(pk, k.span.Lo) >= 0 &&
		(k.span.Hi == nil || bytes.Compare(pk, k.span.Hi) < 0) {
		k.list = append(k.list, bytes.Clone(pk))
	}
}

// addFound adds the primary keys that an access path finds through its index, or through the
// branches of an OR. It sets tooMany if there are more than k.most.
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
		// An index in primary key order is never a branch of an OR, so the scan can
		// stop once it has enough keys.
		if path = clipPath(path, k.span); path.Index != nil {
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

// open returns an iterator over the records of the collected keys, in the span's order.
// indexed means that all keys came from the index, so their cold rows can be prefetched.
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

// foundRows iterates over the records of a list of keys, and skips keys without a
// record. The records may be tombstones.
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

// Close returns the error that ended the iteration, if any.
func (f *foundRows) Close() error { return errors.Join(f.err, f.finder.Close()) }
