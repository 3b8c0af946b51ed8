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

// Account is the state of a member's account. Earlier states are preferred.
type Account int

// The states of an account.
const (
	Active Account = iota
	// Missing may be a user who signs in with the app's own tokens, but also an invitation or a typo.
	Missing
	Dropped
)

type candidate struct {
	user    ident.UserID
	since   time.Time
	account Account
}

func (c candidate) before(other candidate) bool {
	switch {
	case c.account != other.account:
		return c.account < other.account
	case !c.since.Equal(other.since):
		return c.since.Before(other.since)
	}
	return c.user < other.user
}

// Add considers a member. It returns false once further members can't change the result.
func (c *Choice) Add(
	user ident.UserID, role ident.MemberRole, since time.Time, account Account,
) bool {
	if role == ident.Admin {
		c.hasAnyAdmin, c.hasActiveAdmin = true, c.hasActiveAdmin || account != Dropped
	} else if m := (candidate{user, since, account}); c.best.user == "" || m.before(c.best) {
		c.best = m
	}
	return !c.hasActiveAdmin
}

// Successor returns the longest-standing member among those with the best Account, or "" if the
// group has an admin who can sign in, or no other member. A dropped user succeeds only if the group
// would have no admin at all, since the user may yet be restored.
func (c *Choice) Successor() ident.UserID {
	if c.hasActiveAdmin || c.hasAnyAdmin && c.best.account == Dropped {
		return ""
	}
	return c.best.user
}
