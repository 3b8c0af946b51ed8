//go:build unix

package cold_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// processorTime includes the goroutines that read ahead, and the garbage collector.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// compact drops overwritten records, which would slow down the steps over cold rows only.
func (f *fixture) compact() {
	_, _, err := f.db.Rewrite(f.t.Context(), []store.Stretch{{Partition: f.table.Part}})
	f.must(err)
}

// perRow runs read, which returns how many rows it has read, after it has warmed the caches.
func perRow(b *testing.B, f *fixture, name string, rows int, read func(v *store.View) int) {
	b.Run(name, func(b *testing.B) {
		v := f.db.View()
		defer v.Release()
		for range 3 {
			read(v)
		}
		b.ReportAllocs()
		start := processorTime(b)
		for b.Loop() {
			if n := read(v); n != rows {
				b.Fatalf("read %d rows, want %d", n, rows)
			}
		}
		b.ReportMetric(float64(processorTime(b)-start)/float64(b.N*rows), "cpu-ns/row")
	})
}

// BenchmarkSmallTable reads 2 of the 10 columns of 10,000 rows. "step" is the store's share.
func BenchmarkSmallTable(b *testing.B) {
	const n = 10_000
	f := newFixture(b, 32<<20)
	f.load(n, 1)
	f.index(2)
	for _, tier := range []string{"hot", "cold"} {
		if tier == "cold" {
			f.flushAll()
		}
		f.compact()
		perRow(b, f, tier+"/step", n, func(v *store.View) (rows int) {
			c := v.Cursor(f.table.Part, row.UserPrefix(owner, 0))
			for c.Seek(store.Range{}); c.Next() && c.Value() != nil; {
				rows++
			}
			f.must(c.Close())
			return rows
		})
		perRow(b, f, tier+"/rows", n, func(v *store.View) int { return f.scanAll(v, twoColumns, false) })
		perRow(b, f, tier+"/batches", n, func(v *store.View) int { return f.scanAll(v, twoColumns, true) })
		for _, rows := range []int{20, 5000} {
			span := table.Span{Hi: append(keyOf(0), keyOf(2*rows)...)}
			perRow(b, f, fmt.Sprint(tier, "/index/", rows), rows, func(v *store.View) int { return f.scanIndex(v, span) })
		}
	}
}

// BenchmarkLargeTable scans 1,000,000 cold rows, which do not fit into the cache.
func BenchmarkLargeTable(b *testing.B) {
	const n = 1_000_000
	f := newFixture(b, 32<<20)
	f.load(n, 1)
	f.flushAll()
	f.compact()
	perRow(b, f, "rows", n, func(v *store.View) int { return f.scanAll(v, twoColumns, false) })
	perRow(b, f, "batches", n, func(v *store.View) int { return f.scanAll(v, twoColumns, true) })
	perRow(b, f, "text", n, func(v *store.View) int { return f.scanAll(v, []int{2, colAmount}, true) })
}
