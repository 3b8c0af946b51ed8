package store

import (
	"sync/atomic"
)

// View is an immutable snapshot of a [DB]. It is safe for concurrent use.
//
// Views are reference counted. Match each [DB.View] and [View.Retain] with exactly one
// [View.Release], and don't read the view afterwards. An open view prevents the space
// of overwritten data from being reclaimed, so hold it only as long as one statement or
// page needs it.
//
// The count starts at 1, for the DB that publishes the view, and never rises again once
// it reaches 0. DB.View may load a view just before the DB replaces and frees it. It
// therefore takes a reference only if the count is above 0, and otherwise loads the
// newer view. This needs no lock.
type View struct {
	db   *DB
	snap Snapshot
	refs atomic.Int64

	number uint64 // in the order of states
	marks  *marks
	splits *splits
	joined *joinedViews // nil unless the view comes from WithRemote
}

// Range selects the keys in [Lo, Hi) of a partition, and the direction of a scan. A nil
// Hi means the end of the partition, so the zero value selects all keys in ascending
// order.
type Range struct {
	Lo, Hi  []byte
	Reverse bool
}

// Get returns a copy of the value for key in p, and reports whether the key exists.
func (v *View) Get(p Partition, key []byte) ([]byte, bool, error) {
	if v.refs.Load() <= 0 {
		return nil, false, errReleased
	}
	return v.reader(p).Get(p.physical(key))
}

// Scan returns an iterator over the range r of p. Its keys don't include the
// partition's prefix. The iterator holds its own reference to v, and must be closed.
func (v *View) Scan(p Partition, r Range) Iterator {
	if !v.retain() {
		return ErrorIterator(errReleased)
	}
	hi := p.end()
	if r.Hi != nil {
		hi = p.physical(r.Hi)
	}
	reader := v.reader(p)
	return &viewIterator{Iterator: reader.Scan(p.physical(r.Lo), hi, r.Reverse), view: v}
}

// Retain adds a reference, for example for another goroutine, and returns v. The caller
// must already hold one.
func (v *View) Retain() *View {
	v.refs.Add(1)
	return v
}

// Release drops a reference. Dropping the last one frees the snapshot. Release panics
// if no reference is left.
func (v *View) Release() {
	switch n := v.refs.Add(-1); {
	case n == 0 && v.joined != nil:
		v.joined.remote.Close()
		v.joined.local.Release()
	case n == 0:
		v.db.viewFreed(v.number, v.snap.Close())
	case n < 0:
		panic("store: a view was released more often than it was retained")
	}
}

// retain takes a reference unless the view is freed.
func (v *View) retain() bool {
	for {
		n := v.refs.Load()
		if n <= 0 {
			return false
		}
		if v.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

type viewIterator struct {
	Iterator
	view *View
}

func (it *viewIterator) Key() []byte {
	if k := it.Iterator.Key(); len(k) >= prefixLen {
		return k[prefixLen:]
	}
	return nil
}

func (it *viewIterator) Close() error {
	err := it.Iterator.Close()
	if it.view != nil {
		it.view.Release()
		it.view = nil
	}
	return err
}

// closedSnapshot is what a closed DB shows.
type closedSnapshot struct{}

func (closedSnapshot) Get([]byte) ([]byte, bool, error) { return nil, false, errClosed }
func (closedSnapshot) Scan(_, _ []byte, _ bool) Iterator {
	return ErrorIterator(errClosed)
}
func (closedSnapshot) Close() error { return nil }
