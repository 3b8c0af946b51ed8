// Package all assembles the executor and the statements of all subjects. It does nothing else.
package all

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/indexing"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/groupwatch"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rewrite"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rowcheck"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/listing"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/statement/accounts"
	"github.com/kalamdb/kalamdb-go/core/statement/backups"
	"github.com/kalamdb/kalamdb-go/core/statement/checks"
	"github.com/kalamdb/kalamdb-go/core/statement/explain"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/statement/groups"
	"github.com/kalamdb/kalamdb-go/core/statement/internal/modelstmt"
	"github.com/kalamdb/kalamdb-go/core/statement/internal/procedurestmt"
	"github.com/kalamdb/kalamdb-go/core/statement/internal/webhookstmt"
	"github.com/kalamdb/kalamdb-go/core/statement/jobs"
	"github.com/kalamdb/kalamdb-go/core/statement/livequeries"
	"github.com/kalamdb/kalamdb-go/core/statement/nodes"
	"github.com/kalamdb/kalamdb-go/core/statement/owners"
	"github.com/kalamdb/kalamdb-go/core/statement/processes"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/core/statement/sessions"
	"github.com/kalamdb/kalamdb-go/core/statement/show"
	"github.com/kalamdb/kalamdb-go/core/statement/storages"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// SQL is the query engine. sql/engine.Engine is one.
type SQL interface {
	plan.Engine
	schema.Checks
}

// Groups are the Raft groups of a cluster; see raft.Log.
type Groups interface {
	checks.Groups
	nodes.Groups
}

// Parts are what statements work with. All are required, but where it is said.
type Parts struct {
	*system.Tables
	Accounts *system.Accounts
	Machine  *apply.Machine // for the shards' own partitions only
	Catalog  *catalog.Catalog
	SQL      SQL
	Gen      *clock.Generator
	Auth     *auth.Service
	Hub      *live.Hub
	Audit    *audit.Log
	Jobs     *job.Manager
	Work     *job.Parts // of jobs, on the shards; nil for a server alone
	Storages *storage.Registry
	Members  *member.Book  // nil for a server alone
	Watch    *member.Watch // likewise
	Groups   Groups        // likewise; what Log is in the end
	Now      func() time.Time
	Listing  *listing.Tables // rows of the system tables
	// UserGroups are those that users belong to, and UsersCreate whether users may create some.
	UserGroups  *group.Groups
	UsersCreate bool
	// Signup says whether users sign up by themselves.
	Signup bool
	// Joining and GroupWatch may be nil, which refuses invitations and live queries on groups.
	Joining    *joining.Service
	GroupWatch *groupwatch.Watcher
	// Cold reads the cold rows of tables; nil where there are none.
	Cold table.Cold
	// StartSplit starts the job of CLUSTER SPLIT; nil refuses it. SettleSplit is that of schema.Parts.
	StartSplit  func(context.Context, job.Request) (job.Record, error)
	SettleSplit func(context.Context) error
	// Remote reaches the shards of other nodes; nil for a server alone.
	Remote *remoteshard.Shards
	// Nodes has shards worked on where they are led; nil for a server alone.
	Nodes *remote.Nodes
	// Copies are the files of cold rows on other nodes; nil for a server alone.
	Copies check.Copies
	// MakeFiles makes the table of files of a namespace.
	MakeFiles func(context.Context, ident.NamespaceID) error
	Attached  exec.Attached
	// ResendFiles sends contents of an owner, by checksum, to the current replicas. It may be nil.
	ResendFiles func(context.Context, ident.UserID, []string) error
	// Deny lists the statements that the role user may not run; nil for none.
	Deny access.DenyList
	// Wiring has the services of newer features. Only package engine can set it.
	Wiring wiring.Services
	// MySQLExact is the setting mysql.exact.
	MySQLExact bool
	// Owners takes owners as a whole; it is there once statements are run.
	Owners func() *owner.Owners
	// Backups makes and restores backups; likewise.
	Backups func() *backup.Backups
	// Flows runs flows; likewise, and nil in a program without them.
	Flows func() flows.Flows
	// Webhooks may be nil, which refuses the statements about them.
	Webhooks *webhook.Receiver
	// Models may be nil likewise.
	Models *model.Service
	// Upkeep is the maintenance as flows.
	Upkeep *flows.System
	Board  *activity.Board // of what runs here; nil for one of its own
	Limits *limit.Keeper   // of users and groups; nil for none
	Quotas quota.Ledgers   // take precedence over the quotas of Limits
	// Settler indexes appended text. It may be nil.
	Settler *fulltext.Settler
	// Deprecated: these are ignored, since every node runs release 0.4 or later.
	Upgraded, UpgradedTo03, UpgradedTo04, NoWayBackTo03 func() bool
	// PlanAll makes every write look up its keys instead of assuming them; for comparing.
	PlanAll bool
	Memory  *memory.Budget // nil for none
}

