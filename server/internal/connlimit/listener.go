// Package connlimit bounds the connections of a listener, so that no client can keep others out by
// holding connections open. See docs/operate/fair-shares.md and ADR 0066.
//
// A new connection can't be judged, because its client is unknown until it has sent a request. So
// the listener always accepts it, and closes another if it is full (evict.go). WebSockets are idle
// for hours by design, and are counted separately once they have logged in (socket.go). They can't
// take the spare connections, which therefore remain for requests and operators.
//
// Only Join starts goroutines. Listener.mu may be held while Conn.mu is taken, and neither is
// held while a connection is closed.
package connlimit

import (
	"net"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/transport/rawsocket"
)

// The bounds of the number of spare connections.
const (
	minSpare = 16
	maxSpare = 256
)

// retryInterval is how often a full listener checks whether a connection can be closed.
const retryInterval = 50 * time.Millisecond

// Listener is a net.Listener with a limit. It is safe for concurrent use, except that only one
// goroutine may call Accept.
type Listener struct {
	net.Listener
	limit, spare int

	freed     chan struct{} // has a token after a connection was closed
	closed    chan struct{}
	closeOnce sync.Once

	mu      sync.RWMutex
	conns   map[*Conn]struct{}
	byPeer  map[string]*Conn
	sockets map[account]map[*Conn]Socket // WebSockets, except those of operators
	total   int                          // of the sets in sockets
}

// New returns a listener for limit connections, and a sixteenth more as spares.
func New(l net.Listener, limit int) *Listener {
	return &Listener{
		Listener: l, limit: limit, spare: min(max(limit/16, minSpare), maxSpare),
		freed: make(chan struct{}, 1), closed: make(chan struct{}),
		conns: make(map[*Conn]struct{}), byPeer: make(map[string]*Conn),
		sockets: make(map[account]map[*Conn]Socket),
	}
}

// Limit returns the number of connections without the spare ones.
func (l *Listener) Limit() int { return l.limit }

// Open returns the number of open connections.
func (l *Listener) Open() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.conns)
}

// Accept implements net.Listener. If the listener is full, it closes other connections, or waits
// until it may.
func (l *Listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for l.Open() >= l.limit+l.spare {
		if l.evict(time.Now()) {
			continue
		}
		select {
		case <-l.freed:
		case <-time.After(retryInterval):
		case <-l.closed:
			_ = raw.Close() // nothing was read or written
			return nil, net.ErrClosed
		}
	}
	now := time.Now()
	c := &Conn{Conn: rawsocket.Wrap(raw), listener: l, peer: raw.RemoteAddr().String(), opened: now,
		lastUsed: now}
	c.holder.address = clientAddress(c.peer)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c], l.byPeer[c.peer] = struct{}{}, c
	return c, nil
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// Begin marks the connection from peer, which is a request's RemoteAddr, as in use until
// [Conn.End]. It returns nil if l is nil or has no such connection.
func (l *Listener) Begin(peer string) *Conn {
	if l == nil {
		return nil
	}
	l.mu.RLock()
	c := l.byPeer[peer]
	l.mu.RUnlock()
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests++
	}
	return c
}

func (l *Listener) remove(c *Conn) {
	l.mu.Lock()
	l.releaseSocketLocked(c)
	delete(l.conns, c)
	if l.byPeer[c.peer] == c {
		delete(l.byPeer, c.peer)
	}
	l.mu.Unlock()
	select {
	case l.freed <- struct{}{}:
	default:
	}
}

type account struct {
	user ident.UserID
	role ident.Role
}

// holder is whose share a connection counts for: the account that used it last, or else the
// client's address.
type holder struct {
	account
	address string
}

// Conn is an accepted connection. End, Identify and AdmitSocket do nothing on a nil Conn.
type Conn struct {
	net.Conn
	listener *Listener
	peer     string
	opened   time.Time
	socketOf account // zero unless it is in Listener.sockets; guarded by Listener.mu

	mu       sync.Mutex
	holder   holder
	requests int // in progress
	lastUsed time.Time
}

// NetConn returns the underlying connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn.
func (c *Conn) Close() error {
	defer c.listener.remove(c)
	return c.Conn.Close()
}

// End ends a use of the connection; see [Listener.Begin].
func (c *Conn) End() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests--; c.requests == 0 {
		c.lastUsed = time.Now()
	}
}

// Identify counts the connection for an account from now on.
func (c *Conn) Identify(user ident.UserID, role ident.Role) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holder = holder{account: account{user, role}}
}
