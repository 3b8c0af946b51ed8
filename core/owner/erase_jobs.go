package owner

import (
	"cmp"
	"context"
	"maps"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
)

// removeUnfinishedJobs waits for the jobs of others whose parameters name the user, and removes
// the id from them. Killing such a job would let any user stop a migration halfway, and editing its
// statement earlier could change its result. The wait is bounded, as the job may need this worker.
func (x *erasing) removeUnfinishedJobs(ctx context.Context) error {
	all, err := x.Jobs.List()
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, droppedWait)
	defer cancel()
	of := ownerdata.Subject{User: x.user, Alias: x.alias}
	for _, r := range all {
		if r.State.Ended() || maps.Equal(r.Params, redactParams(r.Params, of)) {
			continue
		}
		x.w.Say("waiting for job %s, which names the user", r.ID)
		now, err := x.Jobs.Wait(waiting, r.ID)
		if err != nil && waiting.Err() == nil {
			return err
		}
		if !now.State.Ended() {
			return cmp.Or[error](ctx.Err(), fault.New(fault.TransactionConflict, "job %s names the "+
				"user; the erasure will continue once it has ended, or after KILL JOB", r.ID))
		}
	}
	return x.remove(ctx, jobStore{o: x.Owners})
}