// Executor runs all statements that there are. It is safe for concurrent use.
type Executor struct {
	*exec.Executor
	schema  *schema.Schema
	listing *listing.Tables
}

// New returns an Executor.
func New(p Parts, limits exec.Limits) *Executor {
	if p.Nodes == nil {
		p.Nodes = remote.NewNodes(remote.Options{Log: p.Log})
	}
	if p.Board == nil {
		p.Board = activity.NewBoard(activity.Options{})
	}
	reader := reading.New(reading.Parts{
		Tables: p.Tables, Machine: p.Machine, Catalog: p.Catalog, Members: p.Members, Remote: p.Remote,
	})
	evaluator, _ := p.SQL.(rowcheck.Evaluator)  // optional; ADD CHECK is refused without it
	expressions, _ := p.SQL.(rewrite.Evaluator) // likewise for rewrites
	changes := schema.New(schema.Parts{
		Tables: p.Tables, Reader: reader, Catalog: p.Catalog, Checks: p.SQL, Storages: p.Storages,
		Jobs: p.Jobs, Hub: p.Hub, Gen: p.Gen, Now: p.Now, FollowFlows: p.followFlows,
		SettleSplit: p.SettleSplit,
		BackedUp:    p.backedUp,
		Indexing: indexing.New(indexing.Parts{
			Tables: p.Tables, Catalog: p.Catalog, Nodes: p.Nodes, Cold: p.Cold,
		}),
		Verifier: rowcheck.New(rowcheck.Dependencies{
			Tables: p.Tables, Catalog: p.Catalog, Nodes: p.Nodes, Cold: p.Cold, Checks: evaluator,
			IsDropped: p.isDropped,
		}),
		Rewriter: rewrite.New(rewrite.Dependencies{
			Tables: p.Tables, Catalog: p.Catalog, Machine: p.Machine, Nodes: p.Nodes, Cold: p.Cold,
			SQL: expressions, Gen: p.Gen, Now: p.Now, Followers: p.followers,
			MaxKeyBytes: cmp.Or(limits.KeyBytes, keysize.Default),
		}),
	})
	p.Wiring.HasRowsOfOthers = changes.Verifier.HasRowsOfActiveOthers
	x := &Executor{schema: changes, listing: p.Listing}
	x.Executor = exec.New(exec.Parts{
		Reader: reader, Commits: commit.New(commit.Parts{
			Tables: p.Tables, Machine: p.Machine, Catalog: p.Catalog, Cold: p.Cold,
			MemberRole: group.Reader{DB: p.DB}.Role, Limits: p.Limits, Quotas: p.Quotas,
			Settler: p.Settler, Remote: p.Remote,
			InCluster: !reader.Alone(), NeedsWriter: p.needsWriter, NeedsPayer: p.needsPayer,
		}),
		Accounts: p.Auth, Statements: p.statements(reader, changes), SQL: p.SQL,
		Env: result.Env{DB: p.DB, Cold: p.Cold, Gen: p.Gen, Guard: p.Guard}, System: x.system,
		Deny: p.Deny, Wiring: p.Wiring, MySQLExact: p.MySQLExact,
		Hub: p.Hub, Audit: p.Audit, Now: p.Now, PlanAll: p.PlanAll, MakeFiles: p.MakeFiles,
		Attached: p.Attached, ResendFiles: p.ResendFiles, Board: p.Board, Memory: p.Memory,
		GroupWatch: p.GroupWatch,
	}, limits)
	return x
}

