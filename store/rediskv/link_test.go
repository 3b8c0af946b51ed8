package rediskv_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/rediskv"
)

var part = store.Partition{ID: 7}

func open(t *testing.T, o rediskv.Options) *rediskv.Engine {
	t.Helper()
	if o.Lease == 0 {
		o.Lease = time.Second
	}
	e, err := rediskv.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func put(key, value string) *store.Batch {
	b := new(store.Batch)
	b.Put(part, []byte(key), []byte(value))
	return b
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// want fails the test unless err has the code and says what.
func want(t *testing.T, err error, code fault.Code, what string) {
	t.Helper()
	if !fault.Is(err, code) || !strings.Contains(err.Error(), what) {
		t.Fatalf("%v, want %s with %q", err, code, what)
	}
}

func count(t *testing.T, e *rediskv.Engine) (n int) {
	t.Helper()
	it := e.Scan([]byte{0, 0, 0, 7}, []byte{0, 0, 0, 8}, false)
	for it.Next() {
		n++
	}
	check(t, it.Close())
	return n
}

// Redis is killed and started again while batches are written: each is there in the end, once.
func TestEngine_redisIsKilledUnderLoad_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	o := rediskv.Options{URL: r.URL, Lease: 10 * time.Second}
	e := open(t, o)
	const batches, kills = 3000, 5
	waits := make(chan func() error, 3) // so many are on their way
	var wg sync.WaitGroup
	acked := 0
	wg.Go(func() {
		for wait := range waits {
			if err := wait(); err != nil {
				t.Errorf("batch %d: %v", acked, err)
				return
			}
			acked++
		}
	})
	for i := range batches {
		wait, err := e.ApplyAsync(put(fmt.Sprintf("%06d", i), "value"))
		check(t, err)
		waits <- wait
		if i%(batches/kills) == batches/kills/2 {
			r.Kill()
			check(t, r.Restart(t.Context()))
		}
	}
	close(waits)
	wg.Wait()
	check(t, e.Close())
	e = open(t, o)
	if n := count(t, e); n != batches || acked != batches {
		t.Errorf("%d batches are there and %d were acknowledged, of %d", n, acked, batches)
	}
	check(t, e.Close())
}

func TestEngine_aRedisThatLosesWritesIsRefused_packages(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ args []string }{
		"no file":        {[]string{"--appendonly", "no"}},
		"no sync":        {[]string{"--appendfsync", "everysec"}},
		"evicts":         {[]string{"--maxmemory-policy", "allkeys-lru"}},
		"rewrite":        {[]string{"--no-appendfsync-on-rewrite", "yes"}},
		"evicts expired": {[]string{"--maxmemory-policy", "volatile-ttl"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := testkit.Redis(t, c.args...)
			_, err := rediskv.Open(rediskv.Options{URL: r.URL})
			want(t, err, fault.InvalidParameter, strings.TrimPrefix(c.args[0], "--"))
			e := open(t, rediskv.Options{URL: r.URL, Unchecked: true})
			check(t, e.Close())
		})
	}
}

func TestEngine_configurationIsForbidden_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t, "--rename-command", "CONFIG", "")
	_, err := rediskv.Open(rediskv.Options{URL: r.URL})
	want(t, err, fault.InvalidParameter, "storage.redis.unchecked")
	check(t, open(t, rediskv.Options{URL: r.URL, Unchecked: true}).Close())
}

// Redis is started again without syncs: writes wait until it is mended.
func TestEngine_redisChangesItsConfiguration_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	e := open(t, rediskv.Options{URL: r.URL})
	check(t, e.Apply(put("a", "1"), true))
	r.Kill()
	check(t, r.Restart(t.Context(), "--appendfsync", "no"))
	wait, err := e.ApplyAsync(put("b", "2"))
	check(t, err)
	testkit.Eventually(t, "writes are refused", func() bool {
		return fault.Is(e.Room().Admit(false), fault.StorageUnavailable)
	})
	why, since := e.Room().Full()
	if why == nil || since.IsZero() {
		t.Errorf("there is no alarm: %v since %v", why, since)
	}
	r.Kill()
	check(t, r.Restart(t.Context(), "--appendfsync", "always"))
	check(t, wait())
	check(t, e.Room().Admit(true))
	check(t, e.Close())
}

func TestEngine_password_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t, "--requirepass", "secret of tests")
	_, err := rediskv.Open(rediskv.Options{URL: r.URL})
	want(t, err, fault.StorageUnavailable, "storage.redis.url, storage.redis.password")
	check(t, open(t, rediskv.Options{URL: r.URL, Password: "secret of tests"}).Close())
	withPassword := strings.Replace(r.URL, "unix://", "unix://:secret@", 1)
	_, err = rediskv.Open(rediskv.Options{URL: withPassword})
	want(t, err, fault.InvalidParameter, "password")
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("the error shows the password: %v", err)
	}
}

