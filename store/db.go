package store

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Memory is the name of the engine that persists nothing. It needs no data directory,
// and neither do engines opened with Options.Remote.
const Memory = "memory"

// DefaultShards is the number of shards in a new data directory if Options.Shards is 0.
const DefaultShards = 10

// MaxShards is the maximum number of shards.
const MaxShards = 4096

// closeWait bounds how long Close waits for views that are still held.
const closeWait = 10 * time.Second

// Options configures [Open]. Engine and OpenEngine are required.
type Options struct {
	// Engine is the name of the backend, such as pebblekv.Name. It is recorded in the
	// data directory.
	Engine string
	// Shards is the number of user shards, from 1 to MaxShards. It is fixed when the
	// data directory is created, and later splits don't change it. 0 means the recorded
	// number, or DefaultShards for a new directory.
	Shards int
	// OpenEngine opens the backend in a subdirectory that it has to itself. dir is
	// empty if the store has no data directory. Tests can use it to wrap the engine.
	OpenEngine func(dir string) (Engine, error)
	// Remote indicates that the engine stores its data outside the data directory, as
	// rediskv does. If there is no data directory, the engine also stores the label.
	Remote bool
	// CloseWait is how long Close waits for views to be released. The default is 10
	// seconds.
	CloseWait time.Duration
	// Failed, if not nil, is called with the error after which the DB rejects all writes. It must
	// not block or use the DB.
	Failed func(error)
}

// DB is an open store: the partitions of one data directory. It is safe for concurrent
// use and starts no goroutines.
//
// Writes are serialized by a mutex, which [DB.Commit] holds while the engine applies
// and syncs a batch. For throughput, put many changes in one [Batch], and use
// [DB.CommitAsync] to prepare the next batch during the sync. Reads never take the
// mutex.
//
// If the engine fails to apply a batch, it is unknown how much of the batch is durable.
// The DB then rejects all writes with that error until it is reopened. Reads continue
// from the last published view.
type DB struct {
	opts   Options
	home   *home // nil without a data directory
	engine Engine

	current atomic.Pointer[View]
	splits  atomic.Pointer[splits] // of the current view
	closed  *View                  // what View returns after Close

	write    sync.Mutex // serialises Apply, Sync and Close; guards the next four
	tip      *Pending   // the last batch of CommitAsync since the last Commit
	marks    *marks     // of the newest view
	newest   *splits    // likewise
	watchers []*watcher // never changed in place
	failed   atomic.Pointer[fault.Error]

	parts directory

	views viewCount
}

// Open opens the store in dir, and creates it if dir is missing or empty. If dir is "",
// the store has no data directory, which requires the [Memory] engine or
// Options.Remote.
//
// Open fails without changing anything on disk if the directory is in use by another
// process, was created with a different engine or number of shards, has a newer format,
// or contains unrelated files. The error says which.
func Open(dir string, opts Options) (*DB, error) {
	h, opts, err := openHome(dir, opts)
	if err != nil {
		return nil, err
	}
	d := &DB{opts: opts, home: h}
	if err := d.start(); err != nil {
		if h != nil {
			err = errors.Join(err, h.unlock())
		}
		return nil, fault.From(err)
	}
	return d, nil
}

func (d *DB) start() (err error) {
	if d.engine, err = d.opts.OpenEngine(d.home.engineDir()); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.engine.Close())
		}
	}()
	if d.home != nil && d.home.dir == "" {
		if err = d.home.adopt(d.engine, &d.opts); err != nil {
			return err
		}
	}
	if err = d.parts.load(d.engine); err != nil {
		return err
	}
	if err = d.home.finish(); err != nil {
		return err
	}
	snap, err := d.engine.Snapshot()
	if err != nil {
		return err
	}
	if d.newest, err = newSplits(d.opts.Shards).reload(snap, d.Partitions()); err != nil {
		return errors.Join(err, snap.Close())
	}
	d.closed = &View{db: d, snap: closedSnapshot{}, splits: d.newest}
	d.closed.refs.Store(1)
	d.publish(d.newView(snap, true))
	return nil
}