// statements returns the table of each subject.
func (p *Parts) statements(reader *reading.Reader, changes *schema.Schema) []statement.Table {
	groupParts := groups.Parts{
		Groups: p.UserGroups, Accounts: p.Accounts, Jobs: p.Jobs, Now: p.Now, Users: p.UsersCreate,
		Signup: p.Signup,
		Quota:  p.Quotas.Groups, Joining: p.Joining,
	}
	return retryGuard{p, changes}.protect([]statement.Table{
		changes.WithTemporary(changes.WithViews(changes.Statements())),
		accounts.Statements(accounts.Parts{
			Accounts: p.Accounts, Groups: p.UserGroups, Auth: p.Auth, Jobs: p.Jobs,
			Storages: p.Storages, Schema: changes, Now: p.Now,
			Quotas: p.Quotas,
			Audit:  p.Audit, Wiring: p.Wiring,
		}),
		groups.Statements(groupParts),
		groups.JoiningStatements(groupParts),
		checks.Statements(checks.Parts{
			Tables: p.Tables, Catalog: p.Catalog, Storages: p.Storages, Nodes: p.Nodes,
			Copies: p.Copies, Watch: p.Watch, Groups: p.Groups, Alone: reader.Alone(),
			Work: p.Work,
		}),
		backups.Statements(p.Backups),
		explain.Statements(p.Hub),
		p.flowStatements(),
		jobs.Statements(p.Jobs),
		jobs.SplitStatement(p.StartSplit),
		livequeries.Statements(p.Hub),
		owners.Statements(p.Owners),
		procedurestmt.Statements(procedurestmt.Parts{
			Tables: p.Tables, Schema: changes, Accounts: p.Accounts, SQL: p.SQL,
		}),
		webhookstmt.Statements(webhookstmt.Parts{
			Tables: p.Tables, Schema: changes, Accounts: p.Accounts, Receiver: p.Webhooks, Now: p.Now,
		}),
		modelstmt.Statements(modelstmt.Parts{
			Tables: p.Tables, Schema: changes, Service: p.Models, Now: p.Now,
		}),
		processes.Statements(p.Board),
		nodes.Statements(nodes.Parts{
			Tables: p.Tables, Machine: p.Machine, Nodes: p.Nodes, Members: p.Members, Watch: p.Watch,
			Groups: p.Groups,
		}),
		sessions.Statements(),
		changes.WithDumpWarning(show.WithMySQL(show.Statements(p.Listing), p.SQL)),
		storages.WithBackupWarnings(storages.Statements(p.Storages, changes), p.Backups),
		topics.CheckedStatements(p.topics, p.Auth),
	})
}

// flowStatements returns the statements about flows, with the release gate, which their own module
// can't reach.
func (p *Parts) flowStatements() statement.Table {
	table := flows.Statements(p.Flows, p.Upkeep)
	for _, kind := range []dialect.Kind{dialect.CreateFlow, dialect.AlterFlow} {
		row := table[kind]
		change := row.Change
		row.Change = func(ctx context.Context, c *statement.Call) (string, error) {
			if err := p.requireFlowRelease(ctx, c.Statement.Node); err != nil {
				return "", err
			}
			return change(ctx, c)
		}
		table[kind] = row
	}
	return table
}

// requireFlowRelease refuses the syntax that the previous release lacks, until CLUSTER UPGRADE.
func (p *Parts) requireFlowRelease(ctx context.Context, node any) error {
	var options ast.FlowOptions
	switch n := node.(type) {
	case *ast.AlterFlow:
		options = n.Set
	case *ast.CreateFlow:
		if options = n.FlowOptions; n.Signature != nil {
			if err := procedure.RequireRelease(ctx, p.Tables, n.Signature.Params); err != nil {
				return err
			}
		}
		if slices.ContainsFunc(n.Steps, streamsReasoning) {
			return upgrade.Release06.Require(ctx, p.Tables, "the clause WITH REASONING")
		}
		if slices.ContainsFunc(n.Steps, pushesToQuery) {
			return upgrade.Release06.Require(ctx, p.Tables, flowrun.PushQueryFeature)
		}
	}
	if options.StreamInterval == nil {
		return nil
	}
	return upgrade.Release06.Require(ctx, p.Tables, "the flow option stream_interval")
}

