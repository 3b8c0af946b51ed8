package cold_test

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Each row of a page is in another block, and the blocks of one page exceed the cache.
func TestReader_CachesScatteredRows(t *testing.T) {
	const n, step, pages, cacheBytes = 20_000, 500, 5, 512 << 10
	f := newFixture(t, cacheBytes)
	f.load(n, 1)
	f.flushAll()
	readPage := func(first int, columns []int, window int) {
		t.Helper()
		v := f.db.View()
		defer v.Release()
		var keys [][]byte
		for id := first; id < n; id += step {
			keys = append(keys, keyOf(id))
		}
		p, vals := projectionOf(columns)
		need := table.Need{Columns: needOf(columns).Columns, Rows: window}
		rows := f.table.RowsByKey(t.Context(), v, owner, keys, need)
		defer func() { f.must(rows.Close()) }()
		for id := first; id < n; id += step {
			if !rows.Next() {
				t.Fatal(rows.Err())
			}
			rec, want := rows.Record(), valuesOf(id, f.model[id])
			f.must(p.Read(&rec, vals))
			if slices.ContainsFunc(columns, func(c int) bool { return vals[c] != want[c] }) {
				t.Fatalf("row %d is %v, want %v", id, vals, want)
			}
		}
	}
	readPages := func(count int) (bytesRead int64) {
		before := f.reader.Figures().BytesRead
		for page := range count {
			readPage(page, everything.columns, 0)
		}
		return f.reader.Figures().BytesRead - before
	}

	readPage(0, twoColumns, 1000) // rows that lack columns must not be cached
	footer := f.reader.Figures().CacheBytes
	readPages(pages)
	if got := readPages(pages); got != 0 {
		t.Errorf("the second read of the pages takes %d bytes from the file", got)
	}

	for page := range 3 * pages {
		readPage(page, everything.columns, 1) // small fetches cache whole blocks too
	}
	if got := f.reader.Figures().CacheBytes - footer; got > cacheBytes {
		t.Errorf("the cache has %d bytes, want at most %d", got, cacheBytes)
	}

	readPages(1)
	f.write(owner, step, row.Update)
	f.flushAll()
	readPages(1)
}
