package config

import "time"

// MySQL configures the port for MySQL clients.
type MySQL struct {
	Enabled         bool
	Exact           bool
	Host            string // "" means Server.Host
	Port            int
	RequireTLS      bool
	Connections     int
	UserConnections int
	LoginTimeout    time.Duration
	IdleTimeout     time.Duration
}

var mysqlSettings = []Setting{
	{Section: "mysql", Key: "enabled", Default: "false",
		Doc: "Whether the server accepts MySQL clients. If this is not set, --dev accepts them on " +
			"127.0.0.1. With --dev, a busy port is only a warning.",
		field: func(c *Config) any { return &c.MySQL.Enabled }},
	{Section: "mysql", Key: "exact", Default: "false",
		Doc: "Whether to behave like MySQL in double quotes, the precision of times, comparisons " +
			"of text and locking reads; see docs/clients/mysql.md. Set it for a new database, " +
			"and on all nodes of a cluster.",
		field: func(c *Config) any { return &c.MySQL.Exact }},
	{Section: "mysql", Key: "host",
		Doc:   "Address to listen on for MySQL clients. If it is empty, server.host is used.",
		field: func(c *Config) any { return &c.MySQL.Host }},
	{Section: "mysql", Key: "port", Default: "3306", Min: 0, Max: 65535,
		Doc:   "TCP port for MySQL clients. 0 picks a free port.",
		field: func(c *Config) any { return &c.MySQL.Port }},
	{Section: "mysql", Key: "require_tls", Default: "true",
		Doc: "Whether clients on other hosts must use TLS. It only applies if tls.cert or tls.auto " +
			"is set. Without those, clients may use TLS with a self-signed certificate.",
		field: func(c *Config) any { return &c.MySQL.RequireTLS }},
	{Section: "mysql", Key: "connections", Default: "1000", Min: 1, Max: 1_000_000,
		Doc: "Maximum number of MySQL connections. Accounts with the role user together get at most " +
			"three quarters of them. Further connections are refused.",
		field: func(c *Config) any { return &c.MySQL.Connections }},
	{Section: "mysql", Key: "user_connections", Default: "100", Min: 1,
		Doc:   "Maximum number of MySQL connections of one account with the role user.",
		field: func(c *Config) any { return &c.MySQL.UserConnections }},
	{Section: "mysql", Key: "login_timeout", Default: "10s", Min: second / 10,
		Doc:   "How long a MySQL client has to log in after it connects.",
		field: func(c *Config) any { return &c.MySQL.LoginTimeout }},
	{Section: "mysql", Key: "idle_timeout", Default: "8h", Min: second / 10,
		Doc:   "How long an idle MySQL connection stays open. Clients read it as wait_timeout.",
		field: func(c *Config) any { return &c.MySQL.IdleTimeout }},
}
