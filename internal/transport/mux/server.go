package mux

import (
	"bufio"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// These limits bound a Server's memory. Beyond them, clients use ordinary connections.
const (
	maxConns       = 256
	maxWorkers     = 1024
	maxConnWorkers = 256
	maxIdleWorkers = 128
)

// Options configure a [Server]. All are required.
type Options struct {
	// Handler serves POST wire.PathSQL. It must not change a request's header, nor keep anything
	// of a request after it has returned.
	Handler      http.Handler
	IdleTimeout  time.Duration // 0 for none
	WriteTimeout time.Duration // for 512 KiB
	Logger       *slog.Logger
}

// Server serves upgraded connections. It is safe for concurrent use.
type Server struct {
	opts Options
	ctx  context.Context

	readers, workers sync.WaitGroup

	mu       sync.Mutex
	conns    map[*serverConn]struct{}
	idle     []*worker // the most recently used is last
	started  int       // workers, including the idle ones
	stopping bool
}

// NewServer returns a Server whose requests end with ctx. Call [Server.Shutdown] to release it.
func NewServer(ctx context.Context, opts Options) *Server {
	return &Server{opts: opts, ctx: ctx, conns: make(map[*serverConn]struct{})}
}

// Upgrade takes over the connection of r. If it returns an error, the caller must send that.
func (s *Server) Upgrade(w http.ResponseWriter, r *http.Request) error {
	if !asksFor(r, Protocol) {
		return fault.New(fault.MalformedRequest,
			"this endpoint needs HTTP/1.1 with Connection: Upgrade and Upgrade: %s; "+
				"send ordinary requests to %s", Protocol, wire.PathSQL)
	}
	c := &serverConn{server: s, running: make(map[uint32]*worker), template: http.Request{
		Method: http.MethodPost, URL: &url.URL{Path: wire.PathSQL}, RequestURI: wire.PathSQL,
		Proto: r.Proto, ProtoMajor: 1, ProtoMinor: 1, Host: r.Host, RemoteAddr: r.RemoteAddr,
		TLS: r.TLS,
	}}
	if !s.admit(c) {
		return fault.New(fault.RateLimitExceeded,
			"the server takes no more multiplexed connections; send requests to %s", wire.PathSQL)
	}
	socket, err := switchProtocols(w, Protocol, s.opts.WriteTimeout)
	if socket == nil {
		s.remove(c)
		return err
	}
	c.in = bufio.NewReaderSize(socket, frameHeadSize+2+MaxRequest)
	c.open(newOutbox(socket, s.opts.WriteTimeout))
	go func() { // Shutdown waits for it
		defer s.remove(c)
		c.serve()
	}()
	return nil
}

func (s *Server) admit(c *serverConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || len(s.conns) == maxConns {
		return false
	}
	s.conns[c] = struct{}{}
	s.readers.Add(1)
	return true
}

func (s *Server) remove(c *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.readers.Done()
}

// Shutdown refuses further requests and waits for those in progress. If ctx ends first, it cuts
// them off, and returns their number. All goroutines have ended when it returns.
func (s *Server) Shutdown(ctx context.Context) (cut int) {
	s.mu.Lock()
	s.stopping = true
	var conns []*serverConn
	for c := range s.conns {
		conns = append(conns, c)
	}
	for _, w := range s.idle {
		close(w.work)
	}
	s.idle = nil
	s.mu.Unlock()

	for _, c := range conns {
		c.drain()
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.readers.Wait()
		s.workers.Wait()
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		for _, c := range conns {
			cut += c.cut()
		}
		<-ended
	}
	return cut
}

// takeWorker returns an idle worker or a new one, or nil if there are too many.
func (s *Server) takeWorker() *worker {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.idle) - 1; last >= 0 {
		w := s.idle[last]
		s.idle[last], s.idle = nil, s.idle[:last]
		return w
	}
	if s.stopping || s.started == maxWorkers {
		return nil
	}
	s.started++
	w := newWorker(s)
	s.workers.Go(w.run)
	return w
}

// keepWorker reports whether w is kept for another request.
func (s *Server) keepWorker(w *worker) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || len(s.idle) == maxIdleWorkers {
		s.started--
		return false
	}
	s.idle = append(s.idle, w)
	return true
}
