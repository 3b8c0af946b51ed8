package cold_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/storetest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// query is a read of the ids [lo, hi), where 0 is no bound. If below is not 0, it is only
// about rows whose column filtered is less.
type query struct {
	lo, hi   int
	columns  []int // start with colID
	filtered int
	below    int64
}

var everything = query{columns: []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}}

func (q query) open(ctx context.Context, f *fixture, v *store.View) *table.Rows {
	span := table.Span{Lo: keyOf(q.lo)}
	if q.hi != 0 {
		span.Hi = keyOf(q.hi)
	}
	need := needOf(q.columns)
	need.Batches = true
	if q.below != 0 {
		need.ColdFilter = func() *row.Filter {
			kind := schema.Kinds[q.filtered]
			return &row.Filter{Conditions: []row.Condition{{Column: schema.IDs[q.filtered], Kind: kind,
				Max: value.NewInt(kind, q.below-1), Meets: func(v value.Value) bool { return v.Int() < q.below }}}}
		}
	}
	rows := f.table.Scan(ctx, v, owner, span)
	rows.Need(need)
	return rows
}

// read returns the ids and seqs of the live rows that meet q, and checks their values.
func (f *fixture) read(v *store.View, q query) (got [][2]int, batched int, err error) {
	p, vals := projectionOf(q.columns)
	add := func(seq clock.Seq) {
		id := int(vals[colID].Int())
		want := valuesOf(id, seq)
		if slices.ContainsFunc(q.columns, func(c int) bool { return vals[c] != want[c] }) {
			f.t.Fatalf("columns %v of row %d are %v, want %v", q.columns, id, vals, want)
		}
		if q.below == 0 || vals[q.filtered].Int() < q.below {
			got = append(got, [2]int{id, int(seq)})
		}
	}
	rows := q.open(f.t.Context(), f, v)
	for rows.Next() {
		b := rows.Batch()
		if b == nil {
			if rec := rows.Present(); !rec.Deleted {
				f.must(p.Read(rec, vals))
				add(rec.Seq)
			}
			continue
		}
		for c, column := range b.Columns {
			if needed := slices.Contains(q.columns, c); len(b.Seqs) == 0 || b.Schema != schema.Version ||
				needed && len(column) != len(b.Seqs) || !needed && column != nil {
				f.t.Fatalf("column %d of a batch of %d rows has %d values", c, len(b.Seqs), len(column))
			}
		}
		for i, seq := range b.Seqs {
			for _, c := range q.columns {
				vals[c] = b.Columns[c][i]
			}
			add(seq)
		}
		batched += len(b.Seqs)
	}
	return got, batched, rows.Close()
}

// compare checks a read against a model, and returns how many rows came in batches.
func (f *fixture) compare(v *store.View, model map[int]clock.Seq, q query) (batched int) {
	f.t.Helper()
	got, batched, err := f.read(v, q)
	f.must(err)
	var want [][2]int
	for _, id := range slices.Sorted(maps.Keys(model)) {
		if id >= q.lo && (q.hi == 0 || id < q.hi) && (q.below == 0 || valuesOf(id, model[id])[q.filtered].Int() < q.below) {
			want = append(want, [2]int{id, int(model[id])})
		}
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("%+v at seq %d: the %d rows differ from the model's %d", q, f.seq, len(got), len(want))
	}
	return batched
}

func (f *fixture) compareNow(q query) (batched int) {
	f.t.Helper()
	v := f.db.View()
	defer v.Release()
	return f.compare(v, f.model, q)
}

// dense returns a table of n cold rows with even ids, which a scan has found to be dense.
func dense(t *testing.T, n int, cacheBytes int64) *fixture {
	f := newFixture(t, cacheBytes)
	f.load(n, 2)
	f.flushAll()
	if batched := f.compareNow(everything); batched != 0 {
		t.Fatalf("the first scan skips %d records", batched)
	}
	return f
}

