package owner

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// rewritePoll is how often an erasure checks whether a rewrite has ended.
const rewritePoll = 20 * time.Millisecond

// awaitRewrites waits up to droppedWait for the rewrites in progress, so that short ones don't use
// up the attempts of the erasure's job.
func (x *erasing) awaitRewrites(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, droppedWait)
	defer cancel()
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
		x.w.Say("waiting for ALTER TABLE, which is rewriting %s", t.FullName())
		for slices.ContainsFunc(x.Catalog.Snapshot().All(), func(now *ddl.Table) bool {
			return now.Rewrite != nil && now.Rewrite.ID == t.Rewrite.ID
		}) {
			if retry.Sleep(waiting, rewritePoll) != nil {
				return ctx.Err()
			}
		}
	}
	return nil
}

// refuseDuringRewrite postpones the rest of an erasure while a table is being rewritten. The copy
// may still have the user's rows, and needs the record of their erasure to remove them.
func (x *erasing) refuseDuringRewrite() error {
	for _, t := range x.Catalog.Snapshot().All() {
		if t.Rewrite != nil {
			return errRewriting(t)
		}
	}
	return nil
}

func errRewriting(t *ddl.Table) error {
	return fault.New(fault.TransactionConflict, "ALTER TABLE is rewriting %s; the erasure will "+
		"continue once that has ended", t.FullName())
}

// replaceAuthors replaces the user in the rows of groups, and waits for the rewrites in progress.
// Keys can be replaced only after those.
func (x *erasing) replaceAuthors(ctx context.Context) error {
	conflict := x.remove(ctx, x.stores.authors)
	if conflict != nil && !fault.Is(conflict, fault.TransactionConflict) {
		return conflict
	}
	if err := x.awaitRewrites(ctx); err != nil || conflict == nil {
		return err
	}
	return x.remove(ctx, x.stores.authors)
}
