package config

import "time"

// Live bounds live queries and the sockets that carry them.
type Live struct {
	HistoryRetention       time.Duration
	SubscriptionsPerSocket int
	SubscriptionsPerUser   int
	QueueMessages          int
	QueueSize              Size
	SocketSize             Size
	TotalSize              Size
	Subscriptions          int
	Groups                 int
	BoundRows              int
	WriteTimeout           time.Duration
	PingInterval           time.Duration
	AuthTimeout            time.Duration
	WindowRows             int
	ResultRows             int
	ResultSize             Size
	RerunInterval          time.Duration
	RerunTimeout           time.Duration
	PublicClients          bool
}

var liveSettings = []Setting{
	{Section: "live", Key: "history_retention", Default: "24h", Min: minute,
		Doc:   "How long history is kept, which is how far back a live query can resume.",
		field: func(c *Config) any { return &c.Live.HistoryRetention }},
	{Section: "live", Key: "subscriptions_per_socket", Default: "1000", Min: 1,
		Doc:   "Maximum number of live queries per WebSocket.",
		field: func(c *Config) any { return &c.Live.SubscriptionsPerSocket }},
	{Section: "live", Key: "subscriptions_per_user", Default: "1000", Min: 1,
		Doc:   "Maximum number of live queries per user, across all WebSockets.",
		field: func(c *Config) any { return &c.Live.SubscriptionsPerUser }},
	{Section: "live", Key: "subscriptions", Default: "100000", Min: 1,
		Doc:   "Maximum number of live queries across all users.",
		field: func(c *Config) any { return &c.Live.Subscriptions }},
	{Section: "live", Key: "groups", Default: "1000", Min: 1,
		Doc: "Maximum number of groups that a live query over all of a user's groups follows. " +
			"Past it, the query follows those that were active last.",
		field: func(c *Config) any { return &c.Live.Groups }},
	{Section: "live", Key: "bound_rows", Default: "1000", Min: 1,
		Doc: "Maximum number of stream rows bound to one WebSocket. Bound rows disappear when the " +
			"connection closes. A row counts once for each 256 bytes of its primary key.",
		field: func(c *Config) any { return &c.Live.BoundRows }},
	{Section: "live", Key: "queue_messages", Default: "1024", Min: 1,
		Doc: "Maximum number of changes queued for one live query. Above it, the live query either " +
			"catches up from history at its own pace or ends, depending on its policy.",
		field: func(c *Config) any { return &c.Live.QueueMessages }},
	{Section: "live", Key: "queue_size", Default: "1MiB", Min: int64(KiB),
		Doc: "Maximum size of the changes queued for one live query. Exceeding it has the same " +
			"effect as exceeding queue_messages.",
		field: func(c *Config) any { return &c.Live.QueueSize }},
	{Section: "live", Key: "socket_size", Default: "4MiB", Min: int64(KiB),
		Doc: "Maximum amount of data queued for one WebSocket. If responses exceed it, the " +
			"connection's next queries wait. If a change exceeds it, the live query is treated as a slow " +
			"consumer, according to its policy.",
		field: func(c *Config) any { return &c.Live.SocketSize }},
	{Section: "live", Key: "total_size", Default: "128MiB", Min: int64(MiB),
		Doc: "Maximum amount of data queued for all WebSockets together. A change with many " +
			"recipients counts once until it is encoded for each of them. Above this limit, each live " +
			"query can queue only 16 KiB, and a WebSocket that reads nothing for a second is closed.",
		field: func(c *Config) any { return &c.Live.TotalSize }},
	{Section: "live", Key: "write_timeout", Default: "10s", Min: second / 10,
		Doc:   "How long a WebSocket client may stop reading before the server closes the connection.",
		field: func(c *Config) any { return &c.Live.WriteTimeout }},
	{Section: "live", Key: "ping_interval", Default: "30s", Min: second / 10,
		Doc: "How often the server pings an idle WebSocket and advances its cursors. A connection " +
			"that misses two pings in a row is closed.",
		field: func(c *Config) any { return &c.Live.PingInterval }},
	{Section: "live", Key: "auth_timeout", Default: "10s", Min: second / 10,
		Doc:   "How long a new WebSocket has to authenticate.",
		field: func(c *Config) any { return &c.Live.AuthTimeout }},
	{Section: "live", Key: "window_rows", Default: "1000", Min: 1,
		Doc: "Maximum number of rows that a live query with ORDER BY ... LIMIT can cover, " +
			"including rows skipped by OFFSET and rows added by load_older.",
		field: func(c *Config) any { return &c.Live.WindowRows }},
	{Section: "live", Key: "result_rows", Default: "10000", Min: 1,
		Doc: "Maximum number of rows in the result of a live query that is rerun when its data " +
			"changes.",
		field: func(c *Config) any { return &c.Live.ResultRows }},
	{Section: "live", Key: "result_size", Default: "16MiB", Min: int64(KiB),
		Doc:   "Maximum memory for the result of a live query that is rerun when its data changes.",
		field: func(c *Config) any { return &c.Live.ResultSize }},
	{Section: "live", Key: "rerun_interval", Default: "100ms", Min: second / 1000,
		Doc: "Minimum time between a run of a live query's whole statement and its next update for " +
			"the same user. Changes made in between are delivered together. There is no pause " +
			"after an update that recomputes only the affected rows.",
		field: func(c *Config) any { return &c.Live.RerunInterval }},
	{Section: "live", Key: "rerun_timeout", Default: "10s", Min: second / 100,
		Doc:   "Timeout for one run of a live query. If a run takes longer, the subscription ends.",
		field: func(c *Config) any { return &c.Live.RerunTimeout }},
	{Section: "live", Key: "public_clients", Default: "false",
		Doc: "Whether to be compatible with clients written for the Rust implementation of " +
			"KalamDB. If true, a WebSocket that logs in through headers uses the plain dialect, " +
			"and SQL results use the type names that those clients expect (see " +
			"docs/format/protocol.md).",
		field: func(c *Config) any { return &c.Live.PublicClients }},
}
