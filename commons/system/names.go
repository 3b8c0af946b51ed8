// Package system defines the names of the system tables and system columns.
package system

// Namespace is the namespace of the system tables. Users can't create anything in it.
const Namespace = "system"

// System columns of every table. They are computed from the record header and
// never stored by name.
const (
	ColSeq     = "_seq"
	ColUpdated = "_updated"
	ColDeleted = "_deleted"
)

// ColOwner is the column of ns.groups.t that shows each row's owner. It comes before
// the table's own columns.
const ColOwner = "_owner"

// Columns lists the system columns in the order in which DESCRIBE and the query engine
// append them after a table's own columns.
var Columns = []string{ColSeq, ColUpdated, ColDeleted}

// IsColumn reports whether name is a system column.
func IsColumn(name string) bool {
	return name == ColSeq || name == ColUpdated || name == ColDeleted
}

// Table is the name of a system table.
type Table string

// The system tables.
const (
	Actions      Table = "actions"
	AuditLog     Table = "audit_log"
	Namespaces   Table = "namespaces"
	Tables       Table = "tables"
	ColumnDefs   Table = "columns"
	Indexes      Table = "indexes"
	Schemas      Table = "schemas"
	Users        Table = "users"
	Partitions   Table = "partitions"
	Settings     Table = "settings"
	Stats        Table = "stats"
	Storages     Table = "storages"
	LiveQueries  Table = "live_queries"
	Processes    Table = "processes"
	SlowQueries  Table = "slow_queries"
	Sessions     Table = "sessions"
	Streams      Table = "streams"
	Statements   Table = "statements"
	ErrorCodes   Table = "error_codes"
	DataTypes    Table = "data_types"
	Transactions Table = "transactions"
	Jobs         Table = "jobs"
	Schedules    Table = "schedules"
	Manifest     Table = "manifest"
	Nodes        Table = "nodes"
	Shards       Table = "shards"
	Groups       Table = "groups"
	GroupMembers Table = "group_members"
	Invites      Table = "invites"
	OpenGroups   Table = "open_groups"
	BlockedUsers Table = "blocked_users"
	Exports      Table = "exports"
	Backups      Table = "backups"
	Flows        Table = "flows"
	FlowRuns     Table = "flow_runs"
	FlowSteps    Table = "flow_steps"
	DeadLetters  Table = "flow_dead_letters"
	Topics       Table = "topics"
	TopicOffsets Table = "topic_offsets"
	TopicLetters Table = "topic_dead_letters"
	Usage        Table = "usage"
	Erasures     Table = "erasures"
	ModelUsage   Table = "model_usage"

	PushSubscriptions Table = "push_subscriptions"

	StatementStats Table = "statement_stats"
	UserStats      Table = "user_stats"

	StrangerAccess  Table = "stranger_access"
	UpgradeWarnings Table = "upgrade_warnings"

	// The SQL standard's information_schema.tables and information_schema.columns.
	StandardTables  Table = "standard_tables"
	StandardColumns Table = "standard_columns"
)

// Standard is the namespace through which the SQL standard's tables can also be read.
// In [Namespace], their names begin with StandardPrefix.
const (
	Standard       = "information_schema"
	StandardPrefix = "standard_"
)

// MySQL is the database that MySQL's tools expect on every server. It has no tables, and exists
// only in MySQL sessions.
const MySQL = "mysql"

// RootUser is the account that is created on the first start, with the role dba.
const RootUser = "root"
