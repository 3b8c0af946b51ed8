package config

// Files bounds the files of users and groups.
type Files struct {
	MaxSize Size
	Quota   Size
}

// UserLimits bounds what one user or group has; 0 is no limit.
type UserLimits struct {
	Rows        int
	Size        Size
	Files       int
	Requests    int
	Statements  int
	Jobs        int
	Groups      int
	ModelCalls  int // in an hour
	ModelTokens int // in a day
	// ChargeGroups counts a group's rows and files against its creator.
	ChargeGroups bool
	// ChargeIndexes counts the entries of indexes as part of Size.
	ChargeIndexes bool

	Memory, LiveMemory Size // 0 is a share of Limits.Memory
}

var filesSettings = []Setting{
	{Section: "files", Key: "max_size", Default: "5GiB", Min: 1,
		Doc:   "Maximum size of a stored file.",
		field: func(c *Config) any { return &c.Files.MaxSize }},
	{Section: "files", Key: "quota", Default: "0",
		Doc: "Maximum total size of the files, unfinished uploads, uploaded archives and exports of " +
			"one user or group. Identical files count once. 0 means no limit.",
		field: func(c *Config) any { return &c.Files.Quota }},

	{Section: "limits.user", Key: "rows", Default: "0",
		Doc: "Maximum number of rows per user or group, across all tables. 0 means no limit. When " +
			"several nodes accept writes, the limit can be exceeded for a few minutes.",
		field: func(c *Config) any { return &c.UserLimits.Rows }},
	{Section: "limits.user", Key: "bytes", Default: "0",
		Doc: "Maximum total size of the rows of one user or group. 0 means no limit. Files count " +
			"against files.quota instead.",
		field: func(c *Config) any { return &c.UserLimits.Size }},
	{Section: "limits.user", Key: "files", Default: "0",
		Doc:   "Maximum number of files per user or group. 0 means no limit.",
		field: func(c *Config) any { return &c.UserLimits.Files }},
	{Section: "limits.user", Key: "groups", Default: "0",
		Doc: "Maximum number of existing groups that one user has created. 0 means no limit. In a " +
			"cluster, set it only after all nodes run a release that knows it.",
		field: func(c *Config) any { return &c.UserLimits.Groups }},
	{Section: "limits.user", Key: "charge_groups", Default: "false",
		Doc: "Whether the rows and files of a group count against the quotas of the user who " +
			"created it, instead of quotas of its own. In a cluster, set it only after all nodes " +
			"run a release that knows it.",
		field: func(c *Config) any { return &c.UserLimits.ChargeGroups }},
	{Section: "limits.user", Key: "charge_indexes", Default: "false",
		Doc: "Whether the entries of indexes, including full-text ones, count against " +
			"limits.user.bytes. In a cluster, set it only after all nodes run a release that knows it.",
		field: func(c *Config) any { return &c.UserLimits.ChargeIndexes }},
	{Section: "limits.user", Key: "requests", Default: "0",
		Doc: "Maximum number of requests per second that a user with the role user can send to one " +
			"node. SQL requests, uploads, new live queries and runs of the user's own flows count. 0 " +
			"means no limit.",
		field: func(c *Config) any { return &c.UserLimits.Requests }},
	{Section: "limits.user", Key: "statements", Default: "256",
		Doc: "Maximum number of statements that a user with the role user can run at once on one " +
			"node, over HTTP and WebSockets together. Further ones wait for up to 10 seconds. 0 leaves " +
			"only the user's share of limits.requests_in_flight.",
		field: func(c *Config) any { return &c.UserLimits.Statements }},
	{Section: "limits.user", Key: "model_calls", Default: "1000",
		Doc: "Maximum number of calls of models, such as texts given to EMBED, that one user can " +
			"cause in an hour. All visitors count as one user. 0 means no limit.",
		field: func(c *Config) any { return &c.UserLimits.ModelCalls }},
	{Section: "limits.user", Key: "model_tokens", Default: "0",
		Doc: "Maximum number of tokens of all models that one user can cause in a day, in UTC. All " +
			"visitors count as one user. 0 means no limit.",
		field: func(c *Config) any { return &c.UserLimits.ModelTokens }},
	{Section: "limits.user", Key: "jobs", Default: "0",
		Doc: "Maximum number of unfinished jobs, such as exports, of a user with the role user. 0 " +
			"leaves only the user's share of jobs.queue.",
		field: func(c *Config) any { return &c.UserLimits.Jobs }},
}
