// Package succession chooses the member who becomes a group's admin when it has none left. It
// reads and writes nothing, and starts no goroutines.
package succession

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Choice collects the members of one group, in any order. The zero value is ready to use.
type Choice struct {
	best                        candidate
	hasActiveAdmin, hasAnyAdmin bool
}

type candidate struct {
	user    ident.UserID
	since   time.Time
	dropped bool
}

func (c candidate) before(other candidate) bool {
	switch {
	case c.dropped != other.dropped:
		return other.dropped
	case !c.since.Equal(other.since):
		return c.since.Before(other.since)
	}
	return c.user < other.user
}

// Add considers a member; dropped is the state of their account. It returns false once further
// members can't change the result.
func (c *Choice) Add(
	user ident.UserID, role ident.MemberRole, since time.Time, dropped bool,
) bool {
	if role == ident.Admin {
		c.hasAnyAdmin, c.hasActiveAdmin = true, c.hasActiveAdmin || !dropped
	} else if m := (candidate{user, since, dropped}); c.best.user == "" || m.before(c.best) {
		c.best = m
	}
	return !c.hasActiveAdmin
}

// Successor returns the longest-standing member, or "" if the group has an admin who can sign in,
// or no other member. A dropped user succeeds only if the group would have no admin at all, since
// the user may yet be restored.
func (c *Choice) Successor() ident.UserID {
	if c.hasActiveAdmin || c.hasAnyAdmin && c.best.dropped {
		return ""
	}
	return c.best.user
}
