package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/expiry"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/maintenance"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
)

// backgroundServices run the work that the other subjects register while they open.
type backgroundServices struct {
	jobKinds []job.Kind
	tasks    []schedule.Entry
	loops    []func(context.Context) // each runs in a goroutine until Close
	closers  []func()                // called in reverse order, after the loops have ended

	jobs      *job.Manager
	shardWork *job.Parts
	schedule  *schedule.Scheduler
	upkeep    *flows.System      // maintenance as flows
	stop      context.CancelFunc // ends the loops
	wg        sync.WaitGroup     // waits for them

	closeWaitsFor atomic.Value // a string for the log, once Close has begun
}

// addJobKinds must be called before openJobs.
func (e *Engine) addJobKinds(kinds ...job.Kind) { e.jobKinds = append(e.jobKinds, kinds...) }

// addTasks registers periodic tasks, which start once all services are open.
func (e *Engine) addTasks(tasks ...schedule.Entry) { e.tasks = append(e.tasks, tasks...) }

// openJobs opens the jobs, which begin later, and the maintenance that starts them.
func (e *Engine) openJobs(context.Context) (err error) {
	expiry := e.newExpiry()
	e.addJobKinds(expiry.Kind(), job.Kind{Name: job.Rewrite, Resume: true, Run: e.runRewrite})
	o := e.opts.Jobs
	o.NewID = func() ident.JobID { return ident.JobID(e.gen.ULID()) }
	o.Now, o.Logger, o.Resting = e.opts.Now, e.opts.Logger, e.InCluster()
	o.Guard = e.guard
	o.Leads = func() bool { return e.Leads(ident.SystemShard) }
	o.Held, o.StorageOf = e.splitter.HoldsJobs, e.storageOfJob
	kept := bulk.Store{
		Kept: job.Kept{Tables: e.tables.Over(e.log), Term: e.self.Duty.Term}, Jobs: e.bulk,
	}
	e.jobs, err = job.Open(context.Background(), kept, append(e.jobKinds, e.opts.JobKinds...), o)
	if err != nil {
		return err
	}
	flushes := flush.NewScheduler(flush.Env{
		Tables: e.cold.Tables, Hot: e.held.Hot, Start: e.jobs.Start, Job: e.jobs.Get,
		Idle: func(t ident.TableID) bool { return !e.jobs.Expected(t, cold.Writers...) },
		Due:  e.copies.Upkeep.Due, Every: e.opts.FlushCheck, Now: e.opts.Now,
	}, e.flushPolicy())
	work := &maintenance.Work{
		Audit: e.audit, Retention: e.retention, Flushes: flushes, Cleaner: e.cleaner, Jobs: e.jobs,
		Storages: e.storages, Copies: e.copies, EvictEvery: e.opts.EvictInterval,
		FlushEvery: e.opts.FlushCheck, FlushTimes: e.opts.Flush.Times, Groups: e.groups,
		Invitations: e.joining.Sweep, OldRows: expiry.StartDue,
		Flows: func(ctx context.Context) error {
			if f := e.Flows(); f != nil {
				return f.Trim(ctx)
			}
			return nil
		},
	}
	e.schedule = schedule.New(context.Background(), schedule.Options{
		Now: e.opts.Now, Look: e.opts.FlushCheck, Duty: e.caughtUp(work), Logger: e.opts.Logger,
	})
	e.actions = &action.Watcher{
		Tables: e.tables.Over(e.log), Node: e.log.Node(), Alarms: e.storageAlarms,
		Leads: func() bool { return e.Leads(ident.SystemShard) }, Members: e.self.Book,
		Watch: e.self.Watch, Now: e.opts.Now,
	}
	e.upkeep = &flows.System{Tables: e.tables, Schedule: e.schedule, Now: e.opts.Now}
	e.addTasks(work.Entries()...)
	e.addTasks(e.actions.Entries()...)
	return nil
}

// newExpiry returns the jobs that enforce the table option RETAIN.
func (e *Engine) newExpiry() *expiry.Jobs {
	return expiry.New(expiry.Options{
		DB: e.db, Cold: e.cold, Catalog: e.catalog, Nodes: e.nodes, Now: e.opts.Now, Guard: e.guard,
		Manager: func() *job.Manager { return e.jobs }, Account: e.auth.Target, Exec: e.writeAsServer,
	})
}

func (e *Engine) writeAsServer(
	ctx context.Context, of ident.UserID, sql string, params []value.Value,
) (affected int64, err error) {
	id, request := owner.As(cmp.Or(of, names.RootUser)), exec.Request{SQL: sql, Params: params}
	err = e.route.Run(ctx, id, request, func(r *exec.Result) error {
		affected = r.Affected
		return nil
	})
	return affected, err
}

// StopJobs stops starting jobs and waits for the running ones to finish. When ctx is
// done, it interrupts the remaining jobs and returns their names. An interrupted job
// either resumes when the engine is next opened or is marked as failed. StopJobs is
// optional; if you call it, call it before Close.
func (e *Engine) StopJobs(ctx context.Context) (cut []string, err error) {
	if e.jobs == nil {
		return nil, nil
	}
	records, err := e.jobs.Close(ctx)
	for _, r := range records {
		cut = append(cut, r.Name())
	}
	return cut, err
}

// RunningJobs returns the number of running jobs.
func (e *Engine) RunningJobs() int { return e.jobs.AtWork() }

// Schedule adds periodic tasks, which run alongside the engine's own until Close. They
// are listed in system.schedules.
func (e *Engine) Schedule(entries ...schedule.Entry) { e.schedule.Add(entries...) }
