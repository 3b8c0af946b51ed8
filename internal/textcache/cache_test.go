package textcache_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
)

// sized returns a cache whose values are their own sizes.
func sized(opts textcache.Options[int]) *textcache.Cache[int, int] {
	opts.Size = func(n int) int { return n }
	return textcache.New[int](opts)
}

func TestCache_HeapStaysWithinTheBound(t *testing.T) {
	type key struct {
		number int
		nested struct{ names [2]string }
	}
	const bound = 1 << 20
	c := textcache.New[key](textcache.Options[[]string]{Bytes: bound, MaxEntryBytes: bound})
	for _, length := range []int{8, 100, 33_000} {
		c.Clear()
		grown := testkit.HeapGrowth(func() {
			for i := range 3 * bound / (length + 500) {
				request := fmt.Sprintf("%08d", i) + strings.Repeat("x", length+4000)
				k := key{number: i}
				k.nested.names[1] = request[:length]
				c.Load(ident.UserID(request[:8]), k, func(own key) ([]string, error) {
					return []string{own.nested.names[1][:4], strings.Repeat("y", length)}, nil
				})
			}
		})
		if grown > bound || grown < bound/3 {
			t.Errorf("texts of %d bytes: the heap grew by %d, with a bound of %d", length, grown, bound)
		}
		runtime.KeepAlive(c)
	}
}

func TestCache_OneUserCannotFlushTheOthers(t *testing.T) {
	for _, size := range []int{0, 50_000} {
		c := sized(textcache.Options[int]{Bytes: 1 << 20, MaxEntries: 500})
		for i := range 100 {
			c.Put("app", -1-i, 1000)
		}
		for i := range 5000 {
			c.Put("greedy", i, size)
			c.Get(i)
		}
		for i := range 100 {
			if _, ok := c.Get(-1 - i); !ok || c.Len() > 500 {
				t.Fatalf("after a flood of size %d: entry %d is cached: %v, among %d", size, i, ok, c.Len())
			}
		}
	}
}

func TestCache_KeepsWhatIsRead(t *testing.T) {
	c := sized(textcache.Options[int]{Bytes: 1 << 20, MaxEntries: 10})
	c.Put("", -1, 1)
	c.Put("", -2, 1)
	for i := range 100 {
		c.Put("", i, 1)
		if _, ok := c.Get(-1); !ok {
			t.Fatalf("the entry in use is gone after %d others", i)
		}
	}
	if _, ok := c.Get(-2); ok {
		t.Error("the unused entry is still there")
	}
	if c.Clear() != 10 || c.Len() != 0 || c.Bytes() != 0 {
		t.Error("Clear did not remove and count 10 entries")
	}
}

func TestCache_UsersWhoLeftLoseTheirShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sized(textcache.Options[int]{Bytes: 1 << 20, MaxEntries: 100})
		for i := range 100 {
			c.Put(ident.UserID(strconv.Itoa(i)), -1-i, 1)
		}
		misses := 0
		for range 4 {
			misses = 0
			for i := range 50 {
				c.Load("app", i, func(int) (int, error) { misses++; return 1, nil })
			}
			<-time.After(time.Minute)
		}
		if misses != 0 {
			t.Errorf("%d misses after three minutes", misses)
		}
	})
}

func TestCache_DoesNotCacheErrorsOrLargeEntries(t *testing.T) {
	c := textcache.New[string](textcache.Options[string]{Bytes: 1 << 20, MaxEntryBytes: 1000})
	large, refused := strings.Repeat("x", 1000), errors.New("refused")
	if !c.Put("", "key", "small") || c.Put("", "key", large) || c.Put("", large, "small") {
		t.Error("Put must accept only the small entry")
	}
	if v, _ := c.Load("", large, func(k string) (string, error) { return k, nil }); v != large {
		t.Error("Load did not return the large value")
	}
	if _, err := c.Load("", "bad", func(string) (string, error) { return "", refused }); err != refused {
		t.Errorf("got the error %v", err)
	}
	if c.Len() != 0 || c.Bytes() != 0 {
		t.Errorf("%d entries and %d bytes are left", c.Len(), c.Bytes())
	}
}

func TestCache_HitsDoNotAllocate(t *testing.T) {
	c, builds := textcache.New[string](textcache.Options[int]{Bytes: 1 << 20}), 0
	allocs := testing.AllocsPerRun(100, func() {
		c.Load("ann", "key", func(string) (int, error) { builds++; return builds, nil })
	})
	if allocs != 0 || builds != 1 {
		t.Errorf("%v allocations for a hit, and %d builds", allocs, builds)
	}
}

func TestCache_ReturnsTheLastValueUnderConcurrentUse(t *testing.T) {
	const bound, workers = 100_000, 4
	c, seed := sized(textcache.Options[int]{Bytes: bound}), testkit.Seed(t)
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() {
			r, last := rand.New(rand.NewPCG(seed, uint64(worker))), map[int]int{}
			for range 10_000 {
				key := r.IntN(40)*workers + worker
				if got, ok := c.Get(key); ok && got != last[key] || c.Bytes() > bound {
					t.Errorf("key %d: got %d, want %d; %d bytes", key, got, last[key], c.Bytes())
					return
				}
				if last[key] = r.IntN(7000); r.IntN(10) == 0 {
					c.Remove(key)
				} else {
					c.Put(ident.UserID(strconv.Itoa(r.IntN(9))), key, last[key])
				}
			}
		})
	}
	wg.Wait()
}

type node struct {
	name     string
	children []*node
	parent   *node
	labels   map[string]any
}

func TestSizeOf_IsCloseToTheHeap(t *testing.T) {
	root := &node{}
	grown := testkit.HeapGrowth(func() {
		shared := strings.Repeat("s", 100_000)
		for i := range 2000 {
			root.children = append(root.children, &node{name: strings.Repeat("n", i), parent: root,
				labels: map[string]any{"shared": shared, "list": make([]int, 1, 50)}})
		}
	})
	if size := textcache.SizeOf(root); size < grown || size > grown*3/2 {
		t.Errorf("the size is %d, and the heap grew by %d", size, grown)
	}
}

func TestSizer_LeavesOutSharedAndLockedState(t *testing.T) {
	large := &node{name: strings.Repeat("n", 100_000)}
	locked := &struct {
		state *node
		mu    sync.Mutex
	}{state: large}
	sizer := textcache.Sizer{Shared: []reflect.Type{reflect.TypeFor[*node]()}}
	if a, b := sizer.SizeOf([]*node{large}), textcache.SizeOf(locked, nil); max(a, b) > 100 {
		t.Errorf("the sizes are %d and %d", a, b)
	}
}
