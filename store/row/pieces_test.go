package row_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// appendPieces appends to a text of some size as an engine that stores suffixes does, and checks the
// record after each piece. It returns the stored value, and how many bytes were written.
func appendPieces(t testing.TB, id serde.ID, size, pieces int) (stored []byte, written int) {
	t.Helper()
	codec, err := serde.ByID(id)
	if err != nil {
		t.Fatal(err)
	}
	kinds := []value.Kind{value.Int64, value.Text, value.Text}
	payload, err := codec.AppendRow(nil, kinds,
		[]value.Value{value.NewBigInt(1), value.NewText(strings.Repeat("x", size)), value.NewText("after")})
	if err != nil {
		t.Fatal(err)
	}
	tail := &row.Tail{Column: 2, Most: 1 << 24, Layouts: []row.Layout{{Schema: 1, At: 1, Kinds: kinds}}}
	prev, text := row.Record{Seq: 1, Schema: 1, Codec: id, Payload: payload}, []byte("a \"wörd\"\n")
	for range pieces {
		next := row.Record{Seq: prev.Seq + 1, Schema: 1, Codec: id, Run: 2}
		if next.Payload, _, _, err = tail.Append(prev, text); err != nil {
			t.Fatal(err)
		}
		whole, suffix := tail.Encode(prev, next, text)
		if suffix == nil {
			stored, written = whole, written+len(whole)
		} else {
			stored, written = append(stored, suffix...), written+len(suffix)
		}
		for _, form := range [][]byte{whole, stored} {
			if prev, err = row.ParseRecord(form); err != nil || prev.Seq != next.Seq || prev.Run != 2 ||
				!bytes.Equal(prev.Payload, next.Payload) {
				t.Fatalf("codec %d: seq %d reads as %d with %d bytes, %v", id, next.Seq, prev.Seq, len(prev.Payload), err)
			}
		}
	}
	return stored, written
}

func TestTail_EncodeWritesLittleForEachPiece(t *testing.T) {
	for _, id := range []serde.ID{1, 2, 3, 4} {
		for _, size := range []int{0, 5_000, 50_000} {
			const pieces = 300
			if _, written := appendPieces(t, id, size, pieces); written > size+pieces*700 {
				t.Errorf("codec %d: %d pieces after %d bytes wrote %d bytes", id, pieces, size, written)
			}
		}
	}
}

func TestParseRecord_DamagedPieces(t *testing.T) {
	base, _ := appendPieces(t, serde.Row, 5000, 1)
	stored, _ := appendPieces(t, serde.Row, 5000, 2)
	for name, b := range map[string][]byte{
		"a cut payload":    base[:len(base)-1],
		"a cut seq":        stored[:len(base)+8],
		"a cut text":       stored[:len(stored)-1],
		"a repeated piece": append(bytes.Clone(stored), stored[len(base):]...),
		"a lone piece":     stored[len(base):],
	} {
		if _, err := row.ParseRecord(b); !fault.Is(err, fault.Corruption) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
