package cold_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// damagedBucket flips bits in the third quarter of its files while damaged is set.
type damagedBucket struct {
	object.Bucket
	damaged atomic.Bool
}

type damagedFile struct {
	object.Reader
	bucket *damagedBucket
}

func (b *damagedBucket) Open(ctx context.Context, path string) (object.Reader, error) {
	r, err := b.Bucket.Open(ctx, path)
	return damagedFile{r, b}, err
}

func (f damagedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.Reader.ReadAt(b, at)
	for i := max(at, f.Size()/2); f.bucket.damaged.Load() && i < min(at+int64(n), f.Size()*3/4); i++ {
		b[i-at] ^= 1
	}
	return n, err
}

// Whatever is read repeatedly comes from memory, however many rows it is and however they lie.
func TestReader_CachesRepeatedReads(t *testing.T) {
	const n = 10_000
	for name, read := range map[string]func(f *fixture, v *store.View){
		"scan":    func(f *fixture, v *store.View) { f.scanAll(v, twoColumns, false) },
		"batches": func(f *fixture, v *store.View) { f.compare(v, f.model, everything) },
		"index":   func(f *fixture, v *store.View) { f.scanIndex(v, table.Span{}) },
		"scattered rows": func(f *fixture, v *store.View) {
			f.scanIndex(v, table.Span{Lo: keyOf(7), Hi: keyOf(8)})
		},
		"keys": func(f *fixture, v *store.View) {
			var keys [][]byte
			for id := range 5000 {
				keys = append(keys, keyOf(id))
			}
			p, vals := projectionOf(twoColumns)
			need := needOf(twoColumns)
			need.Rows = 1000
			rows := f.table.RowsByKey(t.Context(), v, owner, keys, need)
			for id := range keys {
				if !rows.Next() {
					t.Fatal(rows.Err())
				}
				rec := rows.Record()
				if f.must(p.Read(&rec, vals)); vals[colAmount] != valuesOf(id, f.model[id])[colAmount] {
					t.Fatalf("row %d is %v", id, vals)
				}
			}
			f.must(rows.Close())
		},
	} {
		f := newFixture(t, 32<<20)
		f.load(n, 1)
		f.index(500)
		f.flushAll()
		v := f.db.View()
		read(f, v)
		read(f, v)
		before := f.reader.Figures()
		read(f, v)
		v.Release()
		after := f.reader.Figures()
		if after.BytesRead != before.BytesRead || after.RowsCached == before.RowsCached ||
			after.RowsCached-before.RowsCached != after.RowsFetched-before.RowsFetched {
			t.Errorf("%s: the third read changes the figures from %+v to %+v", name, before, after)
		}
	}
}

func TestReader_LargeReadsDoNotFillTheCache(t *testing.T) {
	const cacheBytes = 1 << 20
	f := newFixture(t, cacheBytes)
	f.load(40_000, 1)
	f.flushAll()
	v := f.db.View()
	defer v.Release()
	f.scanAll(v, twoColumns, true)
	first := f.reader.Figures().CacheBytes
	for range 3 {
		f.scanAll(v, twoColumns, true)
	}
	if got := f.reader.Figures().CacheBytes; got != first || got > cacheBytes/4 {
		t.Errorf("the cache has %d bytes, and had %d after the first scan", got, first)
	}
}

func TestFinder_Get(t *testing.T) {
	f := newFixture(t, 32<<20)
	f.load(2000, 2)
	f.flush(func(id int, _ bool) bool { return id < 1500 })()
	f.flush(func(id int, cold bool) bool { return !cold && id < 3000 })()
	v := f.db.View()
	defer v.Release()
	finder := f.table.Finder(v, owner)
	p, vals := projectionOf(everything.columns)
	for i := range 4000 {
		id := i * 1237 % 4000
		var rec row.Record
		found, err := finder.Get(t.Context(), keyOf(id), &rec)
		if f.must(err); found != (id%2 == 0) {
			t.Fatalf("row %d: found is %v", id, found)
		}
		if found && (p.Read(&rec, vals) != nil || rec.Thawed != (id < 3000) || !slices.Equal(vals, valuesOf(id, f.model[id]))) {
			t.Fatalf("row %d is %v in %+v", id, vals, rec)
		}
	}
	f.must(finder.Close())
	if got := f.reader.Figures(); got.RowsFetched != 1500 || got.Fetches > 10 {
		t.Errorf("got %+v", got)
	}
}
