package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// ownerServices work on all data of users and groups.
type ownerServices struct {
	owners   *owner.Owners
	cleaner  *cleanup.Cleaner
	erasures *erasure.Register
	backups  *backup.Backups
	bulk     *bulk.Jobs
}

// Owners returns the service for operations on all of a user's or group's data, such as
// export, import and erasure.
func (e *Engine) Owners() *owner.Owners { return e.owners }

// Backups returns the service that creates and restores backups.
func (e *Engine) Backups() *backup.Backups { return e.backups }

// openOwnerJobs opens the jobs that work on all data of one owner, or on a table of all owners.
func (e *Engine) openOwnerJobs(context.Context) error {
	e.cleaner = &cleanup.Cleaner{
		DB: e.db, Catalog: e.catalog, Accounts: e.accounts, Groups: e.groups, Clock: e.clock,
		Parts: e.shardWork, Machine: e.machine, Now: e.opts.Now, Retention: e.opts.UserRetention,
		Bucket: e.storages.Bucket, Guard: e.guard,
		Busy: func(t ident.TableID) bool { return e.jobs.Working(t, cold.Writers...) },
		Save: func(ctx context.Context, t *ddl.Table, owner ident.UserID, last bool) error {
			return e.backups.SaveDropped(ctx, t, owner, last)
		},
	}
	e.openGuestCleanup()
	e.openBulkJobs()
	e.addJobKinds(owner.Kinds(e.Owners)...)
	e.addJobKinds(backup.Kinds(e.Backups)...)
	return nil
}

// openOwners opens exports, imports, erasures and backups.
func (e *Engine) openOwners(context.Context) error {
	owners := owner.Parts{
		Tables: e.tables, Catalog: e.catalog, Nodes: e.nodes, Tier: e.cold, Files: e.files,
		Jobs: e.jobs, Gen: e.gen, Run: e.route.Run, Target: e.auth.Target, Now: e.opts.Now,
		Release: e.opts.Release, Accounts: e.accounts, Groups: e.groups, Cleaner: e.cleaner,
		Work: e.shardWork, Audit: e.audit, Erasures: e.erasures, Copies: e.copies,
		Tell: func(ctx context.Context) error { return e.backups.TellErased(ctx) },

		Quotas: *e.quotas.ledgers.Load(), Board: e.exec.Board, Sessions: e.sessions,
		Logger: e.opts.Logger, Flows: e.flowService, Topics: e.topicService, Reload: e.follow,
		ForgetCached: e.sql.ForgetOwners, EvictExpired: e.retention.EvictHidden,
		Wiring: wiring.Owners{PurgeWords: e.settler.PurgeOwner},
	}
	if e.InCluster() {
		owners.Renew = e.self.Log
	}
	e.owners = owner.New(owners)
	e.cleaner.EraseDocuments = e.owners.EraseDocuments
	e.cleaner.Disown, e.cleaner.CanDisown = e.owners.Disown, e.owners.CanDisown
	e.cleaner.RemoveExports = e.owners.RemoveGroupExports
	e.backups = backup.New(backup.Parts{
		Tables: e.tables, Catalog: e.catalog, Machine: e.machine, Storages: e.storages, Tier: e.cold,
		Files: e.files, Owners: e.owners, Jobs: e.jobs, Gen: e.gen, Adopt: e.exec.Adopt,
		Follow: e.follow, Run: e.route.Run, Erasures: e.erasures, Violates: e.sql.Violates,
		Alone: !e.InCluster(), Database: e.storages.Database(), Release: e.opts.Release,
		Now: e.opts.Now, ComputeGenerated: e.sql.ComputeGenerated,
		Remote: e.remote.Load(),
		Wiring: wiring.Backups{GuestKeys: e.guestKeys, FlowPauses: e.flowPauses},
	}, e.opts.Backups)
	e.addTasks(e.owners.Entries()...)
	e.addTasks(e.backups.Entries()...)
	return nil
}

// openBulkJobs adds the kinds of jobs that change the rows of all owners.
func (e *Engine) openBulkJobs() {
	e.bulk = bulk.New(bulk.Options{
		Tables: e.tables, Catalog: e.catalog, Nodes: e.nodes, Gen: e.gen, Now: e.opts.Now,
		Manager: func() *job.Manager { return e.jobs }, Account: e.auth.Target,
		Run: func(ctx context.Context, st *bulk.Statement, step *bulk.Step) error {
			return e.exec.RunStep(ctx, st, step)
		},
	})
	e.addJobKinds(e.bulk.Kinds()...)
}

// serveOwners enables profiles, ns.@members.t and ns.*.t.
func (e *Engine) serveOwners() {
	var holds func(ident.ShardID) bool
	if e.InCluster() {
		holds = e.getsChanges
	}
	e.members.Connect(e.catalog, e.nodes, holds, e.opts.Logger)
	e.exec.ServeOwners(exec.OwnerServices{
		Nodes: e.nodes, Members: e.members, Jobs: e.bulk,
	})
}
