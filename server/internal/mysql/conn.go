package mysql

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/transport/rawsocket"
)

// conn is a client's connection. Fields without a note belong to its goroutine.
type conn struct {
	stream
	server *Server

	// These don't change after the connection is registered.
	socket   net.Conn // below TLS
	id       uint32
	host     string
	loopback bool
	opened   time.Time
	life     context.Context // ends with abort
	endLife  context.CancelFunc

	nonce           [nonceSize]byte
	capabilities    uint32
	multiStatements bool
	session         *engine.Session
	mayHoldLocks    bool // see mentionsLock

	statements      map[uint32]*statement
	lastStatement   uint32
	statementMemory memory.Account

	response response
	sink     engine.Sink // writeResult, bound once

	// These are guarded by Server.mu.
	admitted   bool
	countedFor ident.UserID

	lastActive atomic.Int64 // nanoseconds since 1970
	commands   atomic.Int64
	recheck    atomic.Bool // a call of abortIfRevoked is pending
	altersUser atomic.Bool // the latest command is ALTER USER

	mu sync.Mutex
	// who, ctx and cancel are written by the connection's goroutine, which may read them freely.
	who     engine.Identity
	endsAt  time.Time       // who.ExpiresAt by the monotonic clock, in case the wall clock goes back
	ctx     context.Context // of commands; replaced after KILL QUERY
	cancel  context.CancelFunc
	running bool // a command is being run or answered
	closing bool // no further command may start
	watch   disconnectWatch

	lastUsed time.Time // of the login, or the end of the last statement
	stateful bool      // it has a transaction or may have locks, as of the last command
}

func newConn(ctx context.Context, s *Server, socket net.Conn) *conn {
	socket = rawsocket.Wrap(socket)
	c := &conn{server: s, socket: socket, opened: time.Now(), host: socket.RemoteAddr().String()}
	if peer, err := netip.ParseAddrPort(c.host); err == nil {
		c.host, c.loopback = peer.Addr().Unmap().String(), peer.Addr().Unmap().IsLoopback()
	}
	c.life, c.endLife = context.WithCancel(ctx)
	c.ctx, c.cancel = context.WithCancel(c.life)
	c.sink, c.timeout = c.writeResult, s.opts.TransferTimeout
	c.attach(socket)
	return c
}

// serve runs the connection until it ends.
func (c *conn) serve() {
	defer c.recoverPanic()
	defer c.release()
	err := c.handshake()
	for err == nil {
		err = c.serveCommand()
	}
	var refusal *fault.Error
	if errors.As(err, &refusal) {
		c.refuse(refusal)
		if refusal.Code == fault.PayloadTooLarge && c.session != nil {
			c.drain()
		}
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		c.server.opts.Logger.Debug("closed a MySQL connection", "remote", c.host, "error", err)
	}
}

func (c *conn) recoverPanic() {
	if p := recover(); p != nil {
		c.server.opts.Logger.Error("a MySQL connection panicked", "panic", p,
			"stack", string(debug.Stack()))
	}
}

// release closes the socket and frees all that the connection holds.
func (c *conn) release() {
	c.server.unregister(c) // first, so that a client that sees the close can connect again
	c.abort()
	c.memory.Close()
	c.statementMemory.Close()
	if c.session != nil {
		c.session.Close()
	}
}

// refuse sends the error that ends the connection. The client may already be gone.
func (c *conn) refuse(err error) {
	c.deadline = time.Now().Add(lingerTime)
	c.writeError(err)
	_ = c.flush() // nobody is left to tell
}

// lingerTime bounds the time that is spent on a connection after its last error.
const lingerTime = 2 * time.Second

// drain discards what the client is still sending. Closing a socket with unread data resets the
// connection, and the client would never see the error.
func (c *conn) drain() {
	if c.net.SetReadDeadline(c.deadline) == nil {
		_, _ = io.Copy(io.Discard, c.in) // any error ends the wait
	}
}

// serveCommand waits for a command and answers it. An error ends the connection.
func (c *conn) serveCommand() error {
	if err := c.awaitCommand(); err != nil {
		return err
	}
	c.seq = 0
	packet, err := c.read(c.server.opts.MaxPacketBytes)
	if err != nil {
		return err
	}
	if len(packet) == 0 {
		return errMalformed
	}
	if !c.beginCommand() {
		return net.ErrClosed
	}
	c.commands.Add(1)
	c.server.commands.Add(1)
	if err := c.dispatch(packet[0], packet[1:]); err != nil {
		return err
	}
	err = c.flush()
	if len(packet) > readBufferSize {
		c.memory.Set(0)
	}
	if closing := c.endCommand(); closing && err == nil {
		return net.ErrClosed
	}
	return err
}

