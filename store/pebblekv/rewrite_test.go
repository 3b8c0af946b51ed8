package pebblekv

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	mrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
)

// TestEngine_Rewrite has no file keep what was deleted, wherever compactions have put it.
func TestEngine_Rewrite(t *testing.T) {
	t.Parallel()
	for _, compacted := range []int{0, 1, 2} {
		t.Run(fmt.Sprintf("after %d compactions", compacted), func(t *testing.T) {
			dir := t.TempDir()
			e, err := Open(dir, Options{MemTableBytes: 256 << 10})
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			marker := []byte(rand.Text() + rand.Text())
			part := store.Partition{ID: 7}
			write := func(f func(b *store.Batch)) {
				t.Helper()
				var b store.Batch
				f(&b)
				must(e.Apply(&b, true))
			}
			for i := range 200 {
				write(func(b *store.Batch) {
					filler := make([]byte, 4<<10)
					_, _ = rand.Read(filler)
					b.Put(part, fmt.Appendf(nil, "other%04d", i), filler)
					b.Put(part, fmt.Appendf(nil, "mine%04d%s", i, marker), marker)
				})
			}
			for range compacted {
				must(e.db.Compact(t.Context(), []byte{0}, []byte{0xFF}, false))
			}
			old := e.db.NewSnapshot()
			write(func(b *store.Batch) {
				for i := range 200 {
					b.Delete(part, fmt.Appendf(nil, "mine%04d%s", i, marker))
				}
			})
			if compacted == 2 { // what a snapshot needs goes to the last level with its end
				must(e.db.Compact(t.Context(), []byte{0}, []byte{0xFF}, false))
			}
			if len(filesWith(t, dir, marker)) == 0 {
				t.Fatal("it is in no file before")
			}
			var lo, hi store.Batch
			lo.Put(part, []byte("mine"), nil)
			hi.Put(part, []byte("minf"), nil)
			_, err = e.Rewrite(t.Context(), [][2][]byte{{lo.Ops()[0].Key, hi.Ops()[0].Key}},
				sync.OnceValue(old.Close))
			must(err)
			if names := filesWith(t, dir, marker); len(names) > 0 {
				t.Errorf("it is still in %v", names)
			}
			for i := range 200 {
				var b store.Batch
				b.Put(part, fmt.Appendf(nil, "other%04d", i), nil)
				if v, ok, err := e.Get(b.Ops()[0].Key); !ok || err != nil || len(v) != 4<<10 {
					t.Fatalf("another key is lost: %v, %v", ok, err)
				}
			}
		})
	}
}

// TestEngine_Rewrite_busy has writes, snapshots and compactions come between the steps of Rewrite,
// as they do on a server. The marker is in deleted keys and in overwritten values.
func TestEngine_Rewrite_busy(t *testing.T) { testRewriteBusy(t, testkit.Seed(t), 4) }

func TestEngine_Rewrite_busy_system(t *testing.T) { testRewriteBusy(t, testkit.Seed(t), 24) }

func testRewriteBusy(t *testing.T, seed, rounds uint64) {
	t.Parallel()
	for n := range rounds {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			w := &workload{t: t, rnd: mrand.New(mrand.NewPCG(seed, n)), dir: t.TempDir()}
			var err error
			w.e, err = Open(w.dir, Options{MemTableBytes: 256 << 10})
			w.must(err)
			defer func() { w.must(w.e.Close()) }()
			if n%2 == 0 {
				w.must(w.e.db.RatchetFormatMajorVersion(pebble.FormatNewest))
			}
			for i := range 1000 { // or the share of deletions makes pebble compact by itself
				w.must(w.e.db.Set(fmt.Appendf(nil, "p%04d", i), nil, pebble.NoSync))
			}
			marker := []byte(rand.Text() + rand.Text())
			own := func(i int) []byte { return fmt.Appendf(nil, "m%s%02d", marker, i) }
			for i := range 10 {
				w.must(w.e.db.Set(own(i), marker, pebble.NoSync))
				w.must(w.e.db.Set(hotKey(i), marker, pebble.NoSync))
				w.step()
			}
			w.snapshots = append(w.snapshots, w.e.db.NewSnapshot())
			for i := range 10 {
				w.must(w.e.db.Delete(own(i), pebble.NoSync))
				w.must(w.e.db.Set(hotKey(i), nil, pebble.NoSync))
				w.step()
			}
			_, err = w.e.Rewrite(t.Context(), [][2][]byte{{[]byte("m"), []byte("o")}}, w.settle)
			w.must(err)
			w.closeSnapshots()
			if names := filesWith(t, w.dir, marker); len(names) > 0 {
				t.Errorf("it is still in %v", names)
			}
			for i := range 10 {
				if _, ok, err := w.e.Get(hotKey(i)); !ok || err != nil {
					t.Errorf("another key is lost: %v", err)
				}
			}
		})
	}
}

