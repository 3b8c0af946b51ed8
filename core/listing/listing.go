// Package listing computes the rows of the system tables, for SELECT and SHOW. Some are made of
// stored documents, some of what goes on in this process, and some are asked of the nodes that lead
// a shard.
//
// It changes nothing, and is safe for concurrent use.
package listing

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/joining"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/push"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/meter"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/core/storage"
	tables "github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// Sources are what the rows are made of. All are required, but where it is said.
type Sources struct {
	DB       *store.DB
	Log      replica.Log
	Catalog  *catalog.Catalog
	Audit    *audit.Log
	Groups   *group.Groups
	Joining  *joining.Service // may be nil
	Push     *push.Store      // may be nil
	Jobs     *job.Manager
	Schedule *schedule.Scheduler
	Storages *storage.Registry
	Hub      *live.Hub
	Members  *member.Book  // nil for a server alone
	Watch    *member.Watch // likewise
	// OthersLive returns the live queries that are open at other nodes: those of an
	// owner, or all for "". Nil for a server alone.
	OthersLive func(ctx context.Context, owner ident.UserID) []live.Info
	// Processes returns the statements that run on all nodes: those of a user, or all for "".
	Processes func(ctx context.Context, of ident.UserID) []activity.Running
	// Slow returns those that took long, likewise.
	Slow func(ctx context.Context, of ident.UserID) []activity.Took
	// Sessions returns who is signed in, likewise.
	Sessions func(ctx context.Context, of ident.UserID) []activity.Session
	// Meter has this node's totals by statement and by user. It may be nil.
	Meter *meter.Meter
	// Settings and Figures give the rows of system.settings and system.stats.
	Settings func() [][]value.Value
	Figures  func() [][]value.Value
	// Nodes has shards asked where they are led; Held tells what they hold of tables.
	Nodes *remote.Nodes
	Held  *cold.Holdings
	// Owners takes owners as a whole; it is there once statements are run.
	Owners func() *owner.Owners
	// Backups are there once statements are run, too.
	Backups func() *backup.Backups
	Actions *action.Watcher
	Files   *shardfiles.Manager // nil reports no missing files
	// Flows are nil in a program without the module flows.
	Flows func() flows.Flows
	// Deny, Signup and UsersCreateGroups are the settings auth.deny, auth.signup and
	// auth.user_groups, on which system.stranger_access depends.
	Deny                      []string
	Signup, UsersCreateGroups bool
}

// Tables makes the rows of the system tables.
type Tables struct {
	Sources
	manifests *remote.Func[[]ident.TableID, listed]
	schedules *remote.Func[struct{}, schedule.State]

	statementTotals *remote.Poll[struct{}, meter.Statement]
	userTotals      *remote.Poll[ident.UserID, meter.User]
}

// New returns Tables, which other nodes may ask, too.
func New(s Sources) *Tables {
	t := &Tables{Sources: s}
	t.manifests = remote.New(s.Nodes, "manifest", t.listShard)
	t.schedules = remote.New(s.Nodes, "schedules", t.tellSchedules)
	if t.Meter == nil {
		t.Meter = meter.New(ident.SingleNode)
	}
	t.statementTotals = remote.NewPoll(s.Nodes, "statement stats",
		func(struct{}) []meter.Statement { return t.Meter.Statements() })
	t.userTotals = remote.NewPoll(s.Nodes, "user stats", t.Meter.Users)
	return t
}

// Viewer is who looks, and at which state.
type Viewer struct {
	ID      session.Identity
	Rights  *access.Rights
	Catalog *catalog.Snapshot
	View    *store.View
	// Engine is the query engine. Views have no columns unless it can describe them.
	Engine plan.Engine
}

// Rows are the rows that a viewer may see. Values stand in the order of the columns
// in catalog.SystemTables.
type Rows struct {
	*Tables
	by Viewer
}

var _ result.SystemRows = (*Rows)(nil)

// For returns the rows for a viewer.
func (t *Tables) For(by Viewer) *Rows { return &Rows{t, by} }

// SystemRows implements result.SystemRows.
func (r *Rows) SystemRows(ctx context.Context, t system.Table) ([][]value.Value, error) {
	for tries := 0; ; tries++ {
		layout := r.DB.Layout()
		rows, err := r.rowsOf(ctx, t)
		splitting := r.DB.SplitPhase() != store.SplitIdle || r.DB.Layout() != layout
		if err == nil && splitting && listsShards[t] {
			err = tables.CheckLayout(ctx, r.DB, r.Log, layout)
		}
		if !store.IsMoved(err) || tries == maxMoves {
			return rows, err
		}
		if err := tables.AwaitLayout(ctx, r.DB, r.Log); err != nil {
			return nil, err
		}
	}
}

