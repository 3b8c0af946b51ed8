// Package mysql serves the MySQL client/server protocol: logins, text queries and prepared
// statements. docs/format/mysql.md lists what is implemented.
//
// It only translates. Variables, transactions and the current database belong to the engine's
// session, and every statement goes through Engine.Execute, so rights, limits, the audit log and
// forwarding in a cluster work as they do over HTTP.
//
// Each connection has one goroutine, which reads a command, runs it and writes the response. The
// Server owns these goroutines, and Close waits for them. Server.mu may be held while conn.mu is
// taken, never the other way round.
package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Options configure a Server. All fields are required unless they say otherwise.
type Options struct {
	Engine *engine.Engine
	Slots  *fair.Slots // limits the statements that one user runs at once, over all protocols
	Logger *slog.Logger

	// TLS has the server's certificates. If it is nil, a self-signed one is used.
	TLS *tls.Config
	// RequireTLS refuses unencrypted connections from other hosts.
	RequireTLS bool
	// Dev lets clients on this host log in without a password.
	Dev bool

	MaxConnections  int
	UserConnections int // of one account with the role user
	MaxPacketBytes  int
	// MaxTextBytes is the engine's limit on SQL text, which is announced as max_allowed_packet. 0
	// means MaxPacketBytes.
	MaxTextBytes int

	LoginTimeout    time.Duration // for a whole login, including TLS
	IdleTimeout     time.Duration // between commands
	TransferTimeout time.Duration // for each 512 KiB of a command or a response
}

// Server accepts MySQL connections. It is safe for concurrent use.
type Server struct {
	opts      Options
	listener  net.Listener
	tls       *tls.Config
	passwords *passwordKey
	variables map[string]string // see engine.MySQLOptions
	started   time.Time

	refused  atomic.Int64
	commands atomic.Int64

	stopAccepting context.CancelFunc
	wg            sync.WaitGroup

	mu      sync.Mutex
	conns   map[uint32]*conn
	perUser map[ident.UserID]int // connections of accounts with the role user
	users   int                  // the sum of perUser
	lastID  uint32
	closed  bool
}

// Serve starts accepting connections from l, and closes l in Close. The end of ctx cancels all
// running statements.
func Serve(ctx context.Context, l net.Listener, opts Options) (*Server, error) {
	config, err := tlsConfig(opts.TLS)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		return nil, err
	}
	idle := strconv.Itoa(int(opts.IdleTimeout.Seconds()))
	transfer := strconv.Itoa(int(opts.TransferTimeout.Seconds()))
	s := &Server{
		opts: opts, listener: l, tls: config, passwords: newPasswordKey(), started: time.Now(),
		conns: make(map[uint32]*conn), perUser: make(map[ident.UserID]int),
		variables: map[string]string{
			"port":                port,
			"max_allowed_packet":  strconv.Itoa(cmp.Or(opts.MaxTextBytes, opts.MaxPacketBytes)),
			"max_connections":     strconv.Itoa(opts.MaxConnections),
			"wait_timeout":        idle,
			"interactive_timeout": idle,
			"net_read_timeout":    transfer,
			"net_write_timeout":   transfer,
		},
	}
	accepting, stop := context.WithCancel(ctx)
	s.stopAccepting = stop
	s.wg.Go(func() { s.accept(ctx, accepting) })
	return s, nil
}

// Close stops accepting and closes each connection once its current command has finished. Open
// transactions are rolled back. When ctx ends, it aborts the remaining commands and returns their
// number.
func (s *Server) Close(ctx context.Context) (aborted int) {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stopAccepting()
	if err := s.listener.Close(); err != nil {
		s.opts.Logger.Warn("failed to close the MySQL port", "error", err)
	}
	for _, c := range s.list() {
		c.closeWhenIdle()
	}
	counted := make(chan int, 1)
	stop := context.AfterFunc(ctx, func() {
		n := 0
		for _, c := range s.list() {
			if c.abort() {
				n++
			}
		}
		counted <- n
	})
	s.wg.Wait()
	if !stop() {
		aborted = <-counted
	}
	return aborted
}

// Revoke closes the connections of a user whose credentials are no longer valid. It does not block.
func (s *Server) Revoke(user ident.UserID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		// The connection's own goroutine is still counted, so wg can't have reached zero.
		if c.identity().Caller == user && c.recheck.CompareAndSwap(false, true) {
			s.wg.Go(c.abortIfRevoked)
		}
	}
}

// Stats are the server's counters.
type Stats struct {
	Connections int   // open now
	Refused     int64 // connections that a limit refused
	Commands    int64
}

// Stats returns the current counters. s may be nil.
func (s *Server) Stats() Stats {
	if s == nil {
		return Stats{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{Connections: len(s.conns), Refused: s.refused.Load(), Commands: s.commands.Load()}
}

// Sessions returns the connections that have logged in, for system.sessions. s may be nil.
func (s *Server) Sessions() (all []activity.Session) {
	if s == nil {
		return nil
	}
	for _, c := range s.list() {
		if id := c.identity(); id.Caller != "" {
			all = append(all, activity.Session{
				ID: strconv.Itoa(int(c.id)), Connection: activity.MySQL, User: id.Caller, Role: id.Role,
				Remote: c.host, Since: c.opened, Last: time.Unix(0, c.lastActive.Load()),
				Requests: c.commands.Load(), Expires: id.ExpiresAt,
			})
		}
	}
	return all
}

func (s *Server) list() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.conns))
}

