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

// Limits on the client messages that wait to be handled. A single message may exceed maxInboxBytes.
const (
	maxInbox      = 64
	maxInboxBytes = 64 << 10
)

// lingerTime is how long a client may take to answer a close frame.
const lingerTime = time.Second

// conn is one WebSocket connection; the package comment describes its goroutines.
type conn struct {
	srv        *Server
	net        net.Conn
	in         *bufio.Reader
	ctx        context.Context // ends with the connection
	cancel     context.CancelFunc
	opened     time.Time
	lastRead   atomic.Int64 // when the last complete frame arrived; see ticksOf
	writeBegan atomic.Int64 // when the current write began, or 0; see ticksOf
	budget     *live.Budget // limits the changes queued for this connection
	slots      *fair.Slots  // limits a user's concurrent statements; nil for no limit
	peer       string       // the client's address and port
	upgradeID  string       // id of the HTTP request that opened the connection, for logs
	trace      trace.Context
	number     int64        // the connection's id in Server.Sessions
	requests   atomic.Int64 // number of query messages that were run

	limited *connlimit.Conn // this socket's entry in the count for limits.connections, or nil

	incoming *memory.Account // charged for a large message while the reader reads it
	handling *memory.Account // charged for the worker's current message, or nil

	// Only the worker goroutine uses these fields, and conn.finish once the worker has exited.
	namespace ident.NamespaceID // the default namespace, set by the last USE statement
	session   *engine.Session   // holds the transaction; nil before the first query
	unknown   []wire.Unknown    // unrecognized JSON members of the current message
	// onDisconnect has the statements to run when the client leaves.
	onDisconnect       []string
	onDisconnectMemory *memory.Account // charged for the text of onDisconnect; nil if it is short
	binds              bool            // a query asked to delete its inserted rows on disconnect

	mu       sync.Mutex
	changed  sync.Cond // signalled when the fields below change; L is mu
	id       session.Identity
	loggedIn bool        // a login has succeeded, so id is set
	revoked  bool        // id's credentials are no longer valid
	closeAt  time.Time   // when a revoked connection is closed, even if it has live queries
	dialect  liveDialect // protocol variant for errors and new subscriptions
	appends  bool        // the client accepts short messages for text appended to a row
	endsAt   time.Time   // id.ExpiresAt by the monotonic clock, in case the wall clock goes back
	warnAt   time.Time   // when to send auth_expiring, zero for never
	lastPing time.Time
	probedAt time.Time // when the client was last pinged to check that it still exists

	lastUsed time.Time // time of the login, or end of the last request other than a ping
	stateful bool      // closing would roll back a transaction or change rows; set by the worker

	inbox      []received
	inboxBytes int
	working    bool // the goroutine that handles the inbox is running

	outbox       []byte            // complete frames that wait for the writer
	outboxMemory []*memory.Account // charged for the large results in outbox
	writing      bool              // the goroutine that writes to the socket is running or queued
	ready        []*sub            // subscriptions to poll, oldest first
	progress     bool              // idle subscriptions are due to be sent their latest cursors
	subs         map[string]*sub
	polls        slowPolls

	finalFrame   []byte // the close frame, which is written last; nil while open
	writesEnded  bool   // nothing can be written any more
	socketClosed bool
}

type received struct {
	data   []byte
	memory *memory.Account // charged for data; nil for a small message
}

// sub is one subscription of a connection, under the id that its client chose.
type sub struct {
	id      string
	dialect liveDialect // the connection's protocol variant at the time of subscribing
	appends shortAppends
	// Guarded by conn.mu.
	live *live.Subscription // nil while it is being opened, and after its last message
	// warnings about the client's last request, sent with the next ack, batch or end message.
	warnings []string
	queued   bool           // the subscription is in conn.ready, waiting to be polled
	detached bool           // a slow poll is still running, and the writer has moved on without it
	polled   []live.Message // the result of a slow poll, not sent yet
}

