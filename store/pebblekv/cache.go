package pebblekv

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble subtracts its memtables from the block cache, including flushed ones that an open iterator
// still holds. A few large writes or slow scans would leave no cache at all, and every lookup would
// read and decompress index blocks again, also in the commit path.
//
// So the cache is created at twice its size. cacheKeeper reserves the second half itself, and hands
// it over as far as the memtables exceed their usual size. More headroom would make Pebble split
// the cache into shards that are too small for large blocks.

// cachePoll is how often the keeper checks whether the extra memtables are gone. Pebble has no
// event for that.
const cachePoll = 100 * time.Millisecond

// cacheKeeper keeps the room for blocks constant while the memtables grow.
type cacheKeeper struct {
	cache    *pebble.Cache
	usual    int64 // bytes of memtables that the cache has room for without the headroom
	headroom int64
	release  func() // ends the present reservation

	grown   chan struct{} // has a token when there is a new memtable
	stopped chan struct{}
	stop    func()
	done    chan struct{}
}

func newCacheKeeper(o Options) *cacheKeeper {
	k := &cacheKeeper{usual: 2 * int64(o.MemTableBytes), grown: make(chan struct{}, 1),
		stopped: make(chan struct{}), done: make(chan struct{})}
	k.stop = sync.OnceFunc(func() { close(k.stopped) })
	k.headroom = o.CacheBytes + k.usual
	k.cache = pebble.NewCache(2 * k.headroom)
	k.release = k.cache.Reserve(int(k.headroom))
	return k
}

// walCreated is Pebble's event for a new memtable. It is called under Pebble's lock.
func (k *cacheKeeper) walCreated(pebble.WALCreateInfo) {
	select {
	case k.grown <- struct{}{}:
	default:
	}
}

// run adjusts the reservation until k.stop is called.
func (k *cacheKeeper) run(db *pebble.DB) {
	defer close(k.done)
	var poll <-chan time.Time
	for {
		select {
		case <-k.grown:
		case <-poll:
		case <-k.stopped:
			return
		}
		m := db.Metrics().MemTable
		extra := min(max(int64(m.Size+m.ZombieSize)-k.usual, 0), k.headroom)
		k.release() // first, because reserving evicts blocks at once
		k.release = k.cache.Reserve(int(k.headroom - extra))
		if poll = nil; extra > 0 {
			poll = time.After(cachePoll)
		}
	}
}