func TestBatches_AfterEachKindOfChange(t *testing.T) {
	const n = 6000
	for name, c := range map[string]struct {
		change func(f *fixture)
		kept   bool // most notes survive
	}{
		"nothing": {func(*fixture) {}, true},
		"insert":  {func(f *fixture) { f.write(owner, 5001, row.Insert) }, true},
		"update":  {func(f *fixture) { f.write(owner, 5000, row.Update) }, false},
		"delete":  {func(f *fixture) { f.write(owner, 5000, row.Delete) }, false},
		"insert, flushed": {func(f *fixture) {
			f.write(owner, 5001, row.Insert)
			f.flush(func(_ int, cold bool) bool { return !cold })()
		}, true},
		"insert, trimmed": {func(f *fixture) {
			f.write(owner, 5001, row.Insert)
			f.trim(f.seq + 1)
		}, false},
		"insert, earlier history trimmed": {func(f *fixture) {
			f.write(owner, 5001, row.Insert)
			f.trim(f.seq)
		}, true},
		"another owner writes": {func(f *fixture) { f.write("bob", 5001, row.Insert) }, true},
		"compaction of a part": {func(f *fixture) { f.flush(func(id int, _ bool) bool { return id/100 == 50 })() }, false},
		"erasure of a part": {func(f *fixture) {
			f.write(owner, 5000, row.Update)
			f.erase(3000)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := dense(t, n, 1)
			c.change(f)
			if batched := f.compareNow(everything); c.kept != (batched > n/2) {
				t.Errorf("%d rows in batches", batched)
			}
			if batched := f.compareNow(everything); batched < len(f.model)*8/10 {
				t.Errorf("%d rows in batches at the next scan", batched)
			}
		})
	}
}

// An erasure removes rows from the middle of a dense range without leaving any change.
func TestBatches_ErasureWithinARange(t *testing.T) {
	f := newFixture(t, 1)
	f.write(owner, 3001, row.Insert)
	f.load(3000, 2)
	f.flushAll()
	f.compareNow(everything)
	f.erase(1)
	if f.compareNow(everything); f.compareNow(everything) == 0 {
		t.Error("no batches after the erasure")
	}
}

func TestBatches_OlderViewKeepsItsRows(t *testing.T) {
	f := dense(t, 3000, 1)
	f.write(owner, 3001, row.Insert)
	old, model := f.db.View(), maps.Clone(f.model)
	defer old.Release()
	f.write(owner, 3001, row.Delete)
	f.trim(f.seq + 1)
	if f.compareNow(everything); f.compareNow(everything) == 0 {
		t.Fatal("no batches")
	}
	f.compare(old, model, everything)
}

// replace overwrites the table's partition with its state in a view, as a Raft snapshot does.
func (f *fixture) replace(from *store.View) {
	f.commit(func(_ *store.View, b *store.Batch) { b.DeleteRange(f.table.Part, nil, nil) })
	f.commit(func(_ *store.View, b *store.Batch) {
		it := from.Scan(f.table.Part, store.Range{})
		for it.Next() {
			b.Put(f.table.Part, slices.Clone(it.Key()), slices.Clone(it.Value()))
		}
		f.must(it.Close())
	})
}

func randomQuery(r *rand.Rand, ids int) query {
	q := query{columns: []int{colID, colRoom}}
	for c := 2; c < len(schema.IDs); c++ {
		if r.IntN(4) == 0 {
			q.columns = append(q.columns, c)
		}
	}
	if r.IntN(3) == 0 {
		q.lo = r.IntN(ids)
		q.hi = q.lo + 1 + r.IntN(ids)
	}
	switch r.IntN(5) {
	case 0:
		q.filtered, q.below = colRoom, int64(1+r.IntN(100))
	case 1:
		q.filtered, q.below = colID, int64(1+r.IntN(ids))
	}
	return q
}

