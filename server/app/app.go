// Package app is the kalamdb-server process without its command line: it takes
// the port, opens the engine, serves HTTP, WebSocket and MySQL clients, and stops
// in the reverse order.
//
// It reads no flags and no environment. Run owns every goroutine of the server
// and returns when all of them have ended, or at the shutdown timeout.
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/front"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
	"github.com/kalamdb/kalamdb-go/server/internal/devhost"
	"github.com/kalamdb/kalamdb-go/server/internal/hosting"
	"github.com/kalamdb/kalamdb-go/server/metrics"
	"github.com/kalamdb/kalamdb-go/server/uploads"
	"github.com/kalamdb/kalamdb-go/server/ws"
)

// readHeaderTimeout is how long the head of a request may take to come.
const readHeaderTimeout = 10 * time.Second

// Options configure Run.
type Options struct {
	Config *config.Loaded
	Build  Build
	Dev    bool      // loopback callers need no credentials
	Stderr io.Writer // gets the log; nil discards

	// JobKinds are kinds of jobs beside, or in place of, those of the engine.
	JobKinds []job.Kind

	// Reload has the log's file opened anew and Reread called for what can change while
	// the server runs, at each value. Both may be nil.
	Reload <-chan os.Signal
	Reread func() (*config.Loaded, error)

	// Force stops a graceful stop from waiting any longer, once it is closed.
	// nil is never.
	Force <-chan struct{}
	// Serving is called once statements are served, with the address. It may
	// be nil and must not block.
	Serving func(addr net.Addr)
	// ServingMySQL is called before Serving with the address for MySQL clients, if there is one. It
	// may be nil and must not block.
	ServingMySQL func(addr net.Addr)
}

// Run serves until ctx ends, then stops gracefully within the shutdown timeout.
// It returns nil after a complete stop, and an error when the start failed or
// something was cut off. If the stop itself ran out of time, the data directory
// is still open, and the process should exit.
func Run(ctx context.Context, opts Options) (err error) {
	logs, err := newLogger(&opts.Config.Config, opts.Stderr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, logs.close()) }()
	log := logs.Logger
	if opts.Config.Server.Drill {
		defer drill.Begin()()
		log.Warn("server.drill is on: no calls, mail or pushes are sent, and storages are not changed")
	}
	site, err := openSite(opts.Config, log)
	if err != nil {
		return err
	}
	listener, err := listenHTTP(ctx, &opts.Config.Config)
	if err != nil {
		return err
	}
	mysqlPort, err := listenMySQL(ctx, opts, log)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	if mysqlPort != nil {
		defer func() { _ = mysqlPort.Close() }() // it is still open only if the start failed
	}
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	secure, err := openHTTPS(life, &opts.Config.Config, listener, log)
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	s := newServer(life, opts, log, listener, mysqlPort, secure, site)
	if s.node, err = openNode(ctx, s.config, s.requests, log); err != nil {
		return errors.Join(err, listener.Close(), secure.stop())
	}
	served := make(chan error, 1)
	go func() { served <- s.front.Serve(s.listener) }() // ended by s.stop
	opened := make(chan struct{})
	if secure != nil {
		s.watchers.Go(func() { secure.keep(life, opened) })
	}
	if err := s.open(opts, ctx.Done()); err != nil {
		return errors.Join(err, s.shutDown(life, end, opts.Force, served))
	}
	close(opened)
	if opts.Serving != nil {
		opts.Serving(listener.Addr())
	}
	debug.FreeOSMemory() // hashing root's password took 19 MiB that an idle server would keep
	s.db.Schedule(
		schedule.Entry{Name: "log the size of the data",
			Times: schedule.Every(opts.Config.Logging.SizeInterval), Run: s.logSize},
		schedule.Entry{Name: "release memory when idle", Times: schedule.Every(idleTick),
			First: schedule.AtOnce, Run: new(idle).look})
	var failed error
	for running := true; running; {
		running = false
		select {
		case <-ctx.Done():
		case <-opts.Reload:
			logs.reload(opts.Config, opts.Reread)
			if err := errors.Join(s.node.reload(), s.https.reload()); err != nil {
				log.Error("failed to reload the certificate; still using the previous one",
					"error", err)
			}
			running = true
		case err = <-served:
			served <- err
			log.Error("stopped serving", "error", err)
		case failed = <-s.failed:
			log.Error("the server can't continue and is stopping", "error", failed)
		}
	}
	return errors.Join(failed, s.shutDown(life, end, opts.Force, served))
}

func ignoreClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// listen takes the port that a setting names.
func listen(ctx context.Context, host string, port int, setting string) (net.Listener, error) {
	addr := net.JoinHostPort(host, strconv.Itoa(port))
	l, err := nodenet.Listen(ctx, addr)
	if err != nil {
		variable := config.EnvPrefix + strings.ToUpper(strings.ReplaceAll(setting, ".", "_"))
		return nil, fault.Wrap(fault.InUse, err,
			"can't listen on %s; free the port or change %s (%s): %v", addr, setting, variable, err)
	}
	return l, nil
}

// newServer puts together what serves before the engine is open.
func newServer(
	life context.Context, opts Options, log *slog.Logger, l, mysqlPort net.Listener, secure *https,
	site *hosting.Site,
) *server {
	c := &opts.Config.Config
	connections := connectionsFor(c.Limits.Connections, filesBeside(mysqlConnections(c, mysqlPort)))
	if connections < c.Limits.Connections {
		log.Warn("the open-file limit is too low for limits.connections, so fewer connections "+
			"are accepted; raise it with ulimit -n or LimitNOFILE",
			"limit", c.Limits.Connections, "taken", connections)
	}
	listener := connlimit.New(l, connections)
	s := &server{
		log: log, config: c, build: opts.Build, failed: make(chan error, 1),
		listener: listener, https: secure, mysqlPort: mysqlPort,
		api: httpapi.New(httpapi.Options{
			Logger: log, IncludeTook: c.API.IncludeTook,
			MaxBodyBytes:     int64(c.Limits.BodySize),
			MaxResultBytes:   int(c.Limits.ResultSize),
			RequestsInFlight: c.Limits.RequestsInFlight, StreamWriteTimeout: c.API.StreamWriteTimeout,
			UserStatements: c.UserLimits.Statements, Connections: listener,
			PublicMetrics: c.Metrics.Public, PublicClients: c.Live.PublicClients,
			Version: opts.Build.Version, Revision: opts.Build.Revision, Console: c.Console.Enabled,
			ConsolePort: c.Console.Port, Site: site,
		}),
	}
	s.requests, s.cutRequests = context.WithCancel(life)
	api := devhost.ServeLAN(s.api, c.LANHost, caller.Local)
	other := &http.Server{
		Handler: checkingHosts(api, c, opts.Dev), ReadHeaderTimeout: readHeaderTimeout,
		IdleTimeout: c.Server.IdleTimeout, MaxHeaderBytes: int(c.Limits.HeaderSize),
		MaxHeaderValueCount: int(c.Limits.HeaderSize), // package front bounds their memory
		BaseContext:         func(net.Listener) context.Context { return s.requests },
		ErrorLog:            slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		HTTP2:               http2Config(c.API.StreamWriteTimeout),
	}
	s.mux = mux.NewServer(s.requests, mux.Options{
		Handler: api, IdleTimeout: c.Server.IdleTimeout, WriteTimeout: c.API.StreamWriteTimeout,
		Logger: log,
	})
	s.front = front.New(s.requests, front.Options{
		Path: wire.PathSQL, HTTP: other, Logger: log, Foreign: httpapi.Streams,
		BodyTime: httpapi.BodyTime, TLS: secure.config(),
	})
	return s
}