func newConn(s *Server, c net.Conn, leftover []byte) *conn {
	n := &conn{srv: s, net: c, in: newReader(c, leftover), opened: time.Now()}
	n.peer, n.number = c.RemoteAddr().String(), s.numbers.Add(1)
	n.budget = live.NewBudget(s.opts.MaxOutboxBytes)
	n.ctx, n.cancel = context.WithCancel(s.ctx)
	n.changed.L = &n.mu
	n.lastPing = n.opened
	n.lastRead.Store(ticksOf(n.opened))
	return n
}

// serve is the connection's reader. It waits for input and reads it, and then continues on a new
// goroutine, because reading grows the stack more than an idle connection should keep. When reading
// fails, it tears the connection down.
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

func (c *conn) end(err error) {
	if errors.Is(err, errClosed) {
		err = nil
	}
	c.close(err)
	c.finish(err)
	c.srv.forget(c)
}

// finish waits for the worker and the writer, and releases all resources.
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
	// endSession is slow in an outage, and a browser reconnects only once the socket closes, so
	// don't keep the socket open for longer than lingerTime.
	slow := time.AfterFunc(lingerTime, c.abort)
	c.endSession(c.id) // reading c.id without c.mu is safe: the other goroutines have exited
	slow.Stop()
	if err != nil && !errors.Is(err, errBroken) {
		c.linger()
	}
	c.abort()
}

// dropAllLocked removes all subscriptions, and returns the open ones for the caller
// to close. One that is still being opened is closed by activate.
func (c *conn) dropAllLocked() []*live.Subscription {
	open := c.sourcesLocked()
	c.subs = nil
	return open
}

func (c *conn) sourcesLocked() (open []*live.Subscription) {
	for _, s := range c.subs {
		if s.live != nil {
			open = append(open, s.live)
		}
	}
	return open
}

// dropReadyLocked cancels all pending polls and cursor updates.
func (c *conn) dropReadyLocked() { c.ready, c.progress = nil, false }

// linger discards input for up to lingerTime. Closing a socket with unread data
// resets it, and the client could lose the close frame.
func (c *conn) linger() {
	if err := c.net.SetReadDeadline(time.Now().Add(lingerTime)); err != nil {
		return
	}
	n, err := io.Copy(io.Discard, c.in)
	c.srv.opts.Logger.Debug("websocket drained", "bytes", n, "error", err)
}

// close ends the connection gracefully: it closes the subscriptions, and the writer
// sends the outbox and then a close frame for err. Only the first call has an effect.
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

// beginCloseLocked queues frame as the close frame, unless the connection is already closing, and
// returns the subscriptions for the caller to close.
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

// abort closes the socket at once, without a close frame.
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

// openLocked reports whether the connection has not begun to close.
func (c *conn) openLocked() bool { return c.finalFrame == nil }

// receive queues msg in the inbox with its memory charge (c.incoming), blocking while that is full.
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
		go c.work() // conn.finish waits for this goroutine
	}
}

// work is the worker goroutine: it handles the client's queued messages until none is left.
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

// send queues a text message, blocking while the outbox is full. A closing connection drops it.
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

// queueLocked appends a frame to the outbox, even if that is full.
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

// wake queues s for the writer to poll. Commits call it, so it must not block.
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

// goWrite starts a writer, which takes over the unwritten frames in pending.
func (c *conn) goWrite(pending []byte) { c.srv.writers.add(func() { c.write(pending) }) }

// identity returns the client's identity, or an error if it has no valid login.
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

func (c *conn) currentDialect() liveDialect {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dialect
}

var errRevoked = fault.New(fault.InvalidCredentials,
	"the account has changed and its earlier credentials are no longer valid; log in again")

// recheckIdentity closes the connection if its new identity was revoked after the
// credentials were verified, but before Server.Revoke could find it.
func (c *conn) recheckIdentity() {
	id, err := c.identity()
	if err != nil {
		return
	}
	if err := c.srv.opts.Callers.Auth.Current(id); err != nil {
		c.close(err)
	}
}

// revoke invalidates the connection's login if a change to user u has ended it, or its right to act
// for u. Subscriptions end at once; the socket is closed later, so their last messages can be sent.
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
