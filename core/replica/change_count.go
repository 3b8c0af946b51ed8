package replica

import (
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// changeCount implements Log.Changes for one shard.
//
// The store makes a batch visible before the log can count it. In between, a request could find a
// row in a view, and then miss it in a cache that the count validates. Counting before the commit
// would be wrong too: the cache would store the old row under the new count. So the log announces a
// batch before it commits, and until the batch is counted, a reader checks whether it is visible.
type changeCount struct {
	count     atomic.Uint64
	announced atomic.Int64               // seq of the last change added to a batch
	counted   atomic.Int64               // the seq up to which count includes all changes
	checked   atomic.Pointer[store.View] // last view that load checked; never dereferenced
	mu        sync.Mutex                 // held to change counted
}

func (c *changeCount) load(db *store.DB, s ident.ShardID) uint64 {
	if c.announced.Load() <= c.counted.Load() {
		return c.count.Load()
	}
	v := db.View()
	defer v.Release()
	if part, ok := db.Partition(keyspace.Shard(s)); ok && c.checked.Load() != v {
		applied, err := apply.AppliedSeq(v, part)
		if err != nil {
			// Invalidate the caches, so that the caller reads the store and gets this error.
			return c.count.Add(1)
		}
		c.advance(applied)
		c.checked.Store(v)
	}
	return c.count.Load()
}

// announce records that a change at seq is about to be committed.
func (c *changeCount) announce(seq clock.Seq) { c.announced.Store(int64(seq)) }

// advance counts the visible changes up to seq, unless they are counted already.
func (c *changeCount) advance(seq clock.Seq) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if int64(seq) > c.counted.Load() {
		c.count.Add(1)
		c.counted.Store(int64(seq))
	}
}

// reset advances the count after all data of the shard was replaced. It forgets the
// recorded seqs, because the new data's may be lower.
func (c *changeCount) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count.Add(1)
	c.announced.Store(0)
	c.counted.Store(0)
}
