package cache_test

import (
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/internal/cache"
)

func TestCache_KeepsWhatIsUsed(t *testing.T) {
	c := cache.New[int, string](10)
	c.Put(-1, "used", 1)
	c.Put(-2, "unused", 1)
	for i := range 100 {
		c.Put(i, "other", 1)
		if v, ok := c.Get(-1); !ok || v != "used" || c.Len() > 10 {
			t.Fatalf("after %d others: got %q, %v, with %d entries", i, v, ok, c.Len())
		}
	}
	if _, ok := c.Get(-2); ok {
		t.Error("the unused entry is still there")
	}
	if n := c.Len(); c.Clear() != n || c.Len() != 0 {
		t.Errorf("Clear did not remove and count %d entries", n)
	}
}

func TestCache_RefusesLargeEntries(t *testing.T) {
	c := cache.New[string, int](10)
	c.Put("half", 1, 5)
	c.Put("more", 2, 6)
	if _, ok := c.Get("half"); !ok || c.Len() != 1 {
		t.Errorf("half of the capacity is cached: %v; %d entries, want 1", ok, c.Len())
	}
}

func TestCache_ReturnsTheLastValueAndStaysWithinItsCapacity(t *testing.T) {
	const capacity, keys = 100, 40
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 200 {
		c, sizes := cache.New[int, int](capacity), map[int]int{}
		for range r.IntN(100) {
			key, size := r.IntN(keys), 1+r.IntN(20)
			c.Put(key, size, size)
			sizes[key] = size
			other := r.IntN(keys)
			if got, ok := c.Get(other); ok && got != sizes[other] {
				t.Fatalf("key %d: got %d, want %d", other, got, sizes[other])
			}
		}
		total := 0
		for key := range keys {
			size, _ := c.Get(key)
			total += size
		}
		if total > capacity {
			t.Fatalf("the entries add up to %d, with a capacity of %d", total, capacity)
		}
	}
}

func TestCache_IsSafeForConcurrentUse(t *testing.T) {
	c := cache.New[int, int](16)
	var wg sync.WaitGroup
	for worker := range 4 {
		wg.Go(func() {
			for i := range 2000 {
				key := (i + worker) % 23
				if v, ok := c.Get(key); !ok {
					c.Put(key, -key, 1)
				} else if v != -key {
					t.Errorf("key %d has the value %d", key, v)
				}
				if i%500 == 0 {
					c.Clear()
				}
			}
		})
	}
	wg.Wait()
}
