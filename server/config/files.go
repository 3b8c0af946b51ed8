package config

// Files bounds the files of users and groups.
type Files struct {
	MaxSize Size
	Quota   Size
}

// UserLimits bounds what one user or group has; 0 is no limit.
type UserLimits struct {
	Rows     int
	Size     Size
	Files    int
	Requests int
}

var filesSettings = []Setting{
	{Section: "files", Key: "max_size", Default: "5GiB", Min: 1,
		Doc:   "Maximum size of a stored file.",
		field: func(c *Config) any { return &c.Files.MaxSize }},
	{Section: "files", Key: "quota", Default: "0",
		Doc: "Maximum total size of the files of one user or group. Identical contents count once. " +
			"0 means no limit.",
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
	{Section: "limits.user", Key: "requests", Default: "0",
		Doc: "Maximum number of SQL requests per second that a user with the role user can send to " +
			"one node, including statements sent over a WebSocket. 0 means no limit.",
		field: func(c *Config) any { return &c.UserLimits.Requests }},
}
