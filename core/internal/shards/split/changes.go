package split

import (
	"bytes"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// maxChangedBytes bounds the keys that wait to be copied again. Beyond it, the attempt fails.
const maxChangedBytes = 128 << 20

// keyOverhead estimates the memory of a changed key, without its bytes.
const keyOverhead = 64

// changes collects the keys of the parent that are written during a copy. It is safe for concurrent
// use.
type changes struct {
	mu      sync.Mutex
	watched map[store.PartitionID]*changedKeys
	bytes   int
}

// changedKeys are the changes of one partition.
type changedKeys struct {
	wanted func(key []byte) bool // may be true for more keys than are copied
	keys   map[string]struct{}
	ranges []command.Pair // deleted
}

func (c *changes) watch(p store.PartitionID, wanted func([]byte) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watched[p] = &changedKeys{wanted: wanted, keys: make(map[string]struct{})}
}

// note is the function for store.DB.Watch.
func (c *changes) note(p store.PartitionID, kind store.OpKind, key, end []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := c.watched[p]
	switch {
	case of == nil || c.bytes > maxChangedBytes:
	case kind == store.OpDeleteRange:
		of.ranges = append(of.ranges, command.Pair{Key: bytes.Clone(key), Value: bytes.Clone(end)})
		c.bytes += keyOverhead + len(key) + len(end)
	case of.wanted(key):
		before := len(of.keys)
		of.keys[string(key)] = struct{}{}
		c.bytes += (len(of.keys) - before) * (keyOverhead + len(key))
	}
}

func (c *changes) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// take returns the changes since the last call. A view that is taken afterwards has them.
func (c *changes) take() (map[store.PartitionID]changedKeys, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes > maxChangedBytes {
		return nil, fault.New(fault.TransactionConflict, "the shard changes faster than it is copied")
	}
	taken := make(map[store.PartitionID]changedKeys)
	for id, of := range c.watched {
		if len(of.keys)+len(of.ranges) > 0 {
			taken[id] = *of
			of.keys, of.ranges = make(map[string]struct{}), nil
		}
	}
	c.bytes = 0
	return taken, nil
}
