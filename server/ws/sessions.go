package ws

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/server/caller"
)

// Sessions lists the connections that are logged in.
func (s *Server) Sessions() (all []activity.Session) {
	s.mu.Lock()
	conns := s.listLocked()
	s.mu.Unlock()
	for _, c := range conns {
		c.mu.Lock()
		id, known := c.id, c.loggedIn && !c.revoked && !c.socketClosed
		c.mu.Unlock()
		if !known {
			continue
		}
		all = append(all, activity.Session{
			ID: strconv.FormatInt(c.number, 10), User: id.Caller, Role: id.Role,
			Remote: caller.Address(c.peer), Since: c.opened, Last: time.Unix(0, c.lastRead.Load()),
			Requests: c.requests.Load(), Expires: id.ExpiresAt,
		})
	}
	return all
}
