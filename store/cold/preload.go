package cold

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

var _ table.Preloader = (*Reader)(nil)

// Limits on preloading.
const (
	maxPreloads     = 128 // owners at once, of all statements
	maxWindow       = readahead.MaxOwners
	preloadRows     = 256       // the most last rows of an owner that are looked up
	preloadSegments = 4         // the newest of an owner
	preloadBytes    = 256 << 10 // of an owner's rows in memory; further segments are only opened

	// ownerBytes is charged while an owner is loaded, for the rows and the buffers that they are
	// read from. Afterwards they belong to the caches.
	ownerBytes = 2 * preloadBytes
)

// preloader reads the rows of a fixed list of owners; see readahead.Window.
type preloader struct {
	*Reader
	owners []table.Owner

	mu        sync.Mutex
	positions map[ident.UserID]int // in owners; nil until the first miss
	window    readahead.Window
}

// ForOwners implements table.Preloader.
func (r *Reader) ForOwners(owners []table.Owner) table.Cold {
	l := &preloader{Reader: r, owners: owners}
	l.window.Following = l.followingLocked
	return l
}

// Fetch implements table.Cold.
func (l *preloader) Fetch(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	columns []ident.ColumnID, recs []*row.Record,
) error {
	if l.misses(p, recs) {
		l.mu.Lock()
		owners := l.window.Advance(readahead.Owner{Partition: p.Name, User: u})
		l.mu.Unlock()
		l.preload(ctx, v, owners, 0)
	}
	return l.Reader.Fetch(ctx, v, p, u, columns, recs)
}

// misses reports whether the first row of a fetch is not cached.
func (r *Reader) misses(p store.Partition, recs []*row.Record) bool {
	return len(recs) > 0 && r.CachedBlock(p, recs[0].Place()) == nil
}

func (l *preloader) followingLocked(current ident.UserID, n int) (next []readahead.Owner) {
	if l.positions == nil {
		l.positions = make(map[ident.UserID]int, len(l.owners))
		for i, o := range l.owners {
			l.positions[o.User] = i
		}
	}
	at, ok := l.positions[current]
	if !ok {
		return nil
	}
	for _, o := range l.owners[at+1 : min(at+1+n, len(l.owners))] {
		next = append(next, readahead.Owner{Partition: o.Part.Name, User: o.User})
	}
	return next
}

// preload fills the caches with the segments of owners. It leaves out the rest once the caller
// has used up a fair share or lacks the memory. An error is met again, and reported, by the fetch
// that needs the rows. last is readahead.Window.LastRows.
func (r *Reader) preload(ctx context.Context, v *store.View, owners []readahead.Owner, last int) {
	if len(owners) < 2 {
		return
	}
	fair.Pause(ctx) // waiting for a storage is not running time
	user, role, _ := fair.Caller(ctx)
	var account memory.Account
	account.Open(r.opts.Memory, memory.PayerOf(user, role, ""))
	defer account.Close()
	var loads sync.WaitGroup
	defer loads.Wait()
	for _, o := range owners {
		part, ok := v.Partition(o.Partition)
		if !ok || part.IsRemote() {
			continue
		}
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
			_ = r.preloadOwner(ctx, v, table.Owner{Part: part, User: o.User}, last)
		})
	}
}

func (r *Reader) preloadOwner(ctx context.Context, v *store.View, o table.Owner, last int) error {
	segments, err := likelyRows(v, o, last)
	if err != nil {
		return err
	}
	// A window must fit in the caches, or its rows would be evicted before they are used.
	rowBudget := min(preloadBytes, r.opts.CacheBytes/(2*maxWindow))
	fileBudget := r.opts.FileBytes / (2 * maxWindow)
	ids := slices.Sorted(maps.Keys(segments))
	for _, id := range slices.Backward(ids[max(len(ids)-preloadSegments, 0):]) {
		key := fileKey{o.Part.ID, id}
		f, err := r.open(ctx, v, o.Part, o.User, key)
		if err != nil {
			return err
		}
		blocks := f.blocksOf(segments[id])
		if size := f.blockSize() * int64(len(blocks)); size <= rowBudget {
			rowBudget -= size
			err = r.readClaimed(ctx, f, key, blocks, map[uint32]*block{}, map[uint32]<-chan struct{}{})
		}
		if fileBudget -= f.memory; err != nil || fileBudget <= 0 {
			return err
		}
	}
	return nil
}

// likelyRows returns the ordinals of the cold ones among an owner's last rows, by segment. If last
// is 0, it returns all segments, without ordinals.
func likelyRows(v *store.View, o table.Owner, last int) (map[ident.SegmentID][]uint32, error) {
	segments := make(map[ident.SegmentID][]uint32)
	if last == 0 {
		return segments, manifest.Of(v, o.Part, o.User, func(e *manifest.Entry) error {
			if e.State == manifest.There && e.Live > 0 {
				segments[e.ID] = nil
			}
			return nil
		})
	}
	rows := table.Table{Part: o.Part}.Headers(v, o.User, table.Span{Reverse: true})
	for n := 0; n < preloadRows && last > 0 && rows.Next(); n++ {
		rec := rows.Present()
		if !rec.Deleted {
			last--
		}
		if rec.Cold {
			at := rec.Place()
			segments[at.Segment] = append(segments[at.Segment], at.Ordinal)
		}
	}
	return segments, rows.Close()
}

// blocksOf returns the blocks to preload for some rows, in order. If the rows are not known, that
// is none of several blocks, since the read may need only one.
func (f *file) blocksOf(ordinals []uint32) (numbers []uint32) {
	if f.NumRows() <= int64(f.rows) {
		return []uint32{0}
	}
	for _, ordinal := range ordinals {
		numbers = append(numbers, ordinal/f.rows)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}