// open opens the engine and has the API serve it.
func (s *server) open(opts Options, stop <-chan struct{}) error {
	start := time.Now()
	engineOpts := engineOptions(opts.Config, s.log)
	engineOpts.JobKinds, engineOpts.Release = opts.JobKinds, s.build.Version
	planMemory(s.config, &engineOpts, s.log)
	engineOpts.Settings = func() [][]value.Value { return settingRows(opts.Config, &engineOpts) }
	engineOpts.Cluster = s.node.engine(&s.config.Cluster, s.build.Version, stop)
	signup, err := signupOptions(s.config, opts.Dev, s.log)
	if err != nil {
		return err
	}
	engineOpts.Signup, engineOpts.Deny = signup, s.config.Signup.Deny
	engineOpts.Failed = func(err error) { s.failed <- err } // called once
	engineOpts.MySQLExact = s.config.MySQL.Exact
	if engineOpts.Shards == 0 && engineOpts.Cluster != nil {
		engineOpts.Shards, err = chooseShards(s.requests, dataDir(s.config), engineOpts.Cluster, s.log)
		if err != nil {
			return err
		}
	}
	db, err := engine.Open(dataDir(s.config), engineOpts)
	if err != nil {
		return err
	}
	s.db = db
	s.node.opened(db)
	proxies, err := caller.ParseProxies(s.config.TrustedProxies)
	if err != nil {
		return err
	}
	callers := &caller.Resolver{
		Proxies: proxies,
		Auth:    db.Auth(), Dev: opts.Dev, TrustedUserHeader: s.config.Auth.TrustedUserHeader,
		AllowedOrigins: s.config.Auth.AllowedOrigins, Logger: s.log,
	}
	s.sockets = ws.New(s.requests, ws.Options{
		Engine: db, Topics: db.Topics(), Callers: callers, Logger: s.log, Connections: s.listener,
		IncludeTook:            s.config.API.IncludeTook,
		MaxMessageBytes:        int(s.config.Limits.FrameSize),
		MaxResultBytes:         int(s.config.Limits.ResultSize),
		MaxOutboxBytes:         int(s.config.Live.SocketSize),
		Total:                  db.Hub().Total(),
		Scheduler:              db.Hub().Scheduler(),
		Memory:                 db.MemoryBudget(),
		SubscriptionsPerSocket: s.config.Live.SubscriptionsPerSocket,
		WriteTimeout:           s.config.Live.WriteTimeout,
		PingInterval:           s.config.Live.PingInterval,
		AuthTimeout:            s.config.Live.AuthTimeout,
		PublicClients:          s.config.Live.PublicClients,
	})
	db.OnRevoked(s.sockets.Revoke)
	if err := s.serveMySQL(opts); err != nil {
		return err
	}
	db.Sockets(s.sessions)
	resumable, err := uploads.New(db.Files())
	if err != nil {
		return err
	}
	monitored := monitoredEngine{db, s.https}
	parts := httpapi.Parts{
		Engine: db, Accounts: db.Auth(), Callers: callers, Socket: s.sockets, Signup: db.Signup(),
		Files: db.Files(), Uploads: resumable, Owners: db.Owners(), Push: db.Push(),
		Topics: db.Topics(), Alarms: monitored.Alarms, Memory: db.MemoryBudget(),
		Scheduler: db.Hub().Scheduler(), Mux: s.mux.Upgrade, Certificate: s.https.firstToExpire,
		MCP: s.mcp(db), Features: db.Features,
	}
	if s.node != nil {
		parts.Cluster = func() wire.ClusterHealth { return clusterHealth(s.requests, db) }
		parts.CaughtUp, parts.LeaderFor = db.CaughtUp, db.LeaderFor
	}
	if s.config.Metrics.Enabled {
		parts.Metrics = metrics.Handler(monitored, s.build.Version, s.build.Revision, figures{s})
	}
	s.api.Ready(parts)
	s.banner(opts, time.Since(start))
	return nil
}

// dataDir returns the folder for the engine, "" for one that keeps nothing there.
func dataDir(c *config.Config) string {
	if c.Storage.Engine == config.EngineMemory || c.Storage.Engine == config.EngineRedis {
		return ""
	}
	return c.Storage.DataDir
}

// cutError says what a stop cut off.
func cutError(requests, sockets int, jobs []string) error {
	var parts []string
	if requests > 0 || sockets > 0 {
		parts = append(parts, fmt.Sprintf("%d requests and %d websockets", requests, sockets))
	}
	if len(jobs) > 0 {
		parts = append(parts, "jobs: "+strings.Join(jobs, ", "))
	}
	if len(parts) == 0 {
		return nil
	}
	return errors.New("shutdown aborted " + strings.Join(parts, "; "))
}
