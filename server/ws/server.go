package ws

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/identity/lanpeer"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// Engine runs statements and live queries. core/engine.Engine implements it.
type Engine interface {
	// Execute runs the statements of req and passes each result to sink.
	Execute(ctx context.Context, id session.Identity, req engine.Request, sink engine.Sink) error
	// NewSession returns a session, which keeps a transaction open between queries.
	NewSession() *engine.Session
	// Subscribe opens a live query, which the caller polls and closes.
	Subscribe(ctx context.Context, id session.Identity, sub engine.Subscription) (
		*live.Subscription, error)
}

// Options configure a Server. Engine and Callers are required. A zero limit or
// duration selects the default in its comment.
type Options struct {
	Engine  Engine
	Topics  topics.Topics // serves subscriptions whose SQL is CONSUME; nil disables them
	Callers *caller.Resolver
	Logger  *slog.Logger // nil discards
	// Connections limits the sockets of each user; nil for no limit.
	Connections *connlimit.Listener
	// Scheduler makes users take turns at decoding large messages. It may be nil.
	Scheduler *fair.Scheduler

	// PublicClients makes connections that log in during the upgrade use the dialect
	// of the public KalamDB's clients, until an authenticate message changes it.
	PublicClients bool

	IncludeTook            bool           // query results include their duration
	MaxMessageBytes        int            // size limit of a message from a client; 1 MiB
	MaxResultBytes         int            // size limit of one query's results; 64 MiB
	MaxOutboxBytes         int            // limit on unsent bytes for one connection; 4 MiB
	Total                  *live.Budget   // limit on unsent bytes for all connections; nil for none
	Memory                 *memory.Budget // charged for large messages and results; may be nil
	SubscriptionsPerSocket int            // limit on open subscriptions; 1000
	WriteTimeout           time.Duration  // how long a write may make no progress; 10 s
	PingInterval           time.Duration  // time between pings; 30 s
	AuthTimeout            time.Duration  // time allowed for the first login; 10 s
}

func (o Options) withDefaults() Options {
	setDefault(&o.MaxMessageBytes, 1<<20)
	setDefault(&o.MaxResultBytes, 64<<20)
	setDefault(&o.MaxOutboxBytes, 4<<20)
	setDefault(&o.SubscriptionsPerSocket, 1000)
	setDefault(&o.WriteTimeout, 10*time.Second)
	setDefault(&o.PingInterval, 30*time.Second)
	setDefault(&o.AuthTimeout, 10*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

func setDefault[T int | time.Duration](p *T, def T) {
	if *p <= 0 {
		*p = def
	}
}

// Server upgrades requests and serves the connections until Close. It is safe
// for concurrent use.
type Server struct {
	opts    Options
	ctx     context.Context // parent of all connections' contexts
	cancel  context.CancelFunc
	numbers atomic.Int64
	stopped chan struct{}  // closed by stopAccepting; ends the monitor
	wg      sync.WaitGroup // counts the monitor goroutine and each connection's reader
	writers writeQueue
	// retrying counts the connections that are running an on_disconnect statement.
	retrying atomic.Int64

	mu     sync.Mutex
	conns  map[*conn]struct{}
	closed bool
}

// New returns a Server, which the caller must close. When ctx ends, the work of all
// connections is cancelled.
func New(ctx context.Context, opts Options) *Server {
	s := &Server{opts: opts.withDefaults(), conns: make(map[*conn]struct{})}
	s.stopped = make(chan struct{})
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.wg.Go(s.monitor)
	return s
}

// Close asks every client to reconnect later, and waits for the connections to end.
// If ctx ends first, it aborts the rest and returns their number.
func (s *Server) Close(ctx context.Context) (cut int) {
	s.stopAccepting()
	for _, c := range s.listConns() {
		c.close(fault.New(fault.ShuttingDown, "the server is shutting down; reconnect"))
	}
	drained := make(chan struct{})
	go func() { // this goroutine ends before Close returns, even if ctx ends first
		defer close(drained)
		s.wg.Wait()
		s.writers.wait()
	}()
	select {
	case <-drained:
	case <-ctx.Done():
		cut = s.abortAll()
		<-drained
	}
	s.cancel()
	return cut
}

func (s *Server) stopAccepting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.closed = true
		close(s.stopped)
	}
}

func (s *Server) abortAll() int {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.abort()
	}
	return len(s.conns)
}

func (s *Server) listConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(make([]*conn, 0, len(s.conns)), maps.Keys(s.conns))
}

// Connections returns the number of open connections.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// Sessions lists the connections that are logged in.
func (s *Server) Sessions() (all []activity.Session) {
	for _, c := range s.listConns() {
		c.mu.Lock()
		id, known := c.id, c.loggedIn && !c.revoked && !c.socketClosed
		c.mu.Unlock()
		if !known {
			continue
		}
		all = append(all, activity.Session{
			ID: strconv.FormatInt(c.number, 10), User: id.Caller, Role: id.Role,
			Remote: caller.Address(c.peer), Since: c.opened,
			Last:     time.Now().Add(-time.Since(timeOf(c.lastRead.Load()))),
			Requests: c.requests.Load(), Expires: id.ExpiresAt,
		})
	}
	return all
}

