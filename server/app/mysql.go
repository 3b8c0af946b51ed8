package app

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/internal/mysql"
)

// listenMySQL takes the port for MySQL clients. It returns nil if the server does not serve them.
func listenMySQL(ctx context.Context, opts Options, log *slog.Logger) (net.Listener, error) {
	c := opts.Config
	host := cmp.Or(c.MySQL.Host, c.Server.Host)
	if !c.MySQL.Enabled {
		if !opts.Dev || c.Source("mysql.enabled") != config.FromDefault {
			return nil, nil
		}
		host = "127.0.0.1"
	}
	addr := net.JoinHostPort(host, strconv.Itoa(c.MySQL.Port))
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case err == nil:
		return l, nil
	case opts.Dev:
		log.Warn("MySQL clients can't connect; free the port or change mysql.port",
			"address", addr, "error", err)
		return nil, nil
	}
	return nil, fault.Wrap(fault.InUse, err,
		"can't listen on %s; free the port or change mysql.port (%sMYSQL_PORT): %v",
		addr, config.EnvPrefix, err)
}

// mysqlConnections returns the limit on MySQL connections, which may use a quarter of the file
// descriptors. It is 0 without a listener.
func mysqlConnections(c *config.Config, l net.Listener) int {
	if l == nil {
		return 0
	}
	return max(1, connectionsFor(4*c.MySQL.Connections, openFiles())/4)
}

// mysqlTextBytes returns the limit on the SQL text of a MySQL client, which reads it as
// max_allowed_packet. Drivers and dumps put values into the text, so it may fill a whole request.
func mysqlTextBytes(c *config.Loaded) int {
	if c.Source("limits.sql_size") == config.FromDefault {
		return int(c.Limits.BodySize)
	}
	return int(c.Limits.SQLSize)
}

// mysqlTokens returns the limit on the tokens of a MySQL client's query or write.
func mysqlTokens(c *config.Loaded) int {
	if c.Source("limits.sql_tokens") == config.FromDefault {
		return max(c.Limits.SQLTokens, mysqlTextBytes(c))
	}
	return c.Limits.SQLTokens
}

// filesBeside returns the open-file limit that remains beside n connections, or 0 if it is unknown.
func filesBeside(n int) uint64 {
	files := openFiles()
	return files - min(uint64(n), files/2)
}

// serveMySQL starts to accept MySQL clients, if there is a port for them. The engine must be open.
func (s *server) serveMySQL(opts Options) (err error) {
	c := s.config
	if s.mysqlPort == nil {
		return nil
	}
	connections := mysqlConnections(c, s.mysqlPort)
	if connections < c.MySQL.Connections {
		s.log.Warn("the open-file limit is too low for mysql.connections, so fewer connections are "+
			"accepted; raise it with ulimit -n or LimitNOFILE",
			"limit", c.MySQL.Connections, "taken", connections)
	}
	if !c.MySQL.Exact {
		s.log.Info("MySQL clients get KalamDB's quoting and comparisons; for MySQL's own, set " +
			"mysql.exact = true (see docs/clients/mysql.md)")
	}
	s.mysql, err = mysql.Serve(s.requests, s.mysqlPort, mysql.Options{
		Engine: s.db, Slots: s.api.StatementSlots(), Logger: s.log, Dev: opts.Dev,
		TLS: s.mysqlTLS(), RequireTLS: c.MySQL.RequireTLS && c.TLS.On(),
		MaxConnections: connections, UserConnections: c.MySQL.UserConnections,
		MaxPacketBytes: int(c.Limits.BodySize), MaxTextBytes: mysqlTextBytes(opts.Config),
		LoginTimeout: c.MySQL.LoginTimeout, IdleTimeout: c.MySQL.IdleTimeout,
		TransferTimeout: c.API.StreamWriteTimeout,
	})
	if err != nil {
		return err
	}
	s.db.OnRevoked(s.mysql.Revoke)
	if opts.ServingMySQL != nil {
		opts.ServingMySQL(s.mysqlPort.Addr())
	}
	return nil
}

// mysqlTLS returns the server's certificates, or nil. Many MySQL clients don't send a server name;
// they get the certificate of the first domain.
func (s *server) mysqlTLS() *tls.Config {
	secure := s.https.config()
	if secure == nil || len(s.config.TLS.Auto) == 0 {
		return secure
	}
	certificateFor, domain := secure.GetCertificate, s.config.TLS.Auto[0]
	secure.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return certificateFor(&tls.ClientHelloInfo{ServerName: cmp.Or(hello.ServerName, domain)})
	}
	return secure
}

// sessions returns the connections that system.sessions lists.
func (s *server) sessions() []activity.Session {
	return append(s.sockets.Sessions(), s.mysql.Sessions()...)
}

// stopMySQL closes the port and its connections, and returns how many commands it had to abort.
func (s *server) stopMySQL(ctx context.Context) (aborted int) {
	if s.mysql == nil {
		return 0
	}
	return s.mysql.Close(ctx)
}
