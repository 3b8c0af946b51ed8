package owner

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// refuseDuringRewrite postpones the rest of an erasure while a table is being rewritten. The copy
// may still have the user's rows, and needs the record of their erasure to remove them.
func (x *erasing) refuseDuringRewrite(ctx context.Context) error {
	for _, t := range x.Catalog.Snapshot().All() {
		if t.Rewrite == nil {
			continue
		}
		if !x.Jobs.Expected(t.ID, job.Rewrite) { // this job cleans up if the rewrite was abandoned
			_, err := x.Jobs.Start(ctx, job.Request{
				Kind: job.Rewrite, Namespace: t.Namespace, Table: t.Name, TableID: t.ID,
			})
			if err != nil {
				return err
			}
		}
		return fault.New(fault.TransactionConflict, "ALTER TABLE is rewriting %s; the erasure will "+
			"continue once that has ended", t.FullName())
	}
	return nil
}
