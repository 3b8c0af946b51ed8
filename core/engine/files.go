package engine

import (
	"context"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/files/filelink"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/retention"
	"github.com/kalamdb/kalamdb-go/core/secrets"
	"github.com/kalamdb/kalamdb-go/core/statement/checks"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// fileServices keep cold rows and the files of users in storages.
type fileServices struct {
	storages *storage.Registry
	cold     *cold.Tier
	copies   *cold.Copies
	held     *cold.Holdings
	files    *files.Files
}

// openStorages opens the storages of the cold tier.
func (e *Engine) openStorages(ctx context.Context) (err error) {
	key, err := e.secrets.Get(ctx, secrets.Storages, e.opts.CredentialsKey)
	if err != nil {
		return err
	}
	was, err := e.self.FormerIDs()
	if err != nil {
		return err
	}
	e.storages, err = storage.Open(storage.Parts{
		Tables: e.tables, Accounts: e.accounts, Catalog: e.catalog, Key: key, Cluster: e.self.ID(),
		Was: was, Objects: e.opts.Objects, Logger: e.opts.Logger, Now: e.opts.Now,
	})
	return err
}

// openCold opens the cold tier.
func (e *Engine) openCold(context.Context) error {
	parts := cold.Parts{
		DB: e.db, Storages: e.storages, Log: e.log, Clock: e.clock, Gen: e.gen,
		Catalog: e.catalog, Logger: e.opts.Logger, Room: e.disk.Admit, Memory: e.memory,
		Unsaved: func(t *ddl.Table) (clock.Seq, error) { return e.backups.Unsaved(t) },
	}
	if e.opts.Storage == Redis {
		parts.Room = func(bool) error { return cold.ErrNoFiles }
	}
	if e.opts.WrapStorages != nil {
		parts.Storages = e.opts.WrapStorages(parts.Storages)
	}
	o := e.opts.Cold
	if c := e.opts.Cluster; c != nil {
		parts.Peers = &cold.Nodes{
			Self: c.Node, Holders: filePlacement{e}.fileHolders, Storage: e.storages, Files: c.Files,
		}
		o.ReadElsewhere = e.opts.Limits.LongestRead() + c.QuorumTimeout
	}
	e.cold = cold.New(parts, o)
	e.source.Cold = e.cold
	e.copies = &cold.Copies{Tier: e.cold, Registry: e.storages}
	e.openShardFiles()
	e.held = cold.NewHoldings(e.cold, e.nodes)
	return nil
}

// openFlushes opens the jobs that move rows to the cold tier, compact them and remove old ones.
func (e *Engine) openFlushes(ctx context.Context) error {
	if err := e.resolveFlushDefaults(ctx); err != nil {
		return err
	}
	if err := e.trackRowUse(); err != nil {
		return err
	}
	policy := e.flushPolicy()
	e.shardWork = job.NewParts(e.nodes, e.log, e.catalog)
	flusher := &flush.Flusher{
		DB: e.db, Catalog: e.catalog, Tier: e.cold, Held: e.held, Parts: e.shardWork,
		Wiring: wiring.Flush{Machine: e.machine}, Policy: policy, Now: e.opts.Now,
	}
	if e.InCluster() {
		flusher.Wiring.CollectReads = e.newReadCollector()
	}
	if e.disk != nil {
		flusher.Wiring.Disk = e.disk
	}
	e.retention = &retention.Keeper{
		DB: e.db, Catalog: e.catalog, Machine: e.machine, Log: e.log,
		Clock: e.clock, Now: e.opts.Now, Audit: e.audit, History: e.opts.HistoryRetention,
		Deleted: e.opts.DeletedRetention, AuditLog: e.opts.AuditRetention, Guard: e.guard,
		Needed: func(since time.Time) (clock.Seq, error) { return e.backups.NeededHistory(since) },
	}
	upkeep := &cold.Upkeep{
		Tier: e.cold, Wear: policy.Wear(), Now: e.opts.Now, Parts: e.shardWork,
		Purge: e.retention.Purge, Orphans: e.storages.SweepOrphans, Guard: e.guard,
	}
	e.copies.Upkeep = upkeep
	e.addJobKinds(upkeep.Kinds(e.nodes)...)
	e.addJobKinds(flusher.Kind(), e.copies.Manager.ScrubKind(),
		checks.ComparisonOf(e.shardWork, e.db.Layout))
	return nil
}

func (e *Engine) flushPolicy() flush.Policy {
	policy := e.opts.Flush
	policy.DeletedRetention, policy.NoLocal = e.opts.DeletedRetention, e.opts.Storage == Redis
	return policy
}

// openFiles opens the files of users and groups, and the links to them.
func (e *Engine) openFiles(context.Context) (err error) {
	e.files = files.New(files.Parts{
		Tables: e.tables, Catalog: e.catalog, Exec: e.exec.Executor, Storages: e.storages,
		Nodes: e.nodes, Run: e.route.Run, Gen: e.gen, Tier: e.cold,
		Now: e.opts.Now, Quota: e.quotas.ledgers.Load().Files, Logger: e.opts.Logger,
		Remote: e.remote.Load(),
	}, e.opts.Files)
	e.addTasks(e.files.Entries()...)
	e.exec.Links, err = filelink.NewSigner(filelink.Options{
		Auth: e.auth, Account: e.accounts.Account, Now: e.opts.Now,
	})
	return err
}

// makeFiles makes the table of files of a namespace.
func (e *Engine) makeFiles(ctx context.Context, ns ident.NamespaceID) error {
	id := Identity{Caller: names.RootUser, Role: ident.RoleSystem}
	return e.route.Run(ctx, id, Request{SQL: ddl.CreateFiles(ns)}, func(*Result) error { return nil })
}

// attached is exec.Parts.Attached.
func (e *Engine) attached(
	ctx context.Context, id Identity, file string, who Identity, t *ddl.Table,
) (*exec.NewFile, error) {
	return e.owners.Attached(ctx, id, file, who, t)
}

// resendFiles is exec.Parts.ResendFiles.
func (e *Engine) resendFiles(ctx context.Context, owner ident.UserID, sums []string) error {
	return e.Files().ResendAttached(ctx, owner, sums)
}

// fileCopier is wiring.Services.FileCopier.
func (e *Engine) fileCopier() wiring.FileCopier { return e.files.Copier() }

// Files returns the service that stores the files of users and groups.
func (e *Engine) Files() *files.Files { return e.files }

// Cold returns the cold tier. In a cluster, the result is tied to the current term of
// this node's background work, so don't keep it across a change of leader.
func (e *Engine) Cold() *cold.Tier { return e.cold.Over(replica.As(e.log, e.self.Duty.Term())) }

// Flush moves user u's hot rows of a table to the cold tier. If u is "", it moves all
// of the table's hot rows.
func (e *Engine) Flush(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().FlushTable(ctx, ns, name, u)
}

// Compact merges the segments that hold user u's rows of a table into as few segments
// as possible. For a shared table, u is "".
func (e *Engine) Compact(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (cold.Report, error) {
	return e.Cold().CompactTable(ctx, ns, name, u)
}

// SweepCold deletes a table's cold files that are no longer referenced, and returns the
// number deleted.
func (e *Engine) SweepCold(ctx context.Context, ns ident.NamespaceID, name ident.TableName) (
	deleted int, err error,
) {
	return e.Cold().SweepTable(ctx, ns, name)
}

// AcceptFile stores a cold-tier file sent by another node.
func (e *Engine) AcceptFile(ctx context.Context, c cold.Copy, r io.Reader) error {
	return e.copies.Accept(ctx, c, r)
}

// LendFile opens a cold-tier file so that it can be sent to another node.
func (e *Engine) LendFile(ctx context.Context, id ident.StorageID, path string) (
	object.Reader, error,
) {
	return e.copies.Lend(ctx, id, path)
}

// FillCold fetches from other nodes the segments, uploads and exports of this
// node's shards that are missing here. It returns the number of files that it could not
// fetch, and the last error. The engine also does this periodically.
func (e *Engine) FillCold(ctx context.Context) (missing int64, err error) {
	return e.copies.Fill(ctx)
}

// SweepOwn deletes segments from this node's local storages if they are older than
// before and no manifest of any shard lists them. The engine also does this
// periodically.
func (e *Engine) SweepOwn(ctx context.Context, before time.Time) error {
	return e.copies.SweepOwn(ctx, before)
}

// ProbeStorages checks whether failing storages have recovered. The engine also does
// this periodically.
func (e *Engine) ProbeStorages(ctx context.Context) { e.storages.Probe(ctx) }
