package cold_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/store/cold"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// coldOwners gives n owners a segment each, whose one row has the owner's position as its id.
func (f *fixture) coldOwners(n int) (owners []table.Owner) {
	for i := range n {
		u := ident.UserID(fmt.Sprint("user", i))
		f.write(u, i, row.Insert)
		f.flushOf(u, func(int, bool) bool { return true })()
		owners = append(owners, table.Owner{Part: f.table.Part, User: u})
	}
	f.table.Cold = f.reader.ForOwners(owners)
	return owners
}

// readOwner reads and checks the row that coldOwners gave to an owner.
func (f *fixture) readOwner(owners []table.Owner, i int) error {
	v := f.db.View()
	defer v.Release()
	rec, _, err := f.table.Get(f.t.Context(), v, owners[i].User, keyOf(i))
	if err != nil {
		return err
	}
	p, vals := projectionOf([]int{colBody})
	f.must(p.Read(&rec, vals))
	if got, want := vals[colBody].Str(), valuesOf(i, rec.Seq)[colBody].Str(); got != want {
		f.t.Errorf("owner %d has %q, want %q", i, got, want)
	}
	return nil
}

func TestPreload_followsOnlySequentialReads(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name               string
		read               []int
		opened, fromMemory int64
	}{
		{"one owner", []int{40}, 1, 0},
		{"far apart", []int{0, 20, 40, 60}, 4, 0},
		{"backward", []int{3, 2, 1, 0}, 4, 0},
		{"in order", []int{0, 1, 2, 3}, 1 + 2 + 4, 3},
		{"with small gaps", []int{0, 3, 6}, 1 + 2 + 4, 2},
		{"the last ones", []int{66, 67, 68, 69}, 4, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, 32<<20)
			owners := f.coldOwners(70)
			for _, i := range c.read {
				f.must(f.readOwner(owners, i))
			}
			if got := f.reader.Figures(); got.FilesOpened != c.opened || got.RowsCached != c.fromMemory {
				t.Errorf("opened %d files and found %d rows in memory, want %d and %d",
					got.FilesOpened, got.RowsCached, c.opened, c.fromMemory)
			}
		})
	}
}

// meetingBucket lets Open return only when all the expected calls have arrived.
type meetingBucket struct {
	object.Bucket
	missing atomic.Int64
	met     chan struct{}
	giveUp  func()
}

func (b *meetingBucket) Open(ctx context.Context, path string) (object.Reader, error) {
	if b.missing.Add(-1) == 0 {
		close(b.met)
	}
	select {
	case <-b.met:
	case <-time.After(timelimit.Patience):
		b.giveUp()
	}
	return b.Bucket.Open(ctx, path)
}

func TestPreload_opensAWindowConcurrently(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 32<<20)
	owners := f.coldOwners(100)
	const before, window = 1 + 2 + 4 + 8 + 16 + 32, 32
	for i := range before {
		f.must(f.readOwner(owners, i))
	}
	meeting := &meetingBucket{Bucket: f.bucket, met: make(chan struct{}),
		giveUp: sync.OnceFunc(func() { t.Error("the files were not opened at the same time") })}
	meeting.missing.Store(window)
	f.bucket = meeting
	f.must(f.readOwner(owners, before))
	if opened := f.reader.Figures().FilesOpened; opened != before+window {
		t.Errorf("opened %d files, want %d", opened, before+window)
	}
}

// stalledBucket blocks Open for the requests of one user, until they are cancelled.
type stalledBucket struct {
	object.Bucket
	user    ident.UserID
	stalled atomic.Int64
}