// awaitCommand waits for the first byte of a command, until the connection has been idle for too
// long or its token expires.
func (c *conn) awaitCommand() error {
	now := time.Now()
	c.lastActive.Store(now.UnixNano())
	if c.in.Buffered() > 0 {
		return nil
	}
	deadline := now.Add(c.server.opts.IdleTimeout)
	if !c.who.ExpiresAt.IsZero() && c.endsAt.Before(deadline) {
		deadline = c.endsAt
	}
	if err := c.net.SetReadDeadline(deadline); err != nil {
		return err
	}
	_, err := c.in.Peek(1)
	return err
}

var errTokenExpired = fault.New(fault.TokenExpired,
	"the connection's token has expired; connect again with a new one")

// checkCredentials returns an error if the connection's login is no longer valid.
func (c *conn) checkCredentials() error {
	now := time.Now()
	if !c.who.ExpiresAt.IsZero() && (now.After(c.who.ExpiresAt) || now.After(c.endsAt)) {
		return errTokenExpired
	}
	return c.server.opts.Engine.Auth().Current(c.who)
}

func (c *conn) identity() engine.Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.who
}

func (c *conn) abortIfRevoked() {
	c.recheck.Store(false)
	switch {
	case c.server.opts.Engine.Auth().Current(c.identity()) == nil:
	case c.altersUser.Load(): // it may have revoked its own login, and its result has the new key
		c.closeWhenIdle()
	default:
		c.abort()
	}
}

// beginCommand marks the connection as busy. It returns false if it is being closed.
func (c *conn) beginCommand() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return false
	}
	if c.ctx.Err() != nil {
		c.ctx, c.cancel = context.WithCancel(c.life)
	}
	c.running = true
	c.altersUser.Store(false)
	return true
}

// endCommand marks the connection as idle, and reports whether it must be closed.
func (c *conn) endCommand() (closing bool) {
	stateful := c.mayHoldLocks || c.session.Status().InTransaction
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.stateful = false, stateful
	return c.closing
}

// interrupt cancels the running command, if there is one. Any goroutine may call it.
func (c *conn) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running {
		c.cancel()
	}
}

// closeWhenIdle closes the connection now, or after its running command. Any goroutine may call it.
func (c *conn) closeWhenIdle() {
	c.mu.Lock()
	running := c.running
	c.closing = true
	c.mu.Unlock()
	if !running {
		c.abort()
	}
}

// abort closes the socket and cancels the running command, and reports whether there was one. Any
// goroutine may call it.
func (c *conn) abort() (wasRunning bool) {
	c.mu.Lock()
	wasRunning = c.running
	c.closing = true
	c.mu.Unlock()
	c.endLife()
	_ = c.socket.Close() // fails only if it is closed already
	return wasRunning
}

// watchDelay is the longest time that a statement runs before its client is watched.
const watchDelay = 200 * time.Millisecond

// disconnectWatch cancels a statement whose client has gone away. Noticing that takes a second
// goroutine that reads from the socket, which would cost more than a short statement does. So a
// timer starts the read, and only if a statement is running when it fires. The timer is not
// stopped between statements, so a busy connection resets it five times a second, not each time.
type disconnectWatch struct {
	timer   *time.Timer
	armed   bool          // the timer will fire
	wanted  bool          // a statement is running, and the connection's goroutine does not read
	reading chan struct{} // closed when the read has ended; nil if none was started
}

// startWatch begins to watch the client. The last packet is no longer valid afterwards.
func (c *conn) startWatch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.watch
	switch {
	case w.timer == nil:
		w.timer = time.AfterFunc(watchDelay, c.watchClient)
	case !w.armed:
		w.timer.Reset(watchDelay)
	}
	w.armed, w.wanted = true, true
}

func (c *conn) watchClient() {
	c.mu.Lock()
	w := &c.watch
	if w.armed = false; !w.wanted {
		c.mu.Unlock()
		return
	}
	reading := make(chan struct{})
	defer close(reading)
	w.reading = reading
	err := c.net.SetReadDeadline(time.Time{}) // under the lock, so that stopWatch sets its own later
	c.mu.Unlock()
	if err == nil {
		_, err = c.in.Peek(1)
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.abort()
	}
}

// stopWatch returns once nothing else reads from the connection.
func (c *conn) stopWatch() {
	c.mu.Lock()
	reading := c.watch.reading
	c.watch.wanted, c.watch.reading = false, nil
	c.mu.Unlock()
	if reading == nil {
		return
	}
	if c.net.SetReadDeadline(time.Unix(1, 0)) != nil {
		c.abort()
	}
	<-reading
}
