package cold_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/cold"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/pebblekv"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/segment"
	"github.com/kalamdb/kalamdb-go/store/storetest"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const owner ident.UserID = "ann"

// Positions of columns. A column's id is one more.
const (
	colID     = 0
	colRoom   = 1
	colBody   = 3
	colAmount = 5
	colState  = 8
)

var schema = &row.Schema{Version: 1, Codec: serde.Row, IDs: []ident.ColumnID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10},
	Kinds: []value.Kind{value.Int64, value.Int32, value.Text, value.Text, value.Timestamp, value.Int64, value.Bool,
		value.Float64, value.Enum, value.Uint32},
	Labels: [][]string{colState: {"sent", "read"}, 9: nil}}

// valuesOf returns the row that is written for a key at a seq.
func valuesOf(id int, seq clock.Seq) []value.Value {
	h := uint64(seq) * 0x9E3779B97F4A7C15 >> 20
	vals := []value.Value{value.NewBigInt(int64(id)), value.NewInt(value.Int32, int64(h%100)),
		value.NewText(fmt.Sprint("user", h%50)), value.NewText(fmt.Sprintf("message %x about number %d", h, id)),
		value.NewInt(value.Timestamp, 1_700_000_000_000_000+int64(seq)*1000), value.NewBigInt(int64(h >> 8 % 100_000)),
		value.NewBool(h%3 == 0), value.NewFloat(value.Float64, float64(h%1000)/8),
		value.NewEnum(int(h%2)+1, schema.Labels[colState][h%2]), value.NewUint(value.Uint32, uint64(uint32(h)))}
	if h%7 == 0 {
		vals[9] = value.NullValue
	}
	return vals
}

func keyOf(id int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(id)) }

// fixture is a table with real segments, and a model of its rows.
type fixture struct {
	t       testing.TB
	db      *store.DB
	bucket  object.Bucket
	reader  *cold.Reader
	table   table.Table
	seq     clock.Seq
	segment ident.SegmentID
	model   map[int]clock.Seq // of the owner's live rows
}

func newFixture(t testing.TB, cacheBytes int64) *fixture {
	t.Helper()
	f := &fixture{t: t, bucket: object.OpenMemory(), model: map[int]clock.Seq{}}
	f.db = storetest.OpenDB(t, store.Options{Engine: pebblekv.Name, OpenEngine: pebblekv.Opener(pebblekv.Options{})})
	f.reader = cold.NewReader(cold.Options{CacheBytes: cacheBytes, FileBytes: 32 << 20,
		Bucket: func(context.Context, ident.StorageID) (object.Bucket, error) { return f.bucket, nil }})
	part, err := f.db.CreatePartition("t")
	f.must(err)
	f.table = table.Table{Part: part, Cold: f.reader}
	return f
}

func (f *fixture) must(err error) {
	if err != nil {
		f.t.Helper()
		f.t.Fatal(err)
	}
}

func (f *fixture) commit(stage func(v *store.View, b *store.Batch)) {
	v := f.db.View()
	defer v.Release()
	var b store.Batch
	stage(v, &b)
	f.must(f.db.Commit(&b, false))
}

// load inserts n rows into an empty table, whose ids are multiples of step.
func (f *fixture) load(n, step int) {
	const piece = 20_000
	for lo := 0; lo < n; lo += piece {
		f.commit(func(_ *store.View, b *store.Batch) {
			for i := lo; i < min(lo+piece, n); i++ {
				f.stage(b, table.Write{User: owner, Op: row.Insert}, i*step)
			}
		})
	}
}

func (f *fixture) stage(b *store.Batch, w table.Write, id int) {
	f.seq++
	payload, err := schema.Encode(valuesOf(id, f.seq))
	f.must(err)
	w.PK, w.Seq, w.Last, w.Schema, w.Codec, w.Payload = keyOf(id), f.seq, true, schema.Version, schema.Codec, payload
	_, err = f.table.Stage(b, w)
	f.must(err)
	switch {
	case w.User != owner:
	case w.Op == row.Delete:
		delete(f.model, id)
	default:
		f.model[id] = f.seq
	}
}

// write inserts a row, or else applies op to it.
func (f *fixture) write(u ident.UserID, id int, op row.Op) {
	f.commit(func(v *store.View, b *store.Batch) {
		header, _, err := f.table.Peek(v, u, keyOf(id))
		f.must(err)
		rec, found, err := f.table.Get(f.t.Context(), v, u, keyOf(id))
		f.must(err)
		w := table.Write{User: u, Op: row.Insert}
		if found {
			w.Present = &rec
		}
		if found && !rec.Deleted {
			w.Op = op
		}
		if f.stage(b, w, id); header.Cold {
			f.must(f.table.Lose(v, b, u, header.Place().Segment, f.seq))
		}
	})
}

// flush moves the owner's rows that choose accepts into a new segment. It returns a function
// that makes the records point to it.
func (f *fixture) flush(choose func(id int, cold bool) bool) (swap func()) {
	return f.flushOf(owner, choose)
}