func TestBatches_AgreeWithModel_system(t *testing.T) {
	const n = 5000
	for _, cacheBytes := range []int64{1, 2 << 20, 32 << 20} {
		r := storetest.Seed(t)
		f := dense(t, n, cacheBytes)
		old, oldModel := f.db.View(), maps.Clone(f.model)
		batched, swap := 0, func() {}
		for range 120 {
			switch lo, op := r.IntN(2*n), r.IntN(40); {
			case op < 12:
				f.write(owner, lo|1, row.Delete) // mostly an insert
			case op < 16:
				f.write(owner, lo, []row.Op{row.Update, row.Delete}[r.IntN(2)])
			case op < 19:
				f.write("bob", lo, row.Update)
			case op < 22:
				swap()
				swap = f.flush(func(_ int, cold bool) bool { return !cold })
			case op < 25:
				swap()
				hi, hot := lo+r.IntN(2*n), r.IntN(2) == 0
				swap = f.flush(func(id int, cold bool) bool { return id >= lo/2 && id < hi && (cold || hot) })
			case op < 28:
				swap()
				swap = func() {}
			case op < 33:
				f.trim(f.seq + 1 - clock.Seq(r.IntN(3)))
			case op < 34:
				f.erase(clock.Seq(r.IntN(n / 4)))
			case op < 36:
				v := f.db.View()
				f.replace(v)
				v.Release()
			default:
				old.Release()
				old, oldModel = f.db.View(), maps.Clone(f.model)
			}
			for range r.IntN(3) {
				batched += f.compareNow(randomQuery(r, 2*n))
			}
			if r.IntN(5) == 0 {
				f.compare(old, oldModel, randomQuery(r, 2*n))
			}
		}
		if old.Release(); batched < 10*n {
			t.Errorf("cache of %d bytes: only %d rows came in batches", cacheBytes, batched)
		}
	}
}

// A run crosses row groups, of which some are pruned.
func TestBatches_AcrossRowGroups(t *testing.T) {
	const n = 70_000
	f := dense(t, n, 32<<20)
	q := query{columns: []int{colID, 9}, filtered: colID, below: 2 * 40_000}
	for range 3 {
		if batched := f.compareNow(q); batched < 39_000 || batched > 2*32768 {
			t.Errorf("%d rows in batches", batched)
		}
	}
}

// Damage is reported at the same row, and with the same error, as without batches.
func TestBatches_DamagedFile(t *testing.T) {
	const n = 70_000
	f := newFixture(t, 1)
	f.load(n, 2)
	f.flushAll()
	bucket := &damagedBucket{Bucket: f.bucket}
	f.bucket = bucket
	v := f.db.View()
	defer v.Release()
	q := query{columns: []int{colID, colBody}}
	bucket.damaged.Store(true)
	want, _, wantErr := f.read(v, q)
	bucket.damaged.Store(false)
	f.compare(v, f.model, q)
	bucket.damaged.Store(true)
	got, batched, err := f.read(v, q)
	if !fault.Is(err, fault.Corruption) || wantErr == nil || err.Error() != wantErr.Error() ||
		!slices.Equal(got, want) || batched < 30_000 {
		t.Errorf("%d rows, %d in batches, %v; want %d rows, %v", len(got), batched, err, len(want), wantErr)
	}
}

// A valid file with other rows in the place of a segment is not read.
func TestBatches_ReplacedFile(t *testing.T) {
	const n = 3000
	f := dense(t, n, 1)
	var rows []table.Moved
	for i := range n {
		rows = append(rows, table.Moved{PK: keyOf(2 * i), Seq: f.model[2*i]})
	}
	rows[2000].Seq = 1
	f.must(f.bucket.Delete(t.Context(), pathOf(1)))
	f.writeFile(owner, pathOf(1), rows)
	f.reader.Forget(f.table.Part.ID, 1)
	v := f.db.View()
	defer v.Release()
	for range 3 {
		if got, _, err := f.read(v, everything); len(got) != 2000 || !fault.Is(err, fault.Corruption) {
			t.Errorf("%d rows, %v", len(got), err)
		}
	}
}

func TestBatches_StopWithTheirContext(t *testing.T) {
	f := dense(t, 10_000, 32<<20)
	f.compareNow(everything) // caches the columns
	v := f.db.View()
	defer v.Release()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	rows := everything.open(ctx, f, v)
	for rows.Next() && rows.Batch() == nil {
	}
	if rows.Batch() == nil {
		t.Fatal("no batch")
	}
	rows.Seek(table.Span{Lo: keyOf(10)})
	if !rows.Next() || rows.Batch() != nil || !slices.Equal(rows.PK(), keyOf(10)) {
		t.Fatalf("a seek does not end the run: %v", rows.Err())
	}
	for rows.Next() && rows.Batch() == nil {
	}
	cancel()
	if rows.Next() || rows.Batch() != nil || !fault.Is(rows.Close(), fault.From(context.Canceled).Code) {
		t.Errorf("a walk goes on after its context has ended: %v", rows.Err())
	}
}