// Work returns the engine's cache and compaction metrics. ok is false if the engine is
// not a [Meter], or the DB is closed.
func (d *DB) Work() (w Work, ok bool) {
	m, ok := d.engine.(Meter)
	if !ok {
		return Work{}, false
	}
	v := d.View() // keeps the engine open
	defer v.Release()
	if v == d.closed {
		return Work{}, false
	}
	return m.Work(), true
}

// Shards returns the number of user shards that the store was created with. After a split, only
// [DB.Layout] tells where an owner is.
func (d *DB) Shards() int { return d.opts.Shards }

// EngineName returns the backend's name.
func (d *DB) EngineName() string { return d.opts.Engine }

// ID returns the id assigned to the store when it was created, or "" for an in-memory
// store without a data directory.
func (d *DB) ID() string {
	if d.home == nil {
		return ""
	}
	return d.home.label.ID
}

// CreatedBy returns the release that created the data directory, such as "0.4". It is "" for
// earlier ones, and for an in-memory store.
func (d *DB) CreatedBy() string {
	if d.home == nil {
		return ""
	}
	return d.home.label.Release
}

// Dir returns the data directory, or "" if there is none.
func (d *DB) Dir() string {
	if d.home == nil {
		return ""
	}
	return d.home.dir
}

// View returns the latest published view. The caller must call [View.Release] on it.
//
// The view includes every Commit that returned before the call, and nothing
// unpublished. View does not block or allocate. After Close, it returns a view whose
// reads fail with SHUTTING_DOWN.
func (d *DB) View() *View {
	for {
		if v := d.current.Load(); v.retain() {
			return v
		}
	}
}

// Commit applies b atomically and publishes a view that includes it. If sync is true,
// it publishes and returns only after b is on stable storage. It blocks while another
// Commit is running, and does not retain b.
//
// A batch that is too large for the engine fails with PAYLOAD_TOO_LARGE and has no
// effect. For other errors, see [DB].
func (d *DB) Commit(b *Batch, sync bool) error {
	d.write.Lock()
	defer d.write.Unlock()
	return d.commit(b, sync)
}

func (d *DB) commit(b *Batch, sync bool) error {
	if err := d.settle(); err != nil {
		return err
	}
	if b.Len() == 0 {
		return d.sync(sync)
	}
	if err := d.engine.Apply(b, sync); err != nil {
		if fault.Is(err, fault.PayloadTooLarge) {
			return err
		}
		return d.fail(err)
	}
	v, err := d.viewAfter(b)
	if err != nil {
		return d.fail(err)
	}
	d.publish(v)
	report(d.watchers, b.ops)
	return nil
}

// viewAfter returns a view of the engine, which has just applied b.
func (d *DB) viewAfter(b *Batch) (*View, error) {
	snap, err := d.engine.Snapshot()
	if err != nil {
		return nil, err
	}
	if len(b.resplit) > 0 {
		next, err := d.newest.reload(snap, b.resplit)
		if err != nil {
			return nil, errors.Join(err, snap.Close())
		}
		d.newest = next
	}
	return d.newView(snap, b.deletes), nil
}

// settle waits until no batch is pending, so that views are published in the
// order of their batches, and tells whether the store takes writes.
func (d *DB) settle() error {
	if d.tip != nil {
		if err := d.tip.Wait(); err != nil {
			return err
		}
		d.tip = nil
	}
	return d.failure()
}

// failure returns why the store takes no writes, nil when it does.
func (d *DB) failure() error {
	if f := d.failed.Load(); f != nil {
		return f
	}
	return nil
}

// Sync makes everything committed so far durable.
func (d *DB) Sync() error {
	d.write.Lock()
	defer d.write.Unlock()
	if err := d.failure(); err != nil {
		return err
	}
	return d.sync(true)
}

func (d *DB) sync(wanted bool) error {
	if !wanted {
		return nil
	}
	if err := d.engine.Sync(); err != nil {
		return d.fail(err)
	}
	return nil
}