func (f *fixture) flushOf(u ident.UserID, choose func(id int, cold bool) bool) (swap func()) {
	f.segment++
	s := table.Swap{User: u, Segment: f.segment}
	v := f.db.View()
	defer v.Release()
	rows := f.table.Headers(v, u, table.Span{})
	for rows.Next() {
		if rec := rows.Present(); !rec.Deleted && choose(int(binary.BigEndian.Uint32(rows.PK())), rec.Cold) {
			s.Rows = append(s.Rows, table.Moved{PK: slices.Clone(rows.PK()), Seq: rec.Seq, From: rec.Place().Segment,
				Ordinal: uint32(len(s.Rows))})
		}
	}
	if f.must(rows.Close()); len(s.Rows) == 0 {
		return func() {}
	}
	info := f.writeFile(u, pathOf(s.Segment), s.Rows)
	f.commit(func(_ *store.View, b *store.Batch) {
		manifest.Put(b, f.table.Part, u, &manifest.Entry{ID: s.Segment, State: manifest.There, Storage: "local",
			Path: pathOf(s.Segment), Schema: 1, Rows: uint32(info.Rows), Bytes: info.Bytes, MinKey: info.MinKey,
			MaxKey: info.MaxKey, MinSeq: info.MinSeq, MaxSeq: info.MaxSeq, Checksum: info.Checksum})
	})
	return func() {
		for piece := range slices.Chunk(s.Rows, 20_000) {
			f.commit(func(v *store.View, b *store.Batch) {
				_, err := f.table.Swap(v, b, table.Swap{User: u, Segment: s.Segment, Rows: piece}, f.seq)
				f.must(err)
			})
		}
	}
}

func (f *fixture) flushAll() { f.flush(func(int, bool) bool { return true })() }

func pathOf(id ident.SegmentID) string { return fmt.Sprintf("s%d.parquet", uint64(id)) }

func (f *fixture) writeFile(u ident.UserID, path string, rows []table.Moved) (info segment.Info) {
	layout := segment.Layout{Table: 1, User: u, Schema: schema, Key: schema.IDs[:1]}
	for _, id := range schema.IDs {
		layout.Columns = append(layout.Columns, segment.Column{Name: fmt.Sprint("c", uint32(id))})
	}
	f.must(f.bucket.Put(f.t.Context(), path, func(to io.Writer) error {
		w, err := segment.NewWriter(to, layout)
		f.must(err)
		for _, m := range rows {
			f.must(w.Append(m.PK, m.Seq, valuesOf(int(binary.BigEndian.Uint32(m.PK)), m.Seq)))
		}
		info, err = w.Close()
		return err
	}))
	return info
}

// trim removes the history below a seq.
func (f *fixture) trim(below clock.Seq) {
	f.commit(func(v *store.View, b *store.Batch) {
		_, _, _, err := f.table.Trim(v, b, nil, below, 0, 1<<30)
		f.must(err)
	})
}

// erase removes what the owner wrote up to a seq, and the note of that.
func (f *fixture) erase(upTo clock.Seq) {
	for _, entries := range []bool{false, true} {
		f.commit(func(v *store.View, b *store.Batch) {
			_, err := f.table.Erase(v, b, table.Erasure{User: owner, UpTo: upTo, Limit: 1 << 30, Entries: entries}, f.seq)
			f.must(err)
			b.Delete(f.table.Part, table.ErasedKey(owner))
		})
	}
	for id, seq := range f.model {
		if seq <= upTo {
			delete(f.model, id)
		}
	}
}

// index adds index 1, in which rows of the same id modulo groups are neighbours.
func (f *fixture) index(groups int) {
	f.commit(func(_ *store.View, b *store.Batch) {
		for id := range f.model {
			f.table.PutEntry(b, owner, keyOf(id), row.Entry{Index: 1, Columns: keyOf(id % groups)})
		}
	})
}

func needOf(columns []int) table.Need {
	n := table.Need{Values: true, Columns: []ident.ColumnID{}}
	for _, c := range columns {
		n.Columns = append(n.Columns, schema.IDs[c])
	}
	return n
}

func projectionOf(columns []int) (row.Projection, []value.Value) {
	vals := make([]value.Value, len(schema.IDs))
	return row.NewReader(schema, schema, vals).Project(columns), vals
}

var twoColumns = []int{colRoom, colAmount}

func (f *fixture) scanAll(v *store.View, columns []int, batches bool) (n int) {
	p, vals := projectionOf(columns)
	need := needOf(columns)
	need.Batches = batches
	rows := f.table.Scan(f.t.Context(), v, owner, table.Span{})
	for rows.Need(need); rows.Next(); {
		if b := rows.Batch(); b != nil {
			n += len(b.Seqs)
			continue
		}
		f.must(p.Read(rows.Present(), vals))
		n++
	}
	f.must(rows.Close())
	return n
}

func (f *fixture) scanIndex(v *store.View, s table.Span) (n int) {
	p, vals := projectionOf(twoColumns)
	rows := f.table.RowsByIndex(f.t.Context(), v, owner, 1, s)
	for rows.Need(needOf(twoColumns)); rows.Next(); n++ {
		f.must(p.Read(rows.Present(), vals))
	}
	f.must(rows.Close())
	return n
}
