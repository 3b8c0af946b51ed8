package pebblekv

import (
	"bytes"
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"
	"unsafe"

	"github.com/kalamdb/kalamdb-go/store"
)

const (
	// maxLookupBytes bounds the key and value of a cached lookup together.
	maxLookupBytes = 512
	// cacheBytesPerSlot limits the cached lookups to about an eighth of the block cache's size.
	cacheBytesPerSlot = 8 * maxLookupBytes
	maxLookupSlots    = 1 << 19 // 12 MiB, which every garbage collection scans
	// slotsPerSet is the number of slots that can hold a given key's value.
	slotsPerSet = 4
	// missesPerSlot is how many reads of missing keys reserve one slot. Most such keys are about to
	// be inserted, but a few, like the mark of a dropped group, are read by every request.
	missesPerSlot = 16
)

// lookupCache has the values that snapshots have recently found by key. Pebble builds an iterator
// over its memtables and levels for each key, which takes a fifth of the time of a SELECT by key
// even if all blocks are in memory. It is safe for concurrent use, with one writer at a time.
//
// Batches are numbered, and each key hashes to one slot, which records its writes. Its value may be
// in any slot of that slot's set. The invariants are:
//
//  1. Before Pebble gets a batch, its number is stored in the slots of all its keys, or in
//     rangeDeleted if it deletes a range.
//  2. A snapshot's number is read before the snapshot is taken. So it contains all batches up to
//     that number, and perhaps later ones.
//
// If a slot's last write is no later than the numbers of two snapshots, both therefore contain that
// write and no later one, and one may use the value that the other has read. Nothing depends on the
// order in which readers fill a slot, so there are no locks.
//
// Writes don't fill the cache, since most of them are history and index entries that nobody looks
// up. The first read of a key only reserves a slot, so keys that are read once are never copied.
// The exception is a page of rows while there are unused slots, since pages tend to be read again.
type lookupCache struct {
	seed         maphash.Seed
	sets         [][slotsPerSet]lookupSlot
	applied      atomic.Uint64 // the number of the last batch that new snapshots contain
	rangeDeleted atomic.Uint64 // the number of the last batch that deleted a range
}

type lookupSlot struct {
	written atomic.Uint64 // the number of the last batch that had a key of this slot
	hash    atomic.Uint64 // of the key that the slot is reserved for; entry may be another key's
	entry   atomic.Pointer[lookupEntry]
}

// lookupEntry is immutable. Its key and value follow it in the same allocation, which saves a read
// of main memory for each row of a large table, and leaves the garbage collector no pointers.
type lookupEntry struct {
	snapshot           uint64 // the number of the snapshot that it was read from
	keySize, valueSize uint16
	found              bool
}

const lookupEntryBytes = int(unsafe.Sizeof(lookupEntry{}))

func newLookupEntry(key, value []byte, found bool, snapshot uint64) *lookupEntry {
	words := make([]uint64, (lookupEntryBytes+len(key)+len(value)+7)/8)
	e := (*lookupEntry)(unsafe.Pointer(&words[0]))
	*e = lookupEntry{snapshot, uint16(len(key)), uint16(len(value)), found}
	copy(e.key(), key)
	copy(e.value(), value)
	return e
}

func (e *lookupEntry) data() []byte {
	size := lookupEntryBytes + int(e.keySize) + int(e.valueSize)
	return unsafe.Slice((*byte)(unsafe.Pointer(e)), size)[lookupEntryBytes:]
}

func (e *lookupEntry) key() []byte   { return e.data()[:e.keySize] }
func (e *lookupEntry) value() []byte { return e.data()[e.keySize:] }

func newLookupCache(cacheBytes int64) *lookupCache {
	sets := max(min(cacheBytes/cacheBytesPerSlot, maxLookupSlots)/slotsPerSet, 1)
	return &lookupCache{seed: maphash.MakeSeed(), sets: make([][slotsPerSet]lookupSlot, sets)}
}

// locate returns the key's hash, its set, and the number of its slot's last write.
func (c *lookupCache) locate(key []byte) (uint64, *[slotsPerSet]lookupSlot, *atomic.Uint64) {
	hash := maphash.Bytes(c.seed, key)
	set := &c.sets[hash>>32*uint64(len(c.sets))>>32]
	return hash, set, &set[hash%slotsPerSet].written
}

// write calls apply, which must make b visible to new snapshots, and invalidates b's keys.
func (c *lookupCache) write(b *store.Batch, apply func() error) error {
	number := c.applied.Load() + 1
	for _, op := range b.Ops() {
		if op.Kind == store.OpDeleteRange {
			c.rangeDeleted.Store(number)
		} else {
			_, _, written := c.locate(op.Key)
			written.Store(number)
		}
	}
	if err := apply(); err != nil {
		return err
	}
	c.applied.Store(number)
	return nil
}

// lookup is a read of one key in a snapshot.
type lookup struct {
	set      *[slotsPerSet]lookupSlot // nil if the snapshot may be too old to share the key's value
	slot     *lookupSlot              // reserved for the key, or nil
	hash     uint64
	snapshot uint64
}

// find returns the key's entry in the snapshot with the given number, if it is cached.
// Otherwise the caller reads the key, and passes what it finds to keep.
func (c *lookupCache) find(snapshot uint64, key []byte) (*lookupEntry, lookup) {
	hash, set, lastWrite := c.locate(key)
	l := lookup{hash: hash, snapshot: snapshot}
	var entry *lookupEntry
	for i := range set {
		if set[i].hash.Load() == hash {
			l.slot = &set[i]
			entry = l.slot.entry.Load() // first, so that written covers all that its snapshot had
			break
		}
	}
	written := max(lastWrite.Load(), c.rangeDeleted.Load())
	if written > snapshot {
		return nil, l
	}
	if entry != nil && written <= entry.snapshot && bytes.Equal(entry.key(), key) {
		return entry, l
	}
	l.set = set
	return nil, l
}

// takeFreeSlot reserves an unused slot, if there is one, so that keep copies the value at once.
func (l *lookup) takeFreeSlot() {
	for i := 0; l.set != nil && l.slot == nil && i < slotsPerSet; i++ {
		if l.set[i].hash.CompareAndSwap(0, l.hash) {
			l.slot = &l.set[i]
		}
	}
}

// keep reserves a slot for a key, or copies its value there if it has one.
func (l lookup) keep(key, value []byte, found bool) {
	size := len(key) + len(value)
	switch {
	case l.set == nil || size > maxLookupBytes:
	case l.slot == nil && !found && rand.IntN(missesPerSlot) != 0:
	case l.slot == nil:
		l.set[rand.IntN(slotsPerSet)].hash.Store(l.hash)
	default:
		l.slot.entry.Store(newLookupEntry(key, value, found, l.snapshot))
	}
}