// fail rejects all further writes. The code is retryable, because a restarted server can tell from
// a request's id whether the write that failed is on disk.
func (d *DB) fail(err error) error {
	f := fault.Wrap(fault.StorageUnavailable, err,
		"the store rejects all writes after a failed write; try again after the server's restart")
	if f.Code == fault.Internal { // the code of the engine's error
		f.Code = fault.StorageUnavailable
	}
	if d.failed.CompareAndSwap(nil, f) && d.opts.Failed != nil {
		d.opts.Failed(err)
	}
	return d.failure()
}

func (d *DB) newView(snap Snapshot, afterDeletes bool) *View {
	if afterDeletes {
		d.marks = new(marks)
	}
	v := &View{db: d, snap: snap, marks: d.marks, splits: d.newest}
	v.refs.Store(1)
	v.number = d.views.add()
	return v
}

// publish makes v the current view, and takes over the caller's reference. The
// old one goes once its readers do.
func (d *DB) publish(v *View) {
	next := v.splits
	if old := d.current.Swap(v); old != nil {
		old.Release()
	}
	if old := d.splits.Swap(next); old != nil && old != next {
		close(old.replaced)
	}
}

// Size returns the bytes that the store uses on disk or, for the memory engine, in
// memory.
func (d *DB) Size() (int64, error) {
	v := d.View()
	defer v.Release()
	if v == d.closed {
		return 0, errClosed
	}
	return d.engine.Size()
}

// Upgrade switches the engine to its newest file format; see [Upgrader]. Both versions
// are 0 if the engine has only one format.
func (d *DB) Upgrade() (before, after int, err error) {
	v := d.View() // keeps the engine open
	defer v.Release()
	if v == d.closed {
		return 0, 0, errClosed
	}
	if u, ok := d.engine.(Upgrader); ok {
		return u.Upgrade()
	}
	return 0, 0, nil
}

// OpenViews returns the number of open views: the current one, plus each older one that
// is still referenced. If it stays above 1 while nothing is being read, a view has
// leaked.
func (d *DB) OpenViews() int { return d.views.open() }

// WaitOlder blocks until all views older than v are released, or ctx is done. Data that
// only those views refer to can then be removed. The caller must hold a reference to v.
func (d *DB) WaitOlder(ctx context.Context, v *View) error {
	return d.views.older(ctx, v.number)
}

// sizeWalk bounds the pairs that PartitionSize counts one by one.
const sizeWalk = 1000

// PartitionSize estimates the size of p in bytes. For a small partition it is the exact
// length of the keys and values. Otherwise it is the engine's estimate from its files,
// which excludes data that is still in memory.
func (d *DB) PartitionSize(p Partition) (int64, error) {
	v := d.View()
	defer v.Release()
	it := v.Scan(p, Range{})
	var sum int64
	n := 0
	for ; n < sizeWalk && it.Next(); n++ {
		sum += int64(len(it.Key()) + len(it.Value()))
	}
	if err := it.Close(); err != nil || n < sizeWalk {
		return sum, err
	}
	est, err := d.engine.RangeSize(p.physical(nil), p.end())
	return max(sum, est), err
}

// Close rejects further use, waits up to Options.CloseWait for open views and
// iterators, and then closes the engine and unlocks the data directory.
//
// If views are still open after that time, Close returns IN_USE and leaves the engine
// open for them; it can then be called again. Closing a closed DB does nothing.
func (d *DB) Close() error {
	d.write.Lock()
	_ = d.settle() // who committed a batch that fails is told by Pending.Wait
	if old := d.current.Swap(d.closed); old != d.closed {
		d.failed.CompareAndSwap(nil, errClosed)
		old.Release()
	}
	d.write.Unlock()
	if held := d.views.wait(d.opts.CloseWait); held > 0 {
		return fault.New(fault.InUse,
			"can't close the store: %d views are still in use; release them first", held)
	}
	d.write.Lock()
	defer d.write.Unlock()
	if d.engine == nil {
		return nil
	}
	err := errors.Join(d.views.err, d.engine.Close(), d.home.unlock())
	d.engine = nil
	if err != nil {
		return fault.From(err)
	}
	return nil
}

func (d *DB) viewFreed(number uint64, err error) { d.views.done(number, err) }
