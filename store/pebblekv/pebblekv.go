// Package pebblekv implements a [store.Engine] on Pebble. It is KalamDB's default
// engine, and the only package that imports Pebble.
//
// Damage in the write-ahead log is reported if the damaged part is known to have been
// synced; see internal/records/wal. After a power loss, that may exclude the last seconds.
//
// Pebble makes a batch visible before its sync completes; [store.DB] hides this by
// publishing views only after the sync. Close stops Pebble's goroutines.
package pebblekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/store"
)

// Name is the engine's name in the data directory and the configuration.
const Name = "pebble"

// Options configures [Open]. The zero value suits a server with little memory.
type Options struct {
	// CacheBytes is the size of the block cache, which fills as data is read. The
	// default is 32 MiB. Memtables don't count against it. Small values that were
	// read by key take up to an eighth more.
	CacheBytes int64
	// MemTableBytes is the size of one memtable. The default is 16 MiB. Under load
	// there are two to four memtables. A batch larger than half a memtable is still
	// atomic.
	MemTableBytes uint64
	// Log receives Pebble's warnings and errors. If it is nil, they are discarded.
	Log *slog.Logger
	// Disk is asked to free space when the disk is full. If it is nil, a write that
	// runs out of space fails, and so do all later writes.
	Disk *store.Disk
	// DiscardDamagedLog drops the writes from the damage in a write-ahead log onward.
	// Without it, Open fails with CORRUPTION.
	DiscardDamagedLog bool

	fs vfs.FS // tests replace the file system
}

const (
	defaultCache    = 32 << 20
	defaultMemTable = 16 << 20
	bloomBits       = 10
	blockBytes      = 8 << 10
)

// sizeMismatch is in the error of a table that was cut, which pebble does not
// mark as corruption.
const sizeMismatch = "object size mismatch"

func (o Options) withDefaults() Options {
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCache
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = defaultMemTable
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.fs == nil {
		o.fs = vfs.Default
	}
	return o
}

// Engine is a Pebble database. Create one with [Open].
//
// After a failed write or sync, or background errors that persist, it rejects all further writes
// and leaves its directory unchanged. Reads continue.
type Engine struct {
	db      *pebble.DB
	dir     string
	fs      vfs.FS
	renewed *atomic.Int32 // see zeroFill
	reader

	keeper  *cacheKeeper
	lookups *lookupCache

	reclaimer    sync.WaitGroup
	deletedRange atomic.Bool // a range was deleted since reclaim last flushed

	health   *diskhealth.Monitor
	panicked atomic.Bool // in a write, so Pebble may still hold its locks
	lastWork atomic.Pointer[store.Work]
}

var _ store.AsyncEngine = (*Engine)(nil)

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

