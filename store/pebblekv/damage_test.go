package pebblekv

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/store"
)

func requireOK(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sizedBatch(i, size int) *store.Batch {
	b := &store.Batch{}
	b.Put(part, fmt.Appendf(nil, "key %04d", i), bytes.Repeat([]byte{'v'}, size))
	return b
}

func TestOpen_DamagedLog(t *testing.T) {
	t.Parallel()
	flip := func(name string, data []byte, at int) error {
		data[at] ^= 1
		return os.WriteFile(name, data, 0o600)
	}
	for name, c := range map[string]struct {
		size, batch int
		harm        func(name string, data []byte, at int) error
	}{
		"a bit in a small batch":  {10, 4, flip},
		"a bit in a large batch":  {70_000, 7, flip},
		"a bit in the last batch": {10, 9, flip},
		"a cut":                   {10, 4, func(name string, _ []byte, at int) error { return os.Truncate(name, int64(at)) }},
		"a deleted log":           {10, 0, func(name string, _ []byte, _ int) error { return os.Remove(name) }},
		"a bit in an earlier log": {10, 4, func(name string, data []byte, at int) error {
			next := filepath.Join(filepath.Dir(name), "000099.log")
			return errors.Join(flip(name, data, at), os.WriteFile(next, nil, 0o600))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			e, err := Open(dir, Options{})
			requireOK(t, err)
			_, _, err = e.Upgrade()
			requireOK(t, err)
			for i := range 10 {
				requireOK(t, e.Apply(sizedBatch(i, c.size), true))
			}
			requireOK(t, e.Close())
			logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
			requireOK(t, err)
			newest := logs[len(logs)-1]
			data, err := os.ReadFile(newest)
			requireOK(t, err)
			requireOK(t, c.harm(newest, data, bytes.Index(data, fmt.Appendf(nil, "key %04d", c.batch))))
			for range 2 {
				if _, err := Open(dir, Options{}); !errors.Is(err, wal.ErrDamaged) {
					t.Fatalf("Open: %v", err)
				}
			}
			for _, discard := range []bool{true, false} {
				e, err := Open(dir, Options{DiscardDamagedLog: discard})
				requireOK(t, err)
				if n := count(t, e); n != c.batch {
					t.Errorf("%d batches remain, want %d", n, c.batch)
				}
				requireOK(t, e.Close())
			}
		})
	}
}

// TestOpen_TornLog keeps random pages of what was not synced, also in reused logs.
func TestOpen_TornLog(t *testing.T) {
	t.Parallel()
	r, fs := rand.New(rand.NewPCG(1, 2)), vfs.NewCrashableMem()
	e, err := Open("data", Options{fs: fs, MemTableBytes: 512 << 10})
	requireOK(t, err)
	for i := range 200 {
		requireOK(t, e.Apply(sizedBatch(i, r.IntN(40_000)), i%5 == 0))
		if i%5 == 4 {
			after := mustOpen(t, fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 70, RNG: r}))
			if n := count(t, after); n < i-3 {
				t.Errorf("%d of %d synced batches survived", n, i-3)
			}
			requireOK(t, after.Close())
		}
	}
	requireOK(t, e.Close())
}

// TestOpen_LogEndsNearABlock covers each length of padding before the end of a log's block.
func TestOpen_LogEndsNearABlock(t *testing.T) {
	t.Parallel()
	for size := 32<<10 - 90; size < 32<<10-30; size++ {
		fs := vfs.NewCrashableMem()
		e := mustOpen(t, fs)
		requireOK(t, e.Apply(sizedBatch(0, size), true))
		killed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 2))})
		requireOK(t, e.Close())
		requireOK(t, errors.Join(mustOpen(t, killed).Close(), mustOpen(t, fs).Close()))
	}
}
