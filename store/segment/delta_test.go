package segment

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Integers of every bit width read as the library has written them, with any share of NULLs.
// That includes a page's worth of NULLs after values, which the library can't write as a page.
func TestReader_DeltaPages(t *testing.T) {
	s := &row.Schema{Version: 1, Codec: serde.Row, IDs: []ident.ColumnID{1, 2, 3, 4},
		Kinds: []value.Kind{value.Int64, value.Uint64, value.Int32, value.Uint32}}
	layout := Layout{Table: 1, Schema: s, Key: s.IDs[:1], Columns: []Column{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}}
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{1, 2, 33, 129, pageRows + 1, 6*pageRows - 5} {
		var file bytes.Buffer
		w, err := NewWriter(&file, layout)
		if err != nil {
			t.Fatal(err)
		}
		want := make([][]value.Value, n)
		for i := range want {
			x := r.Uint64() >> (i / 256 % 65)
			want[i] = []value.Value{value.NewBigInt(int64(x)), value.NewUint(value.Uint64, x),
				value.NewInt(value.Int32, int64(int32(x>>20))), value.NewUint(value.Uint32, x>>32)}
			for c := 1; c < len(want[i]); c++ {
				if r.IntN(100) < []int{0, 1, 50, 99, 100}[(i/pageRows+c)%5] {
					want[i][c] = value.NullValue
				}
			}
			if err := w.Append(binary.BigEndian.AppendUint32(nil, uint32(i)), clock.Seq(i*i+1), want[i]); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
		f, err := Open(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), "test")
		if err != nil {
			t.Fatal(err)
		}
		reader, window := f.Reader(nil, nil), Window{}
		for i := range n {
			if !window.Has(uint32(i)) {
				if err := reader.Read(t.Context(), uint32(i), &window); err != nil {
					t.Fatal(err)
				}
			}
			at, _ := window.Find(uint32(i))
			for c := range want[i] {
				if got := window.Columns[c][at]; got != want[i][c] || window.Seqs[at] != clock.Seq(i*i+1) {
					t.Fatalf("row %d of %d, column %d: got %v, want %v", i, n, c, got, want[i][c])
				}
			}
		}
		if _, ok := reader.from[0].(*scalarDecoder[int64]).chunk.(*deltaPages[int64]); !ok {
			t.Error("the library has decoded the pages")
		}
		reader.Close(&window)
	}
}

// A page is never read beyond its end, and the number of values matches the levels.
func FuzzUnpackPage(f *testing.F) {
	page := append([]byte{2, 0, 0, 0, 3, 0x1B, 0x80, 1, 4, 4, 2, 1, 3, 0, 0, 0}, make([]byte, 12)...)
	for i := range page {
		f.Add(page[:i+1], uint8(5))
		for _, b := range []byte{0, 0x41, 0xFF} {
			f.Add(slices.Concat(page[:i], []byte{b}, page[i+1:]), uint8(5))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte, rows uint8) {
		defs := slices.Repeat([]int16{levelPresent}, int(rows))
		rest, present, ok := unpackLevels(slices.Clip(data), defs)
		if !ok || present == 0 {
			return
		}
		if got := len(slices.DeleteFunc(defs, func(d int16) bool { return d == levelNull })); got != present {
			t.Fatalf("%d levels are set, for %d values", got, present)
		}
		long, short := make([]int64, present), make([]int32, present)
		if ok := unpackDeltas(rest, long); ok != unpackDeltas(rest, short) || int32(long[present-1]) != short[present-1] {
			t.Fatalf("%v and %v differ", long, short)
		}
	})
}
