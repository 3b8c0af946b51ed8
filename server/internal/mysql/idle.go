package mysql

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// minIdle is how long a connection must be without a statement before another may replace it.
const minIdle = time.Second

// claimIdlestLocked returns the user's connection that has been idle the longest, if it has to make
// room for an account's first connection, and otherwise nil. It starts no further command, and the
// caller must abort it.
func (s *Server) claimIdlestLocked(account ident.UserID) *conn {
	for s.perUser[account] == 0 {
		var idlest *conn
		oldest := time.Now().Add(-minIdle)
		for _, c := range s.conns {
			if since, ok := c.idleSince(); ok && c.countedFor != "" && since.Before(oldest) {
				idlest, oldest = c, since
			}
		}
		if idlest == nil || idlest.claimIfIdle() {
			return idlest
		}
	}
	return nil
}

func (c *conn) idleLocked() bool {
	return c.who.Caller != "" && !c.running && !c.closing && !c.stateful
}

func (c *conn) idleSince() (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastUsed, c.idleLocked()
}

// claimIfIdle keeps an idle connection from starting a command, and reports whether it was idle.
func (c *conn) claimIfIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := c.idleLocked()
	c.closing = c.closing || idle
	return idle
}

// markUsed records that the connection has run statements.
func (c *conn) markUsed(sql string) {
	c.mayHoldLocks = c.mayHoldLocks || c.who.Role == ident.RoleUser && mentionsLock(sql)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastUsed = time.Now()
}

// mentionsLock reports whether sql may take a lock that outlasts its transaction, with GET_LOCK or
// LOCK TABLES. A false alarm only keeps the connection from being replaced.
func mentionsLock(sql string) bool {
	const word, lowerCase = "lock", 0x20
	for i := 0; i+len(word) <= len(sql); i++ {
		if sql[i]|lowerCase == 'l' && strings.EqualFold(sql[i:i+len(word)], word) &&
			(i == 0 || sql[i-1]|lowerCase < 'a' || sql[i-1]|lowerCase > 'z') {
			return true
		}
	}
	return false
}
