package engine

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/figures"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestcleanup"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/issuer"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/oauth"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"
	"github.com/kalamdb/kalamdb-go/core/internal/files/filelink"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/memberwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/webhook"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/split"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/listing"
	"github.com/kalamdb/kalamdb-go/core/maintenance"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/retention"
	"github.com/kalamdb/kalamdb-go/core/route"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/secrets"
	"github.com/kalamdb/kalamdb-go/core/statement/all"
	"github.com/kalamdb/kalamdb-go/core/statement/checks"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	sqlengine "github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/store"
)

// Engine is an open database. Create one with [Open]. It is safe for concurrent use.
type Engine struct {
	opts        Options
	db          *store.DB
	disk        *store.Disk // nil for Memory and Redis
	room        backend.Room
	memory      *memory.Budget
	machine     *apply.Machine
	log         replica.Log
	clock       *clock.Clock
	gen         *clock.Generator
	self        *member.Self     // among the nodes of a cluster
	follower    *system.Follower // nil for a server alone
	tables      *system.Tables
	accounts    *system.Accounts
	catalog     *catalog.Catalog
	sql         *sqlengine.Engine
	hub         *live.Hub
	source      *reading.Live // of hub
	secrets     *secrets.Keeper
	auth        *auth.Service
	issuers     *issuer.Verifier
	audit       *audit.Log
	oauth       *oauth.Service
	signup      *signup.Service
	guests      *guestcleanup.Remover
	groups      *group.Groups
	joining     *joining.Service
	push        *push.Store
	groupWatch  *groupwatch.Watcher
	exec        *all.Executor
	jobs        *job.Manager
	schedule    *schedule.Scheduler
	maintenance *maintenance.Work
	settler     *fulltext.Settler
	upkeep      *flows.System // maintenance as flows
	actions     *action.Watcher
	retention   *retention.Keeper
	storages    *storage.Registry
	cold        *cold.Tier
	copies      *cold.Copies
	held        *cold.Holdings
	nodes       *remote.Nodes
	route       *route.Router
	files       *files.Files
	owners      *owner.Owners
	cleaner     *cleanup.Cleaner
	parts       *job.Parts
	erasures    *erasure.Register
	backups     *backup.Backups
	flows       atomic.Pointer[flows.Flows] // nil for none
	flowsOpen   chan struct{}               // closed once flows is set for good
	askFlows    *remote.Func[json.RawMessage, json.RawMessage]
	askTopics   *remote.Func[json.RawMessage, json.RawMessage]
	limits      *limit.Keeper // nil for none
	visitorRate *ratelimit.Buckets
	quotas      quotaState
	sessions    *activity.Sessions
	members     *memberwatch.Watcher
	bulk        *bulk.Jobs
	webhooks    *webhook.Receiver
	models      *model.Service
	splitter    *split.Splitter
	figures     *figures.Sources

	remote  atomic.Pointer[remoteshard.Shards]   // nil for a server alone, and at first
	revoked atomic.Pointer[[]func(ident.UserID)] // see OnRevoked

	stop context.CancelFunc // of what begin begins, but for the schedule
	wg   sync.WaitGroup     // likewise
	once sync.Once
	err  error // of Close
}

// openSelf finds out who this server is, in a cluster by meeting the others.
func (e *Engine) openSelf(ctx context.Context) error {
	e.self = &member.Self{Config: e.opts.node(), DB: e.db}
	if !e.InCluster() {
		return nil
	}
	return e.self.Meet(ctx)
}