// ServeHTTP upgrades the request. Bad credentials in headers get an HTTP error. A
// bad token in the subprotocol is reported on the socket instead, because browsers
// don't show a page why an upgrade was refused.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, login, err := s.admit(r)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	// Passing w's headers keeps the request id and the trace in the upgrade response.
	up := ws.HTTPUpgrader{Timeout: s.opts.WriteTimeout, Protocol: isOurs, Header: w.Header()}
	netConn, rw, shake, err := up.Upgrade(r, w)
	if err != nil {
		s.opts.Logger.Debug("websocket upgrade failed", "peer", r.RemoteAddr, "error", err)
		if netConn != nil {
			netConn.Close()
		}
		return
	}
	if err := boundUnsent(netConn); err != nil {
		s.opts.Logger.Debug("failed to limit the socket's unsent data",
			"peer", r.RemoteAddr, "error", err)
	}
	c := newConn(s, netConn, leftover(rw.Reader))
	c.limited = s.opts.Connections.Begin(r.RemoteAddr) // marks the socket as in use until it closes
	c.slots = fair.SlotsFrom(r.Context())
	c.peer = s.opts.Callers.Client(r)
	c.appends = slices.Contains(r.URL.Query()["feature"], featureAppend)
	c.upgradeID = w.Header().Get(wire.HeaderRequestID)
	if given, ok := trace.Parse(r.Header.Get(wire.HeaderTraceparent)); ok {
		c.trace = given
	} else {
		c.trace = trace.New()
	}
	c.ctx = auth.WithSource(c.ctx, caller.Address(c.peer))
	if lanpeer.IsMarked(r.Context()) {
		c.ctx = lanpeer.Mark(c.ctx)
	}
	if token, offered := strings.CutPrefix(shake.Protocol, wire.Subprotocol); offered {
		login = true
		id, err = c.verify(&credentials{Method: wire.MethodJWT, Token: token})
	}
	if login && s.opts.PublicClients {
		c.dialect = publicDialect
	}
	if login {
		c.finishLogin(id, err)
	}
	s.start(c)
}

// admit runs the checks that precede the upgrade. login reports that the headers
// had valid credentials, which belong to id.
func (s *Server) admit(r *http.Request) (id session.Identity, login bool, err error) {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return id, false, errUpgrade
	}
	if err := s.opts.Callers.CheckOrigin(r); err != nil {
		return id, false, err
	}
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return id, false, fault.New(fault.ShuttingDown, "the server is shutting down; reconnect")
	}
	// A node that has lost the cluster refuses the upgrade, since clients back off after that, but
	// not after a connection that opens and then ends.
	if err := s.cutOff(); err != nil {
		return id, false, err
	}
	if offersToken(r) || !s.opts.Callers.HasCredentials(r) {
		return id, false, nil
	}
	id, err = s.opts.Callers.Identify(r)
	return id, err == nil, err
}

// cutOff returns an error if the engine reports that its node has lost the cluster.
func (s *Server) cutOff() error {
	if node, ok := s.opts.Engine.(interface{ CutOff() error }); ok {
		return node.CutOff()
	}
	return nil
}

var errUpgrade = fault.New(fault.MalformedRequest,
	"this is a WebSocket endpoint; send an upgrade request, or use POST %s", wire.PathSQL)

func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	err = replica.NotForwarded(err)
	status := reply.Headers(w, err)
	if err == errUpgrade {
		status = http.StatusUpgradeRequired
		w.Header().Set("Upgrade", "websocket")
	}
	if err := reply.ErrorStatus(w, status, err, reply.NoTook); err != nil {
		s.opts.Logger.Debug("failed to send the response", "peer", r.RemoteAddr, "error", err)
	}
}

func isOurs(protocol string) bool { return strings.HasPrefix(protocol, wire.Subprotocol) }

func offersToken(r *http.Request) bool {
	for _, list := range r.Header.Values("Sec-Websocket-Protocol") {
		for protocol := range strings.SplitSeq(list, ",") {
			if isOurs(strings.TrimSpace(protocol)) {
				return true
			}
		}
	}
	return false
}

// leftover returns the bytes that the client sent right after its upgrade request.
func leftover(r *bufio.Reader) []byte {
	b, _ := r.Peek(r.Buffered()) // never fails for buffered bytes
	return bytes.Clone(b)
}

// Revoke rechecks the connections of u, and those that act for u. Any whose credentials
// are no longer valid stop accepting requests, and close within a second.
func (s *Server) Revoke(u ident.UserID) {
	for _, c := range s.listConns() {
		c.revoke(u)
	}
}

func (s *Server) start(c *conn) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		c.finish(errBroken)
		return
	}
	s.conns[c] = struct{}{}
	s.wg.Go(c.serve)
	s.mu.Unlock()
	c.recheckIdentity()
}

func (s *Server) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

func newReader(c net.Conn, leftover []byte) *bufio.Reader {
	if len(leftover) == 0 {
		return bufio.NewReaderSize(c, readBuffer)
	}
	return bufio.NewReaderSize(io.MultiReader(bytes.NewReader(leftover), c), readBuffer)
}

// readBuffer is the size of the buffer that even an idle connection keeps, in bytes.
const readBuffer = 256
