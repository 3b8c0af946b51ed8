package commit

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// addLease fails unless the context's lease is held in v, and makes that a condition of the commit.
// A single server needs none, since its work ends before it takes a lease again.
func (w *Writer) addLease(ctx context.Context, dated *readset.Set, v *store.View) error {
	if !w.InCluster {
		return nil
	}
	lease := readset.LeaseOf(ctx)
	if lease == nil {
		return nil
	}
	part, ok := v.Partition(lease.Partition)
	if !ok {
		return readset.ErrLeaseLost
	}
	stored, found, err := table.Table{Part: part}.Peek(v, lease.Owner, lease.Key)
	if err != nil {
		return err
	}
	if !found || stored.Seq != lease.Seq {
		return readset.ErrLeaseLost
	}
	var read readset.Set
	read.Add(lease.Target, readset.Span{Lo: lease.Key, Hi: append(slices.Clip(lease.Key), 0)})
	return w.dateReads(ctx, dated, v, &read)
}