// Open opens the database in dir, creating it if necessary.
func Open(dir string, o Options) (*Engine, error) {
	o = o.withDefaults()
	keeper := newCacheKeeper(o)
	health := cmp.Or(o.Disk.Health(), diskhealth.New(o.Log))
	room := &roomFS{FS: withCachedReads(o.fs), disk: o.Disk, health: health,
		opening: make(chan struct{}, 1)}
	renewed := new(atomic.Int32)
	po := &pebble.Options{
		FS:                          &freezingFS{zeroFill{room, renewed}, health, vfs.NewMem()},
		Cache:                       keeper.cache,
		Merger:                      concatenate,
		MemTableSize:                o.MemTableBytes,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       2,
		L0StopWritesThreshold:       1000,
		LBaseMaxBytes:               64 << 20,
		MaxOpenFiles:                1000,
		MaxManifestFileSize:         1, // it is begun anew when half of it is of the past; see Rewrite
		CompactionConcurrencyRange:  compactionRange,
		Logger:                      logger{o.Log},
		EventListener: &pebble.EventListener{
			// The default ends the process; the read that met it reports it too.
			DataCorruption:  func(i pebble.DataCorruptionInfo) { logger{o.Log}.Errorf("%s", i) },
			BackgroundError: health.Background,
			WALCreated:      keeper.walCreated,
		},
	}
	for i := range po.Levels {
		po.Levels[i].BlockSize = blockBytes
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBits)
	}
	db, err := openRoomy(dir, po, room, o.DiscardDamagedLog)
	if failure := health.Err(); failure != nil {
		if err == nil {
			_ = guard(db.Close) // the failure matters more
		}
		return nil, fault.From(failure)
	}
	if errors.Is(err, wal.ErrDamaged) {
		return nil, err
	}
	if err != nil {
		corrupt := pebble.IsCorruptionError(err) || errors.Is(err, fs.ErrNotExist) ||
			strings.Contains(err.Error(), sizeMismatch)
		return nil, store.EngineFault(err, corrupt, "open pebble")
	}
	go keeper.run(db)
	e := &Engine{db: db, dir: dir, fs: room, renewed: renewed, keeper: keeper, health: health,
		lookups: newLookupCache(o.CacheBytes), reader: reader{db, newTombstoneTracker()}}
	e.lastWork.Store(new(store.Work))
	var life context.Context
	life, e.tombstones.stop = context.WithCancel(context.Background())
	e.reclaimer.Go(func() { e.compactTombstones(life, o) })
	if o.Disk != nil {
		e.reclaimer.Go(func() { e.reclaim(o, keeper.stopped) })
	}
	return e, nil
}

// compactionRange lets Pebble use up to half of the cores, which it does only when it falls behind.
func compactionRange() (least, most int) { return 1, min(max(runtime.GOMAXPROCS(0)/2, 1), 8) }

// Work implements store.Meter.
func (e *Engine) Work() store.Work {
	if e.health.Alarm() != nil { // Metrics waits for a sync of the manifest
		return *e.lastWork.Load()
	}
	m := e.db.Metrics()
	w := store.Work{
		CacheBytes: m.BlockCache.Size, CacheHits: m.BlockCache.Hits, CacheMisses: m.BlockCache.Misses,
		MemTableBytes: int64(m.MemTable.Size), Compactions: m.Compact.Count,
		CompactionDebt: int64(m.Compact.EstimatedDebt), TopFiles: m.Levels[0].TablesCount,
	}
	e.lastWork.Store(&w)
	return w
}

// Apply writes b atomically.
func (e *Engine) Apply(b *store.Batch, sync bool) error {
	return e.write("write a batch", func() error {
		w, err := e.encode(b)
		if err == nil {
			err = e.commit(b, func() error { return e.db.Apply(w, writeOptions(sync)) })
		}
		if err != nil {
			return err
		}
		return w.Close()
	})
}

// ApplyAsync implements [store.AsyncEngine]. Pebble syncs its log in order, and a
// failed sync fails all waiting and later batches.
func (e *Engine) ApplyAsync(b *store.Batch) (wait func() error, err error) {
	var w *pebble.Batch
	err = e.write("write a batch", func() (err error) {
		if w, err = e.encode(b); err != nil {
			return err
		}
		return e.commit(b, func() error { return e.db.ApplyNoSyncWait(w, pebble.Sync) })
	})
	if err != nil {
		return nil, err
	}
	return func() error {
		return e.run("sync a batch", func() error {
			if err := w.SyncWait(); err != nil {
				return err
			}
			return w.Close()
		})
	}, nil
}

// commit calls apply, which writes b, and updates the state that depends on the content of b.
func (e *Engine) commit(b *store.Batch, apply func() error) error {
	err := e.lookups.write(b, apply)
	for _, op := range b.Ops() {
		if op.Kind == store.OpDeleteRange {
			e.deletedRange.Store(true)
			break
		}
	}
	return err
}

// write runs f unless the store has failed.
func (e *Engine) write(what string, f func() error) error {
	if err := e.failure(); err != nil {
		return err
	}
	return e.run(what, f)
}