// maxMoves bounds how often a table is listed again because a shard was split meanwhile.
const maxMoves = 8

// listsShards has the tables whose rows are collected from the shards of users.
var listsShards = map[system.Table]bool{
	system.AuditLog: true, system.Partitions: true, system.Groups: true, system.GroupMembers: true,
	system.Invites: true, system.OpenGroups: true, system.BlockedUsers: true, system.Flows: true,
	system.FlowRuns: true, system.FlowSteps: true, system.DeadLetters: true, system.Usage: true,
	system.Manifest: true, system.Streams: true, system.PushSubscriptions: true,
}

func (r *Rows) rowsOf(ctx context.Context, t system.Table) ([][]value.Value, error) {
	switch t {
	case system.Actions:
		return r.actions(ctx)
	case system.AuditLog:
		return r.Audit.Rows(ctx)
	case system.Namespaces:
		return r.namespaces()
	case system.Tables:
		return r.tables()
	case system.ColumnDefs:
		return r.columns()
	case system.StandardTables:
		return r.standardTables()
	case system.StandardColumns:
		return r.standardColumns(ctx)
	case system.Indexes:
		return r.indexes()
	case system.Schemas:
		return r.schemas()
	case system.Users:
		return r.users()
	case system.Partitions:
		return r.partitions(ctx)
	case system.Settings:
		return call(r.Settings), nil
	case system.Stats:
		return call(r.Figures), nil
	case system.Groups:
		return r.groups(ctx)
	case system.GroupMembers:
		return r.groupMembers(ctx)
	case system.Invites, system.OpenGroups, system.BlockedUsers:
		return r.joining(ctx, t)
	case system.PushSubscriptions:
		if r.Push == nil {
			return nil, nil
		}
		return r.Push.Rows(ctx, r.by.ID)
	case system.Exports:
		return r.Owners().Exports(r.by.ID)
	case system.Erasures:
		return r.Owners().ErasureRows()
	case system.Flows:
		return r.flowRows(ctx)
	case system.FlowRuns, system.FlowSteps, system.DeadLetters:
		if f := r.Flows(); f != nil {
			return f.Rows(ctx, t, r.by.ID)
		}
		return nil, nil
	case system.Topics, system.TopicOffsets, system.TopicLetters:
		return r.topics(ctx, t)
	case system.Backups:
		return r.Backups().List()
	case system.UpgradeWarnings:
		return r.upgradeWarnings(ctx)
	case system.StrangerAccess:
		return r.strangerAccess(ctx)
	case system.Usage:
		return r.Owners().UsageFor(ctx, r.by.ID)
	case system.Storages:
		return r.storages()
	case system.LiveQueries:
		return r.liveQueries(ctx), nil
	case system.Processes:
		return r.processes(ctx), nil
	case system.Sessions:
		return r.sessions(ctx), nil
	case system.SlowQueries:
		return r.slowQueries(ctx), nil
	case system.StatementStats:
		return r.statementStats(ctx), nil
	case system.UserStats:
		return r.userStats(ctx), nil
	case system.Jobs:
		return r.jobs()
	case system.Schedules:
		return r.scheduleRows(ctx)
	case system.Manifest:
		return r.manifest(ctx)
	case system.Streams:
		return r.streams(ctx)
	case system.Nodes:
		return r.nodes()
	case system.Shards:
		return r.shards()
	case system.Statements:
		return statementRows(), nil
	case system.ErrorCodes:
		return errorCodeRows(), nil
	case system.DataTypes:
		return dataTypeRows(), nil
	}
	if def := catalog.InformationTable(string(t)); def != nil && string(def.Name) == string(t) {
		return r.informationRows(ctx, def)
	}
	return nil, fault.New(fault.TableNotFound, "table system.%s does not exist", t)
}

// topics returns rows about topics, which workers and operators see.
func (r *Rows) topics(ctx context.Context, t system.Table) ([][]value.Value, error) {
	f := r.Flows()
	if f == nil || r.by.ID.Role == ident.RoleUser {
		return nil, nil
	}
	return f.Topics().Rows(ctx, t)
}

func call(f func() [][]value.Value) [][]value.Value {
	if f == nil {
		return nil
	}
	return f()
}
