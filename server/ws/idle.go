package ws

import (
	"time"

	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
)

// When limits.connections is reached, an idle conn may be closed to admit a user who has none yet.
var _ connlimit.Socket = (*conn)(nil)

// holdsState reports whether the end of the connection would roll back a transaction or change
// rows. Only the worker may call it.
func (c *conn) holdsState() bool {
	return len(c.onDisconnect) > 0 || c.binds || c.session != nil && c.session.InTransaction()
}

func (c *conn) markUsed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastUsed = time.Now()
}

func (c *conn) idleLocked() bool {
	return c.loggedIn && c.openLocked() && !c.working && !c.stateful && len(c.subs) == 0
}

func (c *conn) IdleSince() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastUsed, c.idleLocked()
}

func (c *conn) CloseIfIdle(reason error) bool {
	frame := closeFrame(reason)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.idleLocked() {
		return false
	}
	c.beginCloseLocked(frame) // an idle connection has no subscriptions, so ignore the result
	return true
}