func streamsReasoning(s ast.FlowStep) bool { return s.Generate != nil && s.Generate.Reasoning }

func pushesToQuery(s ast.FlowStep) bool { return s.Push != nil && flowrun.IsPushQuery(s.Push.User) }

// followFlows has flows and topics be read again that a change of the schema has dropped.
func (p *Parts) followFlows() error {
	if p.Flows == nil || p.Flows() == nil {
		return nil
	}
	return p.Flows().Follow()
}

// followers returns the flows and topics for a rewrite, or nil.
func (p *Parts) followers() (f rewrite.Followers) {
	if p.Flows != nil {
		f, _ = p.Flows().(rewrite.Followers)
	}
	return f
}

// needsWriter is commit.Parts.NeedsWriter.
func (p *Parts) needsWriter(t *ddl.Table, owner ident.UserID) bool {
	if p.Flows == nil {
		return false
	}
	f, ok := p.Flows().(interface {
		NeedsWriter(*ddl.Table, ident.UserID) bool
	})
	return ok && f.NeedsWriter(t, owner)
}

// needsPayer is commit.Parts.NeedsPayer.
func (p *Parts) needsPayer(t *ddl.Table, _ ident.UserID) bool {
	if embeds := t.HasEmbed(); embeds || p.Flows == nil {
		return embeds
	}
	f, ok := p.Flows().(interface{ NeedsPayer(*ddl.Table) bool })
	return ok && f.NeedsPayer(t)
}

// RunRewrite runs a job of kind job.Rewrite.
func (x *Executor) RunRewrite(ctx context.Context, w *job.Work) error {
	return x.schema.RunRewrite(ctx, w)
}

// topics returns what runs topics, nil for none.
func (p *Parts) topics() topics.Topics {
	if p.Flows == nil || p.Flows() == nil {
		return nil
	}
	return p.Flows().Topics()
}

// PackTextIndexes starts converting full-text indexes; see schema.Schema.PackTextIndexes.
func (x *Executor) PackTextIndexes(ctx context.Context) error {
	return x.schema.PackTextIndexes(ctx)
}

// Adopt makes tables that come with their rows; see schema.Schema.
func (x *Executor) Adopt(ctx context.Context, a *schema.Adoption) error {
	return x.schema.Adopt(ctx, a)
}

// Recover finishes the changes of the catalogue that a crash left half done; see
// schema.Schema.Recover.
func (x *Executor) Recover(ctx context.Context) error { return x.schema.Recover(ctx) }

// BetweenChanges calls f while this node changes no definition.
func (x *Executor) BetweenChanges(ctx context.Context, f func() error) error {
	_, err := x.schema.Exclusively(ctx, func(context.Context, *system.Tables) (string, error) {
		return "", f()
	})
	return err
}

// FenceShard informs a recovered shard of all tables; see schema.Schema.FenceShard.
func (x *Executor) FenceShard(ctx context.Context, s ident.ShardID) error {
	return x.schema.FenceShard(ctx, s)
}

// backedUp is schema.Parts.BackedUp.
func (p *Parts) backedUp(t *ddl.Table) (bool, error) {
	if p.Backups == nil {
		return false, nil
	}
	return p.Backups().Covers(t)
}

func (p *Parts) isDropped(owner ident.UserID) (bool, error) {
	if g, ok := owner.Group(); ok {
		view := p.DB.View()
		defer view.Release()
		found, err := group.Reader{DB: p.DB}.Find(view, g)
		return found == nil, err
	}
	target, err := p.Auth.Target(owner)
	return target.Dropped, err
}
