// Package badgerkv implements a [store.Engine] on Badger. No other package imports
// Badger.
//
// Each batch is one Badger transaction, and is always synced, even if the caller does
// not ask for it: Badger can't sync a memtable later, once it has filled up. These are
// rejected with PAYLOAD_TOO_LARGE: a batch over Badger's transaction limit (about 15%
// of Options.MemTableBytes; see [Engine.MaxBatchBytes]), a key over 65,000 bytes, and a
// value over 32 MiB.
//
// Badger's iterators stop silently at a damaged block, so [Open] verifies the checksums
// of all table files; see Options.SkipVerify. It also reports damage in a log, except
// in the last batch, which a crash may have torn.
//
// The engine owns one goroutine, which reclaims space in the value log. Close waits for
// it and for Badger's own goroutines.
package badgerkv

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/store"
)

// Name is the engine's name in the data directory and the configuration.
const Name = "badger"

// Options configures [Open]. The zero value suits a server.
type Options struct {
	// CacheBytes is the size of the block cache. The default is 32 MiB.
	CacheBytes int64
	// IndexCacheBytes is the size of the cache for table indexes and Bloom filters. The
	// default is 16 MiB.
	IndexCacheBytes int64
	// MemTableBytes is the size of one memtable, and also limits the size of a batch.
	// There are up to three memtables. The default is 64 MiB.
	MemTableBytes int64
	// SkipVerify disables the check in Open, which reads every table file once. Without
	// the check, a damaged block can hide rows or crash the process.
	SkipVerify bool
	// DiscardDamagedLog drops the writes from the damage in a write-ahead log onward.
	// Without it, Open fails with CORRUPTION.
	DiscardDamagedLog bool
	// Disk, if not nil, is checked for free space at startup and before Badger's logs
	// grow. Badger writes to memory-mapped files, so a full disk crashes the process.
	// Writers should therefore call Disk.Admit first, on a Disk whose Low option is
	// [Room].
	Disk *store.Disk
	// Log receives Badger's warnings and errors. If it is nil, they are discarded.
	Log *slog.Logger
}

const (
	defaultCache      = 32 << 20
	defaultIndexCache = 16 << 20
	defaultMemTable   = 64 << 20
	maxKey            = 65000 // badger's own limit
	maxValue          = valueLogFile / 2
	blockSize         = 4 << 10
	maxInline         = 1 << 20  // larger values go to the value log
	valueLogFile      = 64 << 20 // of values over 1 MiB; mapped at twice the size
	gcInterval        = 10 * time.Minute
	gcDiscardRatio    = 0.5
)

// Room is the free disk space, in bytes, that Badger may need for writes it has already
// accepted: enough to fill the memtables, and for a first compaction of five
// memtable-sized tables.
const Room = 10 * defaultMemTable

