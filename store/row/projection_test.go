package row_test

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func oldSchema(codec serde.ID) *row.Schema {
	return &row.Schema{Version: 1, Codec: codec, IDs: []ident.ColumnID{1, 2, 3, 4, 5},
		Kinds:  []value.Kind{value.Int32, value.Text, value.Float32, value.Enum, value.Bool},
		Labels: [][]string{3: {"red", "green"}, 4: nil}}
}

// Every subset of the columns reads as it does in a whole row, whatever the codec and the
// changes to the schema.
func TestProjection_AgreesWithReader(t *testing.T) {
	rows := [][]value.Value{
		{value.NewInt(value.Int32, -70000), value.NewText("text"), value.NewFloat(value.Float32, 0.5),
			value.NewEnum(2, "green"), value.NewBool(true)},
		{value.NullValue, value.NewText(""), value.NullValue, value.NullValue, value.NewBool(false)},
	}
	for _, codec := range []serde.ID{serde.Row, serde.JSON, serde.MsgPack, serde.CBOR} {
		stored := oldSchema(codec)
		for name, wanted := range map[string]*row.Schema{
			"unchanged": stored,
			"added":     {IDs: []ident.ColumnID{1, 2, 3, 4, 5, 6}, Kinds: append(slices.Clone(stored.Kinds), value.Text)},
			"dropped":   {IDs: []ident.ColumnID{2, 4}, Kinds: []value.Kind{value.Text, value.Enum}},
			"widened and moved": {IDs: []ident.ColumnID{5, 3, 6, 1},
				Kinds: []value.Kind{value.Bool, value.Float64, value.Text, value.Int64}},
		} {
			n := len(wanted.IDs)
			reader := row.NewReader(stored, wanted, slices.Repeat([]value.Value{value.NewText("fill")}, n))
			for subset := range 1 << n {
				var columns []int
				for i := range n {
					if subset>>i&1 == 1 {
						columns = append(columns, i)
					}
				}
				p, got, want := reader.Project(columns), make([]value.Value, n), make([]value.Value, n)
				for _, vals := range rows {
					payload, err := stored.Encode(vals)
					if err != nil {
						t.Fatal(err)
					}
					for _, rec := range []row.Record{{Schema: 1, Codec: codec, Payload: payload}, {Schema: 1, Codec: codec, Values: vals}} {
						if err := reader.Read(rec, want); err != nil {
							t.Fatal(err)
						}
						err := p.Read(&rec, got)
						if err != nil || slices.ContainsFunc(columns, func(i int) bool { return got[i] != want[i] }) {
							t.Fatalf("%s, codec %d, columns %v: got %v, %v; want %v", name, codec, columns, got, err, want)
						}
					}
				}
			}
		}
	}
}

func TestProjection_SpecialRecords(t *testing.T) {
	s := oldSchema(serde.Row)
	dst := make([]value.Value, 5)
	p := row.NewReader(s, s, dst).Project([]int{1, 3})
	record := func(label int) row.Record {
		payload, err := s.Encode([]value.Value{1: value.NewText("hello"), 3: value.NewEnum(label, ""), 4: {}})
		if err != nil {
			t.Fatal(err)
		}
		return row.Record{Schema: 1, Codec: serde.Row, Payload: payload, Run: 2}
	}
	earlier := record(1).Before(1, 2)
	if err := p.Read(&earlier, dst); err != nil || dst[1].Str() != "he" {
		t.Errorf("a row before an append: %v, %v", dst, err)
	}
	short, unlabelled, other := record(1), record(3), record(1)
	short.Payload, other.Schema = short.Payload[:4], 2
	for _, rec := range []*row.Record{&short, &unlabelled} {
		if err := p.Read(rec, dst); !fault.Is(err, fault.Corruption) {
			t.Errorf("damaged payload %x: %v", rec.Payload, err)
		}
	}
	if err := p.Read(&other, dst); !fault.Is(err, fault.Internal) {
		t.Errorf("a record of another version: %v", err)
	}
}
