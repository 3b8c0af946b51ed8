package cold

import (
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

var _ table.Preloader = (*Reader)(nil)

// Limits on preloading.
const (
	maxPreloads     = 128       // owners at once, of all statements
	maxWindow       = 32        // owners at once, of one statement
	maxGap          = 8         // owners between two misses of a sequential read
	preloadSegments = 4         // the newest of an owner
	preloadBytes    = 256 << 10 // of an owner's rows in memory; further segments are only opened

	// ownerBytes is charged while an owner is loaded, for the rows and the buffers that they are
	// read from. Afterwards they belong to the caches.
	ownerBytes = 2 * preloadBytes
)

// preloader reads the rows of many owners. Each has files of its own, and a file in a bucket takes
// three requests, so reading one owner after another is slow. As long as the cache misses are
// sequential, each one therefore loads twice as many owners as the last, concurrently.
type preloader struct {
	*Reader
	owners []table.Owner

	mu        sync.Mutex
	positions map[ident.UserID]int // in owners; nil until the first miss
	end       int                  // of the last window
	window    int                  // its length
}

// ForOwners implements table.Preloader.
func (r *Reader) ForOwners(owners []table.Owner) table.Cold {
	return &preloader{Reader: r, owners: owners}
}

// Fetch implements table.Cold.
func (l *preloader) Fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	columns []ident.ColumnID, recs []*row.Record,
) error {
	if len(recs) > 0 && l.CachedBlock(p, recs[0].Place()) == nil {
		if window := l.nextWindow(u); len(window) > 1 {
			l.preload(ctx, v, window)
		}
	}
	return l.Reader.Fetch(ctx, v, p, u, columns, recs)
}

// nextWindow returns the owners to load after a cache miss.
func (l *preloader) nextWindow(missed ident.UserID) []table.Owner {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.positions == nil {
		l.positions = make(map[ident.UserID]int, len(l.owners))
		for i, o := range l.owners {
			l.positions[o.User] = i
		}
	}
	at, ok := l.positions[missed]
	switch {
	case !ok || at < l.end:
		return nil
	case l.window > 0 && at-l.end <= maxGap:
		l.window = min(2*l.window, maxWindow)
	default:
		l.window = 1
	}
	l.end = min(at+l.window, len(l.owners))
	return l.owners[at:l.end]
}

// preload fills the caches with the segments of owners. It leaves out the rest once the caller
// has used up a fair share or lacks the memory. An error is met again, and reported, by the fetch
// that needs the rows.
func (r *Reader) preload(ctx context.Context, v *store.View, owners []table.Owner) {
	user, role, _ := fair.Caller(ctx)
	var account memory.Account
	account.Open(r.opts.Memory, memory.PayerOf(user, role, ""))
	defer account.Close()
	var loads sync.WaitGroup
	defer loads.Wait()
	for _, o := range owners {
		if account.Grow(ownerBytes) != nil {
			return
		}
		slot, ok := r.preloads.TryAcquire(fair.Claim{User: user, Role: role})
		if !ok {
			return
		}
		loads.Go(func() {
			defer func() {
				_ = recover() // as with an error
				slot.Release()
			}()
			_ = r.preloadOwner(ctx, v, o)
		})
	}
}

func (r *Reader) preloadOwner(ctx context.Context, v *store.View, o table.Owner) error {
	var segments []ident.SegmentID
	err := manifest.Of(v, o.Part, o.User, func(e *manifest.Entry) error {
		if e.State == manifest.There && e.Live > 0 {
			segments = append(segments, e.ID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	// A window must fit in the cache, or its rows would be evicted before they are used.
	budget := min(preloadBytes, r.opts.CacheBytes/(2*maxWindow))
	for _, id := range segments[max(len(segments)-preloadSegments, 0):] {
		key := fileKey{o.Part.ID, id}
		f, err := r.open(ctx, v, o.Part, o.User, key)
		if err != nil {
			return err
		}
		// Of several blocks, the statement may need only one, and we can't tell which.
		size := f.blockSize()
		if f.NumRows() > int64(f.rows) || size > budget {
			continue
		}
		budget -= size
		err = r.readClaimed(ctx, f, key, []uint32{0}, map[uint32]*block{}, map[uint32]<-chan struct{}{})
		if err != nil {
			return err
		}
	}
	return nil
}
