package ws

import (
	"runtime"
	"time"

	"github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// keepInterval is the longest time between two rounds of the keeper.
const monitorInterval = time.Second / 2

// lookPiece is the number of connections that the keeper looks at in one go.
const checksPerYield = 64

// warnBefore is how long before its end a client is told that its token
// expires: this long, or half of what is left when that is less.
const warnBefore = time.Minute

// silentPings is how many pings may pass without a frame from the client. While
// the worker is busy nothing may be read, so silence means nothing.
const silentPings = 2

// keep looks after all connections until the server is shut.
func (s *Server) monitor() {
	shortest := min(s.opts.PingInterval, s.opts.AuthTimeout)
	tick := time.NewTicker(max(min(shortest/4, monitorInterval), time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-s.stopped:
			return
		case now := <-tick.C:
			s.mu.Lock()
			conns := s.listLocked()
			s.mu.Unlock()
			cutOff := s.cutOff()
			for i, c := range conns {
				if cutOff != nil && c.needsCluster() {
					c.close(cutOff)
				}
				if c.check(now); i%checksPerYield == 0 {
					runtime.Gosched() // thousands of them would hold up what is due now
				}
			}
		}
	}
}

// needsCluster reports whether the client relies on more than the answers to its requests.
func (c *conn) needsCluster() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.subs) > 0 || c.stateful
}

// look ends, warns or pings the connection, as is due. It does not block.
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

// silentLocked reports whether the client has been silent for too long.
func (c *conn) silentLocked(now time.Time) bool {
	heard := time.Unix(0, c.lastRead.Load())
	if now.Sub(heard) > (silentPings+1)*c.srv.opts.PingInterval {
		return true
	}
	began := time.Unix(0, c.writeBegan.Load()) // what it takes slowly may stand before the ping
	return c.probedAt.After(heard) && now.Sub(c.probedAt) > probeTimeout &&
		now.Sub(began) > probeTimeout
}

// answerTime is how long a client that is asked for a sign of life may take to give it.
const probeTimeout = 5 * time.Second

// ask has the client give a sign of life, and cuts it off if it does not answer soon. One that has
// gone without a word, as a phone does that changes its network, holds the places of its live
// queries, for which its user is refused another one.
func (c *conn) probe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.probedAt.After(time.Unix(0, c.lastRead.Load())) {
		return // it has still to answer
	}
	c.probedAt = time.Now()
	c.queueLocked(ws.OpPing, nil)
}

// stalled is how long a write may be blocked while too much waits for all.
const maxStall = time.Second

// relieve has the present write time out now when too much waits for all
// connections and this one takes none of it.
func (c *conn) interruptStalledWrite(now time.Time) {
	since := c.writeBegan.Load()
	if since == 0 || !c.srv.opts.Total.Over() || now.Sub(time.Unix(0, since)) < maxStall {
		return
	}
	if err := c.net.SetWriteDeadline(now); err != nil {
		c.srv.opts.Logger.Debug("failed to interrupt a blocked write", "error", err)
	}
}

// revokeGrace is how long a revoked connection stays open for its live queries to send their
// last message, which closing would discard. It runs no statements meanwhile. With keepInterval,
// it adds up to less than a second.
const revokeGrace = 400 * time.Millisecond

func (c *conn) expiredLocked(now time.Time) error {
	switch {
	case c.revoked && (len(c.subs) == 0 || now.After(c.closeAt)):
		return errRevoked
	case !c.loggedIn && now.Sub(c.opened) > c.srv.opts.AuthTimeout:
		return fault.New(fault.AuthRequired, "the client did not authenticate in time")
	case c.loggedIn && !c.id.ExpiresAt.IsZero() && now.After(c.id.ExpiresAt):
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
