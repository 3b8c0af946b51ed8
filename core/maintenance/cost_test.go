package maintenance_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/listing"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/retention"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// countedStore is a database that counts the keys read through its views, with a manual clock.
type countedStore struct {
	*system.Tables
	t             *testing.T
	keeper        *retention.Keeper
	keys, elapsed atomic.Int64
}

type countingEngine struct {
	store.Engine
	keys *atomic.Int64
}

func (e countingEngine) Snapshot() (store.Snapshot, error) {
	s, err := e.Engine.Snapshot()
	return countingSnapshot{s, e.keys}, err
}

type countingSnapshot struct {
	store.Snapshot
	keys *atomic.Int64
}

func (s countingSnapshot) Get(key []byte) ([]byte, bool, error) {
	s.keys.Add(1)
	return s.Snapshot.Get(key)
}

func (s countingSnapshot) Scan(lo, hi []byte, reverse bool) store.Iterator {
	return countingIterator{s.Snapshot.Scan(lo, hi, reverse), s.keys}
}

type countingIterator struct {
	store.Iterator
	keys *atomic.Int64
}

func (it countingIterator) Next() bool {
	it.keys.Add(1)
	return it.Iterator.Next()
}

func newCountedStore(t *testing.T) *countedStore {
	s := &countedStore{t: t}
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: func(string) (store.Engine, error) {
		return countingEngine{memkv.New(), &s.keys}, nil
	}})
	s.must(err)
	t.Cleanup(func() { s.must(db.Close()) })
	machine, err := apply.Open(db)
	s.must(err)
	ck, err := replica.NewClock(db, s.now)
	s.must(err)
	log, err := replica.NewLocal(db, machine, ck, replica.Options{})
	s.must(err)
	t.Cleanup(func() { s.must(log.Close()) })
	s.Tables = &system.Tables{DB: db, Log: log, Clock: ck}
	s.must(s.Make(t.Context()))
	cat, err := catalog.Open(db)
	s.must(err)
	s.keeper = &retention.Keeper{DB: db, Catalog: cat, Machine: machine, Log: log, Clock: ck, Now: s.now, History: time.Hour}
	return s
}

func (s *countedStore) now() time.Time       { return time.Unix(1.8e9, s.elapsed.Load()) }
func (s *countedStore) pass(d time.Duration) { s.elapsed.Add(int64(d)) }

func (s *countedStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *countedStore) put(shard ident.ShardID, k *catalog.Kept, name string, doc any) {
	seq, err := s.On(shard).Get(k, name, new(any))
	s.must(err)
	s.must(s.On(shard).Put(s.t.Context(), k, name, doc, seq))
}

func (s *countedStore) change(owner int) {
	s.put(1, catalog.KeptJoined.Of(ident.UserID(fmt.Sprint("u", owner))), "doc", 1)
}

// changes counts the stored changes of all owners, by whether their retention has ended.
func (s *countedStore) changes() (old, recent int) {
	part, _ := s.DB.Partition(catalog.KeptJoined.Table().Partition(1))
	v := s.DB.View()
	defer v.Release()
	lo, hi := row.ChangeSpace()
	it := v.Scan(part, store.Range{Lo: lo, Hi: hi})
	for below := clock.SeqAt(s.now().Add(-time.Hour)); it.Next(); {
		_, seq, err := row.SplitChangeKey(it.Key())
		if s.must(err); seq < below {
			old++
		} else {
			recent++
		}
	}
	s.must(it.Close())
	return old, recent
}

// trim checks that exactly the old changes are removed, and returns the number of keys read.
func (s *countedStore) trim() int64 {
	s.t.Helper()
	_, want := s.changes()
	s.keys.Store(0)
	s.must(s.keeper.TrimHistory(s.t.Context()))
	read := s.keys.Load()
	if old, recent := s.changes(); old > 0 || recent != want {
		s.t.Fatalf("%d old and %d recent changes are left, want 0 and %d", old, recent, want)
	}
	return read
}

func TestTrimHistory_readsOnlyDueOwners(t *testing.T) {
	costs := func(owners int) (idle, due int64) {
		s := newCountedStore(t)
		for i := range 600 { // more than one command for each of two owners
			s.change(i % 2)
		}
		s.pass(time.Minute)
		for i := range owners {
			s.change(i)
		}
		s.trim()
		s.change(owners)
		idle = s.trim()
		s.pass(time.Hour - time.Second)
		return idle, s.trim()
	}
	fewIdle, fewDue := costs(300)
	if idle, due := costs(3000); idle != fewIdle || due != fewDue {
		t.Errorf("read %d and %d keys among 3,000 owners, but %d and %d among 300", idle, due, fewIdle, fewDue)
	}
}

