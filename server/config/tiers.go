package config

import (
	"time"

	"github.com/kalamdb/kalamdb-go/core/schedule"
)

// Flush is when rows go cold.
type Flush struct {
	Rows            int
	Interval        time.Duration
	Schedule        schedule.Times
	CheckInterval   time.Duration
	MinRows         int
	MaxAge          time.Duration
	CompactSegments int
	DeadPercent     int
	KeepRows        int
	IdleTime        time.Duration
}

// Retention is how long what nobody deletes is kept.
type Retention struct {
	DeletedRows  time.Duration
	DroppedUsers time.Duration
	AuditLog     time.Duration
	Jobs         time.Duration
	FlowRuns     time.Duration
	Topics       time.Duration
	ClockHold    time.Duration
}

// Jobs bounds the work in the background.
type Jobs struct {
	Running          int
	Queue            int
	Attempts         int
	Backoff          time.Duration
	MaxBackoff       time.Duration
	ProgressInterval time.Duration
}

var tiersSettings = []Setting{
	{Section: "flush", Key: "idle_time", Default: "168h",
		Doc: "An automatic flush takes only rows that nobody has written or read for this long, or " +
			"for a seventh of it if their storage is not local. With 0, or on a nearly full disk, it " +
			"takes rows in use too. Unless you set it, it is 0 in a database created before release " +
			"0.6, with the engines memory and redis, and if you set rows, interval, schedule, " +
			"keep_rows, min_rows or max_age. It does not apply to a table with a FLUSH_POLICY or " +
			"USE_USER_STORAGE.",
		field: func(c *Config) any { return &c.Flush.IdleTime }},
	{Section: "flush", Key: "rows", Default: "100000",
		Doc: "Number of rows written to a table since its last flush that triggers the next one. 0 " +
			"disables this trigger. A table's FLUSH_POLICY overrides it.",
		field: func(c *Config) any { return &c.Flush.Rows }},
	{Section: "flush", Key: "interval", Default: "15m",
		Doc: "How often a table with hot rows is flushed. 0 disables this trigger. A table's " +
			"FLUSH_POLICY overrides it.",
		field: func(c *Config) any { return &c.Flush.Interval }},
	{Section: "flush", Key: "schedule", Default: "",
		Doc: "When to flush tables with hot rows, instead of using interval: a cron expression, " +
			"optionally followed by a time zone (UTC by default). `0 3 * * * Europe/Berlin` flushes at " +
			"03:00 every night; also set rows = 0 to flush only then. Runs missed while no server was " +
			"running are skipped. A table's FLUSH_POLICY overrides it.",
		field: func(c *Config) any { return &c.Flush.Schedule }},
	{Section: "flush", Key: "check_interval", Default: "5s", Min: second / 100,
		Doc:   "How often the server checks for tables that are due for a flush.",
		field: func(c *Config) any { return &c.Flush.CheckInterval }},
	{Section: "flush", Key: "keep_rows", Default: "-1", Min: -1, Max: 100_000,
		Doc: "Number of each owner's newest rows that an automatic flush leaves hot. -1 means 200 " +
			"in a database created by release 0.5 or later, and 0 in an older one. It does not apply " +
			"to a table with a FLUSH_POLICY or USE_USER_STORAGE; use keep:n in its FLUSH_POLICY.",
		field: func(c *Config) any { return &c.Flush.KeepRows }},
	{Section: "flush", Key: "min_rows", Default: "1000", Min: 1,
		Doc: "Minimum number of hot rows that a user must have to be flushed, which avoids many " +
			"small files. Users with fewer rows wait for max_age. FLUSH TABLE ignores this minimum. " +
			"Rows that keep_rows leaves hot are not counted.",
		field: func(c *Config) any { return &c.Flush.MinRows }},
	{Section: "flush", Key: "max_age", Default: "720h", Min: second,
		Doc: "A user with fewer than min_rows hot rows is flushed anyway by the time the " +
			"oldest of them reaches this age.",
		field: func(c *Config) any { return &c.Flush.MaxAge }},
	{Section: "flush", Key: "compact_segments", Default: "8", Min: 2,
		Doc:   "Number of small segments that a user must have before they are merged.",
		field: func(c *Config) any { return &c.Flush.CompactSegments }},
	{Section: "flush", Key: "dead_percent", Default: "50", Min: 1, Max: 100,
		Doc:   "A segment is rewritten once this percentage of its rows has been updated or deleted.",
		field: func(c *Config) any { return &c.Flush.DeadPercent }},

	{Section: "retention", Key: "deleted_rows", Default: "168h", Min: second,
		Doc: "How long deleted rows are kept. They are always kept for at least " +
			"live.history_retention. A table's DELETED_RETENTION overrides this setting.",
		field: func(c *Config) any { return &c.Retention.DeletedRows }},
	{Section: "retention", Key: "dropped_users", Default: "168h", Min: second,
		Doc: "How long a dropped user can be restored. After that, all of the user's data is " +
			"removed within an hour.",
		field: func(c *Config) any { return &c.Retention.DroppedUsers }},
	{Section: "retention", Key: "audit_log", Default: "2160h", Min: minute,
		Doc:   "How long entries are kept in system.audit_log.",
		field: func(c *Config) any { return &c.Retention.AuditLog }},
	{Section: "retention", Key: "jobs", Default: "168h", Min: minute,
		Doc:   "How long finished jobs are kept in system.jobs. Only the newest 10,000 are kept.",
		field: func(c *Config) any { return &c.Retention.Jobs }},
	{Section: "retention", Key: "flow_runs", Default: "24h", Min: 10 * minute,
		Doc: "How long completed runs are kept in system.flow_runs. Failed runs are kept for 30 " +
			"days, or until they are retried.",
		field: func(c *Config) any { return &c.Retention.FlowRuns }},
	{Section: "retention", Key: "topics", Default: "168h", Min: 10 * minute,
		Doc:   "How long topic messages are kept, whether or not they have been acknowledged.",
		field: func(c *Config) any { return &c.Retention.Topics }},
	{Section: "retention", Key: "clock_hold", Default: "1h",
		Doc: "For how much running time deletion by age waits after the clock has stepped or the " +
			"server was stopped, so that a wrong clock can be corrected. 0 trusts the clock at once.",
		field: func(c *Config) any { return &c.Retention.ClockHold }},

	{Section: "jobs", Key: "running", Default: "2", Min: 1, Max: 64,
		Doc: "Maximum number of jobs that run at the same time. A dba's backup, restore, ALTER TABLE " +
			"or write for all owners may run in addition.",
		field: func(c *Config) any { return &c.Jobs.Running }},
	{Section: "jobs", Key: "queue", Default: "1000", Min: 1,
		Doc: "Maximum number of queued jobs, of which one user or service gets at most three " +
			"quarters. When the queue is full, new jobs are rejected, except for a dba's backups and " +
			"restores.",
		field: func(c *Config) any { return &c.Jobs.Queue }},
	{Section: "jobs", Key: "attempts", Default: "10", Min: 1, Max: 1000,
		Doc: "Maximum number of attempts for a job that fails with a temporary error, such as an " +
			"unreachable storage.",
		field: func(c *Config) any { return &c.Jobs.Attempts }},
	{Section: "jobs", Key: "backoff", Default: "1s", Min: second / 1000,
		Doc:   "Delay before a job's first retry. It doubles with each attempt.",
		field: func(c *Config) any { return &c.Jobs.Backoff }},
	{Section: "jobs", Key: "max_backoff", Default: "5m", Min: second / 1000,
		Doc:   "Maximum delay before a job is retried.",
		field: func(c *Config) any { return &c.Jobs.MaxBackoff }},
	{Section: "jobs", Key: "progress_interval", Default: "2s", Min: second / 10,
		Doc: "How often a job's progress is saved. system.jobs always shows the current progress, " +
			"but a crash loses whatever has not been saved.",
		field: func(c *Config) any { return &c.Jobs.ProgressInterval }},
}
