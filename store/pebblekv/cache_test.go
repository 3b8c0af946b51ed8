package pebblekv

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
)

func TestEngine_cacheKeepsItsSizeWhileScansHoldMemTables(t *testing.T) {
	const cacheBytes, memTableBytes, keys = 2 << 20, 512 << 10, 8000
	e, err := Open(t.TempDir(), Options{CacheBytes: cacheBytes, MemTableBytes: memTableBytes})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	flush := func(prefix string, n int) {
		var b store.Batch
		for i := range n {
			b.Put(store.Partition{}, fmt.Append(nil, prefix, i), make([]byte, 1000))
		}
		if err := e.Apply(&b, false); err != nil {
			t.Fatal(err)
		}
		if err := e.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	waitForFullCache := func(when string) {
		testkit.Eventually(t, "blocks to fill the cache "+when, func() bool {
			it := e.Scan(nil, nil, false)
			for it.Next() {
				it.Value()
			}
			if err := it.Close(); err != nil {
				t.Fatal(err)
			}
			cached := e.Work().CacheBytes
			return cached > cacheBytes*3/4 && cached <= cacheBytes*3/2
		})
	}
	flush("a", keys)
	var scans []store.Iterator
	for range 6 {
		scans = append(scans, e.Scan(nil, nil, false))
		flush("b", 100)
	}
	if held := e.db.Metrics().MemTable.ZombieSize; held < cacheBytes {
		t.Errorf("the scans hold only %d bytes of memtables", held)
	}
	waitForFullCache("during the scans")
	for _, it := range scans {
		if err := it.Close(); err != nil {
			t.Error(err)
		}
	}
	waitForFullCache("after the scans")
}
