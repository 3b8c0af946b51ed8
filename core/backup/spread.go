package backup

import (
	"context"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// A bucket takes some 20 ms for any request, so requests are sent side by side: many small ones,
// and fewer transfers, which each hold megabytes of buffers.
const (
	requestsAtOnce  = 32
	transfersAtOnce = 8
)

// spread calls do, which transfers a file, with each item that find gives, until a call fails.
func spread[T any](ctx context.Context, find func(give func(T) error) error,
	do func(context.Context, T) error,
) error {
	return inParallel(ctx, max(transfersAtOnce, runtime.GOMAXPROCS(0)), find, do)
}

// forEach calls do, which sends small requests, with each item until a call fails.
func forEach[T any](ctx context.Context, items []T, do func(T) error) error {
	return inParallel(ctx, min(requestsAtOnce, len(items)), giveAll(items),
		func(_ context.Context, item T) error { return do(item) })
}

// remoteReadsAtOnce is how many goroutines read a view with shards of other nodes. Each page of
// those is a request, so a single reader would mostly wait.
const remoteReadsAtOnce = 8

// readEach calls do, which reads the view of a backup, with each item until a call fails.
func readEach[T any](t *taking, items []T, do func(T) error) error {
	workers := 1
	if slices.ContainsFunc(t.allShards(), t.isRemote) {
		workers = remoteReadsAtOnce
	}
	return inParallel(t.ctx, min(workers, len(items)), giveAll(items),
		func(_ context.Context, item T) (err error) {
			defer func() { // the job's own goroutine would not see a panic here
				if p := recover(); p != nil {
					t.Storages.Logger.Error("a backup panicked", "panic", p, "stack", string(debug.Stack()))
					err = fault.New(fault.Internal, "the backup failed with an internal error; see the server log")
				}
			}()
			return do(item)
		})
}

// readAll is readEach for calls with a result. The results are in the order of the items.
func readAll[T, R any](t *taking, items []T, do func(T) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	return results, readEach(t, indexesOf(items), func(i int) (err error) {
		results[i], err = do(items[i])
		return err
	})
}

func indexesOf[T any](items []T) []int {
	indexes := make([]int, len(items))
	for i := range indexes {
		indexes[i] = i
	}
	return indexes
}

func giveAll[T any](items []T) func(give func(T) error) error {
	return func(give func(T) error) error {
		for _, item := range items {
			if err := give(item); err != nil {
				return err
			}
		}
		return nil
	}
}

func inParallel[T any](ctx context.Context, workers int, find func(give func(T) error) error,
	do func(context.Context, T) error,
) error {
	working, cancel := context.WithCancel(ctx)
	defer cancel()
	next := make(chan T)
	errs := make([]error, workers)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			for item := range next {
				if errs[i] = do(working, item); errs[i] != nil {
					cancel()
					return
				}
			}
		})
	}
	found := find(func(item T) error {
		select {
		case next <- item:
			return nil
		case <-working.Done():
			return fault.From(working.Err())
		}
	})
	close(next)
	wg.Wait()
	if ctx.Err() != nil {
		return fault.From(ctx.Err())
	}
	return first(append(errs, found))
}

// mapAll is forEach for calls with a result. The results are in the order of the items.
func mapAll[T, R any](ctx context.Context, items []T, do func(T) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	return results, forEach(ctx, indexesOf(items), func(i int) (err error) {
		results[i], err = do(items[i])
		return err
	})
}
