package connlimit

import (
	"net"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// Socket is a connection's WebSocket. Its methods don't block, and are safe for concurrent use.
type Socket interface {
	// IdleSince returns when the socket was last used. ok is false if closing it would cost its
	// client more than a reconnection.
	IdleSince() (since time.Time, ok bool)
	// CloseIfIdle closes the socket with an error if it is still idle, and reports whether it did.
	CloseIfIdle(reason error) bool
}

var (
	errFull     = fault.New(fault.RateLimitExceeded, "limits.connections is reached; try again later")
	errReplaced = fault.New(fault.RateLimitExceeded, "closed while idle; reconnect when needed")
)

// AdmitSocket counts the connection as a WebSocket of an account that has logged in on it. At the
// limit, it replaces the oldest WebSocket of the user with the most, as [fair.Displaces] allows.
// Failing that, an account's first WebSocket replaces the one that has been idle the longest.
// Otherwise it returns RATE_LIMIT_EXCEEDED. Operators are always admitted.
func (c *Conn) AdmitSocket(user ident.UserID, role ident.Role, socket Socket) error {
	if c == nil {
		return nil
	}
	c.Identify(user, role)
	l, a := c.listener, account{user, role}
	var idle *Conn
	for {
		displaced, err := l.admitSocket(c, a, socket, idle)
		if displaced != nil {
			_ = displaced.Close() // fails only if it is closed already
		}
		if !fault.Is(err, fault.RateLimitExceeded) {
			return err
		}
		if idle = closeIdlest(l.replaceableBy(a)); idle == nil {
			return err
		}
	}
}

// replaceableBy returns the WebSockets that may make room for one of a if they are idle.
func (l *Listener) replaceableBy(a account) (all []admitted) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.sockets[a]) > 0 {
		return nil
	}
	for other, sockets := range l.sockets {
		if other.role != ident.RoleUser {
			continue
		}
		for c, socket := range sockets {
			all = append(all, admitted{c, socket})
		}
	}
	return all
}

type admitted struct {
	conn   *Conn
	socket Socket
}

// closeIdlest closes the WebSocket that has been idle the longest, and returns it, or nil if none
// has been idle for the grace period.
func closeIdlest(all []admitted) *Conn {
	for {
		idlest, oldest := -1, time.Now().Add(-grace)
		for i, s := range all {
			if since, ok := s.socket.IdleSince(); ok && since.Before(oldest) {
				idlest, oldest = i, since
			}
		}
		if idlest < 0 {
			return nil
		}
		if s := all[idlest]; s.socket.CloseIfIdle(errReplaced) {
			return s.conn
		}
		all = slices.Delete(all, idlest, idlest+1)
	}
}

// admitSocket first stops counting closed, unless that is nil. The caller must close displaced.
func (l *Listener) admitSocket(c *Conn, a account, socket Socket, closed *Conn) (
	displaced *Conn, err error,
) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if closed != nil {
		l.releaseSocketLocked(closed)
	}
	if _, open := l.conns[c]; !open {
		return nil, fault.Wrap(fault.Cancelled, net.ErrClosed, "the connection was closed; reconnect")
	}
	if l.releaseSocketLocked(c); fair.Operator(a.role) {
		return nil, nil
	}
	if l.total >= l.limit {
		if displaced = l.displaceableLocked(a); displaced == nil {
			return nil, errFull
		}
		l.releaseSocketLocked(displaced)
	}
	if l.sockets[a] == nil {
		l.sockets[a] = make(map[*Conn]Socket)
	}
	l.sockets[a][c], c.socketOf = socket, a
	l.total++
	return displaced, nil
}

// displaceableLocked returns the WebSocket that has to make room for another one of a, or nil.
func (l *Listener) displaceableLocked(a account) (oldest *Conn) {
	var largest map[*Conn]Socket
	for other, sockets := range l.sockets {
		if other.role == ident.RoleUser && len(sockets) > len(largest) {
			largest = sockets
		}
	}
	if !fair.Displaces(len(l.sockets[a]), len(largest)) {
		return nil
	}
	for c := range largest {
		if oldest == nil || c.opened.Before(oldest.opened) {
			oldest = c
		}
	}
	return oldest
}

func (l *Listener) releaseSocketLocked(c *Conn) {
	a := c.socketOf
	if a == (account{}) {
		return
	}
	if delete(l.sockets[a], c); len(l.sockets[a]) == 0 {
		delete(l.sockets, a)
	}
	c.socketOf = account{}
	l.total--
}
