package store

import "context"

// Engine is what a backend provides: one ordered space of byte keys. The
// Partition API (DB) is built on it once for all backends, so another backend
// is one package with an Engine that passes storetest.
//
// An Engine is safe for concurrent use, except that Apply has one caller at a
// time and Close comes last, after all iterators and snapshots are closed.
//
// Keys are not empty and do not begin with 0xFF: what is from there on belongs
// to the engine. Errors are made by EngineFault.
type Engine interface {
	Reader
	// Apply writes b atomically and, when sync is set, returns only once it
	// is on stable storage. It may be visible to new snapshots before that;
	// DB hides it. b is not kept. A batch that is too large for the engine is
	// refused with PAYLOAD_TOO_LARGE and leaves nothing; after any other error
	// what is left of it is unknown, and DB applies nothing more.
	Apply(b *Batch, sync bool) error
	// Sync makes everything applied so far durable.
	Sync() error
	// Snapshot returns a view of everything applied so far.
	Snapshot() (Snapshot, error)
	// Size returns the bytes on disk (in memory, for a memory engine).
	Size() (int64, error)
	// RangeSize estimates the bytes that keys in [lo, hi) take in files; what
	// is still buffered may be left out.
	RangeSize(lo, hi []byte) (int64, error)
	// Close releases everything. Unsynced batches are synced first.
	Close() error
}

// AsyncEngine is an Engine that can take a batch while an earlier one is synced.
// An engine that can't is used one batch after another.
type AsyncEngine interface {
	Engine
	// ApplyAsync is Apply with sync set that does not wait for the sync: b is
	// visible to new snapshots when it returns, and wait returns once b, and
	// with it every batch that was applied before, is on stable storage. wait
	// is called once, by any goroutine. When it fails, so do those of later
	// batches.
	ApplyAsync(b *Batch) (wait func() error, err error)
}

// Upgrader is an Engine that has more than one format of its files. It keeps a directory
// in the format that it finds.
type Upgrader interface {
	Engine
	// Upgrade goes over to the newest format, for good: builds that don't know it can't
	// open the directory any more. It returns the numbers of both formats, which are
	// equal when there was nothing to do. It may run beside Apply.
	Upgrade() (before, after int, err error)
}

// Meter is an Engine that counts what it does beside reads and writes.
type Meter interface {
	Engine
	// Work returns the counts. It does not block for long.
	Work() Work
}

// Work is what an engine does for itself. Counts are since it was opened.
type Work struct {
	CacheBytes, CacheHits, CacheMisses int64 // of the cache of blocks
	MemTableBytes                      int64 // that are not in files yet
	Compactions                        int64 // files that were merged
	CompactionDebt                     int64 // bytes that wait to be
	TopFiles                           int64 // that reads have to look into before all others
}

// Rewriter is an Engine whose files keep what was deleted until they are written anew.
type Rewriter interface {
	Engine
	// Rewrite has no file hold anything of what was deleted from ranges, each from a first key to
	// one behind it. Each call of settled returns when no snapshot is older than that call.
	// It returns how many files that took, and may run beside Apply, and beside itself.
	Rewrite(ctx context.Context, ranges [][2][]byte, settled func() error) (files int, err error)
}

// Reader reads an ordered key space.
type Reader interface {
	// Get returns a copy of the value of key, and whether there is one.
	Get(key []byte) (value []byte, found bool, err error)
	// Scan walks the keys of [lo, hi) upwards, or downwards from the last key
	// below hi when reverse is set. A nil hi means the end. The iterator must
	// be closed; it is never nil, and reports its errors through Err.
	Scan(lo, hi []byte, reverse bool) Iterator
}

// Snapshot is a Reader that does not change. Close frees it, once.
type Snapshot interface {
	Reader
	Close() error
}

// Iterator walks key and value pairs. It is used by one goroutine.
//
//	for it.Next() { use(it.Key(), it.Value()) }
//	err := it.Err()
type Iterator interface {
	// Next moves to the next pair, the first one on the first call.
	Next() bool
	// Key returns the present key, valid until Next or Close; not to be changed.
	Key() []byte
	// Value returns the present value, valid until Next or Close; not to be
	// changed. An error in loading it is reported by Err after the loop.
	Value() []byte
	// Err returns what ended the walk early, if anything did.
	Err() error
	// Close frees the iterator and returns Err's error. It may be called twice.
	Close() error
}
