package app

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/server/config"
	"github.com/kalamdb/kalamdb-go/server/front"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
	"github.com/kalamdb/kalamdb-go/server/internal/mysql"
	"github.com/kalamdb/kalamdb-go/server/ws"
)

// server is a running server.
type server struct {
	log      *slog.Logger
	config   *config.Config
	build    Build
	listener *connlimit.Listener
	front    *front.Server
	mux      *mux.Server
	api      *httpapi.API
	node     *node          // nil for a server alone
	https    *https         // nil for one that speaks http
	watchers sync.WaitGroup // https.keep

	requests    context.Context // of all requests and sockets
	cutRequests context.CancelFunc

	stopWaitsFor atomic.Value // a string for the log; see shutDown

	db      *engine.Engine // nil until open
	sockets *ws.Server     // nil until open
	failed  chan error     // gets the reason why the engine can't continue

	mysqlPort net.Listener  // nil if MySQL clients are not served
	mysql     *mysql.Server // nil until open, and without mysqlPort
}

// stop stops accepting and waits for requests and sockets until grace has
// passed or force is closed. It returns an error that says what it cut off.
func (s *server) stop(life context.Context, grace time.Duration, force <-chan struct{}) error {
	s.log.Info("stopping", "requests", s.api.InFlight(), "websockets", s.connections(),
		"jobs", s.runningJobs())
	s.api.Stopping()
	ctx, cancel := context.WithTimeout(life, grace)
	defer cancel()
	watched := make(chan struct{})
	go func() { // ends with ctx, which is ended below
		defer close(watched)
		select {
		case <-force:
			s.log.Warn("stopping immediately")
			cancel()
		case <-ctx.Done():
		}
		if s.db != nil {
			s.db.EndWaits()
		}
	}()
	cutSockets := 0
	var sockets sync.WaitGroup
	if s.sockets != nil {
		sockets.Go(func() { cutSockets = s.sockets.Close(ctx) })
	}
	cutMultiplexed := 0
	sockets.Go(func() { cutMultiplexed = s.mux.Shutdown(ctx) })
	cutMySQL := 0
	sockets.Go(func() { cutMySQL = s.stopMySQL(ctx) })
	var jobs sync.WaitGroup
	var cutJobs []string
	var stuck error
	if s.db != nil {
		jobs.Go(func() { cutJobs, stuck = s.db.StopJobs(ctx) })
	}
	cut := 0
	if err := s.front.Shutdown(ctx); err != nil {
		cut = s.api.InFlight()
		s.cutRequests()
		if err := s.front.Close(); err != nil {
			s.log.Warn("failed to close connections", "error", err)
		}
	}
	sockets.Wait()
	cut = max(cut, cutMultiplexed) + cutMySQL // InFlight counts both kinds of HTTP requests
	if cut > 0 || cutSockets > 0 {
		s.log.Warn("shutdown cancelled requests", "requests", cut, "websockets", cutSockets)
	}
	s.stopWaitsFor.Store("the requests of other nodes")
	nodeErr := s.node.stop(ctx)
	s.cutRequests()
	s.stopWaitsFor.Store("interrupted jobs")
	jobs.Wait()
	cancel()
	<-watched
	s.stopWaitsFor.Store("cancelled requests")
	httpErr := s.https.stop()
	s.api.Drain() // the engine must not be closed under a handler
	return errors.Join(cutError(cut, cutSockets, cutJobs), stuck, nodeErr, httpErr)
}

func (s *server) runningJobs() int {
	if s.db == nil {
		return 0
	}
	return s.db.RunningJobs()
}

func (s *server) connections() int {
	if s.sockets == nil {
		return 0
	}
	return s.sockets.Connections()
}

// close closes the engine.
func (s *server) close(deadline time.Time) error {
	if s.db == nil {
		return nil
	}
	start := time.Now()
	err := s.db.CloseBy(deadline)
	s.log.Info("stopped", "closed_in", time.Since(start).Round(time.Millisecond).String())
	return err
}

// logSize logs the size of the data.
func (s *server) logSize(context.Context) error {
	size, err := s.db.Size()
	if err == nil {
		s.log.Info("size on disk", "bytes", size, "size", readable(size),
			"websockets", s.connections())
	}
	return err
}
