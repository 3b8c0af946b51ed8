package ws

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/trace"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
)

// Bounds of the inbox. A message is larger than the bytes at times: then it is
// alone in there.
const (
	maxInbox      = 64
	maxInboxBytes = 64 << 10
)

// lingerTime is how long a connection that was sent its close frame may take
// to answer it.
const lingerTime = time.Second

// conn is one connection.
type conn struct {
	srv        *Server
	net        net.Conn
	in         *bufio.Reader
	ctx        context.Context // ends with the connection
	cancel     context.CancelFunc
	opened     time.Time
	lastRead   atomic.Int64 // unix nanoseconds of the last complete frame
	writeBegan atomic.Int64 // unix nanoseconds when the present write began, 0 for none
	budget     *live.Budget // of the changes that wait for it
	slots      *fair.Slots  // limits the statements of a user; nil for no limit
	peer       string       // the client's address and port
	upgradeID  string       // the request id of the upgrade
	trace      trace.Context
	number     int64        // of the connection, since the start
	requests   atomic.Int64 // with statements

	limited *connlimit.Conn // nil for no limit

	incoming *memory.Account // of a large message that is being read; the reader's
	handling *memory.Account // of the message that is handled, or nil; the worker's

	namespace ident.NamespaceID // of the last USE; the worker's
	session   *engine.Session   // of its queries, nil before the first; the worker's
	unknown   []wire.Unknown    // members of the message that is handled; the worker's
	// onDisconnect is run when the client has left; the worker's.
	onDisconnect       []string
	onDisconnectMemory *memory.Account // nil for short statements
	binds              bool            // the session may have bound rows; the worker's

	mu       sync.Mutex
	changed  sync.Cond // any of the following; L is mu
	id       session.Identity
	loggedIn bool        // id is set
	revoked  bool        // id is void
	closeAt  time.Time   // when a revoked connection is closed, even if it has live queries
	dialect  liveDialect // of the live queries to come, and of errors
	appends  bool        // the client has announced featureAppend
	warnAt   time.Time   // when to send auth_expiring, zero for never
	lastPing time.Time
	probedAt time.Time // when it was to give a sign of life; see ask

	lastUsed time.Time // of the login, or the end of the last request other than a ping
	stateful bool      // see holdsState; as of the worker's last message

	inbox      []received
	inboxBytes int
	working    bool // the worker runs

	outbox       []byte            // complete frames
	outboxMemory []*memory.Account // of the large answers in outbox
	writing      bool              // the writer runs
	ready        []*sub            // have something to tell, oldest first
	progress     bool              // cursors are to be moved
	subs         map[string]*sub
	polls        slowPolls

	finalFrame   []byte // the last frame; nothing follows it. nil while open
	writesEnded  bool   // nothing can be written any more
	socketClosed bool   // the socket is closed
}

// received is a message in the inbox.
type received struct {
	data   []byte
	memory *memory.Account // nil for a small message
}

// sub is a live query of a connection.
type sub struct {
	id      string
	dialect liveDialect // as its client is told of it
	appends shortAppends
	// Guarded by conn.mu.
	live *live.Subscription // nil while it is being opened
	// warnings are told with the next message that answers its client.
	warnings []string
	queued   bool           // stands in conn.ready
	detached bool           // a poll that has outlasted its writer is running
	polled   []live.Message // by such a poll, and not yet told
}

func newConn(s *Server, c net.Conn, leftover []byte) *conn {
	n := &conn{srv: s, net: c, in: newReader(c, leftover), opened: time.Now()}
	n.peer, n.number = c.RemoteAddr().String(), s.numbers.Add(1)
	n.budget = live.NewBudget(s.opts.MaxOutboxBytes)
	n.ctx, n.cancel = context.WithCancel(s.ctx)
	n.changed.L = &n.mu
	n.lastPing = n.opened
	n.lastRead.Store(n.opened.UnixNano())
	return n
}

// serve waits until the client says something, takes that, and leaves the wait
// for what follows to a goroutine of its own: reading has made the stack of this
// one larger than an idle connection should keep. At the connection's end it
// takes everything down that belongs to it.
func (c *conn) serve() {
	if _, err := c.in.Peek(1); err != nil {
		c.end(headerError(err))
		return
	}
	if err := c.readMessages(); err != nil {
		c.end(err)
		return
	}
	c.srv.wg.Go(c.serve)
}