func TestTrimHistory_missesNoOwner(t *testing.T) {
	s, random := newCountedStore(t), rand.New(rand.NewPCG(1, 2))
	for range 900 {
		for range random.IntN(12) {
			s.change(random.IntN(1 + random.IntN(4000)))
		}
		if s.pass(10 * time.Second); random.IntN(200) == 0 {
			s.pass(10 * time.Minute)
		}
		s.trim()
	}
	s.pass(2 * time.Hour)
	s.trim()
}

func TestLeaving_readsOnlyChangedAccounts(t *testing.T) {
	s := newCountedStore(t)
	cleaner := &cleanup.Cleaner{DB: s.DB, Groups: oneDropped{}, Now: s.now}
	put := func(u ddl.User) { s.put(ident.SystemShard, catalog.KeptUsers, string(u.ID), u) }
	want := func(maxKeys int64, users ...ident.UserID) {
		t.Helper()
		s.keys.Store(0)
		got, err := cleaner.Leaving(t.Context())
		if s.must(err); !slices.Equal(got[1:], users) || s.keys.Load() > maxKeys {
			t.Errorf("found %q in %d keys, want %q in at most %d", got[1:], s.keys.Load(), users, maxKeys)
		}
	}
	for i := range 1000 {
		put(ddl.User{ID: ident.UserID(fmt.Sprint("u", i))})
	}
	past := new(s.now().Add(-time.Hour))
	put(ddl.User{ID: "deleted"})
	put(ddl.User{ID: "u1", Deleted: past})
	want(1100, "u1")
	put(ddl.User{ID: "u1"})
	put(ddl.User{ID: "u2", Deleted: past})
	put(ddl.User{ID: "u3", Deleted: past, Erased: past})
	want(20, "u2")

	put(ddl.User{ID: "u4", Deleted: past}) // and its change is trimmed before it is read
	s.pass(2 * time.Hour)
	s.must(s.keeper.TrimHistory(t.Context()))
	want(1100, "u2", "u4")
	want(20, "u2", "u4")
}

func TestSweepFiles_skipsFilesInUse(t *testing.T) {
	s := newCountedStore(t)
	commits := &commit.Writer{Parts: commit.Parts{Machine: s.keeper.Machine}}
	f := &files.Files{Parts: files.Parts{Tables: s.Tables, Now: s.now, Exec: &exec.Executor{Parts: exec.Parts{Commits: commits}}}}
	for i := range 1000 {
		s.put(1, catalog.KeptUploads.Of(ident.UserID(fmt.Sprint("u", i%2*i))), fmt.Sprint(commit.HeldPrefix, i), struct{}{})
	}
	s.pass(time.Minute)
	s.change(0)
	s.must(f.Sweep(t.Context()))

	notes, name := catalog.KeptUploads.Of("u0"), commit.LoosePrefix+"1"
	s.put(1, notes, name, commit.Loose{Upload: "gone"})
	s.keys.Store(0)
	s.must(f.Sweep(t.Context()))
	if seq, err := s.On(1).Get(notes, name, new(any)); seq != 0 || err != nil || s.keys.Load() > 60 {
		t.Errorf("read %d keys, and the note has the seq %d (%v); want at most 60, and 0", s.keys.Load(), seq, err)
	}
}

func TestSystemUsers_userReadsOneKey(t *testing.T) {
	s := newCountedStore(t)
	for _, id := range []ident.UserID{"a", "b", "c"} {
		s.put(ident.SystemShard, catalog.KeptUsers, string(id), ddl.User{ID: id})
	}
	v := s.DB.View()
	defer v.Release()
	tables := &listing.Tables{Sources: listing.Sources{DB: s.DB}}
	for caller, want := range map[ident.UserID]int{"b": 1, "missing": 0} {
		s.keys.Store(0)
		rows, err := tables.For(listing.Viewer{ID: session.Identity{Caller: caller, Role: ident.RoleUser}, View: v}).
			SystemRows(t.Context(), "users")
		if s.must(err); len(rows) != want || s.keys.Load() != 1 {
			t.Errorf("%s read %d rows from %d keys, want %d from 1", caller, len(rows), s.keys.Load(), want)
		}
	}
}
