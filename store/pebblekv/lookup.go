package pebblekv

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/store"
)

const (
	// maxLookupBytes bounds the key and value of a cached lookup together.
	maxLookupBytes = 512
	// cacheBytesPerSlot limits the cached lookups to about an eighth of the block cache's size.
	cacheBytesPerSlot = 8 * maxLookupBytes
	maxLookupSlots    = 1 << 20
)

// lookupCache has the values that snapshots have recently found by key. Pebble builds an iterator
// over its memtables and levels for each key, which takes a fifth of the time of a SELECT by key
// even if all blocks are in memory. It is safe for concurrent use, with one writer at a time.
//
// Batches are numbered, and each key hashes to one slot. The invariants are:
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
// Missing keys are not cached, since most of them are about to be inserted. Writes don't fill the
// cache either, since most of them are history and index entries that nobody looks up.
type lookupCache struct {
	seed         maphash.Seed
	slots        []lookupSlot
	applied      atomic.Uint64 // the number of the last batch that new snapshots contain
	rangeDeleted atomic.Uint64 // the number of the last batch that deleted a range
}

type lookupSlot struct {
	written atomic.Uint64 // the number of the last batch that had a key of this slot
	entry   atomic.Pointer[lookupEntry]
}

// lookupEntry is immutable.
type lookupEntry struct {
	key, value []byte
	snapshot   uint64 // the number of the snapshot that it was read from
}

func newLookupCache(cacheBytes int64) *lookupCache {
	slots := min(max(cacheBytes/cacheBytesPerSlot, 1), maxLookupSlots)
	return &lookupCache{seed: maphash.MakeSeed(), slots: make([]lookupSlot, slots)}
}

func (c *lookupCache) slot(key []byte) *lookupSlot {
	return &c.slots[maphash.Bytes(c.seed, key)%uint64(len(c.slots))]
}

// write calls apply, which must make b visible to new snapshots, and invalidates b's keys.
func (c *lookupCache) write(b *store.Batch, apply func() error) error {
	number := c.applied.Load() + 1
	for _, op := range b.Ops() {
		if op.Kind == store.OpDeleteRange {
			c.rangeDeleted.Store(number)
		} else {
			c.slot(op.Key).written.Store(number)
		}
	}
	if err := apply(); err != nil {
		return err
	}
	c.applied.Store(number)
	return nil
}

// get is like r.Get, where r is a snapshot with the given number.
func (c *lookupCache) get(r reader, snapshot uint64, key []byte) ([]byte, bool, error) {
	slot := c.slot(key)
	entry := slot.entry.Load() // first, so that written covers all that the entry's snapshot had
	written := max(slot.written.Load(), c.rangeDeleted.Load())
	if entry != nil && written <= min(entry.snapshot, snapshot) && bytes.Equal(entry.key, key) {
		return bytes.Clone(entry.value), true, nil
	}
	value, found, err := r.Get(key)
	if size := len(key) + len(value); found && written <= snapshot && size <= maxLookupBytes {
		both := append(append(make([]byte, 0, size), key...), value...)
		slot.entry.Store(&lookupEntry{key: both[:len(key)], value: both[len(key):], snapshot: snapshot})
	}
	return value, found, err
}