// end takes the connection down after err.
func (c *conn) end(err error) {
	if errors.Is(err, errClosed) {
		err = nil
	}
	c.close(err)
	c.finish(err)
	c.srv.forget(c)
}

// finish waits for worker and writer and releases what the connection holds.
func (c *conn) finish(err error) {
	if errors.Is(err, errBroken) {
		c.abort()
	}
	c.cancel()
	c.mu.Lock()
	open := c.dropAllLocked()
	c.mu.Unlock()
	for _, source := range open {
		source.Close(live.Unsubscribed)
	}
	c.mu.Lock()
	for c.working || c.writing || c.polls.detached > 0 {
		c.changed.Wait()
	}
	c.dropReadyLocked()
	c.srv.opts.Total.Add(-len(c.outbox))
	closeAccounts(c.outboxMemory)
	c.outbox, c.outboxMemory = nil, nil
	for _, account := range c.polls.memory {
		account.Close()
	}
	c.mu.Unlock()
	// Departing is slow during an outage, and a browser reconnects only once the socket is closed.
	slow := time.AfterFunc(lingerTime, c.abort)
	c.endSession(c.id) // nobody else is left who uses it
	slow.Stop()
	if err != nil && !errors.Is(err, errBroken) {
		c.linger()
	}
	c.abort()
}

// dropAllLocked frees the ids of all live queries, and returns those that the caller closes. One
// that is being opened is closed by whoever opens it.
func (c *conn) dropAllLocked() []*live.Subscription {
	open := c.sourcesLocked()
	c.subs = nil
	return open
}

// sourcesLocked returns the live queries that have been opened.
func (c *conn) sourcesLocked() (open []*live.Subscription) {
	for _, s := range c.subs {
		if s.live != nil {
			open = append(open, s.live)
		}
	}
	return open
}

// dropReadyLocked forgets what live queries have to tell.
func (c *conn) dropReadyLocked() { c.ready, c.progress = nil, false }

// linger reads on for a moment: closing a socket that has unread data would
// take back the close frame that was sent.
func (c *conn) linger() {
	if err := c.net.SetReadDeadline(time.Now().Add(lingerTime)); err != nil {
		return
	}
	n, err := io.Copy(io.Discard, c.in)
	c.srv.opts.Logger.Debug("websocket drained", "bytes", n, "error", err)
}

// close ends the connection: its live queries give up their places, what waits in the
// outbox is written, then a close frame with the code and reason of err. Only the first
// call has an effect.
func (c *conn) close(err error) {
	frame := closeFrame(err)
	c.mu.Lock()
	open := c.beginCloseLocked(frame)
	c.mu.Unlock()
	for _, source := range open {
		source.Close(live.Unsubscribed)
	}
}

func closeFrame(err error) []byte {
	status, reason := wire.CloseOf(err)
	if p, ok := err.(*protocolError); ok {
		status, reason = p.status, p.reason()
	}
	return appendFrame(nil, ws.OpClose, ws.NewCloseFrameBody(ws.StatusCode(status), reason))
}

// sayFarewellLocked has a frame be the last one, unless there is one, and returns the live
// queries to close.
func (c *conn) beginCloseLocked(frame []byte) []*live.Subscription {
	if c.finalFrame != nil {
		return nil
	}
	c.finalFrame = frame
	c.dropReadyLocked()
	c.changed.Broadcast()
	c.startWriterLocked()
	return c.dropAllLocked()
}

// cut breaks the connection off.
func (c *conn) abort() {
	c.mu.Lock()
	first := !c.socketClosed
	c.writesEnded, c.socketClosed = true, true
	if c.finalFrame == nil {
		c.finalFrame = []byte{}
	}
	c.changed.Broadcast()
	c.mu.Unlock()
	c.cancel()
	if !first {
		return
	}
	if err := c.net.Close(); err != nil {
		c.srv.opts.Logger.Debug("failed to close the socket", "error", err)
	}
}

// openLocked reports whether messages are still to be handled.
func (c *conn) openLocked() bool { return c.finalFrame == nil }

// receive puts a message into the inbox, waiting while that is full. The message takes over the
// account in incoming.
func (c *conn) receive(msg []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.openLocked() && len(c.inbox) > 0 &&
		(len(c.inbox) >= maxInbox || c.inboxBytes+len(msg) > maxInboxBytes) {
		c.changed.Wait()
	}
	if !c.openLocked() {
		return
	}
	c.inbox, c.incoming = append(c.inbox, received{msg, c.incoming}), nil
	c.inboxBytes += len(msg)
	if !c.working {
		c.working = true
		go c.work() // finish waits for it
	}
}