// openLog opens the log, and what it tells of changes.
func (e *Engine) openLog(ctx context.Context) (err error) {
	if e.machine, err = apply.Open(e.db); err != nil {
		return err
	}
	if e.clock, err = replica.NewClock(e.db, e.opts.Now); err != nil {
		return err
	}
	o := e.opts.Live
	e.source = &reading.Live{DB: e.db, Machine: e.machine, Logger: e.opts.Logger}
	o.Source, o.Cold, o.Now, o.Node = e.source, e.source, e.clock.Time, e.self.Node
	o.Memory = e.memory
	e.groupWatch = groupwatch.New(e.db)
	o.Source = e.groupWatch.Source(o.Source)
	e.hub = live.New(o)
	e.members = memberwatch.New(context.Background(), e.db)
	publish := e.members.Publisher(e.watchGroups(e.indexCreators(group.Publisher(e.hub))))
	publish = e.observeCuts(e.observeGrowth(publish))
	if !e.InCluster() {
		log, err := replica.NewLocal(e.db, e.machine, e.clock, replica.Options{
			SyncInterval: e.opts.SyncInterval, Publish: publish, Logger: e.opts.Logger,
		})
		if err == nil {
			e.log = log
		}
		return err
	}
	if err := e.machine.Limit(e.opts.Cluster.Reads); err != nil {
		return err
	}
	e.follower = system.NewFollower(e.follow, e.endLogins,
		e.opts.Logger)
	return e.self.Open(ctx, replica.GroupOptions{
		Publish: func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
			publish(s, applied, changes)
			e.follower.Publish(s, changes)
		},
		OnInstalled: func(s ident.ShardID) {
			e.follower.Installed(s)
			e.members.ShardReplaced(s)
		},
		OnLost: func(s ident.ShardID) {
			e.hub.EndShard(s) // live queries go on where it is
			if shards := e.remote.Load(); shards != nil {
				shards.ShardLost(s)
			}
			e.members.ShardReplaced(s)
		},
	}, func(o replica.GroupOptions) (member.Log, error) {
		log, err := backend.OpenGroups(ctx, e.db, e.machine, e.clock, o)
		e.log = log
		return log, err
	})
}

// openTables opens the catalogue, the accounts and whatever else is in system tables.
func (e *Engine) openTables(ctx context.Context) (err error) {
	e.tables = &system.Tables{DB: e.db, Log: e.log, Clock: e.clock}
	if err := e.raiseBarrier(ctx); err != nil {
		return err
	}
	if err := e.tables.Make(ctx); err != nil {
		return err
	}
	if e.catalog, err = catalog.Open(e.db); err != nil {
		return err
	}
	e.source.Catalog = e.catalog
	if e.accounts, err = system.NewAccounts(e.tables); err != nil {
		return err
	}
	e.accounts.Ended = e.endLogins
	if e.InCluster() {
		e.self.Read(e.tables)
	}
	return nil
}

// openAuth starts the service that checks credentials, with secrets that are configured or kept.
func (e *Engine) openAuth(ctx context.Context) (err error) {
	o := &e.opts
	e.secrets = &secrets.Keeper{
		Dir: e.db.Dir(), Tables: e.tables, WithData: o.Storage == Redis, Shared: e.InCluster(),
		Sealer: e.self.Sealer, Leads: func() bool { return e.Leads(ident.SystemShard) },
	}
	options := auth.Options{
		Audience: o.Audience, AccessTTL: o.AccessTTL, RefreshTTL: o.RefreshTTL,
		RotateRefresh: o.RotateRefreshTokens, Logger: o.Logger, Now: o.Now,
		Slowed: func(ctx context.Context, u ident.UserID, from string, wait time.Duration) {
			e.audit.Slowed(ctx, u, from, wait)
		},
		UsedRecoveryCode: func(ctx context.Context, u ident.UserID, from string) {
			e.audit.Act(ctx, audit.Entry{
				Actor: u, Kind: "USE RECOVERY CODE", Object: string(u), Outcome: audit.Success,
				Remote: from,
			})
		},
	}
	if e.InCluster() {
		options.CatchUp = func(ctx context.Context) error {
			return e.log.Barrier(ctx, ident.SystemShard)
		}
	}
	options.Issuers = e.issuers
	options.ResolveLogin, options.FormerHolders = e.resolveLogin, e.formerHolders
	e.erasures = &erasure.Register{Tables: e.tables, Secrets: e.secrets, Database: e.self.ID}
	e.accounts.Erased, e.source.Erased = e.erasures.Account, e.erasures.UpTo
	if err := e.secrets.Reseal(ctx); err != nil {
		return err
	}
	e.auth, err = e.secrets.Auth(ctx, e.accounts, options, secrets.Configured{
		Tokens: o.JWTSecret, FormerTokens: o.FormerJWTSecrets, Root: o.RootPassword,
	})
	return err
}

// endLogins ends what goes on with logins that are void, all of a user or some. Who connected
// with some is known to whoever has the connections.
func (e *Engine) endLogins(u ident.UserID, all bool) {
	if callbacks := e.revoked.Load(); callbacks != nil {
		for _, f := range *callbacks {
			f(u)
		}
	}
	if all {
		e.hub.EndUser(u, live.Revoked, func(other ident.UserID) bool {
			return e.auth.MayActFor(other, u)
		})
	}
}

