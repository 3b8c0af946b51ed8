// Package cache implements a bounded map that evicts what has not been used for long.
package cache

import "sync"

// Cache keeps its entries in two generations. When the young one is full it becomes the old
// one, and the old one is dropped; using an old entry makes it young again. Unlike with a list
// of recent uses, a hit takes only a read lock. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	generationSize int

	mu         sync.RWMutex
	young, old map[K]entry[V]
	youngSize  int
}

type entry[V any] struct {
	value V
	size  int
}

// New returns a cache for entries whose sizes add up to at most capacity.
func New[K comparable, V any](capacity int) *Cache[K, V] {
	return &Cache[K, V]{generationSize: max(capacity/2, 1), young: make(map[K]entry[V])}
}

// Get returns the value for a key, and reports whether there is one.
func (c *Cache[K, V]) Get(key K) (V, bool) {
	c.mu.RLock()
	e, young := c.young[key]
	old := false
	if !young {
		e, old = c.old[key]
	}
	c.mu.RUnlock()
	if old {
		c.Put(key, e.value, e.size)
	}
	return e.value, young || old
}

// Put stores a value, unless its size exceeds half of the capacity.
func (c *Cache[K, V]) Put(key K, value V, size int) {
	if size > c.generationSize {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.youngSize -= c.young[key].size
	delete(c.young, key)
	if c.youngSize+size > c.generationSize {
		c.young, c.old, c.youngSize = make(map[K]entry[V]), c.young, 0
	}
	delete(c.old, key)
	c.young[key] = entry[V]{value, size}
	c.youngSize += size
}

// Len returns the number of entries.
func (c *Cache[K, V]) Len() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.young) + len(c.old)
}

// Clear removes all entries, and returns how many there were.
func (c *Cache[K, V]) Clear() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.young) + len(c.old)
	c.young, c.old, c.youngSize = make(map[K]entry[V]), nil, 0
	return n
}