// accept serves new connections until accepting ends.
func (s *Server) accept(ctx, accepting context.Context) {
	backoff := retry.Backoff{Min: 5 * time.Millisecond, Max: time.Second}
	for failures := 0; ; {
		socket, err := s.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // usually a lack of file descriptors
			failures++
			s.opts.Logger.Warn("failed to accept a MySQL connection", "error", err)
			if retry.Sleep(accepting, backoff.Delay(failures)) != nil {
				return
			}
			continue
		}
		failures = 0
		c := newConn(ctx, s, socket)
		evicted, err := s.register(c)
		if evicted != nil {
			evicted.abort()
		}
		if err != nil {
			c.refuse(err) // a new socket's send buffer is empty, so this does not block
			c.abort()
			continue
		}
		s.wg.Go(c.serve)
	}
}

var errShuttingDown = fault.New(fault.ShuttingDown, "the server is shutting down; reconnect")

// register gives a connection its id. If the server is full, the connection replaces one that
// has not logged in, so that silent connections can't keep clients out. The caller must abort that
// one.
func (s *Server) register(c *conn) (evicted *conn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errShuttingDown
	}
	if len(s.conns) >= s.opts.MaxConnections {
		s.refused.Add(1)
		if evicted = s.oldestLoginLocked(); evicted == nil {
			return nil, s.errFull()
		}
		delete(s.conns, evicted.id)
	}
	for c.id == 0 || s.conns[c.id] != nil {
		s.lastID = s.lastID%(1<<idBits-1) + 1
		c.id = s.idPrefix() | s.lastID
	}
	s.conns[c.id] = c
	return evicted, nil
}

// idBits is the size of the counter in a connection id.
const idBits = 24

// idPrefix makes connection ids differ between nodes, so that a KILL which a load balancer sends
// to another node does not hit the wrong connection. Ids stay below 2^31 for JDBC.
func (s *Server) idPrefix() uint32 {
	if !s.opts.Engine.InCluster() {
		return 0
	}
	return uint32(s.opts.Engine.NodeID()%128) << idBits
}

func (s *Server) errFull() error {
	return fault.New(fault.RateLimitExceeded, "too many connections (mysql.connections is %d); "+
		"close some, or try again", s.opts.MaxConnections).WithMySQL(fault.MySQLTooManyConnections)
}

// oldestLoginLocked returns the oldest connection that has not logged in, from the host with the
// most of those, or nil.
func (s *Server) oldestLoginLocked() (oldest *conn) {
	logins := make(map[string]int)
	for _, c := range s.conns {
		if !c.admitted {
			logins[c.host]++
		}
	}
	for _, c := range s.conns {
		if !c.admitted && (oldest == nil || cmp.Or(cmp.Compare(logins[oldest.host], logins[c.host]),
			c.opened.Compare(oldest.opened)) < 0) {
			oldest = c
		}
	}
	return oldest
}

// admit counts a connection for the account that has logged in. Accounts with the role user can't
// take the last quarter of the connections, which stays free for services and operators, and only
// a dba gets the very last one. Without room, it replaces a connection of the user with the most,
// or else an idle one.
func (s *Server) admit(c *conn, id engine.Identity) error {
	displaced, err := s.count(c, id)
	if displaced != nil {
		displaced.abort()
	}
	return err
}

// count is admit, except that the caller must abort the displaced connection.
func (s *Server) count(c *conn, id engine.Identity) (displaced *conn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uncountLocked(c)
	isUser := id.Role == ident.RoleUser
	switch {
	case s.conns[c.id] != c: // it was evicted
		return nil, s.errFull()
	case isUser && s.perUser[id.Caller] >= s.opts.UserConnections:
		s.refused.Add(1)
		return nil, fault.New(fault.RateLimitExceeded, "user %s already has %d connections "+
			"(mysql.user_connections); close some", id.Caller, s.opts.UserConnections)
	case !c.admitted && id.Role != ident.RoleDBA && id.Role != ident.RoleSystem && s.isLastLocked(),
		isUser && s.users >= s.opts.MaxConnections-s.opts.MaxConnections/4:
		s.refused.Add(1)
		if displaced = s.displaceableLocked(id.Caller); displaced == nil {
			displaced = s.claimIdlestLocked(id.Caller)
		}
		if displaced == nil {
			return nil, s.errFull()
		}
		s.uncountLocked(displaced)
		delete(s.conns, displaced.id)
	}
	if isUser {
		c.countedFor = id.Caller
		s.perUser[id.Caller]++
		s.users++
	}
	c.admitted = true
	return displaced, nil
}

// displaceableLocked returns the least recently used connection of the users with the most, if
// they have to make room for another one of an account, and otherwise nil.
func (s *Server) displaceableLocked(account ident.UserID) (idlest *conn) {
	most := 0
	for _, n := range s.perUser {
		most = max(most, n)
	}
	if !fair.Displaces(s.perUser[account], most) {
		return nil
	}
	for _, c := range s.conns {
		if s.perUser[c.countedFor] == most &&
			(idlest == nil || c.lastActive.Load() < idlest.lastActive.Load()) {
			idlest = c
		}
	}
	return idlest
}

// isLastLocked reports whether one more login would use up the connections.
func (s *Server) isLastLocked() bool {
	most := s.opts.MaxConnections
	if most == 1 || len(s.conns) < most {
		return false
	}
	admitted := 0
	for _, c := range s.conns {
		if c.admitted {
			admitted++
		}
	}
	return admitted >= most-1
}

func (s *Server) uncountLocked(c *conn) {
	if c.countedFor == "" {
		return
	}
	s.users--
	if s.perUser[c.countedFor]--; s.perUser[c.countedFor] == 0 {
		delete(s.perUser, c.countedFor)
	}
	c.countedFor = ""
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uncountLocked(c)
	if s.conns[c.id] == c {
		delete(s.conns, c.id)
	}
}

func (s *Server) find(id uint32) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}