// run runs f, and fails the store if f fails. It returns the store's failure, which freezingFS may
// have kept from f.
func (e *Engine) run(what string, f func() error) error {
	if err := mapError(guard(f), what); err != nil {
		e.panicked.Store(true)
		e.health.Fail(err)
	}
	return e.failure()
}

func (e *Engine) failure() error {
	if err := e.health.Err(); err != nil {
		return fault.From(err)
	}
	return nil
}

// encode returns b as a batch of pebble.
func (e *Engine) encode(b *store.Batch) (w *pebble.Batch, err error) {
	size := b.Bytes() + 16*b.Len()
	for _, op := range b.Ops() {
		if op.Suffix != nil {
			size += len(op.Suffix) - len(op.Value)
		}
	}
	w = e.db.NewBatchWithSize(size)
	for _, op := range b.Ops() {
		switch {
		case op.Suffix != nil:
			err = w.Merge(op.Key, op.Suffix, nil)
		case op.Kind == store.OpPut:
			err = w.Set(op.Key, op.Value, nil)
		case op.Kind == store.OpDelete:
			err = w.Delete(op.Key, nil)
		case op.Kind == store.OpDeleteRange:
			err = w.DeleteRange(op.Key, op.Value, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	return w, nil
}

func writeOptions(sync bool) *pebble.WriteOptions {
	if sync {
		return pebble.Sync
	}
	return pebble.NoSync
}

// Sync makes everything applied so far durable.
func (e *Engine) Sync() error {
	return e.write("sync", func() error { return e.db.LogData(nil, pebble.Sync) })
}

// Snapshot returns a view of everything applied so far.
func (e *Engine) Snapshot() (store.Snapshot, error) {
	number := e.lookups.applied.Load() // first; see lookupCache
	s := e.db.NewSnapshot()
	return &snapshot{snap: s, reader: reader{s, e.tombstones}, lookups: e.lookups, number: number}, nil
}

// Size returns the disk space that the engine's directory uses, in bytes. Unlike
// Pebble's own metric, it includes the active log.
func (e *Engine) Size() (int64, error) { return store.FolderSize(e.dir) }

// RangeSize estimates the bytes that [lo, hi) uses in table files. Memtables are not
// counted.
func (e *Engine) RangeSize(lo, hi []byte) (int64, error) {
	if hi == nil {
		hi = []byte{0xFF}
	}
	n, err := e.db.EstimateDiskUsage(lo, hi)
	return int64(n), mapError(err, "estimate a size")
}

// Close syncs outstanding writes and releases all resources. After a failed write it
// returns nil, since that error has already been reported.
func (e *Engine) Close() error {
	e.keeper.stop()
	e.tombstones.stop()
	if e.panicked.Load() {
		return nil // its files stay open, and the keeper may wait for Pebble's lock for ever
	}
	<-e.keeper.done
	e.reclaimer.Wait()
	reported := e.failure() != nil
	err := mapError(guard(e.db.Close), "close pebble")
	if reported {
		return nil
	}
	return cmp.Or(e.failure(), err)
}

// guard runs f and turns a panic of Pebble into an error.
func guard(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			cause, ok := r.(error)
			if !ok {
				cause = fmt.Errorf("%v", r)
			}
			err = fmt.Errorf("pebble stopped: %w", cause)
		}
	}()
	return f()
}

func mapError(err error, what string) error {
	return store.EngineFault(err, pebble.IsCorruptionError(err), what)
}

// logger keeps pebble quiet: information is dropped, errors are logged.
type logger struct{ log *slog.Logger }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.log.Warn("storage engine: " + fmt.Sprintf(format, args...))
}

// Fatalf must not return. Pebble calls it only for a broken invariant, since freezingFS keeps the
// disk's errors from it. In a write, guard catches the panic.
func (l logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	for _, a := range args {
		if cause, ok := a.(error); ok {
			err = fmt.Errorf("%s (%w)", err.Error(), cause)
		}
	}
	l.log.Error("storage engine: " + err.Error())
	panic(err)
}
