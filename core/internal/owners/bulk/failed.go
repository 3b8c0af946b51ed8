package bulk

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A script or flow does not see that a job has failed, and would go on to remove the values that
// the job did not copy. So the record of such a job protects its sources until a later job repeats
// it, its target is dropped, or KILL JOB dismisses it. State in the session would not do: a script
// may send each statement as its own request, and a flow may continue on another node.

// Loss is a part of a table that a statement destroys for all owners.
type Loss struct {
	Table   ident.TableID
	Column  ident.ColumnID // 0 for whole rows
	Dropped bool           // the table or column is removed or emptied, not just written
}

// needs reports whether a statement destroys values that t was to move.
func (t *transfer) needs(losses []Loss) bool {
	if t.Target.ID == 0 || slices.Contains(losses, Loss{Table: t.Target.ID, Dropped: true}) {
		return false // the job's result is not wanted
	}
	for _, ref := range append(slices.Clip(t.Sources), t.Target) {
		for _, l := range losses {
			if l.Table == ref.ID && (l.Column == 0 && ref.ID != t.Target.ID ||
				slices.Contains(ref.Copied, l.Column) ||
				l.Dropped && slices.Contains(ref.Tested, l.Column)) {
				return true
			}
		}
	}
	return false
}

// movesSameColumns reports whether t reads and writes all columns that an earlier job did.
func (t *transfer) movesSameColumns(earlier *transfer) bool {
	covers := func(a, b tableRef) bool { return a.ID == b.ID && containsAll(a.Copied, b.Copied) }
	for _, source := range earlier.Sources {
		if !slices.ContainsFunc(t.Sources, func(r tableRef) bool { return covers(r, source) }) {
			return false
		}
	}
	return covers(t.Target, earlier.Target) && containsAll(t.Assigned, earlier.Assigned)
}

func containsAll(set, part []ident.ColumnID) bool {
	return !slices.ContainsFunc(part, func(c ident.ColumnID) bool { return !slices.Contains(set, c) })
}

// CheckLosses refuses a statement that destroys values which a failed job has not copied.
// REQUIRES: this node leads the system shard.
func (j *Jobs) CheckLosses(losses []Loss) error {
	if len(losses) == 0 {
		return nil
	}
	all, err := j.opts.Manager().List()
	if err != nil {
		return err
	}
	losses = j.withCascades(losses)
	return j.checkFailed(all, func(t *transfer) bool { return t.needs(losses) })
}

// CheckEmptying refuses to delete all rows of a table that an unfinished or failed job reads. It
// does not wait, so it works on any node.
func (j *Jobs) CheckEmptying(table ident.TableID) error {
	all, err := j.opts.Manager().List()
	if err != nil {
		return err
	}
	for _, rec := range all {
		if !isUnfinished(&rec) {
			continue
		}
		if use, err := j.useOf(&rec.Request); err != nil {
			return err
		} else if slices.Contains(use.Reads, table) {
			return stillUsedBy(rec.ID)
		}
	}
	losses := j.withCascades([]Loss{{Table: table}})
	return j.checkFailed(all, func(t *transfer) bool { return t.needs(losses) })
}