// client talks to Redis past the engine.
func client(t *testing.T, url string) *redis.Client {
	t.Helper()
	o, err := redis.ParseURL(url)
	check(t, err)
	c := redis.NewClient(o)
	t.Cleanup(func() { check(t, c.Close()) })
	return c
}

// An engine whose lease has ended, as of a process that was stopped for a while, can't write
// once another one has the data.
func TestEngine_theLeaseEnds_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	old := open(t, rediskv.Options{URL: r.URL, Lease: time.Hour}) // renewed after 20 minutes
	check(t, old.Apply(put("a", "1"), true))
	check(t, client(t, r.URL).Del(t.Context(), "{kalamdb}:lease").Err())
	check(t, old.Apply(put("b", "2"), true)) // nobody else has come
	check(t, client(t, r.URL).Del(t.Context(), "{kalamdb}:lease").Err())
	next := open(t, rediskv.Options{URL: r.URL})
	check(t, next.Apply(put("c", "3"), true))
	want(t, old.Apply(put("d", "4"), true), fault.StorageUnavailable, "taken over")
	want(t, old.Apply(put("e", "5"), true), fault.StorageUnavailable, "taken over")
	want(t, old.Room().Admit(false), fault.StorageUnavailable, "taken over")
	if n := count(t, next); n != 3 {
		t.Errorf("%d pairs", n)
	}
	want(t, old.Close(), fault.StorageUnavailable, "taken over")
	check(t, next.Apply(put("f", "6"), true)) // the other has not given its lease back
	check(t, next.Close())
}

// A Redis that comes back with an older state, as a replica that takes over may have it, gets
// nothing more.
func TestEngine_redisHasLostWrites_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	e := open(t, rediskv.Options{URL: r.URL})
	check(t, e.Apply(put("a", "1"), true))
	older := t.TempDir()
	check(t, os.CopyFS(older, os.DirFS(r.Dir+"/appendonlydir")))
	check(t, e.Apply(put("b", "2"), true))
	r.Kill()
	check(t, os.RemoveAll(r.Dir+"/appendonlydir"))
	check(t, os.CopyFS(r.Dir+"/appendonlydir", os.DirFS(older)))
	check(t, r.Restart(t.Context()))
	want(t, e.Apply(put("c", "3"), true), fault.StorageUnavailable, "lost writes")
	want(t, e.Close(), fault.StorageUnavailable, "lost writes")
	e = open(t, rediskv.Options{URL: r.URL})
	if n := count(t, e); n != 1 {
		t.Errorf("%d pairs", n)
	}
	check(t, e.Close())
}

func TestOpen_pairsAreMissing_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	e := open(t, rediskv.Options{URL: r.URL})
	check(t, e.Apply(put("a", "1"), true))
	check(t, e.Apply(put("b", "2"), true))
	check(t, e.Close())
	check(t, client(t, r.URL).HDel(t.Context(), "{kalamdb}:part:00000007", "a").Err())
	_, err := rediskv.Open(rediskv.Options{URL: r.URL})
	want(t, err, fault.Corruption, "1 key-value pairs, expected 2")
}

func TestOpen_anotherFormat_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	check(t, client(t, r.URL).HSet(t.Context(), "{kalamdb}:meta", "format", "2").Err())
	_, err := rediskv.Open(rediskv.Options{URL: r.URL})
	want(t, err, fault.InvalidParameter, "format version 2")
}

