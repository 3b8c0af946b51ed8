package store

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

// RemotePartitions are snapshots of partitions in other stores, such as those of the other nodes of
// a cluster. They must be safe for concurrent use.
type RemotePartitions interface {
	// Has reports whether a partition is read from another store.
	Has(name keyspace.Name) bool
	// Scan is like [View.Scan]. REQUIRES: Has(name).
	Scan(name keyspace.Name, r Range) Iterator
	// Close is called once, when the view is freed.
	Close()
}

// remotePartitionID is the id of every partition that [View.Partition] finds in another store.
const remotePartitionID = maxPartition

// IsRemote reports whether p is in another store. Its id then does not identify it.
func (p Partition) IsRemote() bool { return p.ID == remotePartitionID }

// joinedViews are the parts of a view with remote partitions.
type joinedViews struct {
	local  *View
	remote RemotePartitions
}

// WithRemote returns a view that reads some partitions from other stores, and the rest from v. It
// takes over remote, and holds a reference to v. The caller must release it.
//
// REQUIRES: v has no remote partitions.
func (v *View) WithRemote(remote RemotePartitions) *View {
	wider := &View{db: v.db, snap: v.snap, number: v.number, marks: v.marks, splits: v.splits,
		joined: &joinedViews{v.Retain(), remote}}
	wider.refs.Store(1)
	return wider
}

// Remote returns what was given to [View.WithRemote], or nil.
func (v *View) Remote() RemotePartitions {
	if v.joined == nil {
		return nil
	}
	return v.joined.remote
}

// Partition is like [DB.Partition], but also finds the view's remote partitions. If one of those
// does not exist, its reads say so.
func (v *View) Partition(name keyspace.Name) (Partition, bool) {
	if v.joined != nil && v.joined.remote.Has(name) {
		return Partition{ID: remotePartitionID, Name: name}, true
	}
	return v.db.Partition(name)
}

func (v *View) isLocal(p Partition) bool {
	return !p.IsRemote() && (v.joined == nil || !v.joined.remote.Has(p.Name))
}

// reader returns the reader of a partition's physical keys.
func (v *View) reader(p Partition) Reader {
	if v.isLocal(p) {
		return v.guard(p, v.snap)
	}
	return v.guard(p, &remoteReader{v.Remote(), p})
}

// remoteReader gives the keys of a remote partition the prefix that local ones have.
type remoteReader struct {
	remote RemotePartitions
	part   Partition
}

func (r *remoteReader) Get(key []byte) (value []byte, found bool, err error) {
	it := r.Scan(key, append(key[:len(key):len(key)], 0), false)
	if found = it.Next(); found {
		value = append([]byte{}, it.Value()...)
	}
	return value, found, it.Close()
}

func (r *remoteReader) Scan(lo, hi []byte, reverse bool) Iterator {
	if r.remote == nil || !r.remote.Has(r.part.Name) {
		return ErrorIterator(fault.New(fault.Internal,
			"partition %s is on another node, and not part of this view", r.part.Name))
	}
	keys := Range{Lo: lo[prefixLen:], Reverse: reverse}
	if bytes.HasPrefix(hi, lo[:prefixLen]) { // otherwise it is the end of the partition
		keys.Hi = hi[prefixLen:]
	}
	return &prefixedIterator{r.remote.Scan(r.part.Name, keys), r.part.physical(nil)}
}

type prefixedIterator struct {
	Iterator
	key []byte
}

func (it *prefixedIterator) Next() bool {
	ok := it.Iterator.Next()
	if ok {
		it.key = append(it.key[:prefixLen], it.Iterator.Key()...)
	}
	return ok
}

func (it *prefixedIterator) Key() []byte { return it.key }