// checkOverwrites is CheckLosses for a job. It is called when the job is created, and again when it
// runs, because an earlier job in its queue may have failed in between.
func (j *Jobs) checkOverwrites(ctx context.Context, r *job.Request) error {
	tables := j.opts.Catalog.Snapshot()
	own, err := transferOf(r, tables)
	losses := j.lossesOf(&own)
	if err != nil || len(losses) == 0 {
		return err
	}
	all, err := j.opts.Manager().List()
	if err != nil {
		return err
	}
	conflicts := func(t *transfer) bool { return t.needs(losses) && !own.movesSameColumns(t) }
	position := slices.IndexFunc(all, func(rec job.Record) bool {
		return rec.Params[paramKey] == r.Params[paramKey]
	})
	if position < 0 {
		return j.checkFailed(all, conflicts)
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for i := range position { // a job gives up its turn just before its end is recorded
		if !isUnfinished(&all[i]) {
			continue
		}
		t, err := transferOf(&all[i].Request, tables)
		if err == nil && conflicts(&t) {
			all[i], err = j.opts.Manager().Wait(ctx, all[i].ID)
		}
		if err != nil {
			return err
		}
	}
	return j.checkFailed(all[:position], conflicts)
}

// lossesOf returns the values that a job overwrites or deletes.
func (j *Jobs) lossesOf(t *transfer) (losses []Loss) {
	for _, column := range t.Assigned {
		losses = append(losses, Loss{Table: t.Target.ID, Column: column})
	}
	if t.Deletes {
		losses = append(losses, Loss{Table: t.Target.ID})
	}
	return j.withCascades(losses)
}

// withCascades adds the effects of ON DELETE and ON UPDATE.
func (j *Jobs) withCascades(losses []Loss) []Loss {
	tables := j.opts.Catalog.Snapshot()
	for i := 0; i < len(losses); i++ {
		links := tables.Links(losses[i].Table)
		if links == nil || losses[i].Dropped {
			continue
		}
		for _, l := range links.Children {
			for _, column := range lostInChild(l, losses[i].Column) {
				if loss := (Loss{Table: l.Child.ID, Column: column}); !slices.Contains(losses, loss) {
					losses = append(losses, loss)
				}
			}
		}
	}
	return losses
}

// lostInChild returns the columns that a foreign key overwrites when one of its parent is written.
// As in Loss, 0 stands for deleted rows.
func lostInChild(l *ddl.Link, column ident.ColumnID) []ident.ColumnID {
	referenced := slices.ContainsFunc(l.ParentColumns, func(i int) bool {
		return l.Parent.Columns[i].ID == column
	})
	switch k := l.Key; {
	case column == 0 && k.OnDelete == ddl.Cascade:
		return []ident.ColumnID{0}
	case column == 0 && k.OnDelete == ddl.SetNull,
		referenced && (k.OnUpdate == ddl.Cascade || k.OnUpdate == ddl.SetNull):
		return k.Columns
	}
	return nil
}

type failure struct {
	job.Record
	transfer
}

// failures returns those of the jobs, from oldest to newest, that still protect their sources and
// that conflicts accepts.
func (j *Jobs) failures(all []job.Record, conflicts func(*transfer) bool) ([]failure, error) {
	var failures []failure
	tables := j.opts.Catalog.Snapshot()
	for _, rec := range all {
		failed := Protects(&rec)
		if !failed && (len(failures) == 0 || rec.State != job.Completed) {
			continue
		}
		switch t, err := transferOf(&rec.Request, tables); {
		case err != nil:
			return nil, err
		case !failed:
			failures = slices.DeleteFunc(failures, func(f failure) bool {
				return rec.Kind == f.Kind && t.movesSameColumns(&f.transfer) &&
					(t.Filter == "" || t.Filter == f.Filter)
			})
		case conflicts(&t):
			failures = append(failures, failure{rec, t})
		}
	}
	return failures, nil
}

// checkFailed returns an error for the first of the failures.
func (j *Jobs) checkFailed(all []job.Record, conflicts func(*transfer) bool) error {
	failures, err := j.failures(all, conflicts)
	if err != nil || len(failures) == 0 {
		return err
	}
	f := &failures[0]
	return fault.New(fault.InUse, "the statement would destroy values that job %s, a write to "+
		"%s.*.%s, may not have copied, because it ended as %s; check its error in system.jobs and "+
		"repeat the write, or run KILL JOB '%[1]s' if the values are no longer needed",
		f.ID, f.Namespace, f.Table, f.State)
}

// Protects reports whether a job is an incomplete INSERT or UPDATE that has not been dismissed.
func Protects(rec *job.Record) bool {
	return rec.State.Ended() && rec.State != job.Completed && rec.Kind != Delete &&
		rec.Params[paramTransfer] != ""
}

// Dismiss ends the protection of a job's sources. REQUIRES: Protects(rec).
func Dismiss(ctx context.Context, m *job.Manager, rec *job.Record) error {
	params := maps.Clone(rec.Params)
	delete(params, paramTransfer)
	return m.SetParams(ctx, rec.ID, params)
}

// Store is the store of all jobs. It keeps a failed job for as long as that protects anything.
type Store struct {
	job.Kept
	Jobs *Jobs
}

// Needed returns the jobs that must outlast the retention. Of those that move the same columns it
// returns the newest, so that a scheduled write which always fails does not fill the store.
func (s Store) Needed(ended []job.Record) (map[ident.JobID]bool, error) {
	failures, err := s.Jobs.failures(ended, func(t *transfer) bool {
		return t.Target.ID != 0 && len(t.Sources)+len(t.Target.Copied)+len(t.Target.Tested) > 0
	})
	needed, seen := make(map[ident.JobID]bool), make(map[string]bool)
	for _, f := range slices.Backward(failures) {
		columns := fmt.Sprint(f.Kind, f.transfer.Target, f.Sources, f.Assigned)
		needed[f.ID], seen[columns] = !seen[columns], true
	}
	return needed, err
}
