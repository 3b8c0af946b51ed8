package bulk

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// A script continues as soon as a job has started. Its next statement often removes what the job
// has yet to read, as in INSERT INTO ns.*.new SELECT * FROM ns.*.old; DROP TABLE old. Such a
// statement therefore waits for the job, and fails unless the job completes.

// Use lists the tables of a job.
type Use struct {
	Kind   string
	Target ident.TableID
	Reads  []ident.TableID // the others

	hasView bool
}

func (j *Jobs) useOf(r *job.Request) (Use, error) {
	source, err := sourceOf(r)
	if err != nil {
		return Use{}, err
	}
	tables, reads := j.opts.Catalog.Snapshot(), []ident.TableID{source.Table}
	hasView := false
	for _, named := range plan.Summarize(r.Params[paramSQL]).Uses().Tables {
		ns, name := named.In(ident.NamespaceID(r.Params[paramNamespace]))
		if v := tables.View(ns, ident.TableName(name)); v != nil {
			hasView = true
			inView, _ := tables.ViewTables(v)
			for _, t := range inView {
				reads = append(reads, t.ID)
			}
		} else if t, err := tables.Table(ns, name); err == nil {
			reads = append(reads, t.ID)
		}
	}
	reads = slices.DeleteFunc(reads, func(id ident.TableID) bool { return id == r.TableID })
	return Use{r.Kind, r.TableID, reads, hasView}, nil
}

// AwaitConflicting waits until the unfinished jobs that a statement would disturb have completed.
// It leaves the statement half of its time. REQUIRES: this node leads the system shard.
func (j *Jobs) AwaitConflicting(ctx context.Context, conflicts func(Use) bool) error {
	all, err := j.opts.Manager().List()
	if err != nil {
		return err
	}
	waiting := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	for _, rec := range all {
		if !isUnfinished(&rec) {
			continue
		}
		if use, err := j.useOf(&rec.Request); err != nil {
			return err
		} else if !conflicts(use) {
			continue
		}
		fair.Pause(ctx)
		switch rec, err = j.opts.Manager().Wait(waiting, rec.ID); {
		case err != nil && (ctx.Err() != nil || waiting.Err() == nil):
			return err
		case !rec.State.Ended():
			return stillUsedBy(rec.ID)
		case rec.State != job.Completed:
			return fault.New(fault.InUse, "job %s, a write for all owners that used the table, ended as "+
				"%s; check its error in system.jobs before you run the statement again", rec.ID, rec.State)
		}
	}
	return nil
}

func stillUsedBy(id ident.JobID) error {
	return fault.New(fault.InUse, "job %s, a write for all owners, still uses the table; run the "+
		"statement again after WAIT FOR JOB '%[1]s' shows that it has completed", id)
}

// awaitEarlier orders a new job after those that read its target or write its sources. Jobs with
// the same target are ordered by their queue.
func (j *Jobs) awaitEarlier(ctx context.Context, r *job.Request) error {
	next, err := j.useOf(r)
	if err != nil {
		return err
	}
	own, err := transferOf(r, j.opts.Catalog.Snapshot())
	if err != nil {
		return err
	}
	losses := j.lossesOf(&own)
	return j.AwaitConflicting(ctx, func(u Use) bool {
		return slices.Contains(u.Reads, next.Target) || slices.Contains(next.Reads, u.Target) ||
			slices.ContainsFunc(losses, func(l Loss) bool { return slices.Contains(u.Reads, l.Table) })
	})
}

func isUnfinished(rec *job.Record) bool {
	return (rec.Kind == Insert || rec.Kind == Update || rec.Kind == Delete) && !rec.State.Ended()
}