// TestEngine_Rewrite_ends starts from tables where the deletions that Rewrite itself writes can
// stay behind in every round, because one of pebble's own compactions is faster.
func TestEngine_Rewrite_ends(t *testing.T) {
	t.Parallel()
	marker := []byte(rand.Text())
	own := slices.Concat([]byte("m"), marker)
	tests := map[string]func(w *workload){
		"a table with nothing but a deletion": func(*workload) {},
		"a table that starts inside the range": func(w *workload) {
			for i := range 100 {
				w.must(w.e.db.Set(hotKey(i), nil, pebble.NoSync))
			}
			w.must(w.e.db.Set([]byte("m"), nil, pebble.NoSync))
		},
	}
	for name, fill := range tests {
		t.Run(name, func(t *testing.T) {
			w := &workload{t: t, dir: t.TempDir()}
			var err error
			w.e, err = Open(w.dir, Options{MemTableBytes: 256 << 10})
			w.must(err)
			defer func() { w.must(w.e.Close()) }()
			fill(w)
			w.snapshots = append(w.snapshots, w.e.db.NewSnapshot())
			w.must(w.e.db.Delete(own, pebble.NoSync))
			w.must(w.e.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
			_, err = w.e.Rewrite(t.Context(), [][2][]byte{{[]byte("m"), []byte("o")}}, func() error {
				w.waitForCompactions()
				now := w.e.db.NewSnapshot()
				w.closeSnapshots()
				w.snapshots = append(w.snapshots, now)
				w.waitForCompactions()
				return nil
			})
			w.closeSnapshots()
			w.must(err)
			if names := filesWith(t, w.dir, marker); len(names) > 0 {
				t.Errorf("it is still in %v", names)
			}
		})
	}
}

// workload is what else goes on in an engine.
type workload struct {
	t         *testing.T
	rnd       *mrand.Rand
	dir       string
	e         *Engine
	snapshots []*pebble.Snapshot
}

func hotKey(i int) []byte { return fmt.Appendf(nil, "n%02d", i) }

func (w *workload) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workload) step() {
	switch w.rnd.IntN(8) {
	case 0:
		w.snapshots = append(w.snapshots, w.e.db.NewSnapshot())
	case 1:
		w.must(w.e.db.Flush())
	case 2:
		w.must(w.e.db.Compact(w.t.Context(), []byte("a"), []byte("z"), false))
	case 3:
		w.must(w.e.db.Set(fmt.Appendf(nil, "%c", 'a'+w.rnd.IntN(26)), nil, pebble.NoSync))
	default:
		w.must(w.e.db.Set(hotKey(w.rnd.IntN(10)), nil, pebble.NoSync))
	}
}

// settle ends the snapshots after a while and, like the store, keeps one of the present state.
func (w *workload) settle() error {
	for range 4 {
		w.step()
	}
	quiet := w.rnd.IntN(2) == 0
	if quiet { // nothing is left that would give pebble a reason to compact
		w.must(w.e.db.Compact(w.t.Context(), []byte("a"), []byte("z"), false))
	}
	w.closeSnapshots()
	w.snapshots = append(w.snapshots, w.e.db.NewSnapshot())
	if quiet {
		return nil
	}
	return w.e.db.Set(hotKey(0), nil, pebble.NoSync)
}

func (w *workload) waitForCompactions() {
	testkit.Eventually(w.t, "pebble has ended its compactions", func() bool {
		return w.e.db.Metrics().Compact.NumInProgress == 0
	})
}

func (w *workload) closeSnapshots() {
	for _, s := range w.snapshots {
		w.must(s.Close())
	}
	w.snapshots = nil
}

func filesWith(t *testing.T, dir string, marker []byte) (names []string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a compaction may have ended
			t.Fatal(err)
		}
		if bytes.Contains(b, marker) {
			names = append(names, f.Name())
		}
	}
	return names
}