func (o Options) withDefaults() Options {
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCache
	}
	if o.IndexCacheBytes == 0 {
		o.IndexCacheBytes = defaultIndexCache
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = defaultMemTable
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

func (o Options) badger(dir string, health *diskhealth.Monitor) badger.Options {
	return badger.DefaultOptions(dir).
		WithSyncWrites(true).
		WithDetectConflicts(false). // there is one writer
		WithBlockCacheSize(o.CacheBytes).
		WithIndexCacheSize(o.IndexCacheBytes).
		WithMemTableSize(o.MemTableBytes).
		WithValueThreshold(min(maxInline, o.MemTableBytes/10)).
		WithNumMemtables(3).
		WithValueLogFileSize(valueLogFile).
		WithNumCompactors(2).
		WithMetricsEnabled(false).
		WithVerifyValueChecksum(true).
		WithChecksumVerificationMode(options.NoVerification). // verify does it
		WithBlockSize(blockSize).
		WithLogger(logger{o.Log, o.Disk, health})
}

// Engine is a Badger database. Create one with [Open].
type Engine struct {
	db     *badger.DB
	dir    string
	disk   *store.Disk
	room   *room
	health *diskhealth.Monitor

	stop chan struct{}
	gc   sync.WaitGroup
}

var _ store.Engine = (*Engine)(nil)

// Opener returns a function for store.Options.OpenEngine.
func Opener(o Options) func(dir string) (store.Engine, error) {
	return func(dir string) (store.Engine, error) {
		e, err := Open(dir, o)
		if err != nil {
			return nil, err
		}
		return e, nil
	}
}

// Open opens the database in dir, creating it if necessary. It completes any range
// deletes that a crash interrupted.
func Open(dir string, o Options) (e *Engine, err error) {
	o = o.withDefaults()
	room, health := newRoom(dir, o), cmp.Or(o.Disk.Health(), diskhealth.New(o.Log))
	if err := checkLogs(dir, o.DiscardDamagedLog); errors.Is(err, wal.ErrDamaged) {
		return nil, err
	} else if err != nil {
		return nil, mapError(err, "check badger's logs")
	}
	if err := removeUnused(dir); err != nil {
		return nil, mapError(err, "open badger")
	}
	if err := o.Disk.Need(openNeeds(dir) + room.needs()); err != nil {
		return nil, err
	}
	defer func() {
		if r := recover(); r != nil { // badger trusts the files it maps
			e, err = nil, store.EngineFault(fmt.Errorf("%v", r), true, "open badger")
		}
	}()
	if !o.SkipVerify {
		if err := verify(dir, o.badger(dir, health)); err != nil {
			return nil, mapError(err, "verify badger's tables")
		}
	}
	db, err := badger.Open(o.badger(dir, health))
	if err != nil {
		return nil, mapError(err, "open badger")
	}
	e = &Engine{db: db, dir: dir, disk: o.Disk, room: room, health: health,
		stop: make(chan struct{})}
	if err := room.open(); err != nil {
		return nil, errors.Join(mapError(err, "reserve disk space for badger's logs"), db.Close())
	}
	if err := e.finishRanges(); err != nil {
		return nil, errors.Join(mapError(err, "finish a range delete"), db.Close())
	}
	e.gc.Go(e.collect)
	return e, nil
}

// openNeeds returns the bytes that are written when the database in dir is opened: what
// its memtables hold, as tables.
func openNeeds(dir string) int64 {
	const least = 4 << 20
	need := int64(least)
	logs, _ := filepath.Glob(filepath.Join(dir, "*.mem")) // the pattern is well formed
	for _, name := range logs {
		if size, err := store.FolderSize(name); err == nil { // else Open fails too
			need += size
		}
	}
	return need
}

// MaxBatchBytes returns the size limit of a batch. It is accurate to about one percent,
// because each key-value pair adds a few bytes of overhead.
func (e *Engine) MaxBatchBytes() int64 { return e.db.MaxBatchSize() }

// collect frees space in the value log, where only values over 1 MiB are.
func (e *Engine) collect() {
	tick := time.NewTicker(gcInterval)
	defer tick.Stop()
	for {
		select {
		case <-e.stop:
			return
		case <-tick.C:
		}
		// An error means that there is nothing more to collect.
		for e.health.Err() == nil && e.disk.Spare() && e.db.RunValueLogGC(gcDiscardRatio) == nil {
			select {
			case <-e.stop:
				return
			default:
			}
		}
	}
}

// Sync makes all applied batches durable. With this engine, they already are.
func (e *Engine) Sync() error {
	return e.write("sync", func() error { return e.health.Sync(e.dir, e.db.Sync) })
}

// Snapshot returns a view of everything applied so far.
func (e *Engine) Snapshot() (store.Snapshot, error) {
	return snapshot{e.db.NewTransaction(false)}, nil
}

// Get returns a copy of the value for key, and reports whether the key exists.
func (e *Engine) Get(key []byte) ([]byte, bool, error) {
	s := snapshot{e.db.NewTransaction(false)}
	defer s.txn.Discard()
	return s.Get(key)
}

// Scan returns an iterator over the keys in [lo, hi).
func (e *Engine) Scan(lo, hi []byte, reverse bool) store.Iterator {
	txn := e.db.NewTransaction(false)
	it := newIterator(txn, lo, hi, reverse)
	it.discard = txn.Discard
	return it
}

// Close releases all resources. If the disk is full or the store has failed, it leaves the database
// open until the process exits, because Badger would crash or hang while it flushes its logs.
func (e *Engine) Close() error {
	close(e.stop)
	if e.health.Err() != nil {
		return nil
	}
	e.gc.Wait()
	if e.disk.Need(openNeeds(e.dir)) != nil {
		return nil
	}
	return mapError(errors.Join(e.db.Close(), e.room.close()), "close badger")
}

func mapError(err error, what string) error {
	if errors.Is(err, badger.ErrTxnTooBig) {
		return fault.New(fault.PayloadTooLarge, "%s: the batch exceeds the storage engine's size "+
			"limit; split it into smaller writes", what)
	}
	corrupt := errors.Is(err, y.ErrChecksumMismatch) || errors.Is(err, errDamagedNote)
	return store.EngineFault(err, corrupt, what)
}

// logger keeps badger quiet: information is dropped.
type logger struct {
	log    *slog.Logger
	disk   *store.Disk
	health *diskhealth.Monitor
}

// Badger reports a failed flush or compaction only by logging the error with one of these formats.
const (
	flushFailed       = "error flushing memtable to disk: %v, retrying"
	compactionFailed  = "While running doCompact: %v\n"
	compactionDetails = "[Compactor: %d] LOG Compact FAILED with error: %+v: %+v" // comes first
)

func (l logger) Errorf(format string, args ...any) { l.report(l.log.Error, format, args) }

func (l logger) Warningf(format string, args ...any) { l.report(l.log.Warn, format, args) }

func (l logger) report(log func(string, ...any), format string, args []any) {
	switch format {
	case compactionDetails:
	case flushFailed, compactionFailed:
		if l.disk.Admit(true) == nil { // Badger's errors don't wrap that of a full disk
			l.health.Background(fmt.Errorf("%v", args...))
		}
	default:
		log("storage engine: " + fmt.Sprintf(format, args...))
	}
}

func (logger) Infof(string, ...any)  {}
func (logger) Debugf(string, ...any) {}
