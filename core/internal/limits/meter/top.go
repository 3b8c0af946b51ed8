package meter

import (
	"slices"
	"sync"
	"time"
)

// topTable keeps a row for each of the keys that have taken the most time. Keys are 64-bit hashes
// with a secret seed, so nobody can aim at a bucket, and collisions are ignored.
//
// Each bucket runs the Space-Saving algorithm. A key has a weight, to which each call adds its
// time. In a full bucket, a new key replaces the lightest one and inherits its weight. So:
//
//  1. A key with more than 1/bucketSize of its bucket's weight is never replaced, however many
//     other keys there are. Evicting the least recently used key would lose it in any flood.
//  2. A new key competes from the lowest weight, not from zero. Otherwise each newcomer would be
//     the next one to go.
//
// Weights halve once per halfLife, so that last month's keys don't hold the table. They only decide
// evictions: a row counts exactly the calls since it was added.
type topTable[Row any] []bucket[Row]

const (
	bucketSize = 32
	halfLife   = time.Hour
)

type bucket[Row any] struct {
	mu      sync.Mutex
	keys    []uint64
	weights []time.Duration
	rows    []Row
	decayed time.Time
}

func newTopTable[Row any](size int) topTable[Row] { return make(topTable[Row], size/bucketSize) }

// lock returns the bucket of a key. The caller must unlock it.
func (t topTable[Row]) lock(key uint64) *bucket[Row] {
	b := &t[uint32(key)%uint32(len(t))]
	b.mu.Lock()
	return b
}

func (t topTable[Row]) rows() (all []Row) {
	for i := range t {
		t[i].mu.Lock()
		all = append(all, t[i].rows...)
		t[i].mu.Unlock()
	}
	return all
}

func (t topTable[Row]) remove(key uint64) {
	b := t.lock(key)
	defer b.mu.Unlock()
	if i := slices.Index(b.keys, key); i >= 0 {
		b.keys = slices.Delete(b.keys, i, i+1)
		b.weights = slices.Delete(b.weights, i, i+1)
		b.rows = slices.Delete(b.rows, i, i+1)
	}
}

// find returns the row of a key, or nil. REQUIRES: b.mu.
func (b *bucket[Row]) find(key uint64) *Row {
	if i := slices.Index(b.keys, key); i >= 0 {
		return &b.rows[i]
	}
	return nil
}

// charge adds to the weight of a key, and returns its row. If the key is new, that row is zero or
// the evicted one, and the caller must overwrite it. REQUIRES: b.mu.
func (b *bucket[Row]) charge(key uint64, took time.Duration, now time.Time) (_ *Row, isNew bool) {
	if age := now.Sub(b.decayed); age >= halfLife {
		for i := range b.weights {
			b.weights[i] >>= age / halfLife
		}
		b.decayed = now
	}
	i := slices.Index(b.keys, key)
	switch isNew = i < 0; {
	case isNew && len(b.keys) < bucketSize:
		var zero Row
		i = len(b.keys)
		b.keys, b.weights, b.rows = append(b.keys, key), append(b.weights, 0), append(b.rows, zero)
	case isNew:
		i = slices.Index(b.weights, slices.Min(b.weights))
		b.keys[i] = key
	}
	b.weights[i] += took
	return &b.rows[i], isNew
}
