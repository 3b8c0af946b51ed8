// Package front reads the requests that applications send all day, complete
// ones of POST /v1/api/sql in the plainest form of HTTP/1.1, and hands
// everything else to net/http: HTTP/2, other paths and methods, upgrades, chunked
// and large bodies, Expect, and whatever is unusual in any byte of a head.
//
// It is no HTTP server of its own. It judges no request that it does not
// understand completely, answers none itself, and gives net/http the bytes
// that it has read, so that there is one place that decides what odd input
// means. Handlers see the same requests either way. A connection comes back
// with its next simple request.
//
// Server owns a goroutine for each connection that is not with net/http; Serve
// returns when all have ended.
package front

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Options configure New.
type Options struct {
	// Path is the path whose POST requests are read here.
	Path string
	// HTTP serves all else. Its Handler, ReadHeaderTimeout and IdleTimeout hold
	// for the requests that are read here too. The handler keeps nothing of a
	// request for Path after it has returned. Serve wraps its Handler and ConnState, and sets
	// its ConnContext.
	HTTP *http.Server
	// Foreign tells by its header that a request is for net/http, as one whose
	// answer streams. nil is none.
	Foreign func(http.Header) bool
	// BodyTime returns how long a body of a size may take to come; nil is ever.
	BodyTime func(size int64) time.Duration
	// TLS has the certificates; nil for plain connections.
	TLS    *tls.Config
	Logger *slog.Logger // nil discards
}

// Server serves one listener. Its methods are safe for concurrent use.
type Server struct {
	opts     Options
	ctx      context.Context // of all requests that are read here
	line     []byte          // the request line that is read here
	tls      *tls.Config     // nil for plain connections
	others   *handover
	handler  http.Handler // that of opts.HTTP, before intercept
	stopping atomic.Bool

	largeHeads atomic.Int64 // see head_memory.go
	watches    watchQueue

	conns sync.WaitGroup
	mu    struct {
		sync.Mutex
		listener net.Listener // nil unless it accepts
		open     map[*conn]struct{}
		none     chan struct{} // closed when open is empty, once somebody waits
	}
}

// New returns a Server that serves nothing yet. ctx is that of all requests
// that are read here.
func New(ctx context.Context, opts Options) *Server {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Foreign == nil {
		opts.Foreign = func(http.Header) bool { return false }
	}
	if opts.BodyTime == nil {
		opts.BodyTime = func(int64) time.Duration { return math.MaxInt64 }
	}
	s := &Server{opts: opts, ctx: ctx, line: []byte("POST " + opts.Path + " HTTP/1.1\r\n")}
	s.tls = offering(opts.TLS)
	s.mu.open = make(map[*conn]struct{})
	return s
}

// Serve accepts connections of l until Shutdown or Close, closes it, and
// returns http.ErrServerClosed then, and the listener's error otherwise. It
// returns when all connections that are read here have ended, and must be
// called once.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close() // a listener that is closed twice tells an error that says nothing
	s.others = newHandover(l.Addr())
	s.mu.Lock()
	s.mu.listener = l
	stopped := s.stopping.Load()
	s.mu.Unlock()
	if stopped {
		return http.ErrServerClosed
	}
	s.intercept()
	served := make(chan error, 1)
	go func() { served <- s.opts.HTTP.Serve(s.others) }() // ends with s.others
	err := s.acceptAll(l)
	s.mu.Lock()
	s.mu.listener = nil
	s.mu.Unlock()
	s.conns.Wait()
	if !s.stopping.Load() {
		err = errors.Join(err, s.opts.HTTP.Close())
	}
	if other := <-served; !errors.Is(other, http.ErrServerClosed) {
		err = errors.Join(err, other)
	}
	return err
}

func (s *Server) acceptAll(l net.Listener) error {
	backoff := retry.Backoff{Min: 5 * time.Millisecond, Max: time.Second}
	failures := 0
	for {
		c, err := l.Accept()
		switch {
		case err == nil:
			failures = 0
			s.start(c)
			continue
		case s.stopping.Load():
			return http.ErrServerClosed
		case !passing(err):
			return err
		}
		failures++
		wait := backoff.Delay(failures)
		s.opts.Logger.Warn("failed to accept a connection; retrying",
			"error", err, "again_in", wait)
		if err := retry.Sleep(s.ctx, wait); err != nil {
			return err
		}
	}
}

// passing reports whether an error of Accept may not come again.
func passing(err error) bool {
	for _, e := range []error{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func (s *Server) start(rwc net.Conn) {
	c := newConn(s, rwc)
	if !s.admit(c) {
		rwc.Close()
		return
	}
	s.run(c, c.serve)
}

// run serves an admitted connection in its own goroutine.
func (s *Server) run(c *conn, serve func()) {
	go func() {
		defer s.ended(c)
		serve()
	}()
}

// admit registers a connection, unless the server is stopping. Serve then waits for the call of
// ended.
func (s *Server) admit(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping.Load() || s.mu.listener == nil {
		c.cancel()
		return false
	}
	s.mu.open[c] = struct{}{}
	s.conns.Add(1)
	return true
}

func (s *Server) ended(c *conn) {
	defer s.conns.Done()
	c.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.open, c)
	if len(s.mu.open) == 0 && s.mu.none != nil {
		close(s.mu.none)
		s.mu.none = nil
	}
}

// Shutdown stops accepting, closes connections on which no request has begun,
// waits for the others until ctx ends, and shuts net/http down. The error is
// that of ctx when something still runs.
func (s *Server) Shutdown(ctx context.Context) error {
	s.opts.HTTP.SetKeepAlivesEnabled(false) // it still takes what is handed over
	none := s.stop(func(c *conn) { c.closeIdle() })
	select {
	case <-none:
	case <-ctx.Done():
	}
	return errors.Join(s.opts.HTTP.Shutdown(ctx), ctx.Err())
}

// Close stops accepting and closes all connections at once.
func (s *Server) Close() error {
	s.stop(func(c *conn) { c.raw.Close() }) // its reader finds out
	return s.opts.HTTP.Close()
}

// stop has no further connection begin, calls f with each that is open, and
// returns a channel that is closed once none is.
func (s *Server) stop(f func(*conn)) <-chan struct{} {
	s.stopping.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.listener != nil {
		s.mu.listener.Close() // Accept tells
	}
	for c := range s.mu.open {
		f(c)
	}
	none := s.mu.none
	if none == nil {
		none = make(chan struct{})
		s.mu.none = none
	}
	if len(s.mu.open) == 0 {
		close(none)
		s.mu.none = nil
	}
	return none
}
