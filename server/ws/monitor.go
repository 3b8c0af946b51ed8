package ws

import (
	"runtime"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// monitorInterval is the longest time between two checks of all connections for timeouts.
const monitorInterval = time.Second / 2

// checksPerYield is how many connections the monitor checks before it yields the CPU.
const checksPerYield = 64

// warnBefore is how long before a token expires its client is warned. It is capped
// at half of the token's remaining life at login.
const warnBefore = time.Minute

// silentPings is how many pings may go unanswered before a connection is aborted. The rule is
// suspended while a request is running, because a full inbox keeps the answers from being read.
const silentPings = 2

// monitor checks all connections periodically, until stopAccepting is called.
func (s *Server) monitor() {
	shortest := min(s.opts.PingInterval, s.opts.AuthTimeout)
	tick := time.NewTicker(max(min(shortest/4, monitorInterval), time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-s.stopped:
			return
		case now := <-tick.C:
			cutOff := s.cutOff()
			for i, c := range s.listConns() {
				if cutOff != nil && c.needsCluster() {
					c.close(cutOff)
				}
				if c.check(now); i%checksPerYield == 0 {
					runtime.Gosched() // checking all connections in one go would delay other work
				}
			}
		}
	}
}

// needsCluster reports whether the connection has subscriptions or session state,
// which a node that has lost the cluster can't maintain.
func (c *conn) needsCluster() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.subs) > 0 || c.stateful
}

// check closes, warns or pings the connection, whichever is due. It does not block.
func (c *conn) check(now time.Time) {
	c.interruptStalledWrite(now)
	c.mu.Lock()
	if c.silentLocked(now) && !c.working {
		c.mu.Unlock()
		c.abort()
		return
	}
	err := c.expiredLocked(now)
	if err == nil && c.openLocked() {
		c.warnLocked(now)
		c.pingLocked(now)
	}
	c.mu.Unlock()
	if err != nil {
		c.close(err)
	}
}

// ticksOf returns a time in a form that fits an atomic integer, and follows the monotonic clock. So
// a step of the wall clock does not make a connection seem silent.
func ticksOf(t time.Time) int64 { return int64(t.Sub(tickZero)) }

func timeOf(ticks int64) time.Time { return tickZero.Add(time.Duration(ticks)) }

var tickZero = time.Now().Add(-time.Hour)

func (c *conn) silentLocked(now time.Time) bool {
	heard := timeOf(c.lastRead.Load())
	if now.Sub(heard) > (silentPings+1)*c.srv.opts.PingInterval {
		return true
	}
	// A probe's ping may be queued after a slow write, so that write gets the same time to finish.
	began := timeOf(c.writeBegan.Load())
	return c.probedAt.After(heard) && now.Sub(c.probedAt) > probeTimeout &&
		now.Sub(began) > probeTimeout
}

// probeTimeout is how long a client may take to answer a ping that checks whether it still exists.
const probeTimeout = 5 * time.Second

// probe pings the client, and the monitor aborts it unless it answers in time. It
// is called when the user is out of subscription slots, which may be held by a
// client that vanished, such as a phone that changed networks.
func (c *conn) probe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.probedAt.After(timeOf(c.lastRead.Load())) {
		return // the previous probe is still unanswered
	}
	c.probedAt = time.Now()
	c.queueLocked(ws.OpPing, nil)
}

// maxStall is how long a write may block while too much data is queued for all connections.
const maxStall = time.Second

// interruptStalledWrite makes a write that has blocked for maxStall time out now,
// if too much data is queued for all connections together.
func (c *conn) interruptStalledWrite(now time.Time) {
	since := c.writeBegan.Load()
	if since == 0 || !c.srv.opts.Total.Over() || now.Sub(timeOf(since)) < maxStall {
		return
	}
	if err := c.net.SetWriteDeadline(now); err != nil {
		c.srv.opts.Logger.Debug("failed to interrupt a blocked write", "error", err)
	}
}

// revokeGrace is how long a revoked connection stays open, without running
// statements, so that its subscriptions can send their last messages. With
// monitorInterval, it adds up to less than a second.
const revokeGrace = 400 * time.Millisecond

func (c *conn) expiredLocked(now time.Time) error {
	switch {
	case c.revoked && (len(c.subs) == 0 || now.After(c.closeAt)):
		return errRevoked
	case !c.loggedIn && now.Sub(c.opened) > c.srv.opts.AuthTimeout:
		return fault.New(fault.AuthRequired, "the client did not authenticate in time")
	case c.loggedIn && !c.id.ExpiresAt.IsZero() && (now.After(c.id.ExpiresAt) || now.After(c.endsAt)):
		return fault.New(fault.TokenExpired, "the token has expired; connect with a new one")
	}
	return nil
}

func (c *conn) warnLocked(now time.Time) {
	if !c.warnAt.IsZero() && now.After(c.warnAt) {
		c.warnAt = time.Time{}
		if msg := c.dialect.expiring(c.id.ExpiresAt); msg != nil {
			c.queueLocked(ws.OpText, msg)
		}
	}
}

func (c *conn) pingLocked(now time.Time) {
	if now.Sub(c.lastPing) < c.srv.opts.PingInterval || len(c.outbox) > 0 {
		return
	}
	c.lastPing = now
	c.progress = len(c.subs) > 0
	c.queueLocked(ws.OpPing, nil)
}
