package config

import "time"

// Limits bounds what a request may cost.
type Limits struct {
	BodySize         Size
	SQLSize          Size
	SQLTokens        int
	Statements       int
	StatementTimeout time.Duration

	TransactionTimeout time.Duration
	TransactionRows    int
	TransactionSize    Size
	KeySize            Size

	Memory           Size
	StatementMemory  Size
	ResultSize       Size
	FrameSize        Size
	HeaderSize       Size
	Connections      int
	RequestsInFlight int
	VisitorRate      int
}

var limitsSettings = []Setting{
	{Section: "limits", Key: "body_size", Default: "16MiB", Min: int64(KiB),
		Doc:   "Maximum size of a request body.",
		field: func(c *Config) any { return &c.Limits.BodySize }},
	{Section: "limits", Key: "sql_size", Default: "1MiB", Min: int64(KiB),
		Doc: "Maximum size of the SQL text in a request. If this is not set, the limit for MySQL " +
			"clients is body_size. They read it as max_allowed_packet.",
		field: func(c *Config) any { return &c.Limits.SQLSize }},
	{Section: "limits", Key: "sql_tokens", Default: "100000", Min: 100,
		Doc: "Maximum number of SQL tokens in a request. If this is not set, it does not apply to " +
			"the queries and writes of MySQL clients.",
		field: func(c *Config) any { return &c.Limits.SQLTokens }},
	{Section: "limits", Key: "statements", Default: "64", Min: 1,
		Doc:   "Maximum number of statements in a request.",
		field: func(c *Config) any { return &c.Limits.Statements }},
	{Section: "limits", Key: "statement_timeout", Default: "30s", Min: second / 100,
		Doc:   "Maximum time that a statement can run.",
		field: func(c *Config) any { return &c.Limits.StatementTimeout }},
	{Section: "limits", Key: "transaction_timeout", Default: "1m", Min: second / 100,
		Doc:   "Maximum time that a transaction can stay open before it is rolled back.",
		field: func(c *Config) any { return &c.Limits.TransactionTimeout }},
	{Section: "limits", Key: "transaction_rows", Default: "100000", Min: 1,
		Doc:   "Maximum number of rows that a transaction can write or lock.",
		field: func(c *Config) any { return &c.Limits.TransactionRows }},
	{Section: "limits", Key: "transaction_size", Default: "16MiB", Min: int64(KiB),
		Doc:   "Maximum amount of data that a transaction can write.",
		field: func(c *Config) any { return &c.Limits.TransactionSize }},
	{Section: "limits", Key: "key_size", Default: "8KiB", Min: int64(4 * KiB),
		Doc: "Maximum encoded size of a new primary key. Longer keys that are already stored keep " +
			"working. The store holds many keys in memory, so keys of megabytes can exhaust it.",
		field: func(c *Config) any { return &c.Limits.KeySize }},
	{Section: "limits", Key: "statement_memory", Default: "256MiB", Min: int64(MiB),
		Doc:   "Maximum memory that a statement can use.",
		field: func(c *Config) any { return &c.Limits.StatementMemory }},
	{Section: "limits", Key: "result_size", Default: "64MiB", Min: int64(KiB),
		Doc:   "Maximum size of a request's encoded results.",
		field: func(c *Config) any { return &c.Limits.ResultSize }},
	{Section: "limits", Key: "header_size", Default: "64KiB", Min: int64(8 * KiB),
		Doc: "Maximum size of an HTTP request's URL and headers. A larger request gets the status 431. " +
			"Each connection can hold this much memory before it has logged in.",
		field: func(c *Config) any { return &c.Limits.HeaderSize }},
	{Section: "limits", Key: "frame_size", Default: "1MiB", Min: int64(KiB),
		Doc:   "Maximum size of a WebSocket message, including all of its fragments.",
		field: func(c *Config) any { return &c.Limits.FrameSize }},
	{Section: "limits", Key: "connections", Default: "10000", Min: 1,
		Doc: "Maximum number of concurrent connections. Up to 256 spare ones are added for requests " +
			"and operators. At the limit, idle connections and those of the user with the most are " +
			"closed to make room. The server lowers this number if the open-file limit would leave " +
			"too few file descriptors for the store.",
		field: func(c *Config) any { return &c.Limits.Connections }},
	{Section: "limits", Key: "visitor_rate", Default: "300", Min: 1,
		Doc: "Maximum number of procedure calls without a login per minute from one client address " +
			"to one node.",
		field: func(c *Config) any { return &c.Limits.VisitorRate }},
	{Section: "limits", Key: "requests_in_flight", Default: "512", Min: 1,
		Doc: "Maximum number of concurrent HTTP requests, of which one user gets at most three " +
			"quarters. A request counts once its body has arrived. Further requests wait for up to 10 " +
			"seconds, and then get a 503 response. The roles dba and monitor have 16 more.",
		field: func(c *Config) any { return &c.Limits.RequestsInFlight }},
}
