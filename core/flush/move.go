package flush

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// A small owner's flush mostly waits for the storage and the log, so several run at once. A large
// one needs a core and buffers, so those run one at a time for each storage.
const (
	parallelOwners   = 16 // in all storages together
	parallelLocal    = 4
	parallelStorages = 4
	largeRows        = 10_000
	largeBytes       = 1 << 20
)

func (o *hotOwner) large() bool { return o.rows >= largeRows || o.bytes >= largeBytes }

// storageBatch has the owners whose rows go to one storage.
type storageBatch struct {
	id           ident.StorageID
	small, large []*hotOwner
	err          error
}

// moveOwners flushes owners. If users have their own storages, one that fails is skipped for the
// rest of the flush, and the others continue.
func (f *shardFlush) moveOwners(ctx context.Context, owners []*hotOwner) error {
	batches, err := f.groupByStorage(owners)
	if err != nil {
		return err
	}
	move := func(o *hotOwner) error { return f.moveOwner(ctx, o) }
	err = inParallel(batches, parallelStorages, func(b *storageBatch) error {
		workers := parallelOwners / min(len(batches), parallelStorages)
		if b.id == ident.LocalStorage {
			workers = parallelLocal
		}
		if b.err = inParallel(b.small, workers, move); b.err == nil {
			b.err = inParallel(b.large, 1, move)
		}
		if f.t.UserStorage {
			return ctx.Err()
		}
		return b.err
	})
	for _, b := range batches {
		f.failed[b.id], f.failure = b.err != nil, cmp.Or(f.failure, b.err)
	}
	return err
}

func (f *shardFlush) groupByStorage(owners []*hotOwner) (batches []*storageBatch, err error) {
	for _, o := range owners {
		id, err := f.Tier.Storages.For(f.t, o.id)
		if err != nil {
			return nil, err
		}
		if f.failed[id] {
			continue
		}
		i := slices.IndexFunc(batches, func(b *storageBatch) bool { return b.id == id })
		if i < 0 {
			i, batches = len(batches), append(batches, &storageBatch{id: id})
		}
		if b := batches[i]; o.large() {
			b.large = append(b.large, o)
		} else {
			b.small = append(b.small, o)
		}
	}
	return batches, nil
}

// inParallel calls do for the items in a bounded number of goroutines, and waits for them. After an
// error it starts no more calls.
func inParallel[T any](items []T, workers int, do func(T) error) error {
	var (
		running sync.WaitGroup
		taken   atomic.Int64
	)
	errs, end := make([]error, min(workers, len(items))), int64(len(items))
	for w := range errs {
		running.Go(func() {
			for n := taken.Add(1); n <= end; n = taken.Add(1) {
				if errs[w] = do(items[n-1]); errs[w] != nil {
					taken.Store(end)
				}
			}
		})
	}
	running.Wait()
	return cmp.Or(errs...)
}

// moveOwner flushes an owner's surplus. It is safe for concurrent use.
func (f *shardFlush) moveOwner(ctx context.Context, o *hotOwner) (err error) {
	defer func() {
		if p := recover(); p != nil {
			f.Tier.Logger.Error("a flush panicked", "panic", p, "stack", string(debug.Stack()))
			err = fault.New(fault.Internal, "the flush failed with an internal error; see the server log")
		}
	}()
	which := cold.Which{Hot: true}
	if f.rule.KeepRows > 0 || f.rule.IdleTime > 0 {
		which.Keep = o.keeps
	}
	reported := int64(0)
	result, err := f.Tier.Over(f.job.Log).Rewrite(ctx, f.t.ID, f.job.Shard, o.id, which,
		func(rows, bytes int64) {
			reported += bytes
			f.report(job.Done{Walked: rows, Rows: rows, Bytes: bytes})
		})
	if f.job.ByPolicy() && errors.Is(err, cold.ErrNoFiles) { // the user has no storage of their own
		err = nil
	}
	o.written, o.swapped = result.Rows, result.Swapped
	// The bytes of the files are known now.
	d := job.Done{Bytes: result.Bytes - reported, Files: result.Segments}
	if result.Rows > 0 {
		d.Users = 1
	}
	f.report(d)
	return err
}

// report sends progress to the job, for one goroutine at a time.
func (f *shardFlush) report(d job.Done) {
	f.reporting <- struct{}{}
	defer func() { <-f.reporting }()
	f.job.Tell(d)
}