// openNodes makes what has work on a shard done by the node that leads it, and what writes to
// all of them.
func (e *Engine) openNodes(context.Context) error {
	o := remote.Options{Log: e.log, Logger: e.opts.Logger}
	if c := e.opts.Cluster; c != nil {
		routes := e.self.Watch.Routes
		c.Calls = routes.Wire(c.Calls) // c is the engine's own copy
		o.Wire, o.Patience, o.Term = c.Calls, c.QuorumTimeout, e.self.Duty.Term
		o.Holders, o.Candidates = routes.Holders, routes.Candidates
		o.CatchUp = func(ctx context.Context) error { return e.exec.Reader.CatchUp(ctx) }
	}
	e.nodes = remote.NewNodes(o)
	e.askFlows = remote.New(e.nodes, "flows", e.serveFlows)
	e.askTopics = remote.New(e.nodes, "topics", e.serveTopics)
	e.tables.Log = replica.Roomy(e.log, e.room.Admit)
	if e.InCluster() {
		e.tables.Log = remote.Fencing(e.nodes, e.tables.Log, e.log)
	}
	e.gen = clock.NewGenerator(e.idTime(), uint16(e.self.Node), e.clock.Now())
	e.audit = audit.New(audit.Parts{
		Tables: e.tables, Nodes: e.nodes, Gen: e.gen, Now: e.opts.Now, Logger: e.opts.Logger,
	})
	return nil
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

// openJobs opens the jobs, which begin later, and what asks for them.
func (e *Engine) openJobs(ctx context.Context) (err error) {
	e.groups = group.New(group.Parts{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, Nodes: e.nodes,
	})
	e.openJoining(ctx)
	policy := e.opts.Flush
	policy.DeletedRetention, policy.NoLocal = e.opts.DeletedRetention, e.opts.Storage == Redis
	e.parts = job.NewParts(e.nodes, e.log, e.catalog)
	parts := e.parts
	flusher := &flush.Flusher{
		DB: e.db, Catalog: e.catalog, Tier: e.cold, Held: e.held, Parts: parts, Policy: policy,
		Now: e.opts.Now,
	}
	e.retention = &retention.Keeper{
		DB: e.db, Catalog: e.catalog, Machine: e.machine, Log: e.log,
		Clock: e.clock, Now: e.opts.Now, Audit: e.audit, History: e.opts.HistoryRetention,
		Deleted: e.opts.DeletedRetention, AuditLog: e.opts.AuditRetention,
	}
	upkeep := &cold.Upkeep{
		Tier: e.cold, Wear: policy.Wear(), Now: e.opts.Now, Parts: parts, Purge: e.retention.Purge,
		Orphans: e.storages.SweepOrphans,
	}
	e.copies.Upkeep = upkeep
	e.cleaner = &cleanup.Cleaner{
		DB: e.db, Catalog: e.catalog, Accounts: e.accounts, Groups: e.groups, Clock: e.clock,
		Parts: parts, Machine: e.machine, Now: e.opts.Now, Retention: e.opts.UserRetention,
		Bucket: e.storages.Bucket,
		Busy:   func(t ident.TableID) bool { return e.jobs.Working(t, cold.Writers...) },
		Save: func(ctx context.Context, t *ddl.Table, owner ident.UserID, last bool) error {
			return e.backups.SaveDropped(ctx, t, owner, last)
		},
	}
	kinds := append(upkeep.Kinds(e.nodes), flusher.Kind(), e.openGuestCleanup(),
		checks.ComparisonOf(parts, e.db.Layout), e.copies.Manager.ScrubKind())
	kinds = append(kinds, owner.Kinds(e.allOwners)...)
	kinds = append(kinds, e.openBulkJobs()...)
	expiry := e.newExpiry()
	kinds = append(kinds, expiry.Kind(), e.splitter.Kind())
	kinds = append(kinds, job.Kind{Name: job.Rewrite, Resume: true, Run: e.runRewrite})
	kinds = append(kinds, backup.Kinds(e.allBackups)...)
	o := e.opts.Jobs
	o.NewID = func() ident.JobID { return ident.JobID(e.gen.ULID()) }
	o.Now, o.Logger, o.Resting = e.opts.Now, e.opts.Logger, e.InCluster()
	o.Leads = func() bool { return e.Leads(ident.SystemShard) }
	o.Held = e.splitter.HoldsJobs
	kept := job.Kept{Tables: e.tables.Over(e.log), Term: e.self.Duty.Term}
	e.jobs, err = job.Open(context.Background(), kept, append(kinds, e.opts.JobKinds...), o)
	if err != nil {
		return err
	}
	flushes := flush.NewScheduler(flush.Env{
		Tables: e.cold.Tables, Hot: e.held.Hot, Start: e.jobs.Start, Job: e.jobs.Get,
		Due: upkeep.Due, Idle: func(t ident.TableID) bool { return !e.jobs.Expected(t, cold.Writers...) },
		Every: e.opts.FlushCheck, Now: e.opts.Now,
	}, policy)
	e.maintenance = &maintenance.Work{
		Audit: e.audit, Retention: e.retention, Flushes: flushes, Cleaner: e.cleaner, Jobs: e.jobs,
		Storages: e.storages, Copies: e.copies, EvictEvery: e.opts.EvictInterval,
		FlushEvery: e.opts.FlushCheck, FlushTimes: policy.Times, Groups: e.groups,
		Invitations: e.joining.Sweep, OldRows: expiry.StartDue,
		Flows: func(ctx context.Context) error {
			if f := e.Flows(); f != nil {
				return f.Trim(ctx)
			}
			return nil
		},
	}
	e.schedule = schedule.New(context.Background(), schedule.Options{
		Now: e.opts.Now, Look: e.opts.FlushCheck, Duty: e.maintenance.Duty, Logger: e.opts.Logger,
	})
	e.actions = &action.Watcher{
		Tables: e.tables.Over(e.log), Node: e.log.Node(), Alarms: e.Alarms,
		Leads: func() bool { return e.Leads(ident.SystemShard) }, Members: e.self.Book,
		Watch: e.self.Watch, Now: e.opts.Now,
	}
	e.upkeep = &flows.System{Tables: e.tables, Schedule: e.schedule, Now: e.opts.Now}
	return nil
}

// openStatements makes what runs statements, here and where their rows are.
func (e *Engine) openStatements(context.Context) (err error) {
	e.visitorRate = newVisitorRate(&e.opts)
	e.limits, err = limit.New(e.opts.UserLimits, func(ctx context.Context, id ident.UserID) (
		limit.Has, error,
	) {
		return e.owners.Has(ctx, id)
	}, e.opts.Now)
	if err != nil {
		return err
	}
	e.openPush()
	quotas := e.openQuotas()
	e.sql = sqlengine.New(e.opts.SQL)
	e.sql.UseVectorIndexes(e.memory, e.appliedSeq)
	if e.sessions, err = activity.NewSessions(e.self.Node); err != nil {
		return err
	}
	e.figures = new(figures.Sources)
	board := activity.NewBoard(activity.Options{
		Node: e.self.Node, Slow: e.opts.SlowStatements, Logger: e.opts.Logger,
	})
	e.settler = &fulltext.Settler{Tables: e.tables, Catalog: e.catalog, Cold: e.cold,
		Memory: e.memory, Quotas: quotas}
	e.settler.UseNodes(e.nodes)
	parts := all.Parts{
		Tables: e.tables, Accounts: e.accounts, Machine: e.machine, Catalog: e.catalog, SQL: e.sql,
		Gen: e.gen, Audit: e.audit, Jobs: e.jobs, Work: e.parts, Storages: e.storages, Nodes: e.nodes,
		Members: e.self.Book, Watch: e.self.Watch, Cold: e.cold, Auth: e.auth, Hub: e.hub,
		UserGroups: e.groups, UsersCreate: e.opts.UserGroups, MakeFiles: e.makeFiles,
		Signup:      e.opts.Signup.AdmitsStrangers(),
		ResendFiles: e.resendFiles,
		Attached:    e.attached, Memory: e.memory,
		Owners: e.allOwners, Backups: e.allBackups, Flows: e.Flows,
		Joining: e.joining, GroupWatch: e.groupWatch, Settler: e.settler, Remote: e.remote.Load(),
		Models: e.models, Addresses: e.Signup, OnSignIn: e.opts.Signup.OnSignIn,
		Upkeep: e.upkeep, Quotas: quotas, Board: board, MySQLExact: e.opts.MySQLExact,
		StartSplit: e.splitter.Start, SettleSplit: e.splitter.Settle, Webhooks: e.webhooks,
		Now: e.opts.Now, PlanAll: e.opts.SQL.PlanAll, Listing: listing.New(listing.Sources{
			DB: e.db, Log: e.tables.Log, Catalog: e.catalog, Audit: e.audit, Jobs: e.jobs, Groups: e.groups,
			Schedule: e.schedule, Storages: e.storages, Hub: e.hub, Members: e.self.Book,
			Watch: e.self.Watch, OthersLive: e.self.LiveQueries, Settings: e.opts.Settings,
			Figures: e.figures.Rows, Nodes: e.nodes, Held: e.held, Files: e.copies.Manager,
			Processes: remote.NewPoll(e.nodes, "processes", board.List).All,
			Slow:      remote.NewPoll(e.nodes, "slow", board.Slow).All,
			Sessions:  remote.NewPoll(e.nodes, "sessions", e.sessions.List).All,
			Owners:    e.allOwners, Backups: e.allBackups, Flows: e.Flows,
			Actions: e.actions, Joining: e.joining, Push: e.push,
			Deny: e.opts.Deny, Signup: e.opts.Signup.AdmitsStrangers(),
			UsersCreateGroups: e.opts.UserGroups,
		}),
	}
	if e.InCluster() {
		parts.Groups, parts.Copies = e.self.Log, e.cold
	}
	if parts.Deny, err = access.ParseDenyList(e.opts.Deny); err != nil {
		return err
	}
	e.exec = all.New(parts, e.opts.Limits)
	e.exec.Models = e.models
	e.exec.Links, err = filelink.NewSigner(filelink.Options{
		Auth: e.auth, Account: e.accounts.Account, Now: e.opts.Now,
	})
	if err != nil {
		return err
	}
	e.self.RepairShard, e.self.AskForSystemShard = e.repairRecoveredShard, e.systemHandOver()
	e.self.Drain = e.replicaDrain()
	e.serveOwners()
	e.openRoute()
	e.files = files.New(files.Parts{
		Tables: e.tables, Catalog: e.catalog, Exec: e.exec.Executor, Storages: e.storages,
		Nodes: e.nodes, Run: e.route.Run, Gen: e.gen, Tier: e.cold,
		Now: e.opts.Now, Quota: quotas.Files, Logger: e.opts.Logger,
		Remote: e.remote.Load(),
	}, e.opts.Files)
	owners := owner.Parts{
		Tables: e.tables, Catalog: e.catalog, Nodes: e.nodes, Tier: e.cold, Files: e.files,
		Jobs: e.jobs, Gen: e.gen, Run: e.route.Run, Target: e.auth.Target, Now: e.opts.Now,
		Release: e.opts.Release, Accounts: e.accounts, Groups: e.groups, Cleaner: e.cleaner,
		Work: e.parts, Audit: e.audit, Erasures: e.erasures, Copies: e.copies,
		Tell: func(ctx context.Context) error { return e.backups.TellErased(ctx) },

		Quotas: quotas, Board: board, Sessions: e.sessions, Logger: e.opts.Logger,
		Flows: e.flowService, Topics: e.topicService, Reload: e.follow,
		ForgetCached: e.sql.ForgetOwners, EvictExpired: e.retention.EvictExpired,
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
	}, e.opts.Backups)
	*e.figures = figures.Sources{
		DB: e.db, Disk: e.disk, Log: e.log, Machine: e.machine, Exec: e.exec.Executor, Auth: e.auth,
		Hub: e.hub, Tier: e.cold, Copies: e.copies, Jobs: e.jobs, Storages: e.storages, Topics: e.Topics,
		Watch: e.self.Watch, Route: e.route, Now: e.opts.Now, Started: e.opts.Now(),
		Webhooks: e.webhooks,
		Backups:  e.backups, Erasures: e.erasures, Flows: e.Flows, Signup: e.signup,
	}
	return nil
}

// allOwners returns what takes owners as a whole, once statements are run.
func (e *Engine) allOwners() *owner.Owners { return e.owners }

// allBackups returns what makes and restores backups, once statements are run.
func (e *Engine) allBackups() *backup.Backups { return e.backups }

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

// openRoute makes what has requests run where their rows are.
func (e *Engine) openRoute() {
	o := route.Options{
		Here: e.exec, Places: e, Nodes: e.nodes, Total: e.hub.Total(), Logger: e.opts.Logger,
		DB: e.db, Groups: e.opts.Live.MaxGroups,
		Inbox: inbox.NewInspector(e.db, e.catalog, e.nodes),
	}
	if c := e.opts.Cluster; c != nil {
		o.Wire, o.Former, o.Timeout, o.AtOnce = c.Calls, c.Former, c.ForwardTimeout, c.RequestsAtOnce
	}
	e.route = route.New(context.Background(), o)
	e.exec.RouteSessions(e.route)
}
