package pebblekv_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/pebblekv"
)

// openWithFewSlots returns an engine in whose lookup cache keys often collide.
func openWithFewSlots(t *testing.T) *pebblekv.Engine {
	t.Helper()
	e, err := pebblekv.Open(t.TempDir(), pebblekv.Options{CacheBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeOrFail(t, e) })
	return e
}

func closeOrFail(t *testing.T, c interface{ Close() error }) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func TestSnapshot_readsTheValuesOfItsOwnState(t *testing.T) {
	t.Parallel()
	e, r := openWithFewSlots(t), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	key := func() []byte { return []byte{'a' + byte(r.IntN(12))} }
	var snapshots [4]store.Snapshot
	var states [len(snapshots)]map[string]string
	state := map[string]string{}
	for step := range 3000 {
		var b store.Batch
		switch n := r.IntN(20); {
		case n == 0:
			b.DeleteRange(store.Partition{}, []byte("c"), []byte("h"))
		case n < 4:
			b.Delete(store.Partition{}, key())
		default: // some values are too large for the cache
			b.Put(store.Partition{}, key(), []byte(strconv.Itoa(step)+strings.Repeat("x", r.IntN(600))))
		}
		op := b.Ops()[0]
		if delete(state, string(op.Key)); op.Kind == store.OpPut {
			state[string(op.Key)] = string(op.Value)
		} else if op.Kind == store.OpDeleteRange {
			maps.DeleteFunc(state, func(k, _ string) bool { return k >= string(op.Key) && k < string(op.Value) })
		}
		if err := applyEitherWay(e, &b, step%50 == 0); err != nil {
			t.Fatal(err)
		}
		i := step
		if step >= len(snapshots) {
			i = r.IntN(len(snapshots))
			closeOrFail(t, snapshots[i])
		}
		var err error
		if snapshots[i], err = e.Snapshot(); err != nil {
			t.Fatal(err)
		}
		states[i] = maps.Clone(state)
		for range 30 {
			i, k := r.IntN(min(step+1, len(snapshots))), physical(key())
			got, found, err := readEitherWay(snapshots[i], k, r.IntN(2) == 0)
			if want, exists := states[i][string(k)]; err != nil || found != exists || string(got) != want {
				t.Fatalf("step %d, key %q: got %.8q, %v, %v; want %.8q", step, k, got, found, err, want)
			}
			clear(got) // it is the caller's copy
		}
	}
	for _, s := range snapshots {
		closeOrFail(t, s)
	}
}

// readEitherWay returns a copy of a key's value, which it reads by Get or through an iterator.
func readEitherWay(s store.Snapshot, key []byte, seek bool) ([]byte, bool, error) {
	if !seek {
		return s.Get(key)
	}
	it := s.Scan(nil, nil, false).(store.Seeker)
	value, found := it.Find(key)
	value = bytes.Clone(value)
	return value, found, it.Close()
}

func physical(key []byte) []byte {
	var b store.Batch
	b.Delete(store.Partition{}, key)
	return b.Ops()[0].Key
}

func applyEitherWay(e *pebblekv.Engine, b *store.Batch, async bool) error {
	if !async {
		return e.Apply(b, false)
	}
	wait, err := e.ApplyAsync(b)
	if err != nil {
		return err
	}
	return wait()
}

func TestSnapshot_Get_agreesWithScanDuringWrites(t *testing.T) {
	t.Parallel()
	e := openWithFewSlots(t)
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for range 5000 {
				s, err := e.Snapshot()
				if err != nil {
					t.Error(err)
					return
				}
				it := s.Scan(nil, nil, false)
				for it.Next() {
					if got, _, err := s.Get(it.Key()); err != nil || string(got) != string(it.Value()) {
						t.Errorf("key %q: Get returns %q, %v, but Scan %q", it.Key(), got, err, it.Value())
					}
				}
				closeOrFail(t, it)
				closeOrFail(t, s)
			}
		})
	}
	for i := range 5000 {
		var b store.Batch
		b.Put(store.Partition{}, []byte{'a' + byte(i%4)}, fmt.Append(nil, i))
		if err := e.Apply(&b, false); err != nil {
			t.Error(err)
		}
	}
	readers.Wait()
}