// work handles the inbox until it is empty.
func (c *conn) work() {
	reserveStack()
	for {
		stateful := c.holdsState()
		c.mu.Lock()
		if len(c.inbox) == 0 || !c.openLocked() {
			for _, dropped := range c.inbox {
				dropped.memory.Close()
			}
			c.inbox, c.working, c.stateful = nil, false, stateful
			c.changed.Broadcast()
			c.mu.Unlock()
			return
		}
		msg := c.inbox[0]
		c.inbox[0] = received{}
		c.inbox = c.inbox[1:]
		c.inboxBytes -= len(msg.data)
		c.changed.Broadcast()
		c.mu.Unlock()
		c.handling = msg.memory
		c.handleSafely(msg.data)
		c.handling.Close()
		c.handling = nil
	}
}

// send puts a text message into the outbox, waiting while that is full. What
// is sent after close is dropped.
func (c *conn) send(payload []byte) { c.sendFrame(ws.OpText, payload) }

func (c *conn) sendFrame(op ws.OpCode, payload []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitRoomLocked(len(payload))
	c.queueLocked(op, payload)
}

// awaitRoomLocked waits until the outbox is empty or has room for n bytes.
func (c *conn) awaitRoomLocked(n int) {
	for c.openLocked() && len(c.outbox) > 0 && len(c.outbox)+n > c.srv.opts.MaxOutboxBytes {
		c.changed.Wait()
	}
}

// queueLocked puts a frame into the outbox, however full.
func (c *conn) queueLocked(op ws.OpCode, payload []byte) {
	if !c.openLocked() {
		return
	}
	if c.outbox == nil {
		c.outbox = getBuffer()
	}
	before := len(c.outbox)
	c.outbox = appendFrame(c.outbox, op, payload)
	c.srv.opts.Total.Add(len(c.outbox) - before)
	c.startWriterLocked()
}

// wake has the writer poll s. It does not block: it is called by committers.
func (c *conn) wake(s *sub) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked(s)
}

func (c *conn) wakeLocked(s *sub) {
	if s.live == nil || s.queued || !c.openLocked() {
		return
	}
	s.queued = true
	c.ready = append(c.ready, s)
	c.startWriterLocked()
}

func (c *conn) startWriterLocked() {
	if !c.writing && !c.writesEnded {
		c.writing = true
		c.goWrite(nil)
	}
	c.watchPollLocked()
}

// goWrite starts a writer that begins with the given messages. finish waits for it.
func (c *conn) goWrite(pending []byte) { c.srv.writers.add(func() { c.write(pending) }) }

// identity returns who the client is; an AUTH_REQUIRED error until it said so.
func (c *conn) identity() (session.Identity, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.loggedIn:
		return session.Identity{}, fault.New(fault.AuthRequired,
			"send an authenticate message first")
	case c.revoked:
		return session.Identity{}, errRevoked
	}
	return c.id, nil
}

// speaks returns the dialect of the client.
func (c *conn) currentDialect() liveDialect {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dialect
}

var errRevoked = fault.New(fault.InvalidCredentials,
	"the account has changed and its earlier credentials are no longer valid; log in again")

// confirm looks whether the identity that was just set, on a connection that
// Revoke finds, has become void since it was checked.
func (c *conn) recheckIdentity() {
	id, err := c.identity()
	if err != nil {
		return
	}
	if err := c.srv.opts.Callers.Auth.Current(id); err != nil {
		c.close(err)
	}
}

// revoke makes the identity void if a change of a user has ended it: their login, or the
// right to act for them. Its live queries end at once. The keeper closes the connection, so that
// what runs can answer.
func (c *conn) revoke(u ident.UserID) {
	id, err := c.identity()
	if err != nil || id.Caller != u && id.As != u || c.srv.opts.Callers.Auth.Current(id) == nil {
		return
	}
	var ended []*live.Subscription
	c.mu.Lock()
	if c.id == id {
		c.revoked, c.closeAt = true, time.Now().Add(revokeGrace)
		ended = c.sourcesLocked()
	}
	c.mu.Unlock()
	for _, source := range ended {
		source.Close(live.Revoked)
	}
}
