package locktable_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
)

func request(name string, mode locktable.Mode) locktable.Request {
	return locktable.Request{Key: locktable.Key{Name: name}, Mode: mode}
}

func TestHolder_Wait_servesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table locktable.Table
		reader, writer, late := table.NewHolder(1), table.NewHolder(2), table.NewHolder(3)
		reader.Try(request("a", locktable.Shared))
		results := make(chan error, 2)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { results <- writer.Wait(t.Context(), request("a", locktable.Exclusive), time.Second) })
		synctest.Wait()
		if late.Try(request("a", locktable.Shared)) != locktable.Blocked {
			t.Error("a reader overtook a waiting writer")
		}
		wg.Go(func() { results <- late.Wait(t.Context(), request("a", locktable.Shared), time.Minute) })
		first, second := <-results, <-results
		if (first == nil) == (second == nil) || !errors.Is(errors.Join(first, second), locktable.ErrTimeout) {
			t.Errorf("got %v and %v, want a timeout that lets the next reader in", first, second)
		}
	})
}

// Holders lock random keys in random order and modes. No two may be inside with conflicting modes,
// and every cycle must be reported as a deadlock rather than end in a timeout.
func TestTable_random(t *testing.T) {
	var table locktable.Table
	var readers, writers [4]atomic.Int32
	var wg sync.WaitGroup
	for id := range uint32(8) {
		wg.Go(func() {
			h := table.NewHolder(id)
			for range 1000 {
				modes := map[int]locktable.Mode{}
				for range 3 {
					key, mode := rand.IntN(len(readers)), []locktable.Mode{locktable.Shared, locktable.Exclusive}[rand.IntN(2)]
					if err := h.Wait(t.Context(), request(strconv.Itoa(key), mode), time.Minute); err != nil {
						if !errors.Is(err, locktable.ErrDeadlock) {
							t.Error(err)
						}
						break
					}
					modes[key] = max(modes[key], mode)
				}
				for key, mode := range modes {
					mine := &readers[key]
					if mode == locktable.Exclusive {
						mine = &writers[key]
					}
					mine.Add(1)
					if w := writers[key].Load(); w > 1 || w == 1 && readers[key].Load() > 0 {
						t.Errorf("key %d has conflicting holders", key)
					}
					mine.Add(-1)
				}
				h.EndTransaction()
			}
		})
	}
	wg.Wait()
	for key := range len(readers) {
		if _, held := table.HolderOf(locktable.Key{Name: strconv.Itoa(key)}); held {
			t.Errorf("key %d is still locked", key)
		}
	}
}
