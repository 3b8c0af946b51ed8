package cold

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// EachWritten calls visit with every row in a segment's file, including rows that have been changed
// or deleted since. Columns other than the given ones are NULL.
func (r *Reader) EachWritten(ctx context.Context, v *store.View, p store.Partition, u ident.UserID,
	id ident.SegmentID, columns []ident.ColumnID, visit func(row.Record) error,
) error {
	f, err := r.open(ctx, v, p, u, fileKey{p.ID, id})
	if err != nil {
		return err
	}
	const rowsAtOnce = 8192
	schema := f.Layout().Schema
	for first := int64(0); first < f.NumRows(); first += rowsAtOnce {
		ordinals := make([]uint32, min(rowsAtOnce, f.NumRows()-first))
		for i := range ordinals {
			ordinals[i] = uint32(first) + uint32(i)
		}
		b, err := r.read(ctx, f, ordinals, columns)
		for i := 0; err == nil && i < len(ordinals); i++ {
			err = visit(row.Record{Seq: b.Seqs[i]}.Thaw(schema.Version, schema.Codec, b.Payloads[i]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