func (b *stalledBucket) Open(ctx context.Context, path string) (object.Reader, error) {
	if user, _, _ := fair.Caller(ctx); user == b.user {
		b.stalled.Add(1)
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return b.Bucket.Open(ctx, path)
}

func TestPreload_leavesRoomForOtherUsers(t *testing.T) {
	t.Parallel()
	const scans, perScan, before, window = 4, 63, 1 + 2 + 4 + 8 + 16, 32
	const share = 96 // three quarters of the limit
	f := newFixture(t, 32<<20)
	owners := f.coldOwners(scans*perScan + 3)
	bucket := &stalledBucket{Bucket: f.bucket, user: "eve"}
	f.bucket = bucket
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var task fair.Task
	task.Init(fair.NewScheduler(), "eve", ident.RoleSystem) // it never waits for a turn
	ctx = new(fair.Context).With(ctx, &task)
	for scan := range scans {
		first := scan * perScan
		f.table.Cold = f.reader.ForOwners(owners[first : first+perScan])
		for i := range before {
			f.must(f.readOwner(owners, first+i))
		}
		rows, stalled := f.table, bucket.stalled.Load()
		running.Go(func() {
			v := f.db.View()
			defer v.Release()
			if _, _, err := rows.Get(ctx, v, owners[first+before].User, keyOf(first+before)); err == nil {
				t.Error("a stalled read has succeeded")
			}
		})
		want := max(min(stalled+window, share), stalled+1)
		testkit.Eventually(t, "the scan stalls", func() bool { return bucket.stalled.Load() >= want })
	}
	f.table.Cold = f.reader.ForOwners(owners[scans*perScan:])
	opened := f.reader.Figures().FilesOpened
	f.must(f.readOwner(owners, scans*perScan))
	f.must(f.readOwner(owners, scans*perScan+1))
	if got := f.reader.Figures().FilesOpened - opened; got != 3 {
		t.Errorf("another user's scan opened %d files, want 3", got)
	}
}

func TestPreload_damageFailsOnlyItsOwner(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 32<<20)
	owners := f.coldOwners(10)
	const damaged = 5
	f.must(f.bucket.Delete(t.Context(), pathOf(damaged+1)))
	for i := range owners {
		err := f.readOwner(owners, i)
		if i == damaged && !fault.Is(err, fault.Corruption) || i != damaged && err != nil {
			t.Errorf("owner %d: %v", i, err)
		}
	}
}

func TestPreload_readsNoRowsThatTheCacheCannotKeep(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1)
	owners := f.coldOwners(10)
	for i := range owners {
		f.must(f.readOwner(owners, i))
	}
	if read := f.reader.Figures().RowsRead; read != int64(len(owners)) {
		t.Errorf("read %d rows from files, want %d", read, len(owners))
	}
}

// Reading whole segments for one row of each would push everything else out of the cache.
func TestPreload_readsNoMoreRowsOfALargerSegmentThanAFetch(t *testing.T) {
	t.Parallel()
	rowsRead := func(preload bool) int64 {
		f := newFixture(t, 32<<20)
		var owners []table.Owner
		for i := range 4 {
			u := ident.UserID(fmt.Sprint("user", i))
			for id := range 600 {
				f.write(u, id, row.Insert)
			}
			f.flushOf(u, func(int, bool) bool { return true })()
			owners = append(owners, table.Owner{Part: f.table.Part, User: u})
		}
		if preload {
			f.table.Cold = f.reader.ForOwners(owners)
		}
		for i := range owners {
			f.must(f.readOwner(owners, i))
		}
		return f.reader.Figures().RowsRead
	}
	if got, want := rowsRead(true), rowsRead(false); got != want {
		t.Errorf("read %d rows from files, want %d as without preloading", got, want)
	}
}

func TestPreload_staysWithinTheUsersMemory(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 32<<20)
	budget := memory.NewBudget(memory.Limits{User: 1 << 20}) // for two owners
	f.reader = cold.NewReader(cold.Options{CacheBytes: 32 << 20, FileBytes: 32 << 20, Memory: budget,
		Bucket: func(context.Context, ident.StorageID) (object.Bucket, error) { return f.bucket, nil }})
	owners := f.coldOwners(10)
	var task fair.Task
	task.Init(fair.NewScheduler(), "eve", ident.RoleUser)
	defer task.Pause()
	v := f.db.View()
	defer v.Release()
	for i := range 4 {
		_, _, err := f.table.Get(new(fair.Context).With(t.Context(), &task), v, owners[i].User, keyOf(i))
		f.must(err)
	}
	if opened, used := f.reader.Figures().FilesOpened, budget.Stats().Used; opened != 1+2+2 || used != 0 {
		t.Errorf("opened %d files and left %d bytes charged, want 5 and 0", opened, used)
	}
}
