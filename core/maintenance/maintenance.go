// Package maintenance lists the periodic tasks, each with its schedule and node. The work itself is
// that of other packages; core/schedule runs the list. The package starts no goroutine.
package maintenance

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/accountindex"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/retention"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Work is what there is to do, by those who do it.
type Work struct {
	Audit     *audit.Log
	Retention *retention.Keeper
	Flushes   *flush.Scheduler
	Cleaner   *cleanup.Cleaner
	Groups    *group.Groups
	Jobs      *job.Manager
	Storages  *storage.Registry
	Copies    *cold.Copies
	Flows     func(context.Context) error // removes old runs of flows
	// OldRows starts the jobs that enforce the table option RETAIN. It may be nil.
	OldRows func(context.Context) error
	// Invitations removes expired invitations. It may be nil.
	Invitations func(context.Context) error

	EvictEvery time.Duration  // between two removals of expired rows
	FlushEvery time.Duration  // between two looks at what is to be flushed
	FlushTimes schedule.Times // when all is flushed; may be zero
}

// Entries returns the list. What begins at once does so for a process that lives shortly, again
// and again; what waits lets the start go first.
func (w *Work) Entries() []schedule.Entry {
	const (
		soon = 10 * time.Minute
		gone = "user data must be deleted on time"
	)
	all := []schedule.Entry{
		{Name: "write the audit log", Times: schedule.Every(time.Second), Run: w.Audit.Flush},
		{Name: "trim the audit log", Flow: "trim_audit_log", Needed: "the audit log would fill " +
			"the disk",
			Times: schedule.Every(time.Minute), First: schedule.AtOnce, Place: schedule.ShardLeaders,
			Run: w.Retention.TrimAudit},
		{Name: "trim history", Flow: "trim_history", Needed: "history would fill the disk",
			Times: schedule.Every(time.Minute), First: schedule.AtOnce, Place: schedule.ShardLeaders,
			Run: w.Retention.TrimHistory},
		{Name: "remove old labels", Times: schedule.Every(time.Hour), First: soon,
			Place: schedule.ShardLeaders, Run: w.Retention.TrimLabels},
		{Name: "remove expired rows", Flow: "remove_expired_rows",
			Needed: "expired STREAM rows would fill the disk",
			Times:  schedule.Every(w.EvictEvery), Place: schedule.ShardLeaders,
			Run: w.Retention.EvictExpired},
		{Name: "flush and compact", Flow: "flush_and_compact", Times: schedule.Every(w.FlushEvery),
			Place: schedule.SystemLeader, Run: w.Flushes.Look},
		{Name: "sweep storages", Flow: "sweep_storages", Times: schedule.Every(24 * time.Hour),
			First: soon, Place: schedule.SystemLeader, Run: w.sweepStorages},
		{Name: "remove dropped users and groups", Flow: "remove_dropped_users", Needed: gone,
			Times: schedule.Every(time.Hour), First: soon, Place: schedule.SystemLeader,
			Run: w.removeOwners},
		{Name: "remove old jobs", Flow: "remove_old_jobs", Times: schedule.Every(10 * time.Minute),
			Place: schedule.SystemLeader, Run: w.Jobs.Forget},
		{Name: "remove old runs of flows", Flow: "remove_old_flow_runs", Needed: gone,
			Times: schedule.Every(time.Minute), Place: schedule.ShardLeaders, Run: w.Flows},
		{Name: "scrub files", Flow: "scrub_files", Times: scrubTimes, Place: schedule.SystemLeader,
			Run: func(ctx context.Context) error {
				_, err := w.Jobs.Start(ctx, job.Request{Kind: shardfiles.ScrubJob})
				return err
			}},
		{Name: "check failing storages", Times: schedule.Every(30 * time.Second),
			Run: func(ctx context.Context) error { w.Storages.Probe(ctx); return nil }},
		{Name: "remove abandoned uploads", Times: schedule.Every(time.Hour), First: schedule.AtOnce,
			Run: func(ctx context.Context) error { w.Storages.SweepUploads(ctx); return nil }},
	}
	if w.Groups != nil {
		first := schedule.AtOnce
		if hasManyAccounts(w.Groups.DB) { // the first run reads them all, which would slow the start
			first = soon
		}
		all = append(all, schedule.Entry{Name: "replace dropped admins of groups",
			Times: schedule.Every(soon), First: first, Place: schedule.SystemLeader,
			Run: w.Groups.ReplaceDroppedAdmins})
	}
	if w.OldRows != nil {
		all = append(all, schedule.Entry{Name: "delete old rows", Flow: "delete_old_rows",
			Times: schedule.Every(w.EvictEvery), Place: schedule.SystemLeader, Run: w.OldRows})
	}
	if w.Invitations != nil {
		all = append(all, schedule.Entry{Name: "remove expired invitations",
			Times: schedule.Every(time.Hour), First: soon, Place: schedule.SystemLeader,
			Run: w.Invitations})
	}
	if !w.FlushTimes.IsZero() {
		all = append(all, schedule.Entry{Name: "flush at set times", Flow: "flush_at_set_times",
			Times: w.FlushTimes, Place: schedule.SystemLeader, Run: w.Flushes.FlushAll})
	}
	if w.Copies.Peers != nil {
		all = append(all, schedule.Entry{Name: "compare replicas", Flow: "compare_replicas",
			Times: weekly, Place: schedule.SystemLeader, Run: func(ctx context.Context) error {
				return w.ask(ctx, []job.Request{{Kind: job.Compare}})
			}})
	}
	return append(all, w.Copies.Entries()...)
}

// hasManyAccounts returns false after an error, which the task that reads the accounts will report.
func hasManyAccounts(db *store.DB) bool {
	part, err := accountindex.Partition(db)
	if err != nil {
		return false
	}
	v := db.View()
	defer v.Release()
	count, err := table.Table{Part: part}.Count(v)
	return err == nil && count > 20_000
}

// weekly is the night to Sunday, which reads.
var weekly, _ = schedule.Parse("0 2 * * 0")

// scrubTimes is a day before the comparison of replicas, which also reads everything.
var scrubTimes, _ = schedule.Parse("0 2 * * 6")

// Duty is schedule.Options.Duty. What the leaders of shards do looks itself which ones this node
// leads.
func (w *Work) Duty(
	ctx context.Context, p schedule.Place, run func(context.Context) error,
) error {
	if p == schedule.SystemLeader {
		return w.Jobs.InShift(ctx, run)
	}
	return run(ctx)
}

// sweepStorages asks for the sweeps of all storages.
func (w *Work) sweepStorages(ctx context.Context) error {
	ids, err := w.Storages.IDs()
	if err != nil {
		return err
	}
	var sweeps []job.Request
	for _, id := range ids {
		sweeps = append(sweeps, cold.SweepOf(id))
	}
	return w.ask(ctx, sweeps)
}

// removeOwners asks for the removal of what dropped groups have, and dropped users who can't be
// restored any more.
func (w *Work) removeOwners(ctx context.Context) error {
	ids, err := w.Cleaner.Leaving(ctx)
	if err != nil {
		return err
	}
	var removals []job.Request
	for _, id := range ids {
		removals = append(removals, cleanup.OfOwner(id))
	}
	return w.ask(ctx, removals)
}

// ask starts jobs. Those for which there is no room are asked for again the next time.
func (w *Work) ask(ctx context.Context, requests []job.Request) error {
	for _, r := range requests {
		_, err := w.Jobs.Start(ctx, r)
		if err != nil && !fault.Is(err, fault.RateLimitExceeded) {
			return err
		}
	}
	return nil
}