// Large values are read in pieces beside many small ones, and in prefixes that SCAN would take
// for patterns.
func TestOpen_readsAll_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	o := rediskv.Options{URL: r.URL, Prefix: `a[b]*?\`}
	e := open(t, o)
	large := strings.Repeat("x", 3<<20)
	const small, parts = 30_000, 5
	for p := range parts {
		b := new(store.Batch)
		for i := range small {
			b.Put(store.Partition{ID: store.PartitionID(p)}, fmt.Appendf(nil, "%05d", i), []byte("small"))
		}
		b.Put(store.Partition{ID: store.PartitionID(p)}, []byte("large"), []byte(large))
		check(t, e.Apply(b, false))
	}
	check(t, e.Sync())
	size, err := e.Size()
	check(t, err)
	check(t, e.Close())
	e = open(t, o)
	if again, err := e.Size(); again != size || err != nil {
		t.Errorf("%d bytes were read of %d: %v", again, size, err)
	}
	check(t, e.Close())
}

func TestRoom_isFull_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	e := open(t, rediskv.Options{URL: r.URL, MaxBytes: 1 << 20})
	check(t, e.Room().Admit(true))
	check(t, e.Apply(put("a", strings.Repeat("x", 1<<20)), true))
	want(t, e.Room().Admit(true), fault.StorageFull, "storage.redis.max_memory")
	check(t, e.Room().Admit(false))
	if why, since := e.Room().Full(); why == nil || since.IsZero() {
		t.Errorf("there is no alarm: %v since %v", why, since)
	}
	var b store.Batch
	b.Delete(part, []byte("a"))
	check(t, e.Apply(&b, true))
	check(t, e.Room().Admit(true))
	check(t, e.Close())
}

// At its maxmemory Redis still gets the batches that were applied, and deletes that make room.
func TestRoom_redisIsFull_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t, "--maxmemory", "8mb")
	o := rediskv.Options{URL: r.URL}
	e := open(t, o)
	const pairs = 4
	for i := range pairs {
		applySoon(t, e, put(fmt.Sprint(i), strings.Repeat("x", 4<<20)))
	}
	want(t, e.Room().Admit(true), fault.StorageFull, "maxmemory")
	check(t, e.Close())
	e = open(t, o)
	want(t, e.Room().Admit(true), fault.StorageFull, "maxmemory")
	for i := range pairs {
		check(t, e.Room().Admit(false))
		b := put("history", "a delete adds something first")
		b.Delete(part, fmt.Append(nil, i))
		applySoon(t, e, b)
	}
	testkit.Eventually(t, "there is room", func() bool { return e.Room().Admit(true) == nil })
	check(t, e.Close())
}

// applySoon applies a batch, and fails the test if it is retried without end.
func applySoon(t *testing.T, e *rediskv.Engine, b *store.Batch) {
	t.Helper()
	defer time.AfterFunc(timelimit.Patience, e.Room().Close).Stop()
	check(t, e.Apply(b, true))
}

// A batch that takes longer than the time limit of a request is written, and read at the start.
func TestEngine_slowLink_packages(t *testing.T) {
	rediskv.SetAnswerLimit(t, time.Second)
	port := fmt.Sprint(testkit.FreePort(t))
	testkit.Redis(t, "--bind", "127.0.0.1", "--port", port)
	proxy, err := blackbox.NewProxy("redis://127.0.0.1:" + port)
	check(t, err)
	defer proxy.Close()
	o := rediskv.Options{URL: strings.Replace(proxy.URL, "http", "redis", 1)}
	e := open(t, o)
	proxy.Slow(256 << 10)
	applySoon(t, e, put("a", strings.Repeat("x", 512<<10)))
	check(t, e.Room().Admit(true))
	check(t, e.Close())
	e = open(t, o)
	if n := count(t, e); n != 1 {
		t.Errorf("%d pairs", n)
	}
	check(t, e.Close())
}

func TestOpen_infoIsForbidden_packages(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"--rename-command", "INFO", ""}, {"--user", "default", "on", "nopass", "~*", "+@all", "-info"},
	} {
		_, err := rediskv.Open(rediskv.Options{URL: testkit.Redis(t, args...).URL, Unchecked: true})
		want(t, err, fault.InvalidParameter, "command INFO")
	}
}

// Who closes a store whose Redis has gone does not wait for it.
func TestRoom_Close_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	e := open(t, rediskv.Options{URL: r.URL})
	check(t, e.Apply(put("a", "1"), true))
	r.Kill()
	wait, err := e.ApplyAsync(put("b", "2"))
	check(t, err)
	e.Room().Close()
	want(t, wait(), fault.StorageUnavailable, "may be lost")
	want(t, e.Close(), fault.StorageUnavailable, "may be lost")
}

// A store without a directory has its label in Redis.
func TestDB_withoutADirectory_packages(t *testing.T) {
	t.Parallel()
	r := testkit.Redis(t)
	o := store.Options{Engine: rediskv.Name, Remote: true, Shards: 3,
		OpenEngine: rediskv.Opener(rediskv.Options{URL: r.URL, Lease: time.Second})}
	db, err := store.Open("", o)
	check(t, err)
	id := db.ID()
	p, err := db.CreatePartition("p")
	check(t, err)
	var b store.Batch
	b.Put(p, []byte("a"), []byte("1"))
	check(t, db.Commit(&b, true))
	check(t, db.Close())
	o.Shards = 4
	_, err = store.Open("", o)
	want(t, err, fault.InvalidParameter, "created with 3 shards")
	o.Shards = 0
	db, err = store.Open("", o)
	check(t, err)
	if db.ID() != id || id == "" || db.Shards() != 3 || db.Dir() != "" {
		t.Errorf("the label says %q, then %q, %d shards, in %q", id, db.ID(), db.Shards(), db.Dir())
	}
	v := db.View()
	value, found, err := v.Get(p, []byte("a"))
	v.Release()
	if string(value) != "1" || !found || err != nil {
		t.Errorf("%q %v %v", value, found, err)
	}
	check(t, db.Close())
}
