package textcache

import (
	"cmp"
	"container/heap"
	"container/list"
	"maps"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Options configure [New].
type Options[V any] struct {
	// Bytes bounds the memory of all keys, values and bookkeeping.
	Bytes int
	// MaxEntryBytes is the size of the largest key and value that are cached. Default Bytes/16.
	MaxEntryBytes int
	// MaxEntries also bounds the number of entries, unless it is 0.
	MaxEntries int
	// Size returns the memory that a value refers to. Default [SizeOf].
	Size func(V) int
}

// Cache is a map that is bounded in bytes. Its values are shared, and must not be modified. It is
// safe for concurrent use. A hit takes a read lock and allocates nothing.
type Cache[K comparable, V any] struct {
	opts     Options[V]
	overhead int // bytes of bookkeeping for each entry

	mu        sync.RWMutex
	entries   map[K]*entry[K, V]
	peak      int // the most entries that the map has had; a map never shrinks
	bytes     int
	shares    map[ident.UserID]*share
	largest   shareHeap
	lastSweep time.Time
}

type entry[K comparable, V any] struct {
	value V
	read  atomic.Uint32 // readSinceTurn and readSinceSweep

	key     K
	bytes   int
	share   *share
	element *list.Element // in share.queue
}

const (
	readSinceTurn = 1 << iota
	readSinceSweep
)

// sweepInterval is the least time between two searches for unused entries.
const sweepInterval = time.Minute

// New returns an empty cache. It copies keys as [Copy] does.
func New[K comparable, V any](opts Options[V]) *Cache[K, V] {
	opts.MaxEntryBytes = min(cmp.Or(opts.MaxEntryBytes, opts.Bytes/16), opts.Bytes)
	if opts.Size == nil {
		opts.Size = func(v V) int { return SizeOf(v) }
	}
	const listAndShare = 256 // in the worst case, each entry has a user of its own
	c := &Cache[K, V]{opts: opts, overhead: listAndShare +
		allocated(int(reflect.TypeFor[entry[K, V]]().Size())) +
		2*mapBytesPerSlot(reflect.TypeFor[map[K]*entry[K, V]]())}
	c.Clear()
	return c
}

// Get returns the value for a key, and reports whether there is one.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.RLock()
	e := c.entries[key]
	c.mu.RUnlock()
	if e == nil {
		return value, false
	}
	if e.read.Load() != readSinceTurn|readSinceSweep { // a write would slow down other readers
		e.read.Store(readSinceTurn | readSinceSweep)
	}
	return e.value, true
}

// Load returns the value for a key. If there is none, it calls build with a copy of the key, and
// caches the result on behalf of user. Errors are not cached. Concurrent calls may each build a
// value. user is "" if it is not known.
func (c *Cache[K, V]) Load(user ident.UserID, key K, build func(K) (V, error)) (V, error) {
	if value, ok := c.Get(key); ok {
		return value, nil
	}
	own, keyBytes := copyKey(key, c.opts.MaxEntryBytes)
	value, err := build(own)
	if err == nil {
		c.add(user, own, keyBytes, value)
	}
	return value, err
}

// Put caches a value on behalf of user, and reports whether it was small enough. Either way, the
// key's previous value is gone. The value must not point into a larger text.
func (c *Cache[K, V]) Put(user ident.UserID, key K, value V) bool {
	own, keyBytes := copyKey(key, c.opts.MaxEntryBytes)
	return c.add(user, own, keyBytes, value)
}

func (c *Cache[K, V]) add(user ident.UserID, key K, bytes int, value V) bool {
	if bytes <= c.opts.MaxEntryBytes {
		bytes += c.opts.Size(value) + c.overhead + len(user)
	}
	if bytes > c.opts.MaxEntryBytes {
		c.Remove(key)
		return false
	}
	if c.opts.MaxEntries > 0 { // as a least size, so that the shares cover this limit too
		bytes = max(bytes, c.opts.Bytes/c.opts.MaxEntries)
	}
	e := &entry[K, V]{value: value, key: key, bytes: bytes}
	e.read.Store(readSinceSweep)

	c.mu.Lock()
	defer c.mu.Unlock()
	if previous := c.entries[key]; previous != nil {
		e.read.Or(previous.read.Load())
		c.remove(previous)
	}
	c.makeRoom(bytes)
	if e.share = c.shares[user]; e.share == nil {
		e.share = &share{user: Copy(user)}
		c.shares[e.share.user] = e.share
		heap.Push(&c.largest, e.share)
	}
	e.element = e.share.queue.PushBack(e)
	c.entries[key] = e
	c.peak = max(c.peak, len(c.entries))
	c.charge(e.share, bytes)
	return true
}

// makeRoom evicts entries until there is room for so many bytes.
func (c *Cache[K, V]) makeRoom(bytes int) {
	if c.bytes+bytes > c.opts.Bytes && time.Since(c.lastSweep) >= sweepInterval {
		c.lastSweep = time.Now()
		for _, e := range c.entries {
			if e.read.And(readSinceTurn)&readSinceSweep == 0 {
				c.remove(e)
			}
		}
	}
	// Readers mark entries without the lock, so the number of second chances needs a bound.
	for chances := len(c.entries); c.bytes+bytes > c.opts.Bytes; chances-- {
		queue := &c.largest[0].queue
		e := queue.Front().Value.(*entry[K, V])
		if e.read.And(readSinceSweep)&readSinceTurn != 0 && chances > 0 {
			queue.MoveToBack(e.element)
		} else {
			c.remove(e)
		}
	}
	if len(c.entries) < c.peak/2 {
		c.entries, c.shares = maps.Collect(maps.All(c.entries)), maps.Collect(maps.All(c.shares))
		c.peak = len(c.entries)
	}
}

func (c *Cache[K, V]) remove(e *entry[K, V]) {
	delete(c.entries, e.key)
	e.share.queue.Remove(e.element)
	if c.charge(e.share, -e.bytes); e.share.queue.Len() == 0 {
		delete(c.shares, e.share.user)
		heap.Remove(&c.largest, e.share.index)
	}
}

func (c *Cache[K, V]) charge(s *share, bytes int) {
	c.bytes += bytes
	s.bytes += bytes
	heap.Fix(&c.largest, s.index)
}

// Remove removes the value for a key, if there is one.
func (c *Cache[K, V]) Remove(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil {
		c.remove(e)
	}
}

// Len returns the number of entries.
func (c *Cache[K, V]) Len() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.entries)
}

// Bytes returns the memory that the entries count for.
func (c *Cache[K, V]) Bytes() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.bytes
}

// Clear removes all entries, and returns how many there were.
func (c *Cache[K, V]) Clear() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.entries)
	c.entries, c.shares = make(map[K]*entry[K, V]), make(map[ident.UserID]*share)
	c.peak, c.bytes, c.largest = 0, 0, nil
	return n
}
